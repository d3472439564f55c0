"""Making records of items that are packed: in a large head, or in a leaf of an earlier release.

Those releases cut a large collection into *leaves*, each a small packed collection under the key of its head,
with the database of items and a number of two bytes. Every replica turns its leaves into items when it is
upgraded, with their own dots, so replicas that were equal stay equal.

Replicas that differed go on to exchange their leaves until the line has passed them. A leaf says more than
its items do: a pop leaves no mark in it, only a cover. So where two versions of a leaf meet, whatever does
not survive their merge gets a tombstone.
"""

from typing import Any

from cluster.items.layout import item_key, prefix_for, put_version
from cluster.placement.keys import head_key
from cluster.versions.context import Context
from cluster.versions.head import EVERYBODY, Item
from cluster.versions.sibling import Sibling
from cluster.versions.state import State, merge, to_record
from cluster.versions.version import Version


def versions_of_items(prefix: bytes, items: dict[bytes, Any]) -> list[Any]:
    """Return the Versions for {subkey: Item}."""
    return [version_of_item(prefix, subkey, item) for subkey, item in items.items()]


def version_of_item(prefix: bytes, subkey: bytes, item: Any) -> Any:
    if item.gone:                          # the next even actor is above both dots that the item may have
        return Version(item_key(prefix, subkey), item.hlc, (item.actor | 1) + 1, 0, item.gone, True)
    version = put_version(prefix, subkey, item.value, item.hlc, item.actor)
    if not item.count or version.value != item.value:
        return version
    sibling = Sibling(item.hlc, item.actor | 1, item.value, count=item.count)
    hlc, actor, _, _, value = to_record(State(Context((0, 0), [(sibling.actor, sibling.hlc)]), [sibling]))
    return Version(version.key, hlc, actor, value=value)


def versions_of_leaf(key: bytes, *states: Any) -> list[Any]:
    """Return the Versions that follow from the merge of States of a leaf."""
    state = State()
    for one in states:
        state = merge(state, one)
    leaf, versions = state.head, []
    for tag in () if leaf is None else leaf.parts:
        items = {subkey: Item(item.hlc, item.actor, item.gone or leaf.hlc, b"")
                 for one in (*states, state) if one.head is not None
                 for subkey, item in one.head.parts.get(tag, {}).items()}
        items |= {subkey: item for subkey, item in leaf.parts[tag].items()
                  if item.hlc > max(leaf.cover.get(EVERYBODY, 0), leaf.cover.get(item.actor >> 32, 0))}
        versions += versions_of_items(prefix_for(head_key(key), tag, 0), items)
    return versions
