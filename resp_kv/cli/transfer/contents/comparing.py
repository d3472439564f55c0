"""Whether two collections hold the same, in memory that does not depend on their size.

Each side is reduced to a 128-bit digest. That of a set, sorted set or hash is the sum of its items' digests,
since two servers list those in different orders.
"""

import marshal
from collections import Counter
from collections.abc import Callable
from itertools import zip_longest
from typing import Any

from xxhash import xxh3_128, xxh3_128_intdigest

from resp_kv.rdb.content import Content
from resp_kv.rdb.stream_state import Group, StreamState

MARSHAL_VERSION = 2              # the last one whose bytes depend only on the values, not on their identity
LONGEST_READING_S = 86_400
IDLE_TOLERANCE_MS = 2000


def is_same_content(one: Content, other: Content, now_ms: Callable[[], int]) -> bool:
    """Hash fields that have expired by the end of the comparison do not count. Raises what `items` raises."""
    if one.type != other.type:
        return False
    if one.stream and other.stream and not _is_same_state(one.stream, other.stream):
        return False
    if one.type == "hash":
        return _is_same_hash(one, other, now_ms)
    return _digest(one) == _digest(other)


def _bytes_of(item: Any) -> bytes:
    return marshal.dumps(item, MARSHAL_VERSION)


def _digest(content: Content) -> int:
    items = content.items()
    if content.type == "set":
        return sum(map(xxh3_128_intdigest, items))
    if content.type == "zset":             # adding zero turns -0 into 0, as some encodings of Redis do
        return sum(xxh3_128_intdigest(_bytes_of((member, score + 0.0))) for member, score in items)
    digest = xxh3_128()
    for item in items:
        digest.update(_bytes_of(item))
    return digest.intdigest()


def _is_same_hash(one: Content, other: Content, now_ms: Callable[[], int]) -> bool:
    """Fields expire while the two sides are read, so there is a sum for each second in which some do."""
    never_s = now_ms() // 1000 + LONGEST_READING_S
    sums: Counter[int] = Counter()
    for sign, content in (1, one), (-1, other):
        for field in content.items():
            sums[min(field[2] // 1000 or never_s, never_s)] += sign * xxh3_128_intdigest(_bytes_of(field))
    now_s = now_ms() // 1000
    return not any(total for second, total in sums.items() if second > now_s)


def _is_same_state(one: StreamState, other: StreamState) -> bool:
    """Left out is what cannot be copied: counters that one server lacks, and the times at which consumers
    were seen, if there is too much for one RESTORE. Their active times are not in every format."""
    has_counters = one.counters is not None and other.counters is not None
    has_seen_times = one.is_small()

    def facts(group: Group) -> tuple[Any, ...]:
        consumers = {name: has_seen_times and each.seen_ms for name, each in group.consumers.items()}
        return group.last_id, has_counters and group.entries_read, consumers

    if one.last_id != other.last_id or (has_counters and one.counters != other.counters):
        return False
    theirs = {group.name: group for group in other.groups}
    if {group.name: facts(group) for group in one.groups} != {name: facts(theirs[name]) for name in theirs}:
        return False
    tolerance_ms = 0 if one.are_exact and other.are_exact else IDLE_TOLERANCE_MS
    return all(
        left and right and (left[:2], left[3]) == (right[:2], right[3])
        and abs(left[2] - right[2]) <= tolerance_ms
        for group in one.groups
        for left, right in zip_longest(one.pending.of(group), other.pending.of(theirs[group.name])))
