"""Refuses to carry unfinished transactions across slots into a cluster that could not end them.

A member that has lost its topology document may found a cluster again. Its parts name partitions by number.
"""

from typing import Any

from cluster.placement.keys import SLOTS
from cluster.storage.part_search import PartSearch
from resp_kv.routing.across.parts import decoded_part
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.storage.conversion import walked


def check_parts(store: Any, partitions: int) -> None:
    """Raise CannotStart if the store has an open part from a cluster with another number of partitions."""
    width = SLOTS // partitions
    for key in walked(store, PartSearch(list(range(SLOTS)))).found:
        part = decoded_part(store.fetch(key))
        if (slot_of(key) != part.partition * width or max([part.header.home, *part.partitions]) >= partitions
                or any(slot_of(share.key) // width != part.partition for share in part.shares if share.key)):
            raise CannotStart(f"{store.engine.path} has unfinished transactions of a cluster with another "
                              "number of partitions: set cluster-partitions as it was there")


def slot_of(key: bytes) -> int:
    return int.from_bytes(key[:2], "big")
