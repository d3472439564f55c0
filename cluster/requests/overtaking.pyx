"""What becomes of a blind write that meets something newer. This is the only place that stamps one again.

A new stamp lets a SET take effect although another node's clock was ahead. But if a command has built on the
old stamp, the SET then takes effect twice. So `choose_step` decides, from where the conflict has shown:

    its client's next write of the key is under way    it ends with that one (successors.pyx)
    the stamp is another node's                        that node is told, and decides
    no replica has stored it                           it is stamped again
    a logged command has missed it                     the leader writes it anew (logged_writes.pyx)
    a logged command may have seen it                  the leader looks for its receipt first

A write at QUORUM that the log refuses fails. Where its level has no log (`may_go_on_in_log` in
resp_kv/routing/route.pyx), it is stamped again all the same, with the weaker promise of
docs/decisions/0041-failover.md. One that a command has missed is then *delegated* to the node of the
commands: a counter that is written all the time would overtake the stamps of any other node.

Each data centre has its own coordinator, so the writes of a busy key overtake each other in every round that
crosses to another. Such a write is therefore stamped again only when enough replicas for its level have said
what they have, in its round or in a read. That stamp is final, since whatever is newer has come beside it.

docs/decisions/0061-plain-writes.md says why no read shows a write under two stamps.
"""

from functools import partial

from cluster.bus.results cimport NO_QUORUM, OVERTAKEN
from cluster.bus.roster cimport Roster, is_logged_level
from cluster.bus.wire cimport ONCE
from cluster.errors import StoreError
from cluster.quorum.tally cimport Tally
from cluster.requests.logged_writes cimport NEVER_YIELDS, LoggedWrites
from cluster.requests.successors cimport end_with_successor
from cluster.requests.takeover cimport HedgedWrites
from cluster.requests.write cimport (
    AT_COORDINATOR, AT_DELEGATE, DELEGATED_STAMP, FINAL, LOGGED_STAMP, MISSED_AT_REPLICA,
    NEWER_AT_COORDINATOR, NEWER_AT_REPLICAS, NEWER_HERE, NEWER_IN_PROBE, OWN_STAMP, PERHAPS_STORED,
    REFUSED_BY_LOG, SENDERS_STAMP, STORING, UNSENT, Arbiter, Conflict, Write, is_plain, is_stamped_elsewhere,
    may_restamp, restampable, yields)
from cluster.requests.writes cimport Writes
from cluster.storage.store cimport FOUND
from cluster.versions.hlc cimport LOGICAL_BITS, Clock
from cluster.versions.row cimport LOG_ACTOR, Row
from libc.stdint cimport uint32_t, uint64_t

from cluster.branches import reached
from cluster.quorum import levels, outcome

cdef enum Step:
    KEEP_STAMP                 # the caller goes on with it
    END_WITH_SUCCESSOR
    FAIL
    TELL_SENDER
    HAND_ON                    # to the leader, or else to a delegate
    ASK_LOG
    TAKE_OVER
    AWAIT_PROBE
    AWAIT_ANSWERS              # of its round, each of which brings it here again
    STAMP                      # and the caller goes on; this and all below stamp it again
    STAMP_AND_STORE
    STAMP_FINALLY              # and store
    STAMP_AND_BEGIN
    STAMP_AND_FORWARD
    STAMP_AND_PROBE

cdef enum:
    ROUNDS_FORWARDED = 4       # of a write that is overtaken each time, unless it is hedged


cdef class Overtaking(Arbiter):
    cdef Writes writes
    cdef HedgedWrites forwarded
    cdef LoggedWrites logged
    cdef Clock clock

    def __init__(self, HedgedWrites forwarded):
        self.forwarded, self.writes, self.logged = forwarded, forwarded.writes, forwarded.writes.logged
        self.clock = forwarded.clock

    cdef bint meet(self, Write write, Conflict conflict, uint64_t newest_hlc) except -1:
        cdef Step step = self.choose_step(write, conflict, newest_hlc)
        if (step >= STAMP or step == HAND_ON) and takes_effect_once(write, conflict) and (
                write.exposure >= PERHAPS_STORED and not self.logged.accepts(write)):
            reached("a write that may be stored finds no log")
            step = KEEP_STAMP if conflict == NEWER_HERE else FAIL
        if conflict == NEWER_AT_COORDINATOR and step != AWAIT_PROBE:
            self.forwarded.ended(write)
        if step >= STAMP:
            if conflict == MISSED_AT_REPLICA:              # so neither a final stamp nor another node's holds
                write.enter(STORING, self.writes.env)
                self.writes.requests.abandon_stamp(write)
                write.give_up_stamp()
                write.owner = OWN_STAMP
            self.stamp_again(write, newest_hlc)
            self.restamps += step != STAMP
        self.take_step(write, step, conflict, newest_hlc)
        return step != KEEP_STAMP

    cdef int stamp_again(self, Write write, uint64_t newest_hlc) except -1:
        if write.exposure == FINAL or write.owner != OWN_STAMP:
            self.writes.env.halt("a write is stamped again, although its stamp is " + (
                "final" if write.exposure == FINAL else "logged" if write.owner == LOGGED_STAMP
                else "that of another node"))
        write.rounds += 1
        self.clock.follow(newest_hlc)
        return self.writes.stamp(write)

    # -- the decision -------------------------------------------------------------------------

    cdef Step choose_step(self, Write write, Conflict conflict, uint64_t newest_hlc) except *:
        if conflict == NEWER_HERE:
            return self.after_own_replica(write, newest_hlc)
        if conflict == NEWER_AT_REPLICAS:
            return self.after_round(write)
        if conflict == NEWER_AT_COORDINATOR:
            return self.after_coordinator(write, newest_hlc)
        if conflict == NEWER_IN_PROBE:
            return STAMP
        if conflict == REFUSED_BY_LOG:
            return STAMP_AND_BEGIN
        if conflict == MISSED_AT_REPLICA:
            return self.after_command(write)
        if write.successor is not None:
            return END_WITH_SUCCESSOR
        return HAND_ON if write.state != AT_DELEGATE and may_restamp(write) else FAIL

    cdef Step after_own_replica(self, Write write, uint64_t newest_hlc) except *:
        """Nothing of this round has left yet. If it keeps its stamp, the other replicas are heard."""
        if may_restamp(write) and restampable(write) and self.may_pass(write, newest_hlc) and (
                not self.is_in_doubt(write)):
            return STAMP
        if restampable(write) and write.exposure != UNSENT and (write.was_forwarded or not write.rounds):
            reached("a write that has begun again is overtaken here")
        return KEEP_STAMP

    cdef Step after_round(self, Write write) except *:
        if write.successor is not None:
            return END_WITH_SUCCESSOR
        if may_restamp(write) and restampable(write):
            if self.is_in_doubt(write):
                return ASK_LOG
            return self.after_far_round(write) if self.competes_across_centres(write) else STAMP_AND_STORE
        return TELL_SENDER if is_stamped_elsewhere(write) else KEEP_STAMP

    cdef Step after_far_round(self, Write write) except *:
        """This node's clock has followed each answer, so a new stamp passes all that those replicas had.

        A write that is replaced at the lease holder only has to pass what may have bypassed that. It does not
        compete with later commands, which would overtake each of its rounds."""
        cdef Tally tally = write.tally
        cdef uint32_t heard = tally.acks | tally.older
        if not tally.need.possible(heard, tally.open) or (
                self.may_meet_unlogged(write) and not self.writes.is_replaced_here(write)):
            return STAMP_AND_STORE
        return STAMP_FINALLY if tally.need.met(heard) else AWAIT_ANSWERS

    cdef Step after_command(self, Write write) except *:
        """One that was stored may only seem missed (`has_missed`), so it goes by its receipt in the log."""
        if write.owner == SENDERS_STAMP or (write.owner == DELEGATED_STAMP and self.clock.now_ms > (
                (write.hlc >> LOGICAL_BITS) + write.timeout_ms + self.clock.drift_ms_max)):
            return TELL_SENDER
        if write.successor is not None:
            return END_WITH_SUCCESSOR
        if not may_restamp(write):
            return FAIL
        cdef bint is_in_doubt = self.is_in_doubt(write)
        cdef int member = self.delegate_for(write, -1)
        if is_in_doubt and member == self.writes.roster.me and not write.rounds:
            reached("a stored write seems missed at its preferred node")
        if write.changes is None and write.owner != DELEGATED_STAMP and (
                0 <= member != self.writes.roster.me or is_in_doubt
                or (write.rounds and self.logged.accepts(write))):
            return HAND_ON
        return ASK_LOG if is_in_doubt else STAMP_AND_STORE

    cdef Step after_coordinator(self, Write write, uint64_t newest_hlc) except *:
        """A hedged write that may have been stored, in whichever attempt, is in doubt.

        A key that is written more often than the coordinator answers would overtake a write for ever. So one
        that is overtaken again and again, and that nobody has stored, goes on from here after a read."""
        if write.was_hedged and yields(write) and write.successor is None:
            return AWAIT_PROBE
        cdef bint may_be_stored = write.exposure >= PERHAPS_STORED
        cdef bint is_free = not may_be_stored and self.may_pass(write, newest_hlc)
        cdef bint is_last = is_free and write.rounds == ROUNDS_FORWARDED - 1 and not write.was_hedged
        if is_last and not self.logged.accepts(write):
            return HAND_ON
        if is_last or (is_free and write.rounds >= (1 if write.was_hedged else ROUNDS_FORWARDED)):
            return STAMP_AND_PROBE
        if write.successor is not None:
            return END_WITH_SUCCESSOR
        if not may_restamp(write):
            return FAIL
        if not self.clock.believes(newest_hlc):
            return TAKE_OVER
        if may_be_stored and self.logged.decides(write):
            return ASK_LOG
        return STAMP_AND_PROBE if may_be_stored and self.competes_across_centres(write) else STAMP_AND_FORWARD

    cdef int delegate_for(self, Write write, int coordinator) except -2:
        """Return the node of the commands. That is the write's `coordinator`, or whoever would be if it is
        -1, unless their log is led in another data centre and cannot take the write."""
        cdef Roster roster = self.writes.roster
        cdef int leader = roster.responsive(write.plan, write.level)
        if leader >= 0 and not write.plan.is_near(leader) and is_logged_level(write.plan, write.level) and (
                roster.is_responsive(leader) and not self.logged.accepts(write)):
            return leader
        return coordinator if coordinator >= 0 else roster.quickest(write.plan, write.level)

    cdef bint competes_across_centres(self, Write write) except -1:
        """Return whether a write needs a majority across data centres, and no log puts it in order."""
        if write.changes is not None or (write.level == levels.QUORUM and self.writes.leases.holder.wanted):
            return False
        return not write.tally.need.met(write.plan.near) and is_logged_level(write.plan, write.level)

    cdef bint may_meet_unlogged(self, Write write) except -1:
        """Return whether a command outside the log over all replicas may have written the key last, as far
        as this node's replica tells. The next such command could hide a write with a final stamp."""
        cdef Row row
        try:
            if self.writes.replica.read(write.key, len(write.key), &row) != FOUND:
                return True
        except StoreError:
            return True
        return row.actor & 1 and not row.actor & LOG_ACTOR

    cdef bint may_pass(self, Write write, uint64_t newest_hlc) except -1:
        return write.successor is None and self.clock.believes(newest_hlc)

    cdef bint is_in_doubt(self, Write write) except -1:
        """Return whether a logged command may have seen the write, and the log can tell."""
        return is_plain(write) and self.logged.decides(write)

    # -- the step -----------------------------------------------------------------------------

    cdef int take_step(self, Write write, Step step, Conflict conflict, uint64_t newest_hlc) except -1:
        if step == END_WITH_SUCCESSOR:
            end_with_successor(self.writes.requests, write)
        elif step == FAIL:
            self.writes.requests.finish(write, NO_QUORUM, outcome.overtaken_for_ever(write.rounds))
        elif step == TELL_SENDER:
            write.newest_hlc, write.was_missed = newest_hlc, conflict == MISSED_AT_REPLICA
            self.writes.requests.finish(write, OVERTAKEN, None)
        elif step == HAND_ON:
            self.hand_on(write, self.delegate_for(write, write.target))
        elif step == ASK_LOG:
            self.writes.stop_counting(write)
            self.logged.take(write, NEVER_YIELDS, True, partial(self.stamp_outside_log, newest_hlc))
        elif step == TAKE_OVER:
            self.forwarded.take_over(write)
        elif step == AWAIT_PROBE:
            self.forwarded.probe(write, True)
        elif step == STAMP_AND_STORE:
            self.writes.send_round(write)
        elif step == STAMP_FINALLY:
            reached("a write gets its final stamp after a far round")
            write.expose(FINAL)
            self.writes.send_round(write)
        elif step == STAMP_AND_BEGIN:
            self.writes.requests.begin_again(write)
        elif step == STAMP_AND_FORWARD:
            self.forwarded.forward(write, write.target, AT_COORDINATOR)
        elif step == STAMP_AND_PROBE:
            self.forwarded.probe_unsent(write)
        return 0

    def hand_on(self, Write write, int member):
        """Let the leader, or else a member, stamp a write again."""
        self.writes.stop_counting(write)
        if self.logged.accepts(write):
            self.leave_to_leader(write, write.hlc if write.exposure == FINAL else NEVER_YIELDS)
            return
        self.forwarded.ended(write)
        write.tally.begin()
        write.rounds += 1
        self.forwarded.forward(write, member, AT_DELEGATE)

    cdef int leave_to_leader(self, Write write, uint64_t yields_above) except -1:
        self.forwarded.ended(write)
        return self.logged.take(write, yields_above, False, self.hand_on_outside_log)

    # -- where the log has refused it ---------------------------------------------------------

    def stamp_outside_log(self, uint64_t newest_hlc, Write write):
        self.writes.take_charge(write)
        self.meet(write, REFUSED_BY_LOG, newest_hlc)

    def hand_on_outside_log(self, Write write):
        self.writes.take_charge(write)
        self.meet(write, MISSED_AT_REPLICA, write.newest_hlc)


cdef bint takes_effect_once(Write write, Conflict conflict) except -1:
    """Return whether a write fails rather than get a new stamp outside the log: at SERIAL, and at QUORUM
    once the log has refused it, unless its client has chosen fallbacks."""
    cdef bint was_refused = conflict == REFUSED_BY_LOG or (write.avoids_log and write.changes is None)
    return write.flags & ONCE or (was_refused and not write.sloppy and write.level == levels.QUORUM)
