"""Which jobs are recorded, and their start.

Recording serves a plain client of a spread database, at a level that takes the log of all replicas. It is
needed where one leader cannot run a command, and a transaction across slots cannot divide it by key.
"""

from functools import partial
from typing import Any

from cluster.placement.cluster_version import RECORDING
from cluster.placement.databases import is_whole
from cluster.placement.keys import DATABASE_AT, unit_of
from cluster.quorum.levels import text_of
from resp_kv.commands.messages.report import deliver
from resp_kv.commands.routes import Route
from resp_kv.commands.scripts.named_keys import finds_keys_beyond
from resp_kv.commands.scripts.shelf import shelf_of
from resp_kv.routing.across.admission import count_steps, takes_one_log
from resp_kv.routing.across.division import of_shares
from resp_kv.routing.across.parts import Share
from resp_kv.routing.across.transaction import Then
from resp_kv.routing.recording.group import Recording
from resp_kv.routing.recording.reach import Reach, Reaches
from resp_kv.routing.recording.runs import RecordedJob

STEPS = 6                              # for which each key needs its leader (affinity.py)


class Recorder:
    def __init__(self, router: Any) -> None:
        self.router, self.node = router, router.node
        self.roster = router.coordinator.roster
        self.reaches = Reaches(shelf_of(self.node))

    @property
    def is_available(self) -> bool:
        return bool(self.node.cluster_version >= RECORDING)

    def serves(self, job: Any) -> bool:
        """Return whether the job of a client could be recorded."""
        return (self.is_available and not self.router.scans.is_cluster_client(job.home)
                and takes_one_log(self.roster, job))

    def obstacle(self, job: Any) -> str:
        """Return why a plain client's job is not served."""
        if not self.is_available:
            return "a command may span slots only after `resp-kv cluster upgrade`"
        return f"a command may span slots at write level QUORUM, not at {text_of(job.levels.write)}"

    def is_needed(self, job: Any, commands: list[tuple[Any, list[bytes]]], named: list[list[bytes]]) -> bool:
        """Return whether a job shall be recorded. `named` has the stored keys of each of its commands."""
        stored = job.stored or [key for own in named for key in own]
        slots = set(map(unit_of, stored))
        if is_whole(stored[0][DATABASE_AT] if stored else self.node.keyspaces[job.db].database):
            return False
        return any(self.needs_recording(row, args, own, slots)
                   for (row, args), own in zip(commands, named, strict=True)) and self.serves(job)

    def needs_recording(self, row: Any, args: list[bytes], own: list[bytes], slots: set[int]) -> bool:
        """The command has the stored keys `own`, and those of its job have these slots."""
        if row.route == Route.SCRIPT:
            reach = self.reaches.of(row, args)
            return len(slots) > 1 or reach == Reach.LEAVES or (not own and reach != Reach.STAYS)
        if row.route == Route.SCAN:
            return len(slots) > 1
        if row.route == Route.SORT and finds_keys_beyond(slots if len(slots) == 1 else (), row, args):
            return True
        return len(slots) > 1 and len(set(own)) > 1 and row.route not in (
            Route.SCATTER, Route.WATCH, Route.MIGRATE)

    def submit(self, job: Any, then: Then) -> None:
        """Record a job that `is_needed`: `then(encoded reply, Failure)`."""
        self.start(job, b"", partial(deliver, self.node, job, then=then))

    def take_over(self, job: Any, is_batch: bool, then: Then) -> None:
        """Record a job that has tried to leave its slot. The reply keeps its report."""
        self.start(job, b"*1\r\n" * is_batch, then)

    def start(self, job: Any, prefix: bytes, then: Then) -> None:
        """The jobs of a connection share a name in place of a key, so that they keep their order."""
        recorded, keyspaces = RecordedJob(job, prefix), self.node.keyspaces
        databases = [keyspace.database for keyspace in keyspaces]
        keys = dict.fromkeys(recorded.named(keyspaces)[0])
        divided = of_shares(recorded, [Share(key, databases.index(key[DATABASE_AT])) for key in keys], False)
        divided.keys[b"client %d" % job.home.id] = None
        divided.size = sum(len(word) for _, args in recorded.commands() for word in args[2:])
        divided.has_effects = bool(job.watched) or "m" in self.node.observers.events.chosen or any(
            row.is_write or row.group == "pubsub" for row, _ in recorded.commands())
        count_steps(self.roster, STEPS * len(keys))
        self.router.across.counts["recordings"] += 1
        if len(slots := set(map(unit_of, keys))) == 1:
            then = partial(self.note_reach, recorded, slots, then)
        self.router.across.submit(recorded, divided, then, Recording)

    def note_reach(self, job: RecordedJob, slots: set[int], then: Then, reply: bytes | None,
                   error: Any) -> None:
        for row, args in job.commands() if error is None else ():
            if row.route == Route.SCRIPT:
                self.reaches.note_run(args, job.has_left(slots))
        then(reply, error)
