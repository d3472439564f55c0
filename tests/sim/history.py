"""What clients did and were told, and what each version knew: the truth that checkers compare with.

A version is one write. It may have been given several dots, because a write is stamped again when it
meets something newer; only the last is the one that was acknowledged. What a version covers is
known here as explicit sets: a blind one covers every lesser dot, a causal one the dots in `mask`
(those that its writer had read, and what they covered) and all below `horizon` (the greatest blind dot
among them).

An EXPIRE or PERSIST makes no version: it annotates the dot that it saw, and of the annotations of a dot the
latest is in force. Which ones may be, and so when a version may have expired, is known here, too.
"""

from cluster.repair.absorption import BURIER
from tests.sim.stamps import Stamps

OPEN, OK, NO, UNKNOWN = "open", "ok", "no", "unknown"
NOWHERE = (0, 0)
PROOF_US = 1_500_000           # no proof is of younger writes, however far clocks are apart
CLOCKS_US = 500_000            # clocks differ by at most so much


class Past:
    """A set of dots of one key: single ones as bits, and all below the horizon."""

    __slots__ = ("mask", "horizon")

    def __init__(self, mask=0, horizon=NOWHERE):
        self.mask, self.horizon = mask, horizon

    def __or__(self, other):
        return Past(self.mask | other.mask, max(self.horizon, other.horizon))


class Operation:
    """One command of one client. Times are virtual microseconds."""

    __slots__ = ("client", "number", "kind", "key", "level", "need", "timeout_ms", "context", "past",
                 "value", "dots", "dot", "siblings", "node", "generation", "start_us", "end_us",
                 "result", "text", "tombstone", "reply", "taken", "deadline_ms", "final", "annotation",
                 "deadlines", "others", "shown", "item", "items", "shows_nothing", "at_former_replica",
                 "asked_deadline_ms", "life_ms", "seen", "answered_ms", "stamps", "late_us")

    def __init__(self, client, number, kind, key, level, need, timeout_ms):
        self.client, self.number, self.kind, self.key = client, number, kind, key
        self.level, self.need, self.timeout_ms = level, need, timeout_ms
        self.context, self.past, self.value, self.tombstone = b"", Past(), b"", False
        self.dots, self.dot, self.siblings = [], NOWHERE, ()
        self.node = self.generation = self.start_us = self.end_us = None
        self.result, self.text, self.reply, self.taken = OPEN, None, None, None
        self.deadline_ms = 0               # since the beginning of the run; 0: it does not expire
        self.life_ms = 0                   # of a SET with PX, whose deadline goes by its node's clock
        self.seen = None                   # of a read: the State that it met, if that was observed
        self.late_us = None                # when its answer came, after its client had given up
        self.stamps = Stamps() if kind == "SET" else None
        self.final = False                 # a read after everything was healed
        self.annotation = 0                # of an EXPIRE or PERSIST: its hlc; its `dot` is what it saw
        self.deadlines = {}                # of a read: dot -> (deadline as stored, annotation)
        self.item = None                   # what an ADD puts into a hash, or a TAKE out of it
        self.items = {}                    # of a read of a hash: field -> value
        self.shown = b""                   # of a read: what GET would answer
        self.shows_nothing = False         # only its reply is known, and that has no value
        self.at_former_replica = False     # its node has not heard that the key has moved away
        self.others = ()                   # of a FLUSH: the same for all other keys

    @property
    def annotates(self):
        return self.kind in ("EXPIRE", "PERSIST")

    @property
    def writes(self):
        return self.kind not in ("GET", "SEE") and not self.annotates

    @property
    def blind(self):
        return self.kind in ("SET", "DEL", "FLUSH")

    def may_be_gone(self, at_us, surely=()):
        """Whether replicas may have purged it: deleted or expired, and old enough to be proved. `surely`:
        annotations that whoever looks would see."""
        if self.result == NO or at_us < self.start_us + PROOF_US:
            return False
        return self.tombstone or any(
            one.start_us + PROOF_US <= at_us and one.has_passed(at_us) and not one.undone(self, surely)
            for one in [self, *self.key.annotations_of(self)])

    def has_passed(self, at_us):
        """Whether by some clock the deadline that it sets has passed."""
        return 0 < self.deadline_ms * 1000 < at_us + CLOCKS_US

    def undone(self, write, surely):
        """Whether a later annotation was in force before this deadline of `write` had passed anywhere."""
        return any(later.dot in write.dots and later.annotation > self.annotation
                   and not self.has_passed(later.end_us) for later in surely)

    def take_back(self):
        """Forget what an earlier run has noted: its leader was deposed, or it had more to read."""
        self.dot, self.dots = NOWHERE, []
        if self.annotates and self in self.key.writes:
            self.tombstone, self.deadline_ms = False, self.asked_deadline_ms
            self.key.writes.remove(self)
        elif self.annotation:
            self.annotation = 0
            for annotations in self.key.annotated.values():
                annotations[:] = [one for one in annotations if one is not self]
        self.asked_deadline_ms = self.deadline_ms

    def stamped(self, hlc, actor):
        """It was given a dot, maybe once more."""
        dot = (hlc, actor)
        if hlc and dot != self.dot:
            self.dot = dot
            self.dots.append(dot)
            self.key.stamped(dot, self)
            for other in self.others:
                other.stamped(hlc, actor)

    def __repr__(self):
        return (f"{self.kind} {self.key.name} #{self.number} by client {self.client} at {self.level} "
                f"via node {self.node}: {self.result}{f' ({self.text})' if self.text else ''}")


class Key:
    """One key with all that was done to it. `replicas` are the machines that may be read now, `all_holders`
    who ever held it."""

    def __init__(self, name, stored, mode, where, options):
        self.options = options
        self.name, self.stored, self.mode, self.where = name, stored, mode, where
        self.writes, self.reads, self.annotations = [], [], []
        self.judged = 0                      # so many of the reads
        self.grown_us = []                   # when all fields of a hash were written anew, as records
        self.rewritten = []                  # by which commands, of the other collections
        self.ran = {}                        # their commands -> a number that grows with each run
        self.endings = []                    # the DELs, EXPIREs and PERSISTs among them
        self.entry_ids = {}                  # element of a stream -> the id that XADD has returned for it
        self.bits, self.owners = {}, {}      # dot -> its bit, dot -> its Operation
        self.annotated = {}                  # dot -> what may have set its deadline, or removed it

    @property
    def replicas(self):
        return self.where(False)

    @property
    def all_holders(self):
        return self.where(True)

    @property
    def has_one_log(self):
        """Whether all its commands that read before they write are in one order, which no fault has cut."""
        return not self.options.has_fallbacks and "ONE" not in self.write_levels and not any(
            machine.forgotten or machine.wiped_us for machine in self.all_holders)

    def stamped(self, dot, operation):
        if dot not in self.bits:
            self.bits[dot] = 1 << len(self.bits)
            self.owners[dot] = operation

    def siblings_of(self, state):
        """Return [(dot, Operation or None)]: whose versions a State has. The tombstone that mending puts in
        the place of a purged one is none, so the read is judged as one that has found nothing."""
        siblings = [one for one in state.siblings if not (one.actor == BURIER and one.tombstone)]
        dots = [(sibling.hlc, sibling.actor) for sibling in siblings]
        for dot, sibling in zip(dots, siblings):
            if self.owners.get(dot) is None:
                self.stamped(dot, self.writer_of(sibling.value))
        return [(dot, self.owners[dot]) for dot in dots]

    def writer_of(self, value):
        return next((write for write in self.writes if value and write.value == value), None)

    def covers(self, sibling, dot):
        """Whether a version (dot, Operation) has `dot` in its past."""
        own, operation = sibling
        if own == dot:
            return False
        if not own[1] & 1:
            return dot < own
        past = operation.past
        return dot < past.horizon or bool(past.mask & self.bits[dot])

    def annotations_of(self, write):
        """What may have set a deadline of this version, or removed it."""
        return [one for dot in write.dots for one in self.annotated.get(dot, ()) if one.result != NO]

    def annotate(self, dot, operation, hlc):
        """An EXPIRE or PERSIST has changed the deadline of what has this dot."""
        operation.dot, operation.annotation = dot, hlc
        self.annotated.setdefault(dot, []).append(operation)

    def past_of(self, siblings):
        """What somebody has seen who has read these."""
        past = Past()
        for dot, operation in siblings:
            past |= Past(self.bits[dot], dot if not dot[1] & 1 else NOWHERE)
            if dot[1] & 1:
                past |= operation.past
        return past

    def at_risk(self, operation):
        """How many replicas may have forgotten what they took of this write, having lost power
        before they had synced it (with `appendfsync everysec` only)."""
        end_us = operation.end_us
        return sum(any(operation.start_us <= lost_us and end_us >= synced_us
                       for synced_us, lost_us in machine.forgotten)
                   for machine in self.all_holders)

    def wiped(self, operation):
        """How many replicas lost their disk, and with it what they had taken of this write."""
        return sum(any(at_us >= operation.start_us for at_us in machine.wiped_us)
                   for machine in self.all_holders)

    def holders(self, operation):
        """How many replicas surely keep an acknowledged write. One that is refilled does: until it has
        everything again it answers no reads. While replicas move only quorums are promised to meet: what a
        single one was told goes with it if that is dead."""
        if (self.options.moves or self.options.changes) and 2 * operation.need <= self.options.replicas:
            return 0
        return operation.need if operation.need > self.at_risk(operation) + self.wiped(operation) else 0
