"""Finding out whether many collections have changed, without decoding them.

Each key is read as a GET is: alone under a lease, else from the node that has the lease, with one frame for
all of its keys (consulting.pyx), else from a quorum. A merge can change a head and keep its timestamp, so a
fingerprint has a digest of its bytes, too. The head of a large collection has the checksum of its items.
"""

cimport cython
from cluster.bus.results cimport SUCCESS
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.reads cimport Read, lend, needs_job
from cluster.requests.request cimport Request
from cluster.storage.store cimport FOUND, PENDING
from cluster.versions.expiry cimport has_passed
from cluster.versions.fields cimport fold, text_digest
from cluster.versions.head cimport is_head
from cluster.versions.sibling cimport Unwrapped
from cluster.versions.state cimport take_shown
from libc.string cimport memcpy

from cluster.quorum.levels import BadLevel

cdef tuple NO_RECORD = (0, 0)


def read_fingerprints(Coordinator coordinator, list keys, levels, then):
    """Call `then` with (timestamp, digest) for each stored key. The digest is 0 if the key has no value.
    A key gets None if it has a string, is held by a transaction or unsettled, or cannot be read."""
    cdef Survey survey = Survey.__new__(Survey)
    cdef uint64_t steady_ms = coordinator.env.steady_ms()
    cdef Py_ssize_t place
    cdef bytes key
    cdef Row row
    cdef int answer
    survey.coordinator, survey.then = coordinator, then
    survey.found, survey.missing = [None] * len(keys), 1
    survey.level, survey.timeout_ms, survey.flags = levels.read, levels.read_timeout_ms, levels.flags
    for place, key in enumerate(keys):
        try:
            answer = coordinator.reads.look(key, len(key), survey.level, steady_ms, &row)
            if answer == PENDING:
                survey.ask(key, place)
            else:
                survey.found[place] = shown(&row, coordinator.clock.now_ms) if answer == FOUND else NO_RECORD
        except BadLevel:                   # the command's own read reports that
            break
    coordinator.consulting.depart()
    survey.count_answer()


cdef Fingerprint fingerprint_of(const Row* head, uint64_t now_ms) noexcept:
    if head.tombstone or has_passed(head.expiry, now_ms):
        return Fingerprint(head.hlc, 0)
    cdef Py_ssize_t at, rest = head.value_bytes % 8
    cdef uint64_t word, digest = text_digest(head.value, rest)
    for at in range(rest, head.value_bytes, 8):
        memcpy(&word, head.value + at, 8)
        digest = fold(digest, word)
    return Fingerprint(head.hlc, fold(digest, head.actor) | 1)


cdef tuple shown(const Row* row, uint64_t now_ms):
    cdef Unwrapped string
    if not is_head(row):
        return None if take_shown(row, now_ms, &string) else (row.hlc, 0)
    cdef Fingerprint fingerprint = fingerprint_of(row, now_ms)
    return fingerprint.hlc, fingerprint.digest


@cython.final
cdef class Survey:
    cdef Coordinator coordinator
    cdef object then
    cdef list found
    cdef int missing, level, flags
    cdef unsigned int timeout_ms

    cdef int ask(self, bytes key, Py_ssize_t place) except -1:
        cdef KeySink sink = KeySink.__new__(KeySink)
        sink.survey, sink.key, sink.place = self, key, place
        is_asked = self.coordinator.consulting.ask(key, self.level, self.timeout_ms, self.flags, sink)
        self.missing += 1
        return 0 if is_asked else sink.not_consulted()

    cdef int count_answer(self) except -1:
        self.missing -= 1
        if not self.missing:
            self.then(self.found)
        return 0


cdef class FingerprintSink(Sink):
    """A Sink that is given the fingerprint of a head, where another gets `consulted`."""

    cdef int take(self, Fingerprint fingerprint) except -1:
        raise NotImplementedError


@cython.final
cdef class KeySink(FingerprintSink):
    cdef Survey survey
    cdef bytes key
    cdef Py_ssize_t place

    cdef int take(self, Fingerprint fingerprint) except -1:
        return self.end((fingerprint.hlc, fingerprint.digest))

    cdef int consulted(self, const char* value, Py_ssize_t size) except -1:
        """A record without a fingerprint, such as a string, is unknown."""
        return self.end(NO_RECORD if value == NULL and size == 0 else None)

    cdef int not_consulted(self) except -1:
        cdef Survey survey = self.survey
        try:
            return survey.coordinator.read(self.key, survey.level, survey.timeout_ms, self, survey.flags)
        except BadLevel:
            return self.end(None)

    cdef int done(self, Request request) except -1:
        cdef Row row
        if request.result != SUCCESS or needs_job(<Read>request):
            return self.end(None)
        if not (<Read>request).found:
            return self.end(NO_RECORD)
        lend(<Read>request, &row)
        return self.end(shown(&row, self.survey.coordinator.clock.now_ms))

    cdef int end(self, tuple fingerprint) except -1:
        self.survey.found[self.place] = fingerprint
        return self.survey.count_answer()
