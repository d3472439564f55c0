"""What waits for this node's log: its own share of the writes that it coordinates, and its promises.

A turn's writes go into the log together, at its end (`committed`). Where writes wait for the disk
(Defaults.wait_for_sync) they count after the sync that covers them (`synced`), and so long the answers are
held that promise something (bus/promises.pxd).

A sync is only wanted if somebody waits for it. Nobody waits for the data of an entry that is synced in its
commit log (commits/leader.pyx), so that is left to the next sync, or to one after SYNC_PERIOD_MS.
"""

from collections import deque
from functools import partial

from cluster.bus.headers cimport AppendedHeader, clear_header
from cluster.bus.promises cimport HEADER_AT, KIND_AT, is_promise
from cluster.bus.waits cimport FOR_FSYNC, THIS_NODE, charge
from cluster.bus.wire cimport ACKNOWLEDGE, APPENDED, APPLIED, COMPARED, SYNCED, Header, make_frame
from cluster.quorum.tally cimport Tally

SYNC_PERIOD_MS = 100


class LaterAnswer(partial):
    """A callback of `after_sync` that answers another node. Like a held answer, it outlasts a hang."""


cdef class Turn:
    """All that waits for the sync of one turn's writes."""


cdef class Commits(AnswerGate):
    """`repairer.refused(partition)` hears of what this node's replica did not take, and others may have."""

    def __init__(self, Environment env, Defaults defaults):
        self.env = env
        self.defaults, self.uncommitted, self.unsynced = defaults, [], deque()
        self.callbacks = []
        self.promises = []
        self.confirmations = []
        env.gate = self

    cdef int add(self, StampedRequest request) except -1:
        """The store has it, and the log will at the end of the turn."""
        self.uncommitted.append(request)
        return 0

    cdef int refused(self, StampedRequest request) except -1:
        """The store has not taken it."""
        if request.plan.partition >= 0:
            self.repairer.refused(request.plan.partition)
        return 0

    cdef bint holds(self, object link, bytes frame) except -1:
        if not (self.defaults.wait_for_sync and is_promise(frame)):
            return False
        self.promises.append((link, frame))
        return True

    cpdef after_sync(self, callback):
        """Call `callback(None)` when all that is stored by now counts, or `callback(reason)` if it never
        will."""
        self.callbacks.append(callback)

    def answer_after_sync(self, callback, *args):
        """`after_sync` for `callback(*args, failure)`, which answers another node."""
        self.after_sync(LaterAnswer(callback, *args))

    cdef int confirm_after_sync(self, object link, uint64_t request, int count, uint32_t since) except -1:
        """Tell a leader when the entries are synced that have just been acknowledged BEFORE_SYNC."""
        cdef AppendedHeader header
        clear_header(&header)
        header.request, header.entries, header.since = request, count, since
        header.status, header.sent_hlc = SYNCED, self.env.clock.last
        self.confirmations.append((link, make_frame(APPENDED, <Header*>&header, b"", 0, b"", 0)))
        return 0

    # -- for whoever writes and syncs the log -------------------------------------------------

    cpdef bint has_uncommitted(self) except -1:
        """Return whether somebody waits for the next call of `committed`."""
        return len(self.uncommitted) or len(self.callbacks) or len(self.promises) or len(self.confirmations)

    cpdef committed(self, uint64_t position, uint64_t synced_position):
        """The log is written, up to `position`. What it had already is not written again, nor synced."""
        if not self.has_uncommitted():
            return
        requests, self.uncommitted = self.uncommitted, []
        if not (self.defaults.wait_for_sync or self.has_uncommitted()):
            self.count(requests)
            return
        cdef Turn turn = self.take_turn(position, requests)
        if self.defaults.wait_for_sync:
            self.queue(turn)
        self.count(turn.counted)
        if self.defaults.wait_for_sync:
            self.synced(synced_position)
        else:
            self.release(turn)

    cpdef synced(self, uint64_t position):
        """The log is synced up to `position`."""
        self.synced_position = max(self.synced_position, position)
        while self.unsynced and (<Turn>self.unsynced[0]).position <= position:
            self.release(self.unsynced.popleft())

    @property
    def waits_for_sync(self):
        return self.wanted_position > self.synced_position

    def hurry(self):
        """Somebody waits now for what could be left to a later sync."""
        self.after_sync(ignore)

    def release_promises(self):
        """The log takes no writes, so no sync will come. This turn's answers tell of that, except for
        a write that has come again, and was found in memory."""
        answers, self.promises = self.promises, []
        self.confirmations.clear()
        for link, frame in answers:
            if is_applied(frame):
                self.env.hang_up(link, "the log takes no writes")
            else:
                self.env.put_answer(link, frame)

    def commit_failed(self, str reason):
        """The log of this turn could not be written."""
        requests, self.uncommitted = self.uncommitted, []
        callbacks, self.callbacks = self.callbacks, []
        self.refuse(requests, reason)
        for callback in callbacks:
            callback(reason)

    def sync_failed(self, str reason, bint only_hangs=False):
        """Tell this node's own waiters. The answers stay, since a sync that only hangs may yet end."""
        cdef Turn turn
        for turn in list(self.unsynced):
            requests, turn.requests = turn.requests, []
            callbacks = turn.callbacks
            turn.callbacks = [one for one in callbacks if only_hangs and type(one) is LaterAnswer]
            callbacks = [one for one in callbacks if not (only_hangs and type(one) is LaterAnswer)]
            self.refuse([request for request, _ in requests], reason)
            for callback in callbacks:
                callback(reason)

    def drop_answers(self, str reason):
        """No sync will cover what is held. The other nodes learn that by the end of their connections."""
        cdef Turn turn
        turns, self.unsynced = self.unsynced, deque()
        self.wanted_position = 0
        for turn in turns:
            for link, _ in turn.answers:
                self.env.hang_up(link, reason)

    # -- the queue ----------------------------------------------------------------------------

    cdef Turn take_turn(self, uint64_t position, list requests):
        cdef Turn turn = Turn.__new__(Turn)
        cdef StampedRequest request
        turn.position, turn.ended_ms = position, self.env.monotonic_ms
        turn.requests, turn.counted = [], []
        for request in requests:
            if request.tally.unsynced & own_bit(request):
                turn.counted.append(request)
            else:
                turn.requests.append((request, request.hlc))
        turn.callbacks, self.callbacks = self.callbacks, []
        turn.waiter_count = len(turn.requests) + len(turn.callbacks) + len(self.promises)
        turn.answers = self.confirmations + self.promises
        self.confirmations.clear()
        self.promises.clear()
        return turn

    cdef int queue(self, Turn turn) except -1:
        self.unsynced.append(turn)
        if turn.waiter_count:
            self.wanted_position = turn.position
            self.waiter_count += turn.waiter_count
            for _, frame in turn.answers:  # the next sync is not gathered for repair
                self.waiter_count -= (<char*>frame)[KIND_AT] == COMPARED
        elif not self.is_timed:
            self.is_timed = True
            self.env.call_later(SYNC_PERIOD_MS, self.sync_overdue)
        return 0

    cdef int release(self, Turn turn) except -1:
        """A write that has been stamped again since is not in this sync yet."""
        cdef StampedRequest request
        self.send(turn.answers)
        for callback in turn.callbacks:
            callback(None)
        self.count([request for request, hlc in turn.requests if request.hlc == hlc])
        for request in turn.counted:
            if request.tally.unsynced & own_bit(request):
                request.tally.unsynced &= ~own_bit(request)
                request.course.judge(request)
        return 0

    def sync_overdue(self):
        """Want a sync if a turn has waited for one since SYNC_PERIOD_MS."""
        cdef Turn turn
        self.is_timed = False
        for turn in self.unsynced:
            if turn.position <= self.wanted_position:
                continue
            left_ms = SYNC_PERIOD_MS - (self.env.monotonic_ms - turn.ended_ms)
            if left_ms > 0:
                self.is_timed = True
                self.env.call_later(left_ms, self.sync_overdue)
            else:
                self.wanted_position = (<Turn>self.unsynced[-1]).position
            return

    cdef int send(self, list answers) except -1:
        for link, frame in answers:
            self.env.put_answer(link, frame)
        return 0

    cdef count(self, list requests):
        cdef StampedRequest request
        cdef Tally tally
        for request in requests:
            tally = request.tally
            if self.defaults.wait_for_sync and request.deadline is not None:
                charge(&request.deadline.waits, self.env, FOR_FSYNC, THIS_NODE)
            if request.plan.mine >= 0:
                tally.take(tally.open & (1 << request.plan.mine))
            tally.hinted |= tally.hint_open & tally.own_hints
            tally.hint_open &= ~tally.own_hints
            request.course.judge(request)

    def refuse(self, requests, reason):
        cdef StampedRequest request
        for request in requests:
            request.text = reason
            request.tally.hint_open &= ~request.tally.own_hints
            if request.plan.mine >= 0:
                request.tally.refuse(1 << request.plan.mine)
                request.tally.lose_unsynced(1 << request.plan.mine)
                self.refused(request)
            request.course.judge(request)


cdef inline uint32_t own_bit(StampedRequest request) noexcept:
    return 0 if request.plan.mine < 0 else 1 << request.plan.mine


cdef inline bint is_applied(const char* frame) noexcept:
    return frame[KIND_AT] == ACKNOWLEDGE and (<const Header*>(frame + HEADER_AT)).status == APPLIED


def ignore(failure):
    pass
