"""Walks over the hints while a member is absent, since they shrink as their strings expire (decision 0082).

Compactions tell nobody what they have left out, so each walk measures the hints for their budget.

The hint of a plain SET lies at its coordinator or a fallback, and a later EXPIRE goes to the replicas alone.
So a node that is no replica asks one. If the same version has expired there, the answer replaces the hint,
just as the hint of that EXPIRE would.
"""

from typing import Any

from cluster.bus.pace import records_in
from cluster.errors import NeedsDisk, StoreError
from cluster.placement.keys import HINT_PREFIX_BYTES, HINTS_FIRST, is_of_item
from cluster.repair.hints import BATCH, REST, REST_MS_MAX, is_gone, target_of
from cluster.requests.request import Sink
from cluster.storage.replica import COLD
from cluster.versions.state import DamagedState
from cluster.versions.version import Version

PAUSE_MS_MIN = 5000            # between two walks, which take at most a tenth of the time
UNHURRIED_REST = 200           # times the last walk, if it has asked nobody and the budget is half empty
TURN_MS_MIN = 5                # between two pages
ASKED_BYTES_MIN = 256          # a shorter value is not worth a request


class HintReview:
    def __init__(self, hints: Any) -> None:
        self.hints, self.coordinator, self.env = hints, hints.coordinator, hints.env
        self.is_walking = False
        self.cursor: bytes | None = None
        self.walks = self.began_ms = self.due_ms = self.awaited = 0
        self.unhurried_due_ms = 0
        self.has_asked = False             # in the last walk
        self.wait_ms = 0.0
        self.freed_bytes: list[int] = []   # by target: all that was kept before the walk, less what it found

    def tick(self, now_ms: int) -> None:
        """A walk passes all markers, so one that only corrects a figure must be rare in a long absence."""
        if now_ms >= self.due_ms and (now_ms >= self.unhurried_due_ms or self.has_asked or any(
                2 * tally.bytes > self.hints.bytes_max for tally in self.hints.tallies)):
            self.begin()

    def begin(self) -> None:
        """Begin a walk, unless one is under way or no hint waits for an absent member."""
        tallies, roster = self.hints.tallies, self.coordinator.roster
        if self.is_walking or self.hints.counting is not None or not any(
                tally.bytes and not roster.is_alive(target) for target, tally in enumerate(tallies)):
            return
        self.is_walking, self.cursor, self.began_ms = True, bytes([HINTS_FIRST]), self.env.monotonic_ms
        self.freed_bytes = [tally.total_bytes for tally in tallies]
        self.has_asked = False
        self.next_page()

    def next_page(self) -> None:
        try:
            found, self.cursor = self.env.store.versions(self.cursor, bytes([HINTS_FIRST + 1]), BATCH)
        except NeedsDisk:
            self.env.when_loaded(self.next_page)
            return
        except StoreError:
            self.end()
            return
        self.awaited = 1                   # the page itself, since a read may end at once
        for hint in found:
            target = target_of(hint)
            if target < len(self.freed_bytes) and not is_gone(hint):
                self.freed_bytes[target] -= hint.size - HINT_PREFIX_BYTES
                if self.may_lack_deadline(hint) and target not in self.hints.replays:
                    self.ask_replica(hint)
        size = sum([hint.size for hint in found])
        self.wait_ms = self.coordinator.pace.spend(len(found) + records_in(size), REST_MS_MAX)
        self.note_done()

    def may_lack_deadline(self, hint: Any) -> bool:
        return len(hint.value) >= ASKED_BYTES_MIN and not (
            hint.actor & 1 or self.has_expired(hint) or is_of_item(hint.key[HINT_PREFIX_BYTES:]))

    def has_expired(self, version: Any) -> bool:
        return bool(not version.lane and 0 < version.deadline_ms <= self.env.clock.now_ms)

    def ask_replica(self, hint: Any) -> None:
        """The nearest replicas take turns. A replica's own hints are left to its compaction filter."""
        roster, key = self.coordinator.roster, hint.key[HINT_PREFIX_BYTES:]
        replicas = roster.plan_for(key).replicas
        living = [member for member in replicas if roster.is_alive(member)]
        if living and roster.me not in replicas:
            near = [member for member in living if roster.dcs[member] == roster.dcs[roster.me]] or living
            self.awaited += 1
            self.has_asked = True
            self.coordinator.read_at(near[self.walks % len(near)], key,
                                     self.coordinator.defaults.read_timeout_ms, Question(self, hint))

    def note_done(self) -> None:
        self.awaited -= 1
        if self.awaited:
            return
        if self.cursor is not None:
            self.env.call_later(min(REST_MS_MAX, max(TURN_MS_MIN, self.wait_ms)), self.next_page)
            return
        # A hint that came during the walk may count twice, but none is missed.
        for tally, freed_bytes in zip(self.hints.tallies, self.freed_bytes):
            tally.bytes = min(tally.bytes, tally.total_bytes - freed_bytes)
        self.end()

    def end(self) -> None:
        now_ms = self.env.monotonic_ms
        self.is_walking, self.due_ms = False, now_ms + max(PAUSE_MS_MIN, REST * (now_ms - self.began_ms))
        self.unhurried_due_ms = now_ms + UNHURRIED_REST * (now_ms - self.began_ms)
        self.walks += 1


class Question(Sink):  # type: ignore[misc]  # a compiled class without a stub
    """Whether the version of one hint has expired at a replica."""

    def __init__(self, review: HintReview, hint: Any) -> None:
        self.review, self.hint = review, hint
        self.tally = review.hints.tallies[target_of(hint)]
        self.replays_begun = self.tally.replays_begun

    def finished(self, read: Any) -> None:
        hint = self.hint
        if read.succeeded and read.found and (read.hlc, read.actor) == (hint.hlc, hint.actor) and (
                read.annotation > hint.annotation and self.review.has_expired(read)):
            self.hint = Version(hint.key, hint.hlc, hint.actor, read.expiry_word, read.annotation,
                                read.tombstone, b"" if read.tombstone else hint.value)
            self.store()
        else:
            self.review.note_done()

    def store(self) -> None:
        """A hint that a replay may have delivered meanwhile must not come back."""
        try:
            if self.tally.replays_begun == self.replays_begun:
                if self.review.coordinator.replica.apply_all([self.hint]) == COLD:
                    self.review.env.when_loaded(self.store)
                    return
                self.tally.date(self.hint.newest_hlc)
        except (StoreError, DamagedState):
            pass                           # the next walk asks again
        self.review.note_done()
