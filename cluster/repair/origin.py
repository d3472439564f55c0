"""Where the contents of a store come from: nowhere, a single node, or a member of a cluster.

Only a member keeps records of its own behind the last slot (watermarks, sweeps, hints). They show what the
store is even where the topology document beside it is missing.
"""

from cluster.errors import NeedsDisk
from cluster.repair.watermarks import LOST
from cluster.storage.store import Store

FIRST_OWN, END_OF_OWN = b"\x40", b"\x80"
MEMBER = b"\x40\x04"               # an empty record, for a store that has no other of a member yet


def has_data(store: Store) -> bool:
    """Return whether anything was ever written. Deletes count, since they would hide keys of other nodes.
    The note of a lost disk alone does not: it is written to an empty store, just before the node joins."""
    return bool(store.greatest_hlc()) and own_keys(store) != [LOST]


def was_member(store: Store) -> bool:
    """Return whether the store may hold records that only a member of a cluster can read."""
    return bool(own_keys(store))


def mark_as_member(store: Store) -> None:
    """Make `was_member` true. Raises WriteRefused."""
    store.has_room()
    store.keep(MEMBER, store.greatest_hlc(), b"")


def own_keys(store: Store) -> list[bytes]:
    """Return the keys of the node's first own records: at least two, if there are so many."""
    while True:
        try:
            return [version.key for version in store.versions(FIRST_OWN, END_OF_OWN, 2)[0]]
        except NeedsDisk:
            store.load()
