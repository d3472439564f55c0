"""The limits on replies and on RESTORE at their least values. The defaults: tests/e2e/test_unbounded.py."""

import pytest

from cluster.collections.stream import ID
from resp_kv.rdb.reader import written_length, written_string
from resp_kv.rdb.stream_nodes import written_listpack
from resp_kv.rdb.streams import SAME_FIELDS
from tests.resp_kv.commands.keys.test_dump import BAD, sealed
from tests.resp_kv.rig import Rig

VALUE = b"v" * 400_000
REFUSED = b"-ERR reply is larger than 1048576 bytes (directive max-reply-bytes): ask for less at a time\r\n"


@pytest.fixture
def rig(tmp_path):
    made = Rig(tmp_path, max_pair_bytes="1mb", max_reply_bytes="1mb", max_expanded_bytes="1mb")
    yield made
    made.close()


@pytest.mark.parametrize("on_disk", [False, True])
def test_mget_among_other_replies(rig, on_disk):
    rig.run("MSET", "a", VALUE, "b", VALUE, "c", VALUE, "d", "short")
    if on_disk:
        rig.flush_to_tables()
    assert rig.raw(b"GET d\r\nMGET a b c d\r\nMGET a b c\r\nGET d\r\n") == (
        b"$5\r\nshort\r\n" + 2 * REFUSED + b"$5\r\nshort\r\n")
    rig.run("CONFIG", "SET", "max-reply-bytes", "2mb")
    assert rig.run("MGET", "a", "b", "c", "none", "d") == [VALUE, VALUE, VALUE, None, b"short"]


def test_a_list_that_is_too_long_to_read_can_be_dumped_and_popped(rig):
    rig.run("RPUSH", "list", VALUE, VALUE, VALUE)
    assert rig.send("LRANGE", "list", 0, -1) == REFUSED
    assert rig.run("LRANGE", "list", 0, 1) == [VALUE] * 2
    assert rig.run("RESTORE", "copy", 0, rig.run("DUMP", "list")) == b"OK"
    assert rig.run("LPOP", "copy", 3) == [VALUE] * 3


@pytest.mark.parametrize("words", ["KEYS *", "SCAN 0 COUNT 1000"])
def test_names_of_keys(rig, words):
    for number in range(30):
        rig.run("SET", b"%d" % number + b"k" * 50_000, "")
    assert rig.send(*words.split()) == REFUSED


def test_one_client_listed_again_and_again(rig):
    rig.run("CLIENT", "SETNAME", b"n" * 10_000)
    assert rig.send("CLIENT", "LIST", "ID", *[rig.run("CLIENT", "ID")] * 200) == REFUSED


def test_short_entries_of_a_stream_that_is_named_again_and_again(rig):
    for _ in range(200):
        rig.run("XADD", "s", "*", "f", "v")
    assert "at most: name each stream once" in str(rig.run("XREAD", "STREAMS", *["s"] * 600, *[0] * 600))
    assert len(rig.run("XREAD", "COUNT", 1, "STREAMS", *["s"] * 600, *[0] * 600)) == 600


def test_entries_that_share_a_long_field(rig):
    entries = [item for number in range(1, 11) for item in (SAME_FIELDS, 0, number, b"", 4)]
    node = written_listpack([10, 0, 1, VALUE, 0, *entries])
    body = b"\x0f\x01" + written_string(ID.pack(1, 0)) + written_string(node)
    payload = sealed(body + b"".join(map(written_length, (10, 1, 10, 0))))
    assert "max-expanded-bytes" in str(rig.run("RESTORE", "s", 0, payload))
    rig.run("CONFIG", "SET", "max-expanded-bytes", "4mb")
    assert rig.run("RESTORE", "s", 0, payload) == b"OK"


def test_a_listpack_with_more_elements_than_it_states(rig):
    part = bytearray(written_listpack([1, 2, 3]))
    part[4] = 2
    assert str(rig.run("RESTORE", "k", 0, sealed(b"\x14" + written_string(bytes(part))))) == BAD


@pytest.mark.slow
def test_the_own_dump_of_a_stream_of_many_short_words_is_restored(rig):
    for _ in range(30):
        rig.run("XADD", "s", "*", *[b"a"] * 20_000)
    assert rig.run("RESTORE", "copy", 0, rig.run("DUMP", "s")) == b"OK"
