"""A node that was alone becomes one of a cluster, and its large collections get leaves.

Alone, each item of a large collection is a record outside of all partitions (storage/item_records.pyx),
where other nodes would never see it. On a cluster the items lie in leaves (cluster/atomic/leaves.pyx). So
before such a node serves anybody, all collections that have such records are written anew. Items keep their
dots. A head gets the next timestamp, or the store could take the old one for just as new.

A single node cannot read leaves, so there is no way back. The conversion therefore waits until the founders
have agreed, and its first write marks the store as a member's. A node that is refused stays as it was.
"""

import logging

from cluster.atomic.leaf_numbers import by_leaves
from cluster.atomic.leaves import MARK, bytes_in, level_for
from cluster.placement.keys import leaf_key, stored_key
from cluster.repair.origin import mark_as_member
from cluster.storage.residents import location_of
from cluster.versions.head import change_alone, create_alone, decode_head, head_record
from engine.entries.record import DELETE, PUT, Record

log = logging.getLogger("resp_kv.server")

PAGE_KEYS = 1000
FIRST_ITEM, END_OF_ITEMS = b"\x80", b"\xc0"


def needs_leaves(engine):
    return next(iter(engine.scan(FIRST_ITEM, END_OF_ITEMS)), None) is not None


def give_leaves(engine, keyspaces):
    """Convert all at once, before the node runs. What was not finished is done at the next start."""
    for _ in conversion(engine, keyspaces):
        engine.run_steps()


def conversion(engine, keyspaces):
    """Convert in portions: yields after each, so that the caller can have it flushed."""
    if not needs_leaves(engine):
        return
    log.info("this node was alone: writing its large collections so that other nodes can have them")
    store, count = keyspaces[0].shared.store, 0
    mark_as_member(store)
    for keyspace in keyspaces:
        count += yield from convert(engine, keyspace)
    above_hlc = engine.greatest_hlc + 1        # the newest record may be an item
    for keyspace in keyspaces:
        store.delete_range(FIRST_ITEM, END_OF_ITEMS, keyspace.database, above_hlc, 0)
    engine.commit()
    log.info("%d large collections were written anew", count)


def convert(engine, keyspace):
    """How many there were in a database."""
    on_the_spot, cursor, count = keyspace.shared.on_the_spot, 0, 0
    while True:
        cursor, keys = on_the_spot(keyspace.page, cursor, PAGE_KEYS)
        for key in keys:
            record = on_the_spot(keyspace.record, key)
            if record is not None and record.type != "string":
                head = decode_head(record.hlc, record.actor, record.value)
                if head.spread and not head.adds:
                    write_anew(engine, keyspace, stored_key(keyspace.database, key), head)
                    count += 1
                    keyspace.shared.store.commit()
                    yield
        yield
        if cursor == 0:
            return count


def write_anew(engine, keyspace, stored, head):
    shared, birth = keyspace.shared, (head.birth_hlc, head.birth_actor)
    items = list(shared.on_the_spot(shared.residents.at, location_of(head)).items())
    level = level_for(len(items), bytes_in(dict(items)))
    for number, some in by_leaves(items, level, head.tag).items():
        leaf = create_alone(bytes([head.tag]), *birth)
        change_alone(leaf, some, *birth)
        put(engine, leaf_key(stored, number), leaf)
    hlc, actor = birth
    engine.put_record(Record(leaf_key(stored, MARK), b"*" * level, hlc, actor & ~1))
    head.adds, head.spread, head.parts[head.tag] = {actor >> 32: hlc}, level, {}
    head.hlc += 1
    put(engine, stored, head)


def put(engine, stored, head):
    hlc, actor, deadline_ms, empty, value = head_record(head)
    engine.put_record(Record(stored, value, hlc, actor, deadline_ms, 0, DELETE if empty else PUT))
