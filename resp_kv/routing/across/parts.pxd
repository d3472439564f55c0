from cluster.atomic.marking cimport VersionName
from cluster.versions.fields cimport Input
from libc.stdint cimport uint64_t
from resp_kv.resp.writer cimport ReplyBuffer


cpdef enum State:          # of a part. The numbers are stored
    NO_PART = 0
    HELD = 1
    COMMITTED = 2
    ABORTED = 3


cpdef enum Step:           # see steps.pyx
    HOLD, HOLD_FIRST, CHECK, DECIDE, COMMIT, ABORT, CLOSE, INSPECT, READ, VALIDATE, WATCH
    PIN, UNPIN, REREAD, TRY


cpdef enum Verdict:        # on a step in one partition
    DONE
    REPEATED               # the part had got that far before
    SUPERSEDED             # its lane has gone on, so the attempt was committed and has ended everywhere
    CHANGED                # a watched key has
    OVERWRITTEN            # a key has lost its mark, or the version that was read
    YIELDS                 # an older attempt holds a key
    MUST_WAIT              # it has to come again by itself, and will then wait for a key
    NEEDS_KEYS             # it has to come again with the keys of the answer
    UNKNOWN                # the part is not what the earlier steps have left


cpdef enum Fields:         # that an encoded part has
    HEADER = 1
    NAMES = 2
    COMMANDS = 4
    WATCHES = 8
    VERSIONS = 16
    REPLIES = 32
    TIMES = 64
    LIMITS = 128
    PINNING = 256          # it has no bytes of its own, and stands for `pins`


cdef class Header:
    cdef public uint64_t lane, number
    cdef public uint64_t age_hlc           # when its oldest transaction arrived
    cdef public uint64_t began_ms
    cdef public int origin                 # the member that runs it
    cdef public int home                   # the partition that decides
    cdef public int resp


cdef class Share:
    cdef public bytes key                  # stored; b"" for the commands without a key
    cdef public int db
    cdef public bint has_effects
    cdef public bytes commands             # in RESP
    cdef public bytes watch                # what WATCH has seen (execute/watching.py), or TRY (trials.pyx)
    cdef VersionName version               # before the mark
    cdef uint64_t deadline_ms              # the same; of a compared key, when expiry changes its replies
    cdef public bytes replies              # in RESP, one for each command; b"" if they have not run


cdef class Part:
    cdef public int partition
    cdef public int state, verdict
    cdef public Py_ssize_t weight          # see bounds.pyx; 0 until a leader has looked at its keys
    cdef public bint only_removes          # no command of its attempt adds data, so a full disk may hold it
    cdef public bint compares_reads        # keys that it only reads get no mark, and must keep their versions
    cdef public bint pins                  # of a request: its keys are pinned as they are looked at
    cdef public tuple limits               # under which its trial has run
    cdef public Header header
    cdef public list shares
    cdef public list partitions            # of a home: the others
    cdef public uint64_t time_ms           # at which its commands run; a recording names it from the start
    cdef public uint64_t changes_ms        # from when on expiry makes an answer wrong, or 0
    cdef public uint64_t since_hlc         # all writes that a read has not seen are stamped from here on


cdef Share new_share(bytes key, int db)
cpdef Part new_part(int partition, list shares)
cpdef bytes part_key(int slot, uint64_t lane)
cdef int write_number(ReplyBuffer out, uint64_t number) except -1
cdef int write_header(ReplyBuffer out, Header header) except -1
cdef int write_part(ReplyBuffer out, Part part, int fields) except -1
cpdef bytes encoded_part(Part part, int fields)
cdef Header take_header(Input* source)
cdef Part take_part(Input* source, bint with_shares)
