"""Write intents: the keys that a leader without a read lease has just read at this replica, to write them.

A plain SET that the leader's read has missed would lose against the command's later stamp. The lease rules
that out for its holder, because no write counts before the holder has heard of it (leases.pyx). An intent
does the same for one key, for as long: the quorums of the read and of the SET have a replica in common, and
that one has either shown the SET to the leader, or names the leader in its acknowledgement.

A leader that hears of the SET in time builds on it. One that hears of it later declines it, and it is stamped
again (requests/writes.pyx). With `lease-reads no`, writes shall wait for nobody, so there are no intents.
"""

from cluster.leases.grants cimport ANYBODY

cdef tuple NO_INTENT = (0, 0, 0)


cdef class WriteIntents:
    def __init__(self, Environment env):
        self.env, self.newer, self.older = env, {}, {}

    cdef int note(self, bytes key, int member, uint32_t length_ms) except -1:
        """A member reads a stored key for a command. The intent of another one runs to its end."""
        reader, until_ms, rival_until_ms = self.newer.get(key) or self.older.get(key) or NO_INTENT
        cdef uint64_t end_ms = max(<uint64_t>until_ms, self.env.steady_ms() + length_ms)
        self.newer[key] = (member + 1, end_ms, rival_until_ms if reader == member + 1 else until_ms)
        self.latest_ms = max(self.latest_ms, end_ms)
        return 0

    cdef int named(self, const char* key, Py_ssize_t key_bytes, int member, int named,
                   uint32_t* left_ms) except -1:
        """Return who has to hear of a write that `member` coordinates, beside whoever is `named` already, in
        the form of Grantor.named. Raise `left_ms` to the end of the intent."""
        cdef int reader
        cdef uint64_t until_ms, rival_until_ms
        if not self.newer and not self.older:
            return named
        cdef bytes stored = key[:key_bytes]
        cdef uint64_t now_ms = self.env.steady_ms()
        reader, until_ms, rival_until_ms = self.newer.get(stored) or self.older.get(stored) or NO_INTENT
        if now_ms < rival_until_ms:
            reader = ANYBODY
        if now_ms >= until_ms or reader == member + 1:
            return named
        left_ms[0] = max(left_ms[0], <uint32_t>(until_ms - now_ms))
        return reader if named == 0 or named == reader else ANYBODY

    cdef int tick(self) except -1:
        """Forget the intents that have ended."""
        if (self.newer or self.older) and self.env.steady_ms() >= self.forget_ms:
            self.newer, self.older, self.forget_ms = {}, self.newer, self.latest_ms
        return 0
