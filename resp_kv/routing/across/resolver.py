"""Ends the attempts that their nodes have left behind.

Each replica knows its open parts (cluster/storage/changed_keys.pyx), and a leader knows which marks are
waited for. When either lasts longer than usual:

    1. INSPECT the part at its leader, since this replica may be behind
    2. ask the attempt's node whether that still runs, and wait while it does
    3. ABORT at the home, which answers with the outcome that it has
    4. COMMIT or ABORT everywhere, and CLOSE a committed home once all have answered

A pin that lasts that long ends unless the attempt's node says that this still runs.

No time-out decides anything but when to ask the home. Several nodes may do all this at once. Each asks
once for an attempt, however many of its parts it has.

    question := "&" | lane u64 | number u64                                              (little-endian)
"""

from collections.abc import Callable, Generator
from struct import Struct
from typing import Any

from cluster.atomic.task import Levels
from cluster.bus.wire import STRICT, BadFrame
from cluster.placement.keys import DATABASE_AT
from cluster.quorum.levels import QUORUM
from cluster.timing import timers
from resp_kv.routing.across.detours import ANY_KEY
from resp_kv.routing.across.parts import (
    Header,
    Part,
    Share,
    State,
    Step,
    Verdict,
    lane_of,
    new_part,
)
from resp_kv.routing.across.pins import Pin
from resp_kv.routing.across.rounds import Driver, Round
from resp_kv.routing.across.scheduler import Scheduler
from resp_kv.routing.across.transaction import Steps
from resp_kv.routing.execute.forwarding import ReplySink

ATTEMPT_REQUEST = b"&"
QUESTION = Struct("<cQQ")
YES, NO = b":1\r\n", b":0\r\n"
PATIENCE = {State.HELD.value: timers.HELD_KEY, State.COMMITTED.value: timers.OPEN_DECISION}
INSPECTIONS_MAX = 64                   # that one tick begins


class Resolver:
    def __init__(self, router: Any, scheduler: Scheduler) -> None:
        self.router = router
        self.scheduler = scheduler
        self.env = router.coordinator.env
        self.roster = router.coordinator.roster
        self.open_parts: dict[bytes, tuple[int, int, int]] = router.coordinator.replica.open_parts
        self.seen: dict[bytes, tuple[int, int]] = {}       # open part -> its stamp, and since when it waits
        self.inspected: set[tuple[int, int]] = set()       # lanes and partitions
        self.awaited: set[int] = set()                     # the lanes whose outcome it asks for
        self.resolved: set[tuple[int, int]] = set()        # lanes and numbers
        router.locks.mark_waits.on_overdue = self.meet_mark

    def answer(self, body: bytes, then: Callable[[bytes, None], object], is_wanted: object) -> None:
        """Tell another node whether an attempt still runs. Raises BadFrame."""
        if len(body) != QUESTION.size:
            raise BadFrame("a damaged question about a transaction")
        then(YES if self.scheduler.is_running(*QUESTION.unpack(body)[1:]) else NO, None)

    # -- finding parts ------------------------------------------------------------------------

    def add_found(self, key: bytes, noted: tuple[int, int, int]) -> None:
        """A search has found a part, which has waited long enough. It may have ended meanwhile."""
        self.open_parts[key] = max(noted, self.open_parts.get(key, noted))
        self.seen[key] = noted[0], self.env.monotonic_ms - self.env.timers.anywhere(PATIENCE[noted[1]])

    def tick(self) -> None:
        """Decisions stay open during a pause, since a dump waits until no part changes."""
        now_ms, earlier = self.env.monotonic_ms, self.seen
        patience_ms = {state: self.env.timers.anywhere(timer) for state, timer in PATIENCE.items()}
        due: dict[object, bytes] = {}          # one held part of each lane, and all decisions
        self.seen = {}
        for key, (hlc, state, _) in list(self.open_parts.items()):
            seen = earlier.get(key)
            if seen is None or seen[0] != hlc:
                seen = hlc, now_ms
            elif (late_ms := now_ms - seen[1] - patience_ms[state]) >= 0 and len(due) < INSPECTIONS_MAX:
                plan = self.roster.plan_for(key)
                name = lane_of(key) if state == State.HELD else key
                if plan.mine < 0:
                    del self.open_parts[key]
                elif name not in due and name not in self.awaited and self.has_turn(plan, late_ms) and (
                        state == State.HELD or not self.scheduler.is_paused()):
                    seen = hlc, now_ms
                    due[name] = key
            self.seen[key] = seen
        for key in due.values():
            Driver(self.sweep(key)).go_on()

    def has_turn(self, plan: Any, late_ms: int) -> bool:
        return bool((self.roster.responsive(plan, QUORUM) == self.roster.me
                     or late_ms >= self.env.timers.anywhere(timers.PART_TURN))
                    and self.router.coordinator.logs.has_majority(plan, QUORUM))

    def held_parts(self, lane: int) -> set[tuple[int, int]]:
        """Return the partitions in which this replica has a held part of a lane, each with its stamp."""
        return {(self.roster.plan_for(key).partition, hlc) for key, (hlc, state, _) in self.open_parts.items()
                if state == State.HELD and lane_of(key) == lane}

    def sweep(self, key: bytes) -> Steps:
        noted = self.open_parts.get(key)
        part = yield from self.inspect(lane_of(key), new_part(self.roster.plan_for(key).partition, []))
        if part is not None and not is_open(part) and self.open_parts.get(key) == noted:
            self.open_parts.pop(key, None)

    def meet_mark(self, key: bytes, lane: int) -> None:
        """Commands have waited long for the mark of a stored key."""
        if lane in self.awaited:
            return
        db = [keyspace.database for keyspace in self.router.node.keyspaces].index(key[DATABASE_AT])
        Driver(self.inspect(lane, new_part(self.roster.plan_for(key).partition, [Share(key, db)]))).go_on()

    def check_pins(self) -> None:
        now_ms = self.env.monotonic_ms
        before_ms = now_ms - self.env.timers.anywhere(timers.HELD_KEY)
        overdue: dict[tuple[int, int], list[Pin]] = {}
        for pin in self.scheduler.pins.by_part.values():
            if pin.confirmed_ms <= before_ms:
                pin.confirmed_ms = now_ms
                overdue.setdefault((pin.header.lane, pin.header.number), []).append(pin)
        for pins in overdue.values():
            Driver(self.drop_if_ended(pins)).go_on()

    def drop_if_ended(self, pins: list[Pin]) -> Steps:
        yield (question := Question(self.router, self.scheduler, pins[0].header))
        for pin in () if question.is_running else pins:
            self.scheduler.pins.drop(pin)

    # -- ending them --------------------------------------------------------------------------

    def new_round(self, step: Step, header: Header, requests: list[Part]) -> Round:
        defaults = self.roster.defaults
        levels = Levels(QUORUM, QUORUM, defaults.read_timeout_ms, defaults.write_timeout_ms, STRICT)
        return Round(self.router, step, header, requests, levels)

    def inspect(self, lane: int, request: Part) -> Any:
        """Return the lane's part as its leader has had it, or None, and resolve it if it was open."""
        if (lane, request.partition) in self.inspected:
            return None
        header = Header()
        header.lane = lane
        self.inspected.add((lane, request.partition))
        try:
            yield (look := self.new_round(Step.INSPECT, header, [request]))
            part = look.answers.get(request.partition)
            if part is not None and part.state == State.HELD:
                yield from self.resolve(part)
            elif part is not None and is_open(part):
                yield (question := Question(self.router, self.scheduler, part.header))
                if not question.is_running:
                    yield from self.finish_all(part.header, part)
        finally:
            self.inspected.remove((lane, request.partition))
        return part

    def resolve(self, part: Part) -> Steps:
        """A home that was never held does not know the other partitions."""
        header = part.header
        if header.lane in self.awaited:
            return
        self.awaited.add(header.lane)
        try:
            home = yield from self.await_outcome(header)
        finally:
            self.awaited.remove(header.lane)
        if home is None:
            return
        self.scheduler.counts["resolved_attempts"] += 1
        if not home.partitions:
            held = {partition for partition, _ in self.held_parts(header.lane)}
            yield self.finish(header, home, sorted({part.partition, *held} - {header.home}))
        elif (header.lane, header.number) in self.resolved:
            yield self.finish(header, home, [part.partition])
        else:
            yield from self.finish_all(header, home)

    def await_outcome(self, header: Header) -> Generator[Any, None, Part | None]:
        """Return the home's part once it has an outcome, or None if this node's parts end before."""
        held = self.held_parts(header.lane)
        while True:
            yield (question := Question(self.router, self.scheduler, header))
            if not question.is_running:
                yield (decision := self.new_round(Step.ABORT, header, [new_part(header.home, [])]))
                home = decision.answers.get(header.home)
                if home is not None and home.verdict != Verdict.UNKNOWN:
                    return home
            yield Pause(self.env, self.env.timers.anywhere(timers.HELD_KEY))
            if held.isdisjoint(self.held_parts(header.lane)):
                return None

    def finish_all(self, header: Header, home: Part) -> Steps:
        if (header.lane, header.number) in self.resolved:
            return
        self.resolved.add((header.lane, header.number))
        try:
            yield (finishing := self.finish(header, home, home.partitions))
            if is_open(home) and not finishing.failures:
                yield self.new_round(Step.CLOSE, header, [new_part(header.home, [])])
        finally:
            self.resolved.remove((header.lane, header.number))

    def finish(self, header: Header, home: Part, partitions: list[int]) -> Round:
        """A home that its lane has superseded was committed."""
        requests = [new_part(partition, []) for partition in partitions]
        for request in requests:
            request.time_ms = home.time_ms
        return self.new_round(Step.ABORT if home.state == State.ABORTED else Step.COMMIT, header, requests)


class Pause:
    def __init__(self, env: Any, delay_ms: int) -> None:
        self.env = env
        self.delay_ms = delay_ms

    def start(self, then: Callable[[], object]) -> None:
        self.env.call_later(self.delay_ms, then)


class Question:
    """Whether an attempt `is_running`. It is not if its node does not say so in time."""

    def __init__(self, router: Any, scheduler: Scheduler, header: Header) -> None:
        self.coordinator = router.coordinator
        self.header = header
        self.is_running = scheduler.is_running(header.lane, header.number)
        self.then: Callable[[], object] | None = None

    def start(self, then: Callable[[], object]) -> None:
        origin, roster, env = self.header.origin, self.coordinator.roster, self.coordinator.env
        if origin == roster.me or origin >= len(roster.members) or not roster.is_alive(origin):
            then()
            return
        self.then = then
        timeout_ms = env.timers.of(timers.ATTEMPT_ANSWER, origin)
        body = QUESTION.pack(ATTEMPT_REQUEST, self.header.lane, self.header.number)
        is_sent = self.coordinator.execute(origin, ANY_KEY, body, 1, timeout_ms, 0, ReplySink(self.hear))
        env.call_later(timeout_ms if is_sent else 0, self.hear)

    def hear(self, reply: bytes | None = None, error: object = None) -> None:
        then, self.then = self.then, None
        if then is not None:
            self.is_running = reply == YES
            then()


def is_open(part: Part) -> bool:
    return part.state == State.HELD or (part.state == State.COMMITTED and bool(part.partitions))
