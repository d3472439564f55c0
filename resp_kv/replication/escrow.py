"""What was popped for a client that waits, until the client has it.

A pop and its reply are two things, and a node may die between them. So whoever is sent such a pop is sent
before, over the same connection, for whom it is and the command that undoes it:

    HELD       coordinator -> the other replicas, in front of the pop
    DELIVERED  the client's node -> all replicas: forget it
    RETURNED   the same: the client is gone, or nobody knows what became of the pop. Undo it

These come over different connections, so the end may be heard before the beginning. What belongs to a node
that is lost, or that says nothing for HELD_MS, is undone as well.

Undoing is a command like any other, and wakes the next client. The first replica that lives runs it and says
DELIVERED; each one behind it waits TURN_MS more for that. So an element reaches somebody at least once
whichever node dies, and twice only where one died or was cut off around the reply. Two that die at the same
moment may take it with them.
"""

from collections import OrderedDict

from cluster.bus.wire import BadFrame, frame_of
from resp_kv.errors import CommandError
from resp_kv.replication.blocking import UNDOING, undoing
from resp_kv.replication.gathered import Gathered
from resp_kv.replication.job import Job, decoded_job, known_row
from resp_kv.replication.remote import check_keys

HELD, DELIVERED, RETURNED = 0, 1, 2
HELD_MS = 15_000                     # longer than any reply is under way
TURN_MS = 1000
BYTES_MAX = 16 << 20                 # then the oldest are forgotten
POP_BYTES = 500                      # of one, beside its command
EARLY_MAX = 100_000


class Pop:
    """One that may have to be undone by `job`; `due_ms`: from when on, None: there is no reason yet."""

    __slots__ = ("job", "bytes", "came_ms", "due_ms", "is_running")

    def __init__(self, job, size, came_ms):
        self.job, self.bytes, self.came_ms = job, size + POP_BYTES, came_ms
        self.due_ms, self.is_running = None, False


class Escrow:
    """`replicator` is the Replicator. A taker is (member, its number of the pop)."""

    def __init__(self, replicator):
        self.replicator, self.coordinator = replicator, replicator.coordinator
        self.node, self.env = replicator.node, replicator.coordinator.env
        self.pops, self.bytes = {}, 0    # taker -> Pop, the oldest in front
        self.early = OrderedDict()       # taker -> (how a pop has ended of which nothing is known yet, when)

    # -- the coordinator ----------------------------------------------------------------------

    def keep(self, job, taken):
        """Before anything leaves that a job pops for `job.taker`: its reply value is `taken`."""
        words = undoing(job.row, job.args, taken)
        if words is None:
            return
        undo = Job(known_row(words), words, job.db, 2, None, job.levels)
        undo.prepare(self.node)
        key, body, (member, number) = undo.stored[0], undo.encoded(), job.taker
        self.tell(key, frame_of("P", key, body, request=number, member=member, status=HELD,
                                flags=undo.flags(), level=job.levels.write,
                                timeout_ms=job.levels.write_timeout_ms))
        self.hold(job.taker, undo, len(body))

    def tell(self, key, frame):
        """All other replicas of a stored key."""
        for replica in self.coordinator.roster.plan_for(key).replicas:
            if replica != self.coordinator.roster.me:
                self.env.send_to(replica, frame)

    # -- the client's node --------------------------------------------------------------------

    def settle(self, taker, key, status):
        """Say what has become of a pop."""
        self.tell(key, frame_of("P", key, request=taker[1], member=taker[0], status=status))
        if self.coordinator.roster.plan_for(key).mine >= 0:
            self.settled(taker, status)

    # -- a replica ----------------------------------------------------------------------------

    def receive(self, header, key, body):
        """A frame of a member. Raises BadFrame, ValueError."""
        taker = header["member"], header["request"]
        if header["status"] == HELD:
            self.hold(taker, self.undo_in(header, key, body), len(body))
        elif header["status"] <= RETURNED:
            self.settled(taker, header["status"])
        else:
            raise BadFrame("a damaged end of a pop")

    def undo_in(self, header, key, body):
        try:
            undo = decoded_job(self.node, body, header)
        except CommandError as error:
            raise BadFrame(f"a pop that nothing undoes: {error.text}") from None
        undo.prepare(self.node)
        check_keys(undo.stored, key)
        self.coordinator.roster.plan_for(key).need_of(undo.levels.write, True)
        if undo.queued is not None or undo.row.name not in UNDOING:
            raise BadFrame("a pop that nothing undoes")
        return undo

    def hold(self, taker, undo, size):
        end, _ = self.early.pop(taker, (HELD, 0))
        self.forget(taker)
        if end == DELIVERED:
            return
        pop = self.pops[taker] = Pop(undo, size, self.env.monotonic_ms)
        self.bytes += pop.bytes
        while self.bytes > BYTES_MAX:
            self.forget(next(iter(self.pops)))
        if end == RETURNED:
            self.give_back(taker, pop)

    def forget(self, taker):
        pop = self.pops.pop(taker, None)
        if pop is not None:
            self.bytes -= pop.bytes

    def settled(self, taker, end):
        if taker not in self.pops:
            self.early[taker] = end, self.env.monotonic_ms
            if len(self.early) > EARLY_MAX:
                del self.early[next(iter(self.early))]
        elif end == DELIVERED:
            self.forget(taker)
        else:
            self.give_back(taker, self.pops[taker])

    def lost(self, member):
        """The node of these clients is gone."""
        for taker, pop in list(self.pops.items()):
            if taker[0] == member:
                self.give_back(taker, pop)

    def tick(self):
        now_ms = self.env.monotonic_ms
        while self.early and next(iter(self.early.values()))[1] + HELD_MS <= now_ms:
            del self.early[next(iter(self.early))]
        for taker, pop in list(self.pops.items()):
            if pop.due_ms is not None or pop.came_ms + HELD_MS <= now_ms:
                self.give_back(taker, pop)

    def give_back(self, taker, pop):
        """Undo a pop, if it is this node's turn."""
        if pop.due_ms is None:
            pop.due_ms = self.env.monotonic_ms
        key = pop.job.stored[0]
        turn_ms = pop.due_ms + TURN_MS * self.count_ahead(taker, key)
        if not pop.is_running and turn_ms <= self.env.monotonic_ms:
            pop.is_running = True
            ended = Gathered(1, lambda _, error: self.given_back(taker, pop, error))
            self.replicator.run(pop.job, ended.slot(0))

    def count_ahead(self, taker, key):
        """How many replicas live that are to undo it before this one."""
        plan = self.coordinator.roster.plan_for(key)
        before = plan.replicas[:plan.mine] if plan.mine >= 0 else plan.replicas
        return sum([replica != taker[0] and self.coordinator.roster.is_alive(replica) for replica in before])

    def given_back(self, taker, pop, error):
        """It is over as well where something of another type is there now."""
        pop.is_running = False
        if error is None or error.startswith("WRONGTYPE"):
            self.settle(taker, pop.job.stored[0], DELIVERED)
        else:
            pop.due_ms = self.env.monotonic_ms + TURN_MS
