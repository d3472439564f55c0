"""Envelopes: short-lived records that enclose values which are about to be stored under their own keys.

An entry of a replicated log is one. Stored like any record, each of its values would be logged twice, copied
into the memtable twice, and compared with its predecessor twice. Instead:

    the enclosed value    in the envelope's record     in its own record
    is new                whole                        a range of the envelope: a *quotation*
    has changed little    its patch                    the same patch

All of these are ordinary patches (log/patch.pyx), so readers of the log know nothing of envelopes. A value's
checksum is computed once, or comes with its patch, and that of the envelope is combined from these.

An envelope is only read after a restart. The memtable has an empty value in its place, and gets the real one
when it is sealed, unless the owner has released the envelope by then. So a restart finds every envelope that
was not released, and a released one whole or empty.

A name only finds a candidate. A patch is used again only if the value has the enclosed bytes, and the key's
newest record is the very one that the patch was made from, which its sequence number shows.
"""

cimport cython
from engine.bases cimport make_patch
from engine.coding.crc32c cimport crc32c, crc32c_joined
from engine.coding.murmur cimport key_hash
from engine.entries.entry cimport PUT
from engine.log.patch cimport Bytes, base_bytes_min, open_patch
from engine.memory.nodes cimport newest_sequence, read_version
from libc.string cimport memcmp


@cython.final
cdef class Envelopes:
    """The envelopes of the current log segment that are not released."""

    def __init__(self):
        self.by_key, self.by_name, self.finder = {}, {}, PatchWriter()

    cdef Enclosure find(self, const Entry* e):
        """Return an Enclosure that has the value of this version, or None."""
        cdef Enclosure enclosure = self.by_name.get(name_of(e))
        if enclosure is None or enclosure.entry.value_bytes != e.value_bytes:
            return None
        if enclosure.entry.value != e.value and memcmp(enclosure.entry.value, e.value, e.value_bytes):
            return None
        return enclosure

    cdef bint describe(self, Envelope envelope, PatchWriter out, Memtable active,
                       Sequences sequences) except -1:
        """Write the patch of a new envelope. Return False if it has to be logged whole."""
        cdef Enclosure enclosure
        out.begin(Bytes(envelope.value, len(envelope.value)))
        for enclosure in envelope.enclosures:
            if not has_logged_base(enclosure, active, sequences):
                search(enclosure, self.finder, active, sequences)
            add_enclosure(enclosure, out, sequences)
        return out.saves_enough() and out.finish_with(checksum_of(envelope))

    cdef bint describe_value(self, Enclosure enclosure, PatchWriter out, Memtable active, Node* node,
                             Sequences sequences) except -1:
        """Write the patch of an enclosed value, whose key is at `node`, without looking at its bytes. Return
        False if neither its patch nor its envelope can be used."""
        cdef Envelope envelope = enclosure.envelope
        cdef uint64_t base = enclosure.base_sequence if enclosure.base is None else enclosure.base.sequence
        out.begin(Bytes(enclosure.entry.value, enclosure.entry.value_bytes))
        if enclosure.patch is not None:
            if node == NULL or base < sequences.first or base != newest_sequence(node, &active.legend):
                return False
            out.name_base(Bytes(NULL, 0), sequences.next - base)
            out.add_copies(open_patch(Bytes(enclosure.patch, len(enclosure.patch))), 0, 0)
        elif may_be_base(envelope, active, sequences):
            out.name_base(Bytes(envelope.key, len(envelope.key)), sequences.next - envelope.sequence)
            out.add_copy(0, enclosure.entry.value_bytes, enclosure.start)
        return out.saves_enough() and out.finish_with(enclosure.checksum)

    cdef int hold(self, Envelope envelope) except -1:
        """Take an envelope that has been logged."""
        cdef Enclosure enclosure
        self.release(envelope.key)
        self.by_key[envelope.key] = envelope
        self.held_bytes += len(envelope.value)
        for enclosure in envelope.enclosures:
            enclosure.envelope, enclosure.name = envelope, name_of(&enclosure.entry)
            self.by_name[enclosure.name] = enclosure
        return 0

    cdef int release(self, bytes key) except -1:
        """Forget the envelope under a key, if there is one."""
        cdef Envelope envelope = self.by_key.pop(key, None)
        cdef Enclosure enclosure
        if envelope is None:
            return 0
        self.held_bytes -= len(envelope.value)
        for enclosure in envelope.enclosures:
            later = self.by_name.pop(enclosure.name, enclosure)
            if later is not enclosure:
                self.by_name[enclosure.name] = later
            enclosure.envelope = enclosure.base = enclosure.owner = None
        return 0

    cdef int move_into(self, Memtable active) except -1:
        """Put the envelopes into a memtable that is about to be sealed, since its log will be deleted."""
        cdef Envelope envelope
        cdef Node* node
        cdef Entry e
        for envelope in list(self.by_key.values()):
            if (node := envelope.node_in(active)) != NULL:
                e = envelope.entry()
                active.put(node, &e, envelope.hash, envelope.sequence)
                active.unlogged_bytes += e.value_bytes
            self.release(envelope.key)
        return 0


@cython.final
cdef class Envelope:
    """A record, and the values in it."""

    cdef Entry entry(self) except *:
        return Entry(self.key, len(self.key), self.value, len(self.value), self.hlc, 0, 0, 0, PUT)

    cdef Node* node_in(self, Memtable active) except? NULL:
        """Return the node of its key, or NULL if a later record has replaced it."""
        cdef Node* node = active.find(self.key, len(self.key), self.hash)
        return node if node != NULL and newest_sequence(node, &active.legend) == self.sequence else NULL


@cython.final
@cython.freelist(256)
cdef class Enclosure:
    """One value in an envelope."""


cdef uint64_t sequence_of_loan(Memtable active, const Entry* lent) noexcept:
    """Return the sequence number of a version that a lookup has lent. Return 0 if it did not come from this
    memtable, or is replaced. The lent value is not read, so the loan may have ended."""
    cdef Node* node = active.find(lent.key, lent.key_bytes, key_hash(lent.key, lent.key_bytes))
    cdef Entry e
    if node == NULL or not read_version(node, &active.legend, ~<uint64_t>0, &e):
        return 0
    if e.value != lent.value or e.value_bytes != lent.value_bytes or e.hlc != lent.hlc or (
            e.actor != lent.actor or e.annotation != lent.annotation or e.deadline_ms != lent.deadline_ms):
        return 0
    return newest_sequence(node, &active.legend) if e.value_bytes >= base_bytes_min else 0


cdef inline uint64_t name_of(const Entry* e) noexcept:
    """The first byte of the key is left out, since the owner may store a value in another zone of keys."""
    cdef uint32_t skipped = e.key_bytes != 0
    return (key_hash(e.key + skipped, e.key_bytes - skipped) >> 8) + e.hlc + e.deadline_ms


cdef inline bint may_be_base(Envelope envelope, Memtable active, Sequences sequences) except -1:
    return (envelope is not None and envelope.sequence >= sequences.first
            and <size_t>len(envelope.value) >= base_bytes_min and envelope.node_in(active) != NULL)


cdef bint has_logged_base(Enclosure enclosure, Memtable active, Sequences sequences) except -1:
    """Return whether it has come with a patch that a reader of the current segment can apply."""
    if enclosure.patch is None:
        return False
    if enclosure.base is None:
        return enclosure.base_sequence >= sequences.first
    return enclosure.base.entry.value_bytes >= base_bytes_min and (
        may_be_base(enclosure.base.envelope, active, sequences))


cdef int search(Enclosure enclosure, PatchWriter finder, Memtable active, Sequences sequences) except -1:
    """Give it a patch against what the memtable has under its key, or none."""
    cdef const Entry* e = &enclosure.entry
    enclosure.patch = enclosure.base = None
    if e.value_bytes < base_bytes_min:
        return 0
    cdef Node* node = active.find(e.key, e.key_bytes, key_hash(e.key, e.key_bytes))
    if make_patch(finder, active, sequences, e, node):
        enclosure.patch = finder.out.at[:finder.out.used]
        enclosure.base_sequence = newest_sequence(node, &active.legend)
    return 0


cdef int add_enclosure(Enclosure enclosure, PatchWriter out, Sequences sequences) except -1:
    """Note its checksum, and add its patch, if it has one, to that of its envelope."""
    cdef const Entry* e = &enclosure.entry
    cdef Enclosure base = enclosure.base
    if enclosure.patch is None:
        enclosure.checksum = crc32c(e.value, e.value_bytes)
        return 0
    patch = open_patch(Bytes(enclosure.patch, len(enclosure.patch)))
    enclosure.checksum = patch.checksum
    if base is None:
        out.name_base(Bytes(e.key, e.key_bytes), sequences.next - enclosure.base_sequence)
        return out.add_copies(patch, enclosure.start, 0)
    out.name_base(Bytes(base.envelope.key, len(base.envelope.key)), sequences.next - base.envelope.sequence)
    return out.add_copies(patch, enclosure.start, base.start)


cdef uint32_t checksum_of(Envelope envelope) except? 0:
    """Read only what lies between its values."""
    cdef const char* text = envelope.value
    cdef Enclosure enclosure
    cdef size_t done = 0, size
    cdef uint32_t checksum = 0
    for enclosure in envelope.enclosures:
        size = enclosure.start - done
        checksum = crc32c_joined(checksum, crc32c(text + done, size), size)
        checksum = crc32c_joined(checksum, enclosure.checksum, enclosure.entry.value_bytes)
        done = enclosure.start + enclosure.entry.value_bytes
    size = len(envelope.value) - done
    return crc32c_joined(checksum, crc32c(text + done, size), size)
