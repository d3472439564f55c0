"""The lease of a partition: who coordinates its writes answers reads alone, from its own memory.

A read at QUORUM asks two of three replicas, since any of them may have missed the last write. The *holder* of
a partition cannot have missed one. Most replicas have promised it for a time that each acknowledgement of
theirs names it; whoever counts them tells its client only when the holder has heard of the write, too
(writes.pyx).

    grantor.pyx   what this node's replica has promised, and whom its acknowledgements name
    holder.pyx    what this node has been promised, and which keys it may read alone

Other replicas that are read enough *share* that (demand.pyx): they are promised the same, and named as well,
so a client reads at whichever node it is connected to. Then a write counts when all have heard of it.

So nobody waits for the holder unless it is silent: then writes of its partitions wait until its lease is
over, and whoever waits has it not renewed.

A lease lasts LEASE_MS, and longer where a majority is far away (lengths.py). There a read without one costs
a long round trip, so the use of one such partition has the leases of all asked for.

Clocks here are `Environment.steady_ms`: they need not agree, and may run apart by a hundredth. A replica
counts from when it was asked, which is later than when the holder did.

Not promised while a partition moves. Levels that meet no majority know nothing of it
(`is_leased` in quorum/levels.py).

Sources: Gray and Cheriton, "Leases", 1989; Moraru et al., "Paxos Quorum Leases", 2014.
"""

from cluster.bus.roster cimport Roster
from cluster.bus.wire cimport GRANTED, LEASE
from cluster.leases.grants cimport LEASE_MS, LEASE_MS_MAX, UNDECIDED, VETO
from cluster.leases.marks cimport Marks
from cluster.storage.replica cimport Replica

SHORTEST_MS, LONGEST_MS = LEASE_MS, LEASE_MS_MAX
FENCE_VERDICTS = 0, UNDECIDED, VETO


cdef class Leases:
    """The parts of the protocol on one node. This class has no state of its own: it builds them, and passes
    frames and events on to them."""

    def __init__(self, Roster roster, Replica replica, Gaps gaps):
        cdef Marks marks = Marks(roster.env.random.getrandbits(64))
        self.gaps = gaps
        self.bypasses = Bypasses(roster)
        self.renewals = Renewals(roster.env)
        self.grantor = Grantor(roster, gaps, self.renewals)
        self.holder = Holder(self.grantor, replica, marks)

    def use_document(self, document):
        self.grantor.limit.use_document(document, self.gaps.is_new)
        self.renewals.use_document(document)

    def use_plans(self, list plans):
        self.gaps.use_plans(plans)
        self.grantor.use_plans(plans)
        self.holder.use_plans(plans)

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        if self.grantor.partitions == 0:
            return 0
        if frame.kind == LEASE:
            return self.grantor.receive_request(member, link, frame)
        if frame.kind == GRANTED:
            return self.holder.receive_grants(member, frame)
        return self.gaps.receive(member, link, frame, self.holder.beat)

    cdef int tick(self) except -1:
        self.holder.tick()
        self.gaps.tick()
        return self.grantor.intents.tick()

    def stats(self):
        """Counters by name."""
        cdef Holder holder = self.holder
        partitions = range(holder.partitions)
        held = [holder.holds(plan) for plan in holder.roster.plans]
        return {
            "leases_given": sum([self.grantor.is_given(partition) for partition in partitions]),
            "leases_held": sum(held),
            "leases_shared": sum([held[each] and holder.held[each].shares for each in partitions]),
            "lease_reads": holder.reads, "lease_marks": holder.marked}
