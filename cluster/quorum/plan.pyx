"""Who holds a partition, as a coordinator needs it: members by number, positions as bits.

Made once per partition from the topology document. Levels are turned into Needs once, and partitions of the
same shape share them: so a request finds its Need in the processor's cache.
"""

from functools import lru_cache

from cluster.quorum import levels


cdef class Plan:
    """replicas    members in the order of preference; the first that lives coordinates
    fallbacks   the other members, in the order in which they stand in for a replica that is down; or a
                function that finds them, which takes long in large clusters and is hardly ever needed
    places      the data centre of each replica;  here: this node's data centre
    assignment  while a replica moves (placement/assignment.py): who of them may be read, who was there and
                who will be. `replicas` are those that take writes, the readable ones first
    copies      how many replicas it is to have in the end. A read may ask for so many already, and then
                hears all that there are; a write may not, since it promises that number of copies
    """

    def __init__(self, int partition, replicas, fallbacks, places, int me, str here, assignment=None,
                 int copies=0):
        if len(replicas) > REPLICAS_MAX:
            raise ValueError(f"at most {REPLICAS_MAX} replicas, not {len(replicas)}")
        self.partition, self.count = partition, len(replicas)
        self.replicas, self.places, self.standing_in = tuple(replicas), tuple(places), fallbacks
        self.here, self.mine = here, -1
        for i, member in enumerate(replicas):
            self.members[i] = member
            if member == me:
                self.mine = i
        self.everywhere = (1 << self.count) - 1
        self.near = sum([1 << i for i, place in enumerate(self.places) if place == here])
        self.readable, self.sets = self.count, (self.everywhere,)
        if assignment is not None:
            self.use(assignment)
        self.may_lease = len(set(self.sets)) == 1 and 3 <= self.count <= HOLDERS_MAX
        if self.near != self.everywhere:
            self.outlying = levels.outlying(self.places[:self.readable])
        self.read_needs, self.write_needs = {}, {}
        self.last_read_level = self.last_write_level = -1      # no level: 0 may come from another node
        for level in range(self.readable + 1, copies + 1):
            self.read_needs[level] = self.need(levels.ALL, False)

    cdef int use(self, assignment) except -1:
        self.since, self.readable = assignment.since, len(assignment.readable)
        self.sets = tuple([sum([1 << self.position(member) for member in members])
                           for members in (assignment.old, assignment.new)])
        return 0

    @property
    def fallbacks(self):
        if callable(self.standing_in):
            self.standing_in = self.standing_in()
        return tuple(self.standing_in)

    def set_sizes(self):
        """How many replicas there are, and how many there will be."""
        return [members.bit_count() for members in self.sets]

    def replica_sets(self):
        """Return the members that are its replicas and, if those are others, the ones that will be."""
        if self.sets[0] == self.sets[len(self.sets) - 1]:
            return [self.replicas]
        return [tuple([member for position, member in enumerate(self.replicas) if members >> position & 1])
                for members in self.sets]

    def has_replicas_of(self, Plan other):
        """Return whether the two have the same replicas, in whichever order."""
        return set(self.replicas) == set(other.replicas)

    @property
    def newcomers(self):
        """Members that have not been replicas before this move."""
        return tuple([member for position, member in enumerate(self.replicas)
                      if not self.sets[0] >> position & 1])

    cdef int position(self, int member) noexcept:
        """Of a member among the replicas, or -1."""
        cdef int i
        for i in range(self.count):
            if self.members[i] == member:
                return i
        return -1

    cdef bint is_near(self, int member) noexcept:
        """Whether it is a replica in this node's data centre."""
        cdef int position = self.position(member)
        return position >= 0 and self.near >> position & 1

    cdef Need need(self, int level, bint writing):
        """What a level asks of this partition. Raises levels.BadLevel."""
        if writing:
            if self.last_write_level == level:
                return self.last_write_need
        elif self.last_read_level == level:
            return self.last_read_need
        cdef dict needs = self.write_needs if writing else self.read_needs
        need = needs.get(level)
        if need is None:
            need = needs[level] = shared_need(
                level, writing, self.places, self.here,
                self.sets if writing else ((1 << self.readable) - 1,), max(self.set_sizes()))
        if writing:
            self.last_write_level, self.last_write_need = level, need
        else:
            self.last_read_level, self.last_read_need = level, need
        return need

    @property
    def is_read_here(self):
        """Whether this node is one of those that answer reads, and may run commands."""
        return 0 <= self.mine < self.readable

    def need_of(self, level, writing):
        return self.need(level, writing)


@lru_cache(maxsize=1024)
def shared_need(level, writing, places, here, sets, count):
    """`count`: replicas in the larger of the old set and the new one. Raises levels.BadLevel."""
    cdef Need need = levels.need(level, places, here, sets, count)
    masks = levels.masks_by_place(places, ~0)
    elsewhere = [mask for place, mask in masks.items() if place != here]
    need.leased = (levels.is_leased(need.total, count) if writing
                   else levels.is_answered_alone(level, need.total, count, len(masks) > 1, elsewhere))
    return need
