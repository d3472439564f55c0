"""What hashes, sets, sorted sets, lists and streams have in common: how they come from storage and go back.

Storage knows a collection as items, subkey -> bytes; what a subkey is each type says. A value notes which of
its items have changed, and which of these are numbers that were `added` to: a cluster adds up what both sides
of a cut have done (versions/count.pyx). It may be dropped at any time: what `changes` has not given out is
lost then.

A large collection is the same value over paged trees (cluster/paging/), which `attach`
gives it. Any of its methods may raise NeedsDisk then.
"""


cdef class Collection:
    """`name` is what TYPE says, `tag` stands before the subkeys of this type in stored keys."""

    name = tag = None

    def __cinit__(self):
        self.changed = {}

    @classmethod
    def load(cls, items):
        """One from [(subkey, bytes), ...], as `changes` gave them."""
        value = cls()
        value.take(items)
        return value

    def take(self, items):
        """More stored items; they count as unchanged. For a large one that comes in portions."""
        raise NotImplementedError

    def attach(self, list trees):
        """Keep the items in these Trees from now on, in place of those that it has. A sorted set takes two:
        by member and by score."""
        raise NotImplementedError

    def prepare(self, count):
        """It has all its items: work out what a command would else have to, all at once. An iterator that
        gives None after about `count` items each."""
        return iter(())

    def changes(self):
        """[(subkey, bytes, or None for gone), ...] since it was loaded or this was last asked."""
        changed, self.changed, self.added = self.changed, {}, None
        return list(changed.items())

    cdef int note(self, bytes subkey, bytes value, bint adds) except -1:
        """An item has changed. One that was set since `changes` stays set, whatever is added."""
        if adds and subkey not in self.changed:
            self.added = self.added or set()
            self.added.add(subkey)
        elif self.added and not adds:
            self.added.discard(subkey)
        self.changed[subkey] = value
        return 0
