"""Short commands that write megabytes neither stop the import nor exhaust the target's memory."""

import re
from pathlib import Path

import pytest

from tests.e2e.following.harness import three_nodes, url

LONG = pytest.mark.long
LAST_BIT = (4 << 23) - 1


def peak_bytes(node):
    return 1024 * int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1])


def create_bitmaps(pipe):
    for number in range(80):
        pipe.setbit(f"bitmap{number}", LAST_BIT, 1)


def change_one(pipe):
    pipe.setbit("bitmap", LAST_BIT, 1)
    for number in range(100):
        pipe.setbit("bitmap", number, 1)


def change_many(pipe):
    for number in range(40):
        pipe.setrange(f"text{number}", 4 << 20, "x")
    for number in range(40):
        pipe.append(f"text{number}", "x").expire(f"text{number}", 500)


def follow_writes(write, source, node, follow):
    """The commands arrive in one piece, as after an interruption."""
    tool = follow(source.url, url(node)).wait_until_safe()
    with tool.frozen(), source.pipeline(transaction=False) as pipe:
        write(pipe)
        pipe.execute()
    tool.catch_up(source)
    tool.switch()
    assert "starting over" not in tool.states()


def assert_arrived(source, node):
    client = node.client()
    for key in source.scan_iter():
        assert client.bitcount(key) == source.bitcount(key)
        assert client.pexpiretime(key) == source.pexpiretime(key)


@pytest.mark.long
@pytest.mark.parametrize(("write", "options"), [
    (create_bitmaps, ()), pytest.param(change_one, (), marks=LONG), pytest.param(change_many, (), marks=LONG),
    pytest.param(create_bitmaps, ("--cluster-enabled", "yes"), marks=LONG)])
def test_into_one_node(write, options, source, make_node, follow):
    limit_bytes = (192 if options else 128) << 20
    node = make_node("--maxmemory", str(limit_bytes), *options)
    follow_writes(write, source, node, follow)
    assert peak_bytes(node) < 1.25 * limit_bytes
    assert_arrived(source, node)


@LONG
@pytest.mark.parametrize("kind", ["spread", "standalone"])
def test_into_three_nodes(kind, source, follow, tmp_path):
    with three_nodes(tmp_path, kind) as cluster:
        follow_writes(create_bitmaps, source, cluster[0], follow)
        assert_arrived(source, cluster[1])


@LONG
def test_a_transaction_beyond_the_limit_is_not_split(source, make_node, follow):
    node = make_node("--cluster-enabled", "yes")
    tool = follow(source.url, url(node, 1)).wait_until_safe()
    with tool.frozen():
        source.set("before", 1)
        pipe = source.pipeline()
        create_bitmaps(pipe)
        pipe.execute()
    assert "the target refuses SETBIT bitmap" in tool.failure()
    follow(source.url, url(node, 1), "--detach").succeeds()
    assert node.client(db=1).keys() == [b"before"]
