"""Which collections count as the same."""

import pytest

from resp_kv.cli.transfer.contents.comparing import is_same_content
from resp_kv.rdb.content import in_memory

NOW_MS = 1_000_000


@pytest.mark.parametrize(("type", "one", "other", "is_same"), [
    ("list", [b"a", b"b"], [b"b", b"a"], False),
    ("list", [b"ab", b""], [b"a", b"b"], False),
    ("set", [b"a", b"b"], [b"b", b"a"], True),
    ("zset", [(b"a", -0.0), (b"b", 1.0)], [(b"b", 1.0), (b"a", 0.0)], True),
    ("zset", [(b"a", 1.0), (b"b", 2.0)], [(b"a", 2.0), (b"b", 1.0)], False),
    ("hash", [(b"a", b"1", 0), (b"b", b"2", 0)], [(b"a", b"2", 0), (b"b", b"1", 0)], False),
    ("hash", [(b"a", b"1", NOW_MS + 5000)], [(b"a", b"1", NOW_MS + 5001)], False),
    ("hash", [(b"a", b"1", 1 << 45)], [(b"a", b"1", 0)], False),
    ("hash", [(b"a", b"1", 0), (b"expired meanwhile", b"2", NOW_MS)], [(b"a", b"1", 0)], True),
    ("hash", [(b"a", b"1", 0), (b"expires soon", b"2", NOW_MS + 1000)], [(b"a", b"1", 0)], False),
])
def test_items(type, one, other, is_same):
    assert is_same_content(in_memory(type, one), in_memory(type, other), lambda: NOW_MS) == is_same
