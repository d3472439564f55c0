"""How a replica stores a chosen entry without being sent all its bytes again.

A follower that logs an entry and cannot apply it yet *keeps* its versions in memory. The leader's APPLY frame
then only names the entry, by log, term and index. A leader never gives an index to a second entry of its
term, so the name stands for the same versions whatever has become of the follower's log. They are kept apart
from the log, which drops an entry once a majority has applied it, often before a distant follower is told to.

A replica in another data centre than a local log has logged nothing. Its APPLY frame holds the entry with
patches (patched_entries.pyx).

Either way the versions are then stored as the BUNDLE that the frame stands for, so leases, moves and hints
see no difference. Nothing depends on what is kept: a replica that lacks the entry, or the base of a patch,
answers NOTHING and is sent that BUNDLE.
"""

from collections import OrderedDict

cimport cython
from cluster.bus.transfer cimport transfer_ms
from cluster.bus.wire cimport BEFORE_SYNC, BUNDLE, LOCAL_LOG, NOTHING, bundle_body
from cluster.commits.leader cimport VERSION_BYTES
from cluster.commits.log cimport group_of, member_in
from cluster.commits.patched_entries cimport PATCHED_FORMAT, rebuilt_body
from cluster.storage.store cimport Span
from cluster.versions.version cimport Version
from libc.stdint cimport uint64_t

from cluster.bus.wire import BadFrame
from cluster.commits.entries import split_entries, tail_versions
from cluster.versions.fields import Malformed

KEPT_BYTES_MAX = 64 << 20      # beside the newest entry

kept_bytes_max = KEPT_BYTES_MAX


def limit_memory(bytes_max):
    """Set how many bytes of entries this process keeps."""
    global kept_bytes_max
    kept_bytes_max = bytes_max


@cython.final
cdef class Kept:
    cdef readonly list versions
    cdef Py_ssize_t size
    cdef uint64_t until_ms                 # by then its leader has given up


cdef class KeptEntries:
    def __init__(self, Coordinator coordinator):
        self.coordinator, self.entries, self.bases = coordinator, OrderedDict(), {}

    cdef int keep(self, const EntryHead* head, list versions) except -1:
        """Keep the Versions of an entry that this replica has logged."""
        cdef tuple name = (head.group, head.term, head.index)
        cdef Kept kept = Kept.__new__(Kept)
        cdef Version version
        if name in self.entries:
            return 0
        while self.entries and self.size > <Py_ssize_t>kept_bytes_max:
            self.take(next(iter(self.entries)))
        for version in versions:
            kept.size += len(version.key) + len(version.value) + VERSION_BYTES
            self.bases[version.key] = version
        kept.versions = versions
        kept.until_ms = (self.coordinator.env.monotonic_ms + self.coordinator.defaults.write_timeout_ms
                         + transfer_ms(kept.size))
        self.entries[name] = kept
        self.size += kept.size
        return 0

    cdef list take(self, tuple name):
        """Forget an entry. Return its Versions, or None if it is not kept."""
        cdef Kept kept = self.entries.pop(name, None)
        cdef Version version
        if kept is None:
            return None
        self.size -= kept.size
        for version in kept.versions:
            if self.bases.get(version.key) is version:
                del self.bases[version.key]
        if not self.entries and (self.size or self.bases):
            self.coordinator.env.halt(f"no entry is kept, but {self.size} bytes and {len(self.bases)} bases")
        return kept.versions

    cdef int forget_old(self) except -1:
        while self.entries:
            name = next(iter(self.entries))
            if (<Kept>self.entries[name]).until_ms > self.coordinator.env.monotonic_ms:
                break
            self.take(name)
        return 0

    cdef int receive(self, int member, object link, const Frame* frame) except -1:
        """Take an APPLY frame of the current plan. Raises BadFrame."""
        cdef uint64_t term = frame.header.actor, index = frame.header.annotation
        cdef int group = group_of(self.coordinator.roster.plan_of(frame.key).partition,
                                  frame.header.flags & LOCAL_LOG != 0)
        if member_in(term) != member:
            raise BadFrame("a term of another member")
        versions = self.rebuild(frame, group) if frame.body_bytes else self.take((group, term, index))
        if versions is None:
            return self.coordinator.answers.acknowledge(member, link, frame, NOTHING, 0, b"")
        return self.store(member, link, frame.header, versions)

    cdef list rebuild(self, const Frame* frame, int group):
        """Return the Versions of a frame's patched entry, or None if a base is missing. Raises BadFrame."""
        if frame.body[0] != PATCHED_FORMAT:
            raise BadFrame("a chosen entry has a body without patches")
        try:
            body = rebuilt_body(Span(frame.body, frame.body_bytes), self.coordinator.replica, self.bases, [])
            if body is None:
                return None
            (head, records), *others = split_entries(body)
        except Malformed as error:
            raise BadFrame(str(error)) from None
        if others or not records or head["group"] != group:
            raise BadFrame("the body of a chosen entry is not one entry of its log")
        return tail_versions(records)

    cdef int store(self, int member, object link, Header header, list versions) except -1:
        """Store and acknowledge a chosen entry as a BUNDLE with the request, stamp and epoch of `header`."""
        cdef bytes key = (<Version>versions[0]).key, body = bundle_body(versions)
        header.actor = header.annotation = 0
        header.flags &= BEFORE_SYNC
        cdef Frame bundle = Frame(BUNDLE, header, key, 2, body, len(body))
        return self.coordinator.answers.receive(member, link, &bundle)
