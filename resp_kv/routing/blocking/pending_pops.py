"""What was popped for a client that waits, until the client has it.

A pop and its reply are two things, and a node may die between them. So whoever is sent such a pop is sent
before, over the same connection, for whom it is and the command that undoes it:

    HELD       coordinator -> the other replicas, in front of the pop
    DELIVERED  the client's node -> all replicas: forget it
    RETURNED   the same: the client is gone, or nobody knows what became of the pop. Undo it

These come over different connections, so the end may be heard before the beginning. What belongs to a node
that is lost, or that says nothing for HELD_MS, is undone as well. The coordinator may die when the pop is in
its log and nothing has left, so it writes HELD down (pop_log.py), and undoes what it finds there at a start.

A partition may move between a pop and its end, so the end also goes to those that were replicas lately.

Undoing is a command like any other, and wakes the next client. The first replica that lives runs it and says
DELIVERED; each one behind it waits TURN_MS more for that. While the command stands behind others of its key,
the first one repeats RETURNED, and their wait begins anew. So an element reaches somebody at least once
whichever nodes die, and twice only where one died or was cut off around the reply. It can be lost only if the
coordinator's disk forgets HELD while another one keeps the pop, and that node dies, too.
"""

from collections import OrderedDict, deque
from functools import partial

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.errors import StoreError
from resp_kv.errors import CommandError
from resp_kv.routing.blocking.arguments import UNDOING, adding_anew, asking_scores, undoing
from resp_kv.routing.blocking.pop_log import PopLog
from resp_kv.routing.execute.executor import check_keys
from resp_kv.routing.execute.job import Job, decoded_job, known_row
from resp_kv.routing.scatter import ScatterGather

HELD, DELIVERED, RETURNED = 0, 1, 2
HELD_MS = 15_000                     # longer than any reply is under way
TURN_MS = 1000
BYTES_MAX = 128 << 20                # then the oldest are forgotten
POP_BYTES_MAX = 60 << 20             # of one: it travels in a frame
POP_BYTES = 500                      # of one, beside its command
EARLY_MAX = 100_000


class Pop:
    """One that may have to be undone by `job`; `due_ms`: from when on, None: there is no reason yet.
    `is_orphan`: the node of its client is lost. `line`: in the ledger, None if another node has run it."""

    __slots__ = ("job", "bytes", "came_ms", "due_ms", "is_running", "is_orphan", "line")

    def __init__(self, job, size, came_ms, line):
        self.job, self.bytes, self.came_ms = job, size + POP_BYTES, came_ms
        self.due_ms, self.is_running, self.is_orphan, self.line = None, False, False, line


class PendingPops:
    """`router` is the Router. A taker is (member, its number of the pop)."""

    def __init__(self, router):
        self.router, self.coordinator = router, router.coordinator
        self.node, self.env = router.node, router.coordinator.env
        self.pops, self.bytes = {}, 0    # taker -> Pop, the oldest in front
        self.early = OrderedDict()       # taker -> (how a pop has ended of which nothing is known yet, when)
        self.ledger = PopLog(self.env.store, self.env.clock)
        self.plans = self.coordinator.roster.plans
        self.former = deque()            # (plans of all partitions, when they ended), the oldest in front

    # -- the coordinator ----------------------------------------------------------------------

    def record(self, job, taken):
        """Before anything is stored that a job pops for `job.taker`: its reply value is `taken`. Raises
        StoreError."""
        words = undoing(job.row, job.args, taken)
        if words is None:
            return
        undo = Job(known_row(words), words, job.db, 2, None, job.levels)
        undo.prepare(self.node)
        key, body, (member, number) = undo.stored[0], undo.encoded(), job.taker
        if len(body) > POP_BYTES_MAX:
            raise StoreError(f"ERR on a cluster a blocking command pops at most {POP_BYTES_MAX >> 20} MB; "
                             "nothing was done")
        frame = frame_of("P", key, body, request=number, member=member, status=HELD, flags=undo.flags(),
                         level=job.levels.write, timeout_ms=job.levels.write_timeout_ms)
        line = self.ledger.enter(frame)
        self.tell(self.coordinator.roster.plan_for(key).replicas, frame)
        self.hold(job.taker, undo, len(body), line)

    def recover(self):
        """Nobody knows what became of the pops that the last run has left in the ledger."""
        while self.ledger.found:
            line, frame = self.ledger.found.popitem()
            _, _, header, key, body = split_frame(frame)
            taker = header["member"], header["request"]
            self.hold(taker, self.undo_in(header, key, body), len(body), line)
            self.settled(taker, RETURNED)

    def tell(self, replicas, frame):
        for replica in replicas:
            if replica != self.coordinator.roster.me:
                self.env.send_to(replica, frame)

    # -- the client's node --------------------------------------------------------------------

    def settle(self, taker, key, status):
        """Say what has become of a pop."""
        holders = self.holders_of(key)
        self.tell(holders, frame_of("P", key, request=taker[1], member=taker[0], status=status))
        if taker in self.pops or self.coordinator.roster.me in holders:
            self.settled(taker, status)

    def holders_of(self, key):
        """The members that may hold a pop of a stored key."""
        self.note_plans()
        plan = self.coordinator.roster.plan_for(key)
        before = [replica for plans, _ in self.former for replica in plans[plan.partition].replicas]
        return list(dict.fromkeys([*plan.replicas, *before]))

    def note_plans(self):
        plans, now_ms = self.coordinator.roster.plans, self.env.monotonic_ms
        if plans is not self.plans:
            if self.plans:
                self.former.append((self.plans, now_ms))
            self.plans = plans
        while self.former and self.former[0][1] + HELD_MS <= now_ms:
            self.former.popleft()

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

    def hold(self, taker, undo, size, line=None):
        end, _ = self.early.pop(taker, (HELD, 0))
        self.forget(taker)
        pop = self.pops[taker] = Pop(undo, size, self.env.monotonic_ms, line)
        self.bytes += pop.bytes
        if end != HELD:
            self.settled(taker, end)
        while self.bytes > BYTES_MAX:
            self.forget(next(iter(self.pops)))

    def forget(self, taker):
        pop = self.pops.pop(taker, None)
        if pop is not None:
            self.bytes -= pop.bytes
            if pop.line is not None:
                self.ledger.strike(pop.line)

    def settled(self, taker, end):
        if taker not in self.pops:
            self.early[taker] = end, self.env.monotonic_ms
            if len(self.early) > EARLY_MAX:
                del self.early[next(iter(self.early))]
        elif end == DELIVERED:
            self.forget(taker)
        else:
            self.pops[taker].due_ms = self.env.monotonic_ms
            self.give_back(taker, self.pops[taker])

    def lost(self, member):
        """The node of these clients is gone."""
        for taker, pop in list(self.pops.items()):
            if taker[0] == member:
                pop.is_orphan = True
                self.give_back(taker, pop)

    def tick(self):
        if self.coordinator.roster.plans:
            self.recover()
        self.ledger.clear()
        self.note_plans()
        now_ms = self.env.monotonic_ms
        while self.early and next(iter(self.early.values()))[1] + HELD_MS <= now_ms:
            del self.early[next(iter(self.early))]
        for taker, pop in list(self.pops.items()):
            if pop.is_running and pop.due_ms + TURN_MS // 2 <= now_ms:
                self.settle(taker, pop.job.stored[0], RETURNED)
            elif pop.due_ms is not None or pop.came_ms + HELD_MS <= now_ms:
                self.give_back(taker, pop)

    def give_back(self, taker, pop):
        """Undo a pop, if it is this node's turn."""
        if pop.due_ms is None:
            pop.due_ms = self.env.monotonic_ms
        key = pop.job.stored[0]
        turn_ms = pop.due_ms + TURN_MS * self.count_ahead(key, taker[0] if pop.is_orphan else -1)
        if not pop.is_running and turn_ms <= self.env.monotonic_ms:
            pop.is_running = True
            if pop.job.row.name == "zadd":
                self.run(pop, asking_scores(pop.job.args), partial(self.add_anew, taker, pop))
            else:
                self.run(pop, pop.job.args, partial(self.given_back, taker, pop))

    def add_anew(self, taker, pop, replies, error):
        if taker not in self.pops:         # another replica has undone it meanwhile
            return
        if error is None:
            self.run(pop, adding_anew(pop.job.args, replies[0]), partial(self.given_back, taker, pop))
        else:
            self.given_back(taker, pop, replies, error)

    def run(self, pop, words, then):
        """A command about the key of a pop: `then([reply], error)`."""
        job = Job(known_row(words), words, pop.job.db, 2, None, pop.job.levels)
        self.router.run(job, ScatterGather(1, then).slot(0))

    def count_ahead(self, key, lost):
        """How many replicas live that are to undo it before this one, the member `lost` apart."""
        plan = self.coordinator.roster.plan_for(key)
        before = plan.replicas[:plan.mine] if plan.mine >= 0 else plan.replicas
        return sum([replica != lost and self.coordinator.roster.is_alive(replica) for replica in before])

    def given_back(self, taker, pop, _, error):
        """It is over as well where something of another type is there now."""
        pop.is_running = False
        if error is None or error.startswith("WRONGTYPE"):
            self.settle(taker, pop.job.stored[0], DELIVERED)
        else:
            pop.due_ms = self.env.monotonic_ms + TURN_MS
