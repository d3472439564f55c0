"""Reading a large collection from a running server, without holding that up or holding it in memory.

This is no snapshot. As with SCAN, every item that is there from start to end is read, and an item that is
added or removed meanwhile may be read or not. A stream is read up to the last id that it had at the start.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from cluster.collections.stream import ID, LEAST
from resp_kv.cli.connecting.links import fields
from resp_kv.cli.transfer.contents import replies
from resp_kv.cli.transfer.dumps import read_dumps
from resp_kv.cli.transfer.large.lists import list_items
from resp_kv.cli.transfer.large.pages import Pager
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.servers import CLOCK_TOLERANCE_MS
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.content import PORTION_ITEMS, Changed, Content, Unreadable
from resp_kv.rdb.stream_state import Group, StreamState

LENGTHS = {"list": "LLEN", "set": "SCARD", "hash": "HLEN", "zset": "ZCARD", "stream": "XLEN"}
SCANS = {"set": "SSCAN", "hash": "HSCAN", "zset": "ZSCAN"}


def read_large(pipeline: Pipeline, key: bytes, size: int) -> Value | None:
    """Return a collection of about `size` bytes, whose items are read when they are asked for. Returns None
    if the key is no such collection now. Raises RedisError."""
    expiry, since_ms = pipeline.server.expiry_command()
    [(_, (name, time_ms))] = pipeline.run({key: [("TYPE", key), (expiry, key)]})
    type = name.decode(errors="replace") if isinstance(name, bytes) else ""
    if type not in LENGTHS or not isinstance(time_ms, int) or time_ms in (0, -2):
        return None
    try:
        content = _opened(Pager(pipeline, key, type), size)
    except Changed:
        content = Content(type, _changed)
    except Unreadable as error:            # the commands are denied, or the server is older than Redis 6
        [value] = map(Value.decoded, read_dumps(pipeline, [key]))
        return value._replace(error=str(error)) if value.error else value
    return Value(key, None, 0 if time_ms < 0 else since_ms + time_ms, content=content, estimated_bytes=size)


def _changed() -> Iterator[Any]:
    raise Changed


def _opened(pager: Pager, size: int) -> Content:
    """Read the first page as a trial, so that a refusal comes before anything depends on the items."""
    pager.expect(pager.ask(LENGTHS[pager.type], pager.key), size)
    state = _stream_state(pager) if pager.type == "stream" else None
    read: Callable[[Pager], Iterator[Any]] = list_items if pager.type == "list" else _scanned
    if state is not None:
        read = partial(_entries, last_id=state.last_id)

    def items() -> Iterator[Any]:
        yield from read(pager)
        pager.check_type()

    next(items(), None)
    return Content(pager.type, items, state)


def _scanned(pager: Pager) -> Iterator[Any]:
    cursor = b"0"
    while True:
        cursor, words = pager.page(partial(_scan_command, pager, cursor))
        items = _items_in(pager, words)
        pager.adapt_to(items)
        yield from items
        if cursor == b"0":
            return


def _scan_command(pager: Pager, cursor: bytes, count: int) -> Command:
    return SCANS[pager.type], pager.key, cursor, "COUNT", count


def _items_in(pager: Pager, words: list[bytes]) -> list[Any]:
    if pager.type != "hash":
        return replies.scored_members(words) if pager.type == "zset" else words
    deadlines = None
    if words and pager.pipeline.server.has_field_expiry:
        deadlines = pager.ask("HPEXPIRETIME", pager.key, "FIELDS", len(words) // 2, *words[::2])
    return replies.hash_fields(words, deadlines)


def _entries(pager: Pager, last_id: bytes) -> Iterator[tuple[bytes, list[bytes]]]:
    read_id = LEAST
    while read_id < last_id:
        start, end = replies.shown_id(_successor(read_id)), replies.shown_id(last_id)
        entries = replies.stream_entries(pager.page(partial(_range_command, pager, start, end)))
        if not entries:
            return
        pager.adapt_to(entries)
        yield from entries
        read_id = entries[-1][0]


def _range_command(pager: Pager, start: bytes, end: bytes, count: int) -> Command:
    return "XRANGE", pager.key, start, end, "COUNT", count


def _successor(id: bytes) -> bytes:
    return (int.from_bytes(id) + 1).to_bytes(ID.size)


def _stream_state(pager: Pager) -> StreamState:
    info = fields(pager.ask("XINFO", "STREAM", pager.key, "FULL", "COUNT", 1))
    state = replies.stream_state(info)
    incomplete = [group for group, facts in zip(state.groups, map(fields, info[b"groups"]), strict=True)
                  if facts[b"pel-count"] > 1]
    for group in incomplete:
        _read_pending(pager, state, group)
    return state._replace(are_exact=not incomplete)


def _read_pending(pager: Pager, state: StreamState, group: Group) -> None:
    """Add the group's pending entries behind the first one, up to the last id that the stream had.

    XPENDING gives idle times, but not the moment from which they count. So each page begins with an entry
    whose time of delivery is known already. If that entry has changed, the server's clock has to do."""
    [(known_id, _, known_ms, _)] = state.pending.of(group)
    end, clock = replies.shown_id(max(group.last_id, state.last_id)), pager.pipeline.server.now_ms
    while True:
        before_ms = clock()
        page = pager.ask("XPENDING", pager.key, group.name, replies.shown_id(known_id), end, PORTION_ITEMS)
        now_ms = clock()
        if page and replies.packed_id(page[0][0]) == known_id:
            implied_ms = known_ms + page[0][2]
            if before_ms - CLOCK_TOLERANCE_MS <= implied_ms <= now_ms + CLOCK_TOLERANCE_MS:
                now_ms = implied_ms
        # An entry that XNACK has released has the idle time -1, and the delivery time 0.
        entries = [(replies.packed_id(id), consumer, max(now_ms - idle_ms, 0) if idle_ms >= 0 else 0, count)
                   for id, consumer, idle_ms, count in page]
        replies.add_pending(state, group, entries)
        if len(page) < PORTION_ITEMS:
            return
        known_id, _, known_ms, _ = entries[-1]
