"""Commands at level SERIAL: linearizable for each key, reads included.

They run where other commands that read and write do, at the first replica that lives. But that one has to be
alone with it: most replicas have given it the lease of the partition (leases/leases.pyx), and take writes
at this level only from whom it is given to, by its number. So

    a writer that was cut off or frozen    finds that most replicas refuse what it sends, whenever it arrives
    a value that was read                  is on most replicas before it is shown; it cannot vanish
    a value that was written               is later than all that was written by another lease, since whoever
                                           gives one says how far the clocks of those before may have gone
    a command                              keeps its keys until its writes have ended, and is never repeated

What is known of a key from the last command is kept (`settled`), so a second one asks nobody before it
writes, and a GET asks nobody at all.

Without most of its replicas a command is refused, and nothing was done. One that ends in an error that leaves
its outcome open may take effect later, but never after something that was built without it.
Nobody stands in for a replica here: whoever has the lease next would not ask a stand-in.

Strings are written blind here: nobody writes beside. EXPIRE is such a write, too. A deadline passes by the
timestamps of the coordinators, which never go back from one to the next. Commands at other levels may write
the same keys; of these a reader at SERIAL sees what was acknowledged, and no more is promised. A machine that
loses power forgets what was not synced: `appendfsync always`.

Sources: Gray and Cheriton, "Leases", 1989; Rystsov, "CASPaxos", 2018, for what is decided by key and not by a
log.
"""

from cluster.atomic.execution import MOVED_ON, Execution, Levels
from cluster.atomic.view import version_of
from cluster.bus.wire import STRICT
from cluster.quorum import levels
from cluster.requests.request import Sink
from cluster.versions.state import from_record, winner

LOOK_AGAIN_MS, LOOKS = 5, 10
CONFIRMED_MAX = 5              # times that a key may have changed while it was confirmed
NOT_ALONE = "NOQUORUM this node could not have the key alone within %d ms; nothing was done"
RESTLESS = "NOQUORUM the key is written at other levels all the time; nothing was done"


class ConfirmSink(Sink):
    """A version that was read is written to those who lack it."""

    def __init__(self, execution, key, state):
        self.execution, self.key, self.state = execution, key, state

    def finished(self, request):
        self.execution.confirmed(self.key, self.state, request)


class Serial(Execution):
    """An Execution of at least one key."""

    def __init__(self, coordinator, locks, keys, run, asked, done, *more, **options):
        self.is_serial = True
        asked = Levels(levels.QUORUM, levels.SERIAL, asked.read_timeout_ms, asked.write_timeout_ms,
                       asked.flags | STRICT)
        super().__init__(coordinator, locks, keys, run, asked, done, *more, **options)
        self.leases, self.settled = coordinator.leases, locks.settled
        self.beat, self.looks, self.is_waited_for = 0, 0, False
        self.everywhere, self.tries = {}, {}

    # -- alone --------------------------------------------------------------------------------

    def start(self):
        super().start()
        self.limit_wait()

    def limit_wait(self):
        """Most need not wait, and no timer."""
        if not self.beat and not self.is_waited_for and self.done is not None:
            self.is_waited_for = True
            self.coordinator.env.call_later(self.levels.write_timeout_ms, self.give_up)

    def give_up(self):
        """Others had the keys all the time, or another node has the lease."""
        if not self.beat and self.done is not None:
            self.not_begun = True
            self.end(NOT_ALONE % self.levels.write_timeout_ms)

    def begin(self):
        self.beat = self.leases.begin_alone(self.plan)
        if self.beat:
            super().begin()
            return
        self.looks += 1
        roster = self.coordinator.roster
        if self.looks % LOOKS == 0 and roster.preferred(self.plan, levels.QUORUM) != roster.me:
            self.moved = True              # this node stops, or one before it is back
            self.end(MOVED_ON)
        else:
            self.coordinator.env.call_later(LOOK_AGAIN_MS, self.begin_again)

    def begin_again(self):
        if self.done is not None and self.is_its_place():
            self.begin()

    def may_end(self):
        """If not, all is read anew, by the next lease."""
        if self.leases.is_alone(self.plan, self.beat):
            return True
        self.forget_read()
        self.runs = 0
        self.begin()
        self.limit_wait()
        return False

    def step(self):
        """By the time of the timestamps, which whoever comes next goes on from."""
        clock = self.coordinator.clock
        now_ms, clock.now_ms = clock.now_ms, max(clock.now_ms, clock.last >> 16)
        try:
            super().step()
        finally:
            clock.now_ms = now_ms

    # -- reading ------------------------------------------------------------------------------

    def read_key(self, key):
        state = self.coordinator.replica.known(key)
        beat = self.settled.since(key, state) if state is not None else 0
        if beat and self.leases.is_alone(self.plan, beat):
            super().take_state(key, state)
        else:
            super().read_key(key)

    def read_done(self, key, request):
        self.everywhere[key] = request.equal if request.succeeded else 0
        super().read_done(key, request)

    def to_ask_besides(self, key, request):
        more = super().to_ask_besides(key, request)
        if more:
            self.everywhere[key] = 0       # these may have something else
        return more

    def take_state(self, key, state):
        """Of a quorum: shown when most replicas have it."""
        plan = self.plan
        if winner(state) is None or (self.everywhere[key] >> plan.mine & 1 and plan.need_of(
                levels.SERIAL, True).is_met(self.everywhere[key])):
            self.settle(key, state)
            return
        self.coordinator.write_to(plan, [version_of(key, state)], self.levels.write_timeout_ms,
                                  ConfirmSink(self, key, state), levels.QUORUM)

    def confirmed(self, key, state, request):
        if request.succeeded:
            self.settle(key, state)
        elif not request.was_overtaken:
            self.read_failed(request.text)
        elif self.tries.get(key, 0) < CONFIRMED_MAX:
            self.tries[key] = self.tries.get(key, 0) + 1
            super().read_key(key)
        else:
            self.read_failed(RESTLESS)

    def settle(self, key, state):
        self.settled.note(key, self.beat, state)
        super().take_state(key, state)

    # -- writing ------------------------------------------------------------------------------

    def write(self, changes):
        for change in changes:
            self.settled.forget(change.key)
        super().write(changes)

    def write_done(self, request):
        if request.succeeded:
            for change in request.changes:
                self.settled.note(change.key, self.beat, from_record(*change.fields))
        super().write_done(request)
