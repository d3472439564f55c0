"""Building a stream in a staging key: entries, groups, consumers, pending entries and counters.

It begins with the RESTORE of a stream without entries. That carries the groups too if they are small, which
keeps the times at which consumers were last seen: no other command can set those.

Larger groups are built with XCLAIM FORCE, which takes only ids that the stream has. But an entry may be
pending after it was trimmed or deleted. Such an id gets a *placeholder* entry, which is removed afterwards.
"""

import heapq
import tempfile
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import groupby
from operator import itemgetter
from typing import IO, Any

from cluster.collections.stream import ID, LEAST, UNKNOWN
from resp_kv.cli.transfer.contents.replies import shown_id
from resp_kv.cli.transfer.large.staging_key import StagingKey
from resp_kv.cli.transfer.pipeline import Command
from resp_kv.rdb.content import (
    PORTION_BYTES,
    PORTION_ITEMS,
    Content,
    batched,
    in_memory,
)
from resp_kv.rdb.encoding import COUNTERS_VERSION, encoded
from resp_kv.rdb.stream_state import Counters, Group, PendingEntries, StreamState

PLACEHOLDER = [b"", b""]


def write_stream(staging: StagingKey, content: Content, state: StreamState) -> None:
    if state.is_small():
        _restore_empty(staging, state.groups, state.pending)
        _add_entries(staging, content)
    else:
        _restore_empty(staging, [], PendingEntries())
        with tempfile.TemporaryFile() as file:
            placeholders = Placeholders(file)
            _add_entries(staging, content._replace(
                items=partial(placeholders.among, content.items(), state.pending.ids())))
            for group in state.groups:
                _add_group(staging, group, state.pending)
            placeholders.remove(staging)
    _set_counters(staging, state)


class Placeholders:
    """Those before the first real entry are trimmed, which leaves no trace in the stream's counters. The ids
    of the others are kept in `file`."""

    def __init__(self, file: IO[bytes]) -> None:
        self.file, self.leading = file, 0

    def among(self, entries: Iterable[Any], pending_ids: Iterator[bytes]) -> Iterator[Any]:
        """Yield the entries, and a placeholder for each pending id that they lack."""
        is_leading, last_id = True, None
        for id, words in heapq.merge(entries, ((id, PLACEHOLDER) for id in pending_ids), key=itemgetter(0)):
            if id == last_id:              # the merge is stable, so the real entry came first
                continue
            last_id = id
            if words is not PLACEHOLDER:
                is_leading = False
            elif is_leading:
                self.leading += 1
            else:
                self.file.write(id)
            yield id, words

    def remove(self, staging: StagingKey) -> None:
        for done in range(0, self.leading, PORTION_ITEMS):
            count = min(self.leading - done, PORTION_ITEMS)
            staging.write([("XTRIM", staging.name, "MAXLEN", staging.length - count)], -count)
        self.file.seek(0)
        while text := self.file.read(PORTION_ITEMS * ID.size):
            ids = [shown_id(text[at:at + ID.size]) for at in range(0, len(text), ID.size)]
            staging.write([("XDEL", staging.name, *ids)], -len(ids))


def _restore_empty(staging: StagingKey, groups: list[Group], pending: PendingEntries) -> None:
    """The groups get their counters later: Redis refuses one that has read more than was ever added."""
    groups = [group._replace(entries_read=UNKNOWN) for group in groups]
    form = encoded(in_memory("stream", [], StreamState(LEAST, Counters(0, LEAST), groups, pending)),
                   staging.pipeline.server.rdb_version)
    assert form is not None
    staging.write([("RESTORE", staging.name, 0, form.payload(), "REPLACE")])


def _add_entries(staging: StagingKey, content: Content) -> None:
    for entries in content.portions():
        staging.write([("XADD", staging.name, shown_id(id), *words) for id, words in entries], len(entries))


def _add_group(staging: StagingKey, group: Group, pending: PendingEntries) -> None:
    name = staging.name
    staging.write([("XGROUP", "CREATE", name, group.name, shown_id(group.last_id))])
    for names in batched(group.consumers, lambda each: len(each) + len(group.name), PORTION_ITEMS,
                         PORTION_BYTES):
        staging.write([("XGROUP", "CREATECONSUMER", name, group.name, consumer) for consumer in names])
    for entries in batched(pending.of(group), lambda entry: len(entry[1]) + len(group.name), PORTION_ITEMS,
                           PORTION_BYTES):
        staging.write([
            ("XCLAIM", name, group.name, consumer, 0, *[shown_id(entry[0]) for entry in alike],
             "TIME", delivered_ms, "RETRYCOUNT", count, "FORCE", "JUSTID")
            for (consumer, delivered_ms, count), alike in groupby(entries, itemgetter(1, 2, 3))])


def _set_counters(staging: StagingKey, state: StreamState) -> None:
    """A source without counters is taken to have lost no entries, as Redis assumes when it loads one."""
    name, last_id = staging.name, shown_id(state.last_id)
    if staging.pipeline.server.rdb_version < COUNTERS_VERSION:
        staging.write([("XSETID", name, last_id)])
        return
    added, deleted_id = state.counters or Counters(0, LEAST)
    added = max(added, staging.length)
    staging.write([("XSETID", name, last_id, "ENTRIESADDED", added, "MAXDELETEDID", shown_id(deleted_id))])
    for groups in batched(state.groups, lambda group: len(group.name), PORTION_ITEMS, PORTION_BYTES):
        commands: list[Command] = []
        for group in groups:
            has_read_all = state.counters is None and group.last_id == state.last_id
            commands.append(("XGROUP", "SETID", name, group.name, shown_id(group.last_id),
                             "ENTRIESREAD", added if has_read_all else group.entries_read))
        staging.write(commands)
