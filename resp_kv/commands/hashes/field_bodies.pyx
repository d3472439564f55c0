"""The commands on field deadlines. Their rows are in field_expiry.py, and call.pyx has the rules for a body.

Redis reports a key of another type before any mistake in the arguments, except for HSETEX.
"""

from cluster.collections.expiring_hash cimport ExpiringHash, open_expiring
from cluster.collections.hash cimport Hash
from cluster.versions.unix_time cimport unix_deadline, unix_moment
from libc.stdint cimport int64_t, uint64_t
from resp_kv.commands.call cimport DONE, Call, compiled, count_lookups, word, words
from resp_kv.commands.hashes.field_options cimport (
    ALWAYS, IF_ALL_FIELDS, IF_EARLIER, IF_LATER, IF_UNTIMED, TIMED, TIMELESS, Condition, Options, Unit,
    take_access_options, take_expire_options, take_trailing_fields)

from cluster.errors import WrongType
from resp_kv.errors import CommandError

cdef enum:                         # the reply for one field
    NO_FIELD = -2
    NO_DEADLINE = -1
    NOT_MET = 0
    CHANGED = 1
    DELETED = 2


# -- setting deadlines ----------------------------------------------------------------------------

cdef int hexpire(Call call) except -1:
    return expire(call, "hexpire", Unit(1000, False))


cdef int hpexpire(Call call) except -1:
    return expire(call, "hpexpire", Unit(1, False))


cdef int hexpireat(Call call) except -1:
    return expire(call, "hexpireat", Unit(1000, True))


cdef int hpexpireat(Call call) except -1:
    return expire(call, "hpexpireat", Unit(1, True))


cdef int expire(Call call, str name, Unit unit) except -1:
    cdef Options options
    try:
        take_expire_options(call, name, unit, &options)
    except CommandError:
        check_type(call)
        raise
    cdef list fields = words(call, options.first, options.end)
    cdef ExpiringHash hash_ = open_expiring(call.keyspace, word(call, 1), fields)
    call.reply.header(c"*", len(fields))
    for field in fields:
        old_ms = hash_.deadline(field)
        if old_ms is None:
            call.reply.integer(NO_FIELD)
        elif is_met(options.condition, old_ms, options.deadline_ms):
            call.reply.integer(set_deadline(hash_, field, options.deadline_ms))
        else:
            call.reply.integer(NOT_MET)
    return commit(call, hash_, (deadline_event(hash_, &options),))


cdef int hpersist(Call call) except -1:
    cdef list fields = trailing_fields(call)
    cdef ExpiringHash hash_ = open_expiring(call.keyspace, word(call, 1), fields)
    call.reply.header(c"*", len(fields))
    for field in fields:
        deadline_ms = hash_.deadline(field)
        call.reply.integer(NO_FIELD if deadline_ms is None else CHANGED if deadline_ms else NO_DEADLINE)
        if deadline_ms:
            hash_.expire(field, 0)
    return commit(call, hash_, ("hpersist",))


# -- reading deadlines ----------------------------------------------------------------------------

cdef int httl(Call call) except -1:
    return reply_with_deadlines(call, Unit(1000, False))


cdef int hpttl(Call call) except -1:
    return reply_with_deadlines(call, Unit(1, False))


cdef int hexpiretime(Call call) except -1:
    return reply_with_deadlines(call, Unit(1000, True))


cdef int hpexpiretime(Call call) except -1:
    return reply_with_deadlines(call, Unit(1, True))


cdef int reply_with_deadlines(Call call, Unit unit) except -1:
    """The times are rounded up. A key of another type counts as a hit, as in Redis."""
    cdef bytes key = word(call, 1)
    cdef list fields
    cdef ExpiringHash hash_
    cdef int64_t left_ms
    cdef bint exists = call.keyspace.exists(key)
    try:
        fields = trailing_fields(call)
        hash_ = open_expiring(call.keyspace, key, fields)
    except WrongType:
        count_lookups(call, exists, 1)
        raise
    cdef int64_t since_ms = 0 if unit.is_absolute else unix_moment(call.keyspace.shared.clock, hash_.now_ms)
    call.reply.header(c"*", len(fields))
    for field in fields:
        deadline_ms = hash_.deadline(field)
        if deadline_ms:
            left_ms = unix_deadline(call.keyspace.shared.clock, deadline_ms) - since_ms
            call.reply.integer((left_ms + unit.ms - 1) // unit.ms)
        else:
            call.reply.integer(NO_FIELD if deadline_ms is None else NO_DEADLINE)
    count_lookups(call, exists, 1)
    return DONE


# -- values and deadlines together ----------------------------------------------------------------

cdef int hgetdel(Call call) except -1:
    cdef list fields = trailing_fields(call)
    cdef bytes key = word(call, 1)
    cdef Hash hash_ = call.keyspace.collection(key, Hash, fields)
    call.reply.header(c"*", len(fields))
    for field in fields:
        call.reply.encode(hash_.get(field))
        hash_.remove(field)
    call.keyspace.keep(key, hash_)
    return DONE


cdef int hgetex(Call call) except -1:
    cdef Options options
    try:
        take_access_options(call, False, &options)
    except CommandError:
        check_type(call)
        raise
    cdef list fields = words(call, options.first, options.end)
    cdef ExpiringHash hash_ = open_expiring(call.keyspace, word(call, 1), fields)
    call.reply.header(c"*", len(fields))
    for field in fields:
        value = hash_.get(field)
        call.reply.encode(value)
        if value is not None and options.timing == TIMED:
            set_deadline(hash_, field, options.deadline_ms)
        elif options.timing == TIMELESS and hash_.deadline(field):
            hash_.expire(field, 0)
    return commit(call, hash_, (deadline_event(hash_, &options),))


cdef int hsetex(Call call) except -1:
    cdef Options options
    take_access_options(call, True, &options)
    cdef list pairs = words(call, options.first, options.end), fields = pairs[::2]
    cdef ExpiringHash hash_ = open_expiring(call.keyspace, word(call, 1), fields)
    if options.condition != ALWAYS:
        for field in fields:
            if (hash_.get(field) is not None) != (options.condition == IF_ALL_FIELDS):
                call.reply.integer(0)
                return commit(call, hash_, ())
    for field, value in zip(fields, pairs[1::2]):
        hash_.put(field, value, (hash_.deadline(field) or 0) if options.timing == TIMELESS else 0)
        if options.timing == TIMED:
            set_deadline(hash_, field, options.deadline_ms)
    call.reply.integer(1)
    if options.timing == TIMED:
        return commit(call, hash_, ("hset", deadline_event(hash_, &options)))
    return commit(call, hash_, ("hset",))


# -- what they share ------------------------------------------------------------------------------

cdef list trailing_fields(Call call):
    cdef Options options
    try:
        take_trailing_fields(call, &options)
    except CommandError:
        check_type(call)
        raise
    return words(call, options.first, options.end)


cdef int check_type(Call call) except -1:
    """Raise WrongType unless the command's key is a hash or absent."""
    call.keyspace.collection(word(call, 1), Hash, ())
    return 0


cdef bint is_met(Condition condition, uint64_t old_ms, uint64_t new_ms) noexcept:
    """A field without a deadline (0) counts as one with an infinite deadline."""
    if condition == IF_LATER:
        return 0 < old_ms < new_ms
    if condition == IF_EARLIER:
        return old_ms == 0 or new_ms < old_ms
    return condition == ALWAYS or (condition == IF_UNTIMED) == (old_ms == 0)


cdef int set_deadline(ExpiringHash hash_, bytes field, uint64_t deadline_ms) except -1:
    if deadline_ms <= hash_.now_ms:
        hash_.remove(field)
        return DELETED
    hash_.expire(field, deadline_ms)
    return CHANGED


cdef str deadline_event(ExpiringHash hash_, const Options* options):
    if options.timing != TIMED:
        return "hpersist"
    return "hexpire" if options.deadline_ms > hash_.now_ms else "hdel"


cdef int commit(Call call, ExpiringHash hash_, tuple events) except -1:
    """Write the changes. If there are any, they are announced as these keyspace events."""
    hash_.commit()
    call.node.observers.field_events = events
    return DONE


HEXPIRE = compiled(hexpire)
HPEXPIRE = compiled(hpexpire)
HEXPIREAT = compiled(hexpireat)
HPEXPIREAT = compiled(hpexpireat)
HTTL = compiled(httl)
HPTTL = compiled(hpttl)
HEXPIRETIME = compiled(hexpiretime)
HPEXPIRETIME = compiled(hpexpiretime)
HPERSIST = compiled(hpersist)
HGETDEL = compiled(hgetdel)
HGETEX = compiled(hgetex)
HSETEX = compiled(hsetex)
