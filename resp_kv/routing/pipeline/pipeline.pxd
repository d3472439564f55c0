from cluster.atomic.leased cimport LeasedKeyspace
from cluster.atomic.task cimport Levels
from cluster.bus.deadline cimport Waits
from cluster.requests.coordinator cimport Coordinator
from cluster.requests.reads cimport Read
from cluster.storage.shared cimport Shared
from libc.stdint cimport uint8_t, uint32_t, uint64_t
from resp_kv.commands.row cimport Command
from resp_kv.node.meter cimport Meter, Series
from resp_kv.node.traffic cimport Traffic
from resp_kv.routing.access cimport Access
from resp_kv.routing.pipeline.reply_queue cimport ReplyQueue, Reply
from resp_kv.resp.writer cimport ReplyBuffer

cpdef enum:
    TICKETS_MAX = 1024             # requests of one connection under way

cdef enum:
    SHORT_WORDS_BYTES = 40

cpdef enum CheckedSlots:           # for which a command may get MOVED: see redirects.py
    NO_SLOTS = 0
    OTHER_SLOTS = 1                # those of other masters
    ALL_SLOTS = 2

cdef enum Form:
    AS_VALUE = 0                   # of GET
    AS_OK = 1                      # of SET
    AS_BYTES = 2                   # a reply that is encoded already
    AS_VERSIONS = 3                # of KV.GET, until it is encoded
    AS_CONTEXT = 4                 # of KV.SET, until it is encoded

cdef struct Asked:                 # what a connection asks of replicas
    int read_level, write_level
    uint32_t read_timeout_ms, write_timeout_ms

cdef enum PlainOutcome:            # what became of a plain GET or SET
    HELD_BACK = 0                  # until commands in flight have ended
    BEGUN = 1                      # it has its reply, or a PendingReply
    MUST_JOIN = 2                  # it belongs behind commands of a batch that has not left yet

cdef enum Use:
    READ_USE = 2                   # added per read under way; reads may overlap
    WRITE_USE = 1 << 20            # added per blind write; blind writes may overlap
    SOLE_USE = 1 << 30             # a command that reads and writes: nothing else of this client
    ORDERED_USE = SOLE_USE + 1     # a transaction that its scheduler keeps behind earlier ones of its keys
    ALONE_USE = 1                  # a command on whole databases: nothing else of this client at all
    JOINED_USE = 0                 # a command of a batch, which stands for its keys in `busy`


cdef class PendingReply(Reply):
    cdef readonly Pipeline pipeline
    cdef int form
    cdef readonly bint silent
    cdef bint explains                     # its errors are told in any case
    cdef str own_limit                     # what a time-out says of the TIMEOUT in its words, or None
    cdef object keys                       # stored key, or several
    cdef uint64_t use
    cdef bytes value
    cdef object held                       # the HeldBytes of a long value, until it is written
    cdef object key_use                    # its KeyUse while hot keys are counted, else None
    cdef object batch                      # of JOINED_USE, as are the next three
    cdef Py_ssize_t text_bytes             # that its commands take in the batch
    cdef int commands                      # how many these are; a transaction counts as one
    cdef int traits                        # see batches.pyx
    cdef object then                       # takes its reply and error, if it is a part of a command; or None
    cdef readonly object error
    cdef Command row                       # that has failed if the reply is an error, or None
    cdef bint found
    cdef Py_ssize_t large_bytes            # that it counts among the node's large commands
    cdef Series series                     # where it is counted when it ends; None without metrics
    cdef uint64_t began_ns
    # for the slow log: see slow_replies.pxd
    cdef Waits waits                       # before it started, which was at `noted_ms`
    cdef uint64_t start_usec               # that these waits and its start took
    cdef int level
    cdef list args                         # None in a batch, and where the next two hold its words
    cdef bytes written                     # the value of a plain write
    cdef char[SHORT_WORDS_BYTES] short_words
    cdef int measure(self) except -1
    cpdef resolve(self, bytes reply, error=*)
    cdef int end_turn(self) except -1
    cdef int settle(self) except -1
    cdef int take_winner(self, Read request) except -1
    cdef int take_versions(self, Read request) except -1
    cpdef take_context(self, uint64_t hlc, uint64_t actor)


cdef enum Extent:                          # of the keys that a command may touch
    OWN_KEYS, OWN_SLOT, ANY_KEY


cdef class Pipeline:
    cdef object only_batch                 # that has all commands under way, whose keys are not in `busy` yet
    cdef ReplyQueue replies                   # of its connection: the tickets stand there
    cdef dict busy                         # stored key -> uses, or a Batch
    cdef dict slots                        # slot -> the Batch with a script that may use all its keys
    cdef object exclusive                  # the Batch with a command that may use any key, or None
    cdef Levels usual                      # of its last job
    cdef readonly Coordinator coordinator
    cdef Traffic traffic
    cdef object owner, note_error
    cdef object former_owner               # what the slow log shows of it, if it has left before its replies
    cdef public object batches             # the Batches of its node
    cdef public object slow_calls          # the SlowCalls of its node
    cdef bint has_started                  # the command that runs now has got a PendingReply
    cdef Shared shared
    cdef LeasedKeyspace leased
    cdef public object redirection         # decides about MOVED: see redirects.py
    cdef public int checked_slots          # for which that is asked
    cdef public bytearray own_slots        # 1 for each slot of which this node is the master
    cdef int written_slot                  # the last for which a write of its current input was served, or -1
    cdef public int read_level, write_level
    cdef int named_level                   # in the words of the command that runs now; 0: none
    cdef public uint32_t read_timeout_ms, write_timeout_ms
    cdef public uint8_t flags
    cdef public str own_limit              # what a time-out says of its connection's or user's, or None
    cdef public bint closed
    cdef public bint cuts                  # it ends where an outcome is unknown: see cluster-unknown-outcome
    cdef public bint no_touch              # its connection has CLIENT NO-TOUCH
    cdef Py_ssize_t window, blind_window   # tickets that may be under way; the same for a GET of unknown size
    cdef int writing                       # commands under way that are no plain reads
    cdef readonly bint alone               # something is under way that may touch any key
    cdef int recorded                      # how many of those are recorded jobs, which may follow each other
    cdef bint is_batching                  # its last command joined a Batch, whose leader reads the keys
    cdef readonly dict gathering           # scope (Roster.wide_scope_of) -> the Batch that has not left yet
    cdef bint is_draining                  # nothing starts at replicas until all replies have come
    cdef object when_keys_free             # called when `busy` has become empty, or None
    cdef int batched_left                  # so many more join a Batch even if they are plain
    cdef int delayed_messages              # PUBLISH commands that stand in `replies`: see keyless.pyx
    cdef int expect(self, Py_ssize_t value_bytes) noexcept
    cdef bint may_read(self, bytes stored) except -1
    # What it has written since a WAITAOF last found it on all disks: see durability/counting.py
    cdef public uint64_t written_slots     # a bit for each 256 slots
    cdef public uint64_t recent_slots      # the same, since `catch_up` was last told of them
    cdef public object catch_up            # None until its first WAIT
    cdef public uint64_t written_levels    # bit `level % 64`
    cdef public bint has_flushed           # FLUSHDB or FLUSHALL was among them
    cdef public uint64_t written_ms        # when the first of these writes began
    cdef int note_write(self, bytes stored, int level) except -1
    cdef void count_lease_read(self) noexcept
    cdef bint open_leased(self, int database, bint readonly, Access access) except -1
    cdef int note_row(self, Command row) except -1
    cdef int note_large(self, Py_ssize_t size) except -1
    cdef int note_words(self, bint has_timeout) except -1
    cdef int count_read(self, bytes stored, bint found) except -1
    cdef Asked ask_otherwise(self, Asked asked) noexcept
    cdef int get(self, int database, const char* key, Py_ssize_t key_bytes, int level, Form form) except -1
    cdef int read_flags(self) except -1
    cdef bint is_serial(self, bint reading) noexcept
    cdef int set(self, int database, const char* key, Py_ssize_t key_bytes, const char* value,
                 Py_ssize_t value_bytes, uint64_t deadline_ms, Form form) except -1
    cdef Levels levels(self, bint readonly)
    cpdef PendingReply reserve(self, keys, bint silent=*)
    cdef PendingReply reserve_ordered(self, tuple keys, bint silent)
    cpdef PendingReply reserve_exclusive(self, bint silent=*)
    cdef PendingReply reserve_recorded(self, bint silent)
    cdef PendingReply join(self, batch, keys, Extent extent, bint silent)
    cdef bint claim_all(self, PendingReply pending) except -1
    cdef bint extend(self, PendingReply pending) except -1
    cdef PendingReply split(self, PendingReply pending, int commands, Py_ssize_t text_bytes)
    cdef bint may_join(self, batch, keys, Extent extent) except -1
    cdef object open_batch(self, bytes stored)
    cdef int enter_keys(self, PendingReply pending) except -1
    cdef int enter_only_batch(self) except -1
    cdef bint is_all_in(self, batch) except -1
    cdef int take(self, PendingReply pending, object key) except -1
    cdef PlainOutcome hold_back(self, bytes stored) except *
    cdef bint note_conflict(self) noexcept
    cdef bint must_drain(self) noexcept
    cdef int release(self, PendingReply pending) except -1
    cdef int measure(self, Meter meter, Command row, uint64_t nsec, str error, bint readonly) except -1
    cdef int wake(self) except -1
    cdef int cut(self, error) except -1


cdef bytes stored_bytes(int database, const char* key, Py_ssize_t key_bytes)


cdef inline int check_slot(Pipeline pipeline, int slot, bint is_write) except -1:
    """Raise CommandError MOVED unless a command for this slot of database 0 is served here.

    The commands that have come with a write and wait behind it are served even if its slot moves meanwhile.
    Redis runs them all at once, and ioredis repeats no pipeline of which a write was done."""
    if not pipeline.checked_slots or slot == pipeline.written_slot:
        return 0
    if pipeline.checked_slots == ALL_SLOTS or not pipeline.own_slots[slot]:
        pipeline.redirection.check(pipeline.owner, slot, is_write)
    if is_write:
        pipeline.written_slot = slot
    return 0


cdef inline int slot_in(bytes stored) except -1:
    return stored[0] << 8 | stored[1]


cdef inline bytes first_of(keys):
    """Return the first stored key of `PendingReply.keys`."""
    return keys if type(keys) is bytes else keys[0]


cdef bint serves_serial_plainly(Pipeline pipeline, int database) noexcept
