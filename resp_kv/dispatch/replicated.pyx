"""The Dispatcher of a cluster's node. dispatcher.pyx has the contract of each method.

It starts the most common commands straight from the parser, with no objects for their words:

    a read under this node's lease      runs at once, on the LeasedKeyspace
    a transaction of such reads         likewise (leased_exec.pyx)
    the kind ORDERED                    joins a batch for the leader (routing/pipeline/batches.pyx)
    a plain GET or SET on another one   goes to the replicas (routing/pipeline/pipeline.pyx)

KV.GET, and KV.SET without a context, go the same ways at the levels that they name.

routing/route.pyx chooses the route. Whatever is unusual about a command or its client is left to the router.
"""

from cluster.atomic.command_time cimport command_time_ms
from cluster.bus.roster cimport Roster, key_of_database
from cluster.placement.keys cimport KEY_BYTES_MAX, WHOLE, key_slot
from cluster.quorum.plan cimport Plan
from cluster.storage.database cimport Database
from cluster.storage.store cimport Span
from cluster.versions.hlc cimport Clock
from cluster.versions.unix_time cimport stored_deadline, unix_now
from libc.stdint cimport int64_t, uint8_t, uint64_t
from posix.strings cimport strncasecmp
from resp_kv.commands.call cimport DONE, MUST_WAIT
from resp_kv.commands.hot_keys.counter cimport KeyCounter
from resp_kv.commands.row cimport (
    BLIND, BLOCKING, EXEC, KEYS, NO_KEYS, ONE_KEY, PLAIN_SET, SCATTER, SCRIPT, VERSIONED,
    VERSIONED_SET, Command)
from resp_kv.commands.versions.version_words cimport READING, SETTING, VersionWords, parse_words
from resp_kv.dispatch.connection cimport Connection
from resp_kv.dispatch.dispatcher cimport TIMED_BY_REPLY, Dispatcher
from resp_kv.dispatch.leased_exec cimport exec_under_leases
from resp_kv.dispatch.plain cimport plain_value, versioned_value
from resp_kv.dispatch.session cimport WAIT_LARGE, WAIT_REPLICAS, WAIT_ROOM
from resp_kv.resp.numbers cimport parse_integer
from resp_kv.resp.parser cimport Arg
from resp_kv.routing.access cimport OVERWRITES, READS_KEY, READS_KEYS, READS_VERSIONS, UPDATES, Access
from resp_kv.routing.execute.command_keys cimport are_together
from resp_kv.routing.pipeline.batches cimport Batches, Words, enqueue_words
from resp_kv.routing.pipeline.counted_replies cimport end_key_use
from resp_kv.routing.pipeline.keyless cimport may_publish, start_behind
from resp_kv.routing.pipeline.pipeline cimport (
    AS_CONTEXT, AS_OK, AS_VALUE, AS_VERSIONS, BEGUN, HELD_BACK, JOINED_USE, Asked, PendingReply, Pipeline,
    check_slot, serves_serial_plainly, slot_in, stored_bytes)
from resp_kv.routing.pipeline.slow_replies cimport keep_plain_words
from resp_kv.routing.recording.reach cimport LEAVES, STAYS, Reach
from resp_kv.routing.route cimport ORDERED, PLAIN_READ, Kind, kind_of

cdef object HERE, LOCAL, NEEDS_WORDS, STARTED, WAIT        # the imports fill them: see dispatcher.pyx

from cluster.errors import DamagedStore, NeedsDisk
from cluster.quorum import levels
from resp_kv.commands.reply_limit import check_reply
from resp_kv.dispatch.resolving import EXPECTED_ERRORS
from resp_kv.dispatch.session import Barrier
from resp_kv.errors import CommandError
from resp_kv.resp.sizes import is_short
from resp_kv.resp.values import NO_REPLY
from resp_kv.routing.pipeline.reply_queue import HERE, LOCAL, NEEDS_WORDS, STARTED, WAIT

cdef int SERIAL = levels.SERIAL

cdef enum:
    GENERAL_PATH = 2                   # beside DONE and MUST_WAIT: nothing is done
    SMALL_COMMAND_BYTES = 512          # it takes no turns
    LARGE_COMMAND_BYTES = 64 * 1024    # a longer one takes turns at every level

cdef enum:                             # what `take_turn` returns
    NO_TURN, LARGE_TURN, DISTANT_TURN, NOT_YET


cdef struct KeyWords:                  # which words of a command are its keys
    Py_ssize_t first, end, step


cdef class ClusterDispatcher(Dispatcher):
    """`router` is the Router, or Unformed while connections have no pipeline yet."""

    cdef readonly object router

    def __init__(self, router):
        self.router, self.pipeline_bytes = router, sizeof(Pipeline)

    cdef object start(self, Connection c, Command row, list args):
        cdef Pipeline pipeline = <Pipeline>c.pipeline
        cdef Py_ssize_t size = c.parser.used
        cdef int turn = NO_TURN
        if c.replies.count and pipeline is not None and pipeline.delayed_messages and may_publish(c, row):
            c.wait_for_replies()
            return WAIT
        if row.route == EXEC:
            if args is not None and pipeline is not None and exec_under_leases(c, self.router):
                return NO_REPLY
            size += c.multi_bytes
        if size > SMALL_COMMAND_BYTES and pipeline is not None:
            turn = take_turn(c, pipeline, row, size)
            if turn == NOT_YET:
                c.wait(WAIT_LARGE)
                return WAIT
        if args is not None:
            outcome = start_by_router(c, self.router, row, args)
        else:
            outcome = NEEDS_WORDS if pipeline is None else start_from_parser(c, pipeline, row)
        if turn != NO_TURN and outcome is STARTED:
            note_turn(c, pipeline, turn, size)
        return outcome

    cdef int check_queued(self, Connection c, Command row, list args) except -1:
        if c.on_cluster_port and c.pipeline is not None:
            self.router.check_queued(c, row, args)
        return 0

    def new_pipeline(self, client):
        return self.router.new_pipeline(client)

    cdef int begin_run(self, Connection c, bint is_new_input) except -1:
        cdef Pipeline pipeline = <Pipeline>c.pipeline
        if pipeline is not None:
            c.traffic.steady_ms = pipeline.coordinator.env.steady_ms()
            if is_new_input:
                pipeline.written_slot = -1
                pipeline.batched_left = 0
        return 0

    cdef bint wants_prefetch(self, Connection c) noexcept:
        return c.pipeline is not None and not (<Pipeline>c.pipeline).is_batching

    cdef void prefetch(self, Connection c, const Span* keys, int count) noexcept:
        (<Pipeline>c.pipeline).coordinator.prefetch_keys(keys, count)

    cdef int count_keys(self, Connection c, Command row, list args, Py_ssize_t request_bytes,
                        Py_ssize_t before) except -1:
        cdef PendingReply pending = last_pending(c)
        if c.reply.size > before or pending is None or pending.key_use is not None:
            return Dispatcher.count_keys(self, c, row, args, request_bytes, before)
        pending.key_use = (<KeyCounter>c.traffic.key_counter).note_started(c, row, args, request_bytes)
        return end_key_use(pending) if pending.done_with else 0

    cdef int measure(self, Connection c, Command row, uint64_t nsec) except -1:
        if c.pipeline is None:
            return Dispatcher.measure(self, c, row, nsec)
        return (<Pipeline>c.pipeline).measure(c.meter, row, nsec, c.error, c.reads_one_replica)

    cdef int pass_on_timing(self, Connection c, Command row, list args, uint64_t usec) except -2:
        cdef Pipeline pipeline = <Pipeline>c.pipeline
        cdef int level = take_level(c, pipeline, row)
        if pipeline.has_started and leave_to_reply(c, pipeline, row, args, usec, level):
            return TIMED_BY_REPLY
        return level


cdef object start_by_router(Connection c, router, Command row, list args):
    """A command without keys, such as PUBLISH, concerns the router only if it is observed or redirected."""
    outcome = LOCAL
    if row.route != NO_KEYS or c.traffic.observed or c.tracked or c.on_cluster_port or c.pipeline is None:
        outcome = router.start(c, row, args)
    if c.replies.count and outcome is not HERE and outcome is not STARTED and outcome is not WAIT and (
            type(c.replies.last) is not Barrier):
        outcome = start_behind(<Pipeline>c.pipeline, row, args, c.parser.used)
    if outcome is STARTED:
        return STARTED
    if outcome is WAIT:
        c.wait_for_replies()
        return WAIT
    return c.run_here(row, args) if outcome is LOCAL or outcome is HERE else outcome


cdef inline PendingReply last_pending(Connection c):
    return <PendingReply>c.replies.last if type(c.replies.last) is PendingReply else None


# -- timing ---------------------------------------------------------------------------------------

cdef inline int take_level(Connection c, Pipeline pipeline, Command row) noexcept:
    cdef int level = pipeline.named_level
    if level:
        pipeline.named_level = 0
        return level
    if row.is_write or row.route == EXEC:
        return pipeline.write_level
    return 1 if c.reads_one_replica else pipeline.read_level


cdef inline bint leave_to_reply(Connection c, Pipeline pipeline, Command row, list args, uint64_t usec,
                                int level) except -1:
    """Let a command's PendingReply go on timing it. Return False if that has ended already."""
    pipeline.has_started = False
    if type(c.replies.last) is not PendingReply or c.replies.last.done_with:
        return False
    cdef PendingReply pending = <PendingReply>c.replies.last
    if pending.level:                      # it is shared with earlier commands
        return True
    pending.waits, pending.start_usec, pending.level = c.waits, usec, level
    pending.waits.noted_ms = pipeline.coordinator.env.monotonic_ms
    if pending.use == JOINED_USE:
        if row.route == EXEC:
            pending.args = args
    elif args is not None:
        pending.args, pending.row = args, row
    elif not keep_plain_words(pending, c.argv, c.argc):
        pending.args = c.arguments()
    return True


# -- turns: see routing/pipeline/large_commands.py ------------------------------------------------

cdef int take_turn(Connection c, Pipeline pipeline, Command row, Py_ssize_t size) except -1:
    """Return which turn a command of so many bytes has got, NO_TURN if it needs none, or NOT_YET."""
    if is_distant_write(c, pipeline, row):
        return DISTANT_TURN if c.traffic.large_commands.distant.admits(c) else NOT_YET
    if size <= LARGE_COMMAND_BYTES:
        return NO_TURN
    return LARGE_TURN if c.traffic.large_commands.admits(c, size) else NOT_YET


cdef int note_turn(Connection c, Pipeline pipeline, int turn, Py_ssize_t size) except -1:
    """The command that has got a turn has started, and keeps it until its outcome."""
    if turn == LARGE_TURN:
        return pipeline.note_large(size)
    cdef PendingReply pending = last_pending(c)
    if pending is not None and not pending.done_with:
        pending.large_bytes += size
        c.traffic.large_commands.distant.note_started(c, pending, size)
    return 0


cdef bint is_distant_write(Connection c, Pipeline pipeline, Command row) except -1:
    """Return whether a command writes at a level that the living replicas of this data centre cannot meet.
    One partition stands for its database. A blocking command never counts, since it would keep its turn."""
    cdef Roster roster = pipeline.coordinator.roster
    cdef VersionWords words
    cdef int level = pipeline.write_level
    if not roster.plans:
        return False
    cdef Plan plan = roster.plan_of(key_of_database(c.keyspace.database))
    if plan.near == plan.everywhere or row.route == BLOCKING or not (
            row.is_write or (row.route == EXEC and c.would_write(row))):
        return False
    try:
        if row.plain == VERSIONED_SET:
            parse_words(c.argv, c.argc, SETTING, &words)
            level = words.level or level
        return level not in levels.LOCAL and not plan.need(level, True).met(plan.near & roster.living(plan))
    except (CommandError, levels.BadLevel):
        return False                   # the command itself reports that


# -- straight from the parser ---------------------------------------------------------------------

cdef inline object start_from_parser(Connection c, Pipeline pipeline, Command row):
    """The functions below return DONE if the command has its reply or a PendingReply, MUST_WAIT if the
    connection now waits, or GENERAL_PATH."""
    cdef Py_ssize_t owed = c.replies.count
    cdef int outcome
    try:
        outcome = (start_versioned(c, pipeline, row) if row.route == VERSIONED
                   else start_with_keys(c, pipeline, row, NULL))
    except Exception as error:
        if c.replies.count != owed:
            pipeline.fail_newest(error)
            pipeline.note_row(row)
            return STARTED
        if isinstance(error, EXPECTED_ERRORS):
            return c.outcome_of(row, error)
        raise
    return STARTED if outcome == DONE else WAIT if outcome == MUST_WAIT else NEEDS_WORDS


cdef int start_versioned(Connection c, Pipeline pipeline, Command row) except -1:
    """Start a KV.GET or KV.SET like a plain command of a connection that has chosen its levels."""
    cdef VersionWords words
    cdef Py_ssize_t owed = c.replies.count
    cdef int outcome
    if not row.plain:
        return GENERAL_PATH
    parse_words(c.argv, c.argc, SETTING if row.is_write else READING, &words)
    if words.context_at or words.keeps_deadline:
        return GENERAL_PATH
    cdef Asked usual = pipeline.ask_otherwise(asked_by(pipeline, &words, row.is_write))
    try:
        outcome = start_with_keys(c, pipeline, row, &words)
    finally:
        pipeline.ask_otherwise(usual)
    if outcome == DONE:
        pipeline.named_level = words.level
        if c.replies.count != owed:
            pipeline.note_words(words.timeout_ms != 0)
    return outcome


cdef inline Asked asked_by(Pipeline pipeline, const VersionWords* words, bint is_write) noexcept:
    """Such a command has one level, so the connection's other one must not change its way."""
    cdef int level = words.level or (pipeline.write_level if is_write else pipeline.read_level)
    cdef Asked asked = Asked(level, level, words.timeout_ms or pipeline.read_timeout_ms,
                             words.timeout_ms or pipeline.write_timeout_ms)
    if not words.level and (pipeline.is_serial(True) or pipeline.is_serial(False)):
        asked.read_level, asked.write_level = pipeline.read_level, pipeline.write_level
    elif is_write and level != SERIAL:     # as for SET, whose batches it then shares
        asked.read_level = 1 if pipeline.is_serial(True) else pipeline.read_level
    return asked


cdef inline int start_with_keys(Connection c, Pipeline pipeline, Command row,
                                const VersionWords* words) except -1:
    """`words` are those of a KV.GET or KV.SET, else NULL."""
    cdef KeyWords keys
    if not find_keys(c, row, &keys):
        return GENERAL_PATH
    cdef bint is_whole = c.keyspace.database >= WHOLE, has_one_key = keys.end - keys.first <= keys.step
    cdef const Arg* key = &c.argv[keys.first]
    cdef list stored = None
    if not (is_whole or has_one_key) and (stored := keys_of_one_slot(c, &keys)) is None:
        return GENERAL_PATH
    if pipeline.checked_slots and c.keyspace.database == 0:
        check_slot(pipeline, key_slot(<const uint8_t*>key.text, key.size), row.is_write)
    c.reads_one_replica = c.readonly and not (words != NULL and words.level) and (
        may_read_one_replica(c, pipeline, key))
    cdef Access access = access_of(c, row, has_one_key)
    if not row.is_write and row.route != SCRIPT and read_here(c, pipeline, row, access):
        return DONE
    if (pipeline.is_serial(True) or pipeline.is_serial(False)) and row.plain and words == NULL and (
            serves_serial_plainly(pipeline, c.keyspace.database) and not c.watched):
        return GENERAL_PATH if access == UPDATES else start_plain(c, pipeline, row, NULL)
    cdef Kind kind = kind_of(pipeline.coordinator.roster, c.keyspace.database, access,
                             1 if c.reads_one_replica else pipeline.read_level, pipeline.write_level,
                             pipeline.flags)
    if pipeline.is_serial(True) != pipeline.is_serial(False) or (
            not is_whole and pipeline.is_serial(True)):
        return GENERAL_PATH
    if kind == ORDERED:
        if words != NULL and not may_join(c, pipeline, row, key):
            return GENERAL_PATH
        return join_batch(c, pipeline, row, key, stored)
    if c.watched and not row.is_write:
        return GENERAL_PATH
    if row.plain and not row.is_write and c.keyspace.shared.is_cache[<uint8_t>c.keyspace.database]:
        return get_from_cache(c, pipeline, row, words)
    if pipeline.batched_left and c.is_followed and words == NULL:
        return GENERAL_PATH if row.is_write else join_batch(c, pipeline, row, key, stored)
    if row.plain:
        return start_plain(c, pipeline, row, words)
    if kind == PLAIN_READ and pipeline.gathering and pipeline.open_batch(stored_key(c, key)) is not None:
        return join_batch(c, pipeline, row, key, stored)
    return GENERAL_PATH


cdef int get_from_cache(Connection c, Pipeline pipeline, Command row, const VersionWords* words) except -1:
    """It waits for an earlier write of its key. In a batch with that write, the receipt would keep the value
    for minutes, and take its room from the cache."""
    cdef int outcome = start_plain(c, pipeline, row, words)
    if outcome == MUST_WAIT:
        pipeline.batched_left = 0
    return outcome


cdef inline bint find_keys(Connection c, Command row, KeyWords* keys) except -1:
    """Return whether a command names its keys in the usual places, and the first is not too long."""
    cdef int64_t count
    if (row.route == ONE_KEY or row.route == VERSIONED) and not row.at_coordinator:
        keys[0] = KeyWords(1, 2, 1)
    elif row.route == SCRIPT:
        if not (parse_integer(c.argv[2].text, c.argv[2].size, &count) and 0 < count <= c.argc - 3):
            return False
        keys[0] = KeyWords(3, 3 + count, 1)
    elif (row.route == KEYS or row.route == SCATTER) and not (row.movable_keys or row.is_generator):
        keys[0] = KeyWords(row.first_key, 1 + (row.last_key if row.last_key >= 0 else c.argc + row.last_key),
                           row.key_step)
    else:
        return False
    return row.handler is not None and not row.is_container and keys.first < keys.end <= c.argc and (
        c.argv[keys.first].size <= KEY_BYTES_MAX)


cdef inline Access access_of(Connection c, Command row, bint has_one_key) noexcept:
    """A SET with other options than NX counts as plain here, and `start_plain` leaves it to the router."""
    if row.route == VERSIONED:
        return OVERWRITES if row.is_write else READS_VERSIONS
    if not row.is_write:
        return READS_KEY if has_one_key and row.route != SCRIPT else READS_KEYS
    if row.traits & BLIND and not (row.plain == PLAIN_SET and has_nx(c.argv, c.argc)):
        return OVERWRITES
    return UPDATES


cdef bint read_here(Connection c, Pipeline pipeline, Command row, Access access) except -1:
    """Return whether this node has answered a read alone. A leader does that at the time of its other
    commands, so that no key returns after one of them has found it expired. Raises the command's error."""
    cdef Database own = c.keyspace
    cdef Clock clock = own.shared.clock
    cdef uint64_t now_ms = clock.now_ms
    if not pipeline.open_leased(own.database, c.reads_one_replica, access):
        return False
    c.keyspace = pipeline.leased
    if pipeline.leased.leader is not None:
        clock.now_ms = command_time_ms(clock)
    try:
        if row.body == NULL:
            reply = row.handler(c, c.arguments())
            c.reply.encode(reply if is_short(reply) else check_reply(c, row, reply))
        elif c.run_body(row) == MUST_WAIT:
            return False
    except (NeedsDisk, DamagedStore):
        return False
    finally:
        c.keyspace, clock.now_ms = own, now_ms
    pipeline.count_lease_read()
    return True


cdef bint may_join(Connection c, Pipeline pipeline, Command row, const Arg* key) except -1:
    """Return whether a KV.SET may run in a batch. Raises BadLevel, as the router would."""
    pipeline.coordinator.roster.plan_of(stored_key(c, key)).need(pipeline.write_level, True)
    return row.is_write


cdef int join_batch(Connection c, Pipeline pipeline, Command row, const Arg* key, list stored) except -1:
    """`stored` are the command's keys if it has several in a spread database."""
    if c.cold or (c.gated and row.route == SCRIPT):
        return GENERAL_PATH
    cdef Reach reach = reach_of(c, pipeline, row)
    if reach == LEAVES:
        return GENERAL_PATH
    cdef bytes first = stored_key(c, key) if stored is None else stored[0]
    if row.is_write:
        if not c.traffic.has_room(c.keyspace.shared.store, c.keyspace.database, c.parser.used):
            return wait(c, WAIT_ROOM)
        pipeline.note_write(first, pipeline.write_level)
    cdef Words words = Words(c.argv, c.argc, c.db, 3 if c.out.resp3 else 2, reach, c.reads_one_replica)
    return DONE if enqueue_words(pipeline, row, &words, stored or first) else wait(c, WAIT_REPLICAS)


cdef inline Reach reach_of(Connection c, Pipeline pipeline, Command row) except *:
    """A script cannot leave its slot where it would not be recorded."""
    cdef Roster roster = pipeline.coordinator.roster
    if row.route != SCRIPT or c.keyspace.database >= WHOLE or c.on_cluster_port:
        return STAYS
    cdef Reach reach = (<Batches>pipeline.batches).reaches.of_word(row, c.argv[1].text, c.argv[1].size)
    return reach if reach == STAYS or roster.has_one_log(roster.plans[0], pipeline.write_level) else STAYS


cdef int start_plain(Connection c, Pipeline pipeline, Command row, const VersionWords* words) except -1:
    """Begin a GET or SET that needs no leader, or with `words` a KV.GET or KV.SET."""
    cdef Arg* v = c.argv
    cdef Arg* value
    cdef int64_t deadline_ms
    cdef int outcome
    cdef Py_ssize_t owed = c.replies.count
    cdef int64_t now_ms
    if not row.is_write:
        outcome = pipeline.get(c.keyspace.database, v[1].text, v[1].size, c.reads_one_replica,
                               AS_VALUE if words == NULL else AS_VERSIONS)
    else:
        now_ms = unix_now(c.keyspace.shared.clock)
        value = (plain_value(v, c.argc, now_ms, &deadline_ms) if words == NULL
                 else versioned_value(v, words.expiry_at, now_ms, &deadline_ms))
        if value == NULL:
            return GENERAL_PATH
        if not c.traffic.has_room(c.keyspace.shared.store, c.keyspace.database, c.parser.used):
            return wait(c, WAIT_ROOM)
        outcome = pipeline.set(c.keyspace.database, v[1].text, v[1].size, value.text, value.size,
                               <uint64_t>stored_deadline(c.keyspace.shared.clock, deadline_ms),
                               AS_OK if words == NULL else AS_CONTEXT)
    if outcome == HELD_BACK:
        return wait(c, WAIT_REPLICAS)
    if outcome != BEGUN:
        return GENERAL_PATH
    if c.replies.count != owed:
        pipeline.note_row(row)
    return DONE


cdef list keys_of_one_slot(Connection c, const KeyWords* keys):
    """Return the stored keys of a command if they lie together, else None."""
    cdef Py_ssize_t i = keys.first
    cdef list stored = []
    while i < keys.end:
        if c.argv[i].size > KEY_BYTES_MAX:
            return None
        stored.append(stored_key(c, &c.argv[i]))
        i += keys.step
    return stored if are_together(stored) else None


cdef bint may_read_one_replica(Connection c, Pipeline pipeline, const Arg* key) except -1:
    """Return whether READONLY applies to a command with this key. It does not at the key's master."""
    return not c.on_cluster_port and not pipeline.own_slots[slot_in(stored_key(c, key))]


cdef inline bytes stored_key(Connection c, const Arg* key):
    return stored_bytes(c.keyspace.database, key.text, key.size)


cdef bint has_nx(const Arg* v, Py_ssize_t count) noexcept:
    """Return whether the first or the last option of a SET is NX, so that it is certainly not blind."""
    return v[0].size == 3 and count > 3 and (is_nx(&v[3]) or (count == 6 and is_nx(&v[5])))


cdef inline bint is_nx(const Arg* word) noexcept:
    return word.size == 2 and strncasecmp(word.text, b"nx", 2) == 0


cdef inline int wait(Connection c, int reason) except -1:
    c.wait(reason)
    return MUST_WAIT
