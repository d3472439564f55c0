from cluster.versions.row cimport Row
from cluster.versions.version cimport Version
from libc.stdint cimport uint8_t, uint16_t, uint32_t, uint64_t

cdef enum Kind:
    WRITE = 87             # W   store a version                       -> A
    ACKNOWLEDGE = 65       # A
    READ = 82              # R   give the version that you have        -> V
    VERSION = 86           # V
    HINT = 75              # K   keep this for a replica that is down     -> A
    FORWARD = 70           # F   coordinate this blind write           -> O
    OUTCOME = 79           # O
    EXECUTE = 88           # X   run this command                      -> Y
    REPLY = 89             # Y
    BUNDLE = 84            # T   store several versions as one         -> A
    SWEEP = 68             # D   drop a database below a dot           -> A
    GOSSIP = 71            # G   membership                            -> G
    RELAYED = 111          # o   a frame that crosses to a centre once -> x
    RELAY_REPORT = 120     # x   (centre_relay/format.py)
    COMPARE = 77           # M   anti-entropy (repair/format.py)      -> N
    COMPARED = 78          # N
    LEASE = 108            # l   let the sender answer reads alone         -> g
    GRANTED = 103          # g
    GAPS = 109             # m   may a replica have missed a write?     -> n
    GAPS_ARE = 110         # n
    DISK_FULL = 102        # f   whether the sender's disk is full (commits/full_disks.py)
    CONSULT = 112          # p   answer these reads alone, if you can    -> q
    CONSULTED = 113        # q
    APPEND = 97            # a   log these entries of commit logs      -> b
    APPENDED = 98          # b
    APPLY = 100            # d   store a chosen entry, without its body   -> A
    COMPLETED = 99         # c   how far commit logs are complete
    SYNC_NOTE = 101        # e   the leader's copy of some entries is synced (commits/waiting_frames.py)
    VOTE = 118             # v   elect the sender                      -> w
    VOTED = 119            # w
    LOAD = 117             # u   how many commands the sender gets (affinity.py)
    SETTLED_YET = 121      # y   answer when this write has ended       -> z
    SETTLED = 122          # z   which writes of the sender are settled (settling/reports.pyx)
    STANDING = 114         # r   which replicas are behind, or slow

cpdef enum:                # flags
    TOMBSTONE = 1
    QUIET = 2              # no acknowledgement wanted
    INSISTS = 8            # sent again: those who were named do not answer; `member` has their positions
    INTENT = 4             # of a leader's read: it is about to write the key (leases/intents.pyx)
    RESP3 = 16
    STRICT = 32            # no fallback counts
    SLOPPY = 2             # of a command, a forwarded write or a question: its client has chosen fallbacks
    LAST_ROUND = 64        # a sweep that is not repeated: how new the replica's clock is does not matter
    HINTED = 128           # not of the replica itself: what is kept for `member`, which is down
    SOLE = 64              # of a request whose command reads and writes: counts where nobody else wrote
    SHARED = 1             # of a lease: for reading only, beside the holder
    RECOVERED = 2          # of entries: a new leader found them unfinished, so a full disk takes them, too
    AT_ONCE = 1            # of entries: the leader and this follower are a majority, so apply them
    AFTER_NOTE = 8         # of entries: the same, once a SYNC_NOTE has named them
    WANTS_HEARD = 16       # of an entry: say HEARD at once, since a read waits for the leader's lease
    BEFORE_SYNC = 64       # of an answer: it has not waited for a sync; of entries: theirs need not
    MAY_HAVE = 1           # of an answer to one: the follower may have logged it, now or earlier
    SHA_ONLY = 1           # of a command: its sender can give the texts of the scripts that it names
    PLAIN = 8              # of a command: it does not wait for a node that is busy with another partition
    REPEATED = 128         # of a command: an earlier attempt has failed
    IS_FAILURE = 1         # of a reply: the command has failed as a whole (quorum/failure.py)
    DEFINITE = 2           # of such a reply, or of an outcome: nothing was done
    LOCAL_LOG = 4          # the log of one data centre is meant
    AWAITED = 16           # of one blind version: its client still waits, so it can be stamped again
    PASSES_PINS = 4        # of such a version: it cannot go on in the commit log, so no pin turns it down
    DELEGATED = 16         # of a forwarded write and its outcome: the coordinator may stamp it again
    ONCE = 8               # of a write at SERIAL, also forwarded: only the log may stamp it again
    VOUCHED = 2            # of a version: its replica knows that it is settled
    UNLED = 4              # of a version: its replica knows of no leader but the reader
    ANNOUNCES = 1          # of a sweep: delete nothing yet, but hold the commands of the database
    WAS_MISSED = 1         # of an outcome: a command that has not seen the write has overtaken it

cpdef enum:                # status
    APPLIED = 0
    SUPERSEDED = 1         # something newer is there: header.hlc says how new
    REFUSED = 2            # the store takes no writes, or cannot read: body says why
    NOTHING = 3            # no version of this key
    DRIFTED = 4            # the hlc is too far ahead of the local clock
    NOT_BEGUN = 5          # a command: too few replicas live, nothing was done
    BESIDE = 6             # taken, but it met a causal version that its writer has not seen
    STALE = 7              # nothing was done: the replicas are other ones since `since`
    WORKING = 8            # a command makes progress: its time-out begins again
    MISSED = 9             # not stored: a command of a commit log has written the key without having seen it
    SAME = 10              # of a version: it is the one that the reader has, so it is left out

cpdef enum:                # status of APPENDED
    LOGGED = 0
    UNCOUNTED = 1          # logged by a replica that has lost its disk
    GAP = 2                # an earlier entry is missing
    HIGHER_TERM = 3
    UNABLE = 4             # the store takes no writes, or the entry is from the future: body says why
    STORED = 5             # logged and applied
    HEARD = 6              # the leader's lease is granted; another answer follows
    SYNCED = 7             # what was acknowledged BEFORE_SYNC is synced now

cdef packed struct Header:
    uint64_t request       # the sender's number of the request
    uint64_t sent_hlc      # the sender's clock
    uint64_t hlc
    uint64_t actor
    uint64_t deadline_ms
    uint64_t annotation
    uint32_t timeout_ms
    uint32_t since         # the epoch in which the sender's replicas of the key changed last; 0: any will do
    uint16_t level
    uint16_t member        # that hints are for
    uint8_t flags
    uint8_t status

cdef struct Frame:
    char kind
    Header header
    const char* key
    Py_ssize_t key_bytes
    const char* body
    Py_ssize_t body_bytes

cdef enum:
    HEADER_BYTES = 62
    FRAME_BYTES_MAX = 64 << 20

cdef bytes make_frame(char kind, const Header* header, const char* key, Py_ssize_t key_bytes,
                      const char* body, Py_ssize_t body_bytes)
cdef Py_ssize_t take_frame(const char* text, Py_ssize_t size, Frame* out) except -1
cdef int check_frame(const Frame* frame) except -1
cdef int check_row(const char* key, Py_ssize_t key_bytes, const Row* row) except -1
cdef str complaint_in(const Frame* frame)
cdef Py_ssize_t take_part(const char** at, const char* end) except -1
cdef list versions_in(const char* body, Py_ssize_t size)
cdef bytes version_frame(Version version, uint32_t since=*)
cdef bytes bundle_body(list versions)
cdef void row_in(const Frame* frame, Row* row) noexcept


cdef inline void zero(Header* header) noexcept:
    header.request = header.sent_hlc = header.hlc = header.actor = 0
    header.deadline_ms = header.annotation = 0
    header.timeout_ms = header.since = 0
    header.level = header.member = 0
    header.flags = header.status = 0
