"""Imports from running servers of other versions: by plain commands, and by DUMP where those are denied."""

import contextlib
import json

import pytest
import redis

from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer import importing
from resp_kv.cli.transfer.exporting import export
from tests.e2e.moving_in.sources import (
    EVERYWHERE,
    SERVERS,
    UNSUPPORTED,
    YEAR_2100_MS,
    observed,
    program,
    running,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import redis_server


@pytest.fixture(scope="module", params=SERVERS)
def source(request, tmp_path_factory):
    if not program(request.param).exists():
        pytest.skip("run tests/e2e/moving_in/install_servers first")
    with running(request.param, tmp_path_factory.mktemp("source")) as port:
        yield request.param, port


@pytest.fixture(scope="module")
def local_redis(tmp_path_factory):
    """The machine's own Redis, so that the fallback is tested without the other servers too."""
    with redis_server(tmp_path_factory.mktemp("source")) as port, redis.Redis(port=port) as client:
        for command in EVERYWHERE:
            client.execute_command(*command)
        yield port


def user_without(port, *rules):
    with redis.Redis(port=port, protocol=2) as client:
        client.execute_command("ACL", "SETUSER", "reader", "reset", "on", ">secret", "~*", "+@all", *rules)
    return f"redis://reader:secret@127.0.0.1:{port}"


def imported(url, node, capsys, **flags):
    with contextlib.suppress(Failure):
        importing.import_from(url, f"redis://127.0.0.1:{node.port}", as_json=True, **flags)
    return json.loads(capsys.readouterr().out)


@pytest.mark.parametrize("rules", [("-type",), ("-dump",), ("-memory",)],
                         ids=["by dump", "by plain commands", "without sizes"])
def test_all_that_we_have_arrives_and_the_rest_is_named(source, node, capsys, rules):
    server, port = source
    url, expected, missing = user_without(port, *rules), observed(port), UNSUPPORTED.get(server, {})
    facts = imported(url, node, capsys)
    assert observed(node.port) == expected
    assert {entry["type"]: entry["keys"] for entry in facts["unsupported"]} == missing
    refused = sum(map(len, missing.values()))
    assert (facts["copied"], facts["refused"], facts["keys"], facts["equal"]) == (
        len(expected), refused, len(expected) + refused, not missing)
    again = imported(user_without(port), node, capsys, resume=True)
    assert (again["copied"], again["unchanged"]) == (0, len(expected))


@pytest.mark.parametrize("source", ["redis-7.4", "redis-8.8", "valkey-9.1"], indirect=True)
def test_a_changed_deadline_of_a_field_is_copied(source, node, capsys):
    url, words = f"redis://127.0.0.1:{source[1]}", ("FIELDS", 1, "f")
    imported(url, node, capsys)
    node.client().execute_command("HPEXPIREAT", "session", YEAR_2100_MS, *words)
    assert imported(url, node, capsys, delete=True, all_databases=True)["copied"] == 1
    assert node.client().execute_command("HPEXPIRETIME", "session", *words) == [YEAR_2100_MS + 7]


@pytest.mark.parametrize("source", ["redis-7.4", "redis-8.8"], indirect=True)
def test_the_way_back(source, node, capsys, tmp_path):
    imported(f"redis://127.0.0.1:{source[1]}", node, capsys)
    export(f"redis://127.0.0.1:{node.port}", str(tmp_path / "dump.rdb"))
    with redis_server(tmp_path, program=program(source[0])) as port:
        assert observed(port) == observed(source[1])


def test_a_source_whose_dumps_we_could_not_read(local_redis, node, capsys):
    """Nothing depends on DUMP, so the source may be of any later version."""
    facts, expected = imported(user_without(local_redis, "-dump"), node, capsys), observed(local_redis)
    assert observed(node.port) == expected
    assert (facts["copied"], facts["keys"], facts["equal"]) == (len(expected), len(expected), True)


def test_a_key_that_no_command_may_read_is_named(local_redis, node):
    with pytest.raises(Failure, match=r"1 keys were not copied:\n  list: cannot be read from .*lrange"):
        importing.import_from(user_without(local_redis, "-dump", "-lrange"), f"redis://127.0.0.1:{node.port}")
    assert observed(node.port) == [line for line in observed(local_redis) if "b'list'" not in line]


@pytest.mark.long
def test_a_database_that_only_another_node_of_a_valkey_cluster_has(node, tmp_path, capsys):
    if not program("valkey-9.1").exists():
        pytest.skip("run tests/e2e/moving_in/install_servers first")
    with contextlib.ExitStack() as stack:
        ports = []
        for name, slots in ("first", (0, 8191)), ("second", (8192, 16383)):
            (tmp_path / name).mkdir()
            ports.append(stack.enter_context(redis_server(
                tmp_path / name, "--cluster-enabled", "yes", "--cluster-databases", "4",
                program=program("valkey-9.1"))))
            redis.Redis(port=ports[-1]).execute_command("CLUSTER", "ADDSLOTSRANGE", *slots)
        clients = [redis.Redis(port=port, db=3, protocol=2) for port in ports]
        clients[0].execute_command("CLUSTER", "MEET", "127.0.0.1", ports[1])
        eventually(lambda: all(b"state:ok" in each.execute_command("CLUSTER", "INFO") for each in clients))
        clients[1].set("a", "in slot 15495")
        assert imported(f"redis://127.0.0.1:{ports[0]}", node, capsys)["equal"]
    assert node.client(db=3).get("a") == b"in slot 15495"
