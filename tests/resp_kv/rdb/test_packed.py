"""The back lengths of listpack entries, in the forms of old and of new servers."""

from struct import error as StructError
from struct import pack

import pytest

from resp_kv.rdb.packed import listpack
from resp_kv.rdb.reader import written_string
from resp_kv.rdb.versions import sealed, version_of
from tests.resp_kv.rig import Rig

FORMS = [(16377, "7ffe"), (16378, "7fff"), (16378, "00ffff"), (16379, "018080"),
         (2097145, "7ffffe"), (2097146, "7fffff"), (2097146, "00ffffff"), (2097147, "01808080")]


@pytest.fixture
def rig(tmp_path):
    made = Rig(tmp_path, max_pair_bytes="16mb")
    yield made
    made.close()


def packed(size, back_length, count=2):
    """A listpack of a string of `size` bytes and the string z."""
    body = b"\xf0" + pack("<I", size) + b"x" * size + bytes.fromhex(back_length) + b"\x81z\x02"
    return pack("<IH", len(body) + 7, count) + body + b"\xff"


@pytest.mark.parametrize(("size", "back_length"), FORMS)
def test_both_forms_are_read(rig, size, back_length):
    payload = sealed(b"\x12\x01\x02" + written_string(packed(size, back_length)))
    assert rig.run("RESTORE", "k", 0, payload) == b"OK"
    assert rig.run("LRANGE", "k", 0, -1) == [b"x" * size, b"z"]


@pytest.mark.parametrize("text", [
    packed(16377, "00fffe"), packed(16378, "7ffe"), packed(16379, "7fff"), packed(100, "68"),
    packed(100, "69", count=3)], ids=range(5))
def test_a_wrong_back_length_or_count_is_refused(text):
    with pytest.raises(StructError):
        listpack(text)


@pytest.mark.parametrize(("size", "version"), [(16377, 10), (16378, 14), (16379, 10), (2097146, 14)])
def test_only_a_stream_that_would_crash_an_old_server_gets_a_version_that_it_refuses(rig, size, version):
    rig.run("XADD", "k", "1-1", "a", b"x" * size, "b", "z")
    payload = rig.run("DUMP", "k")
    assert version_of(payload) == version
    assert rig.run("RESTORE", "copy", 0, payload) == b"OK"
    assert rig.run("XRANGE", "copy", "-", "+") == [[b"1-1", [b"a", b"x" * size, b"b", b"z"]]]
