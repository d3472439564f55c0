"""Fetching one partition's share of a lost range, and judging whether that has made it whole.

Each write that this replica has acknowledged is on a majority. So the range is whole again when so many
others have sent theirs that every majority includes one of them: both others of three, or three of five.

A replica that has lost some of the same range, or is being refilled, refuses. If that lasts, it is asked for
what it has left, so that two damaged replicas, or a damaged and a suspect one, do not wait for each other.
Once all replicas have answered, nobody has more to give. The result is *doubtful* then: a write that all its
holders have lost is gone.

Whatever was purged elsewhere is buried here (repair/fetch.py), since the lost block may have held its
tombstone.
"""

from collections import Counter
from typing import Any

from cluster.repair.fetch import Fetch, Progress
from cluster.storage.zones import ITEMS, Range, common, in_frames

ATTEMPTS_FOR_WHOLE = 3         # before the replicas that refuse are asked for what they have left
ATTEMPTS_FOR_HINTS = 30        # for which a doubtful result waits while hints may still bring more


class RangeRefill:
    """One attempt, the `attempts`-th in a row. `keys` is a range of the store. When it `has_ended`, an empty
    `complaint` says that the range is stored."""

    def __init__(self, repairer: Any, partition: int, loss: Any, keys: Range, attempts: int) -> None:
        self.repairer, self.loss, self.keys, self.attempts = repairer, loss, keys, attempts
        self.part = repairer.parts[partition]
        self.where = self.part.where
        self.plan = self.part.plan
        self.of_keys = keys[0] < ITEMS[0]
        self.bounds = common(keys if self.of_keys else (in_frames(keys[0]), in_frames(keys[1])),
                             self.part.bounds)
        # Nothing younger than the proof is purged anywhere, so nothing has to be buried.
        self.since_hlc = loss.least_hlc if loss.least_hlc >= self.part.verified_hlc else 0
        self.others = [member for member in self.where.readable
                       if member != self.part.me and member not in repairer.given_up()]
        self.fetch: Fetch | None = None    # while it runs
        self.complaint, self.is_doubtful = "", False

    def start(self) -> None:
        living = list(filter(self.repairer.coordinator.roster.is_alive, self.others))
        if self.bounds is None:
            self.end("")
        elif self.part.closed:
            self.end("makes room for the partition first")
        elif not self.others:
            self.end("no other node has a copy")
        elif living != self.others and not self.are_enough(living):
            self.end("; ".join(f"{self.repairer.name_of(member)} cannot be reached"
                               for member in self.others if member not in living))
        else:
            wanted = sum(1 << self.plan.replicas.index(member) for member in living)
            self.fetch = Fetch(
                self.repairer, self.plan, wanted, self.since_hlc, *self.bounds, of_keys=self.of_keys,
                mends=True, takes_remains=self.attempts > ATTEMPTS_FOR_WHOLE)

    def end(self, complaint: str) -> None:
        self.complaint = complaint
        self.fetch = None

    def has_ended(self) -> bool:
        if self.fetch is not None and not self.fetch.pending:
            self.end(self.judge(self.fetch.sources))
        return self.fetch is None

    def judge(self, sources: list[Progress]) -> str:
        """Return why the range is not whole yet, or ""."""
        part = self.part
        if self.repairer.parts.get(part.partition) is not part or part.where != self.where or (
                0 < self.since_hlc < part.verified_hlc):
            return "its partition has changed meanwhile"
        done = [source for source in sources if source.error is None]
        whole = [source.member for source in done if not source.is_partial and source.is_trusted]
        if self.are_enough(whole):
            return ""
        if len(done) < len(self.others):
            return "; ".join(f"{self.repairer.name_of(source.member)} {source.error}"
                             for source in sources if source not in done) or "a replica cannot be reached"
        has_copy = whole or any(source.has_proof and source.is_trusted for source in done) or (
            sum(source.has_records for source in done) > 1)
        if not has_copy or not (self.since_hlc or any(source.is_trusted for source in done)):
            return "no other replica has a sound copy"
        limit_hlc = min(self.repairer.limit(part.partition), *[source.limit_hlc for source in done])
        if limit_hlc <= self.loss.greatest_hlc and self.attempts < ATTEMPTS_FOR_HINTS:
            return "waits for hints to be handed over"
        self.is_doubtful = True
        return ""

    def are_enough(self, members: list[int]) -> bool:
        """Return whether these replicas, if they are whole, have all that this one has acknowledged."""
        if members and self.loss.greatest_hlc < self.part.verified_hlc:
            return True
        dcs, readable = self.repairer.coordinator.roster.dcs, self.where.readable
        answered, others = (Counter(dcs[member] for member in some) for some in (members, self.others))
        return meets_every_majority(len(members), len(readable)) and all(
            answered[dc] == others[dc] or meets_every_majority(answered[dc], count)
            for dc, count in Counter(dcs[member] for member in readable).items())


def meets_every_majority(count: int, replicas: int) -> bool:
    return count > replicas - (replicas // 2 + 1)
