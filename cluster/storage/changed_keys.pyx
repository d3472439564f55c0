"""Which keys of a replica have changed, whoever has changed them: a command, a hint or repair.

Clients that wait for keys *heed* those, and hear how new each is. Client-side caching *watches* all keys, and
hears which of the writes a leader announces. A write pays one look into a small table while nobody does
either. The open parts of transactions across slots are always noted, so that none is left behind.
"""

from cluster.placement.keys cimport DATABASE_AT, RECEIPTS, SLOTS, WHOLE, is_item_database
from cluster.storage.flush_records cimport is_flush_key
from cluster.storage.hidden_keys cimport held_weight, is_part_key
from cluster.versions.expiry cimport deadline_or_never, has_expiry
from cluster.versions.row cimport LOG_ACTOR, is_held

from cluster.branches import reached

EVERYTHING = b""
UNANNOUNCED = 0, 0
cdef enum:
    BUCKET_AT = 2              # in a stored key
    TOUCHED_MAX = 200_000


cdef class ChangedKeys:
    """The base of Replica, which calls `note_write` and `note_sweep_of`."""

    def __cinit__(self):
        self.heeded, self.changed = {}, {}
        self.open_parts = {}

    cdef int note_write(self, const char* key, uint32_t key_bytes, const Row* row) except -1:
        if is_part_key(key, key_bytes):
            return note_part(self.open_parts, key[:key_bytes], row)
        if is_held(row):                   # it changes nothing, and the write that ends it is noted
            return 0
        if self.heeds[<uint8_t>key[BUCKET_AT]] and key[:key_bytes] in self.heeded:
            self.changed[key[:key_bytes]] = row.hlc, bool(row.tombstone)
        if self.touched is not None and is_clients_key(key):
            stored = key[:key_bytes]
            if self.touched.get(stored) is not UNANNOUNCED:
                self.touched[stored] = note_of(key, row)
            if len(self.touched) > TOUCHED_MAX:
                self.touched = {EVERYTHING: UNANNOUNCED}
        return 0

    cdef int note_sweep_of(self, int database, uint64_t hlc) except -1:
        self.changed.update({key: (hlc, True) for key in self.heeded if key[DATABASE_AT] == database})
        if self.touched is not None:
            self.touched[database] = hlc, 0
        return 0

    def heed(self, bytes key):
        """From now on note when this stored key changes, whoever changes it."""
        self.heeds[<uint8_t>key[BUCKET_AT]] += key not in self.heeded
        self.heeded[key] = self.heeded.get(key, 0) + 1

    def ignore(self, bytes key):
        """One of those who heeded it does no more."""
        self.heeded[key] -= 1
        if not self.heeded[key]:
            del self.heeded[key]
            self.heeds[<uint8_t>key[BUCKET_AT]] -= 1

    def heeded_between(self, bytes start, bytes end):
        """Return the heeded keys with start <= key < end."""
        return [key for key in self.heeded if start <= key < end]

    def touch_everything(self):
        """Any key may have changed, past `note_write`."""
        if self.touched is not None:
            self.touched = {EVERYTHING: UNANNOUNCED}

    def take_changed(self):
        """{stored key: (how new it is, whether nothing lives there)} of the keys heeded that have changed
        since this was last asked."""
        changed, self.changed = self.changed, {}
        return changed

    def watch(self, bint wanted):
        """From now on note every stored key that is written here, or no more."""
        if wanted != (self.touched is not None):
            self.touched = {} if wanted else None

    def take_touched(self):
        """Return {stored key: (hlc, deadline_ms)} of what was written since this was last asked, with
        UNANNOUNCED for a write that went through no commit log. In place of a key, a number stands for the
        flush of that database, and EVERYTHING for all keys."""
        touched, self.touched = self.touched, {}
        return touched

    def note_merge(self, bytes key):
        """What was just merged into a stored key came from no commit log, even if the greatest dot did."""
        if key in self.touched:
            self.touched[key] = UNANNOUNCED

    def note_recovered(self, list keys):
        """This node has committed writes of these stored keys, which it found in the log of a former leader.
        In a whole database their notes may be older than a read that did not see them, and would be
        ignored."""
        cdef bytes key
        if self.touched is None:
            return
        for key in keys:
            if is_flush_key(key, len(key)):
                self.touch_everything()
            elif is_clients_key(key) and <uint8_t>key[DATABASE_AT] >= WHOLE:
                reached("a recovered write is reported to tracking clients")
                self.touched[key] = UNANNOUNCED


cdef inline bint is_clients_key(const char* key) noexcept:
    return <uint8_t>key[0] < SLOTS >> 8 and (
        not is_item_database(<uint8_t>key[DATABASE_AT]) and <uint8_t>key[DATABASE_AT] != RECEIPTS)


cdef int note_part(dict open_parts, bytes key, const Row* row) except -1:
    if has_expiry(row.expiry) or not row.value_bytes:
        open_parts.pop(key, None)
    else:
        open_parts[key] = row.hlc, row.value[0], held_weight(row.value, row.value_bytes)
    return 0


cdef tuple note_of(const char* key, const Row* row):
    """A new deadline of a plain write keeps that write's actor, whether it was logged or not."""
    if not row.actor & 1 and row.annotation and (row.actor & LOG_ACTOR or <uint8_t>key[DATABASE_AT] >= WHOLE):
        return max(row.hlc, row.annotation), deadline_or_never(row.expiry)
    return (row.hlc, deadline_or_never(row.expiry)) if row.actor & LOG_ACTOR else UNANNOUNCED
