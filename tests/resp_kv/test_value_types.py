"""The table of types agrees with the classes, and a tag that it lacks is an error."""

from types import SimpleNamespace

import pytest

from cluster.collections.hash import Hash
from cluster.collections.set import Set
from cluster.storage.residents import KINDS
from cluster.versions.value_types import TYPES, UnknownType
from resp_kv.shell.dumps.values import content_of

UNKNOWN = "ERR a stored value has the type 0x71, which this version does not know"


class Future(Hash):
    tag = b"q"


def test_each_row_has_its_class():
    assert sorted((row.tag, row.name, row.has_named_items) for row in TYPES) == sorted(
        (kind.tag, kind.name, issubclass(kind, Hash | Set)) for kind in KINDS.values())


def test_commands_refuse_an_unknown_tag(rig):
    value = Future()
    value.set(b"field", b"value")
    rig.node.keyspaces[0].replace(b"k", value)
    for words in ("TYPE", "k"), ("DUMP", "k"), ("COPY", "k", "copy"):
        assert str(rig.run(*words)) == UNKNOWN
    assert rig.run("DEL", "k") == 1


def test_sync_does_not_take_an_unknown_tag_for_a_hash():
    with pytest.raises(UnknownType, match=UNKNOWN):
        content_of(SimpleNamespace(tag=Future.tag, is_large=False, packed=dict), None)
