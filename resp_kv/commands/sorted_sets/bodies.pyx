"""The compiled commands on sorted sets. Their rows are in sorted_sets.py, ranges.py and popping.py.

A range becomes a run of ranks, whether it was given by rank, by score or by the bytes of members. So ZRANGE,
ZCOUNT, ZRANGESTORE and ZREMRANGEBY... differ only in what they do with it.

`add_members` also serves GEOADD, and `pop_members` ZMPOP and the blocking commands.
"""

from cluster.collections.sorted_set cimport SortedSet
from cluster.storage.database cimport Database
from cluster.storage.handles cimport Member, SortedSetHandle, open_sorted_set
from libc.math cimport fabs, isnan
from libc.stdint cimport int64_t
from resp_kv.commands.call cimport (
    DONE, Call, ReplyBudget, charge, compiled, count_lookups, integer_at, is_option, new_budget, word, words)
from resp_kv.commands.ordered cimport clamp_range, count_at, write_bytes, write_text
from resp_kv.resp.numbers cimport parse_integer, write_number
from resp_kv.resp.writer cimport ReplyBuffer

from cluster.errors import WrongType
from resp_kv.commands import elements
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp import doubles
from resp_kv.resp.values import NULL_ARRAY

cpdef enum:                        # options of ZADD
    NX = 1
    XX = 2
    GT = 4
    LT = 8
    CH = 16
    INCR = 32

cdef enum Outcome:                 # of ZADD for one member
    SKIPPED, UNCHANGED, UPDATED, ADDED

cdef enum By:
    UNSPECIFIED, RANK, SCORE, LEX

cdef enum Direction:
    EITHER, FORWARDS, BACKWARDS

cdef struct Range:                 # as its two words give it; those of a range by LEX are read later
    By by
    Py_ssize_t least_at, most_at   # the positions of the words
    int64_t start, stop
    double least, most
    bint excludes_least, excludes_most

cdef struct Selection:             # a range and the options of the ZRANGE family
    Range range
    bint backwards, with_scores
    int64_t offset, limit

cdef struct Run:
    Py_ssize_t first, count        # the ranks from `first` on, in the direction of the command

cdef double WHOLE_MAX = 2.0 ** 52  # whole numbers below it are written as integers


cdef inline SortedSetHandle sorted_set_at(Call call, Py_ssize_t index, list names=None):
    return open_sorted_set(call.keyspace, call.argv[index].text, call.argv[index].size, names)


cdef SortedSetHandle sorted_set_to_read(Call call, Py_ssize_t index=1, list names=None):
    """A key of another type counts as a hit."""
    try:
        return sorted_set_at(call, index, names)
    except WrongType:
        count_lookups(call, 1, 1)
        raise


cdef int write_score(ReplyBuffer reply, double score) except -1:
    cdef char[24] digits
    if score == 0 or not fabs(score) < WHOLE_MAX or score != <int64_t>score:
        return reply.encode(score)
    if reply.resp3:
        return reply.header(c",", <int64_t>score)
    return reply.bulk(digits, write_number(digits, <int64_t>score))


cdef int write_score_or_null(ReplyBuffer reply, object score) except -1:
    return reply.null() if score is None else write_score(reply, score)


# -- adding and removing -----------------------------------------------------------------------------

cdef int zadd(Call call) except -1:
    return add(call, 0)


cdef int zincrby(Call call) except -1:
    return add(call, INCR)


cdef int add(Call call, int options) except -1:
    cdef Py_ssize_t at = 2, i
    cdef int option
    while at < call.argc and (option := option_at(call, at)):
        options |= option
        at += 1
    check_options(options, call.argc - at)
    cdef double score = score_at(call, at)
    for i in range(at + 2, call.argc, 2):
        score_at(call, i)                  # an invalid one refuses the whole command
    cdef SortedSetHandle handle = sorted_set_at(
        call, 1, [word(call, i) for i in range(at + 1, call.argc, 2)] if call.argc - at > 2 else None)
    cdef Outcome outcome = SKIPPED
    cdef Py_ssize_t counted = 0
    for i in range(at + 1, call.argc, 2):
        call.keyspace.check_pair(call.argv[1].size, call.argv[i].size)
    for i in range(at, call.argc, 2):
        if i > at:
            score = score_at(call, i)
        outcome = put_member(handle, options, word(call, i + 1), &score)
        counted += is_counted(outcome, options)
    handle.keep()
    if not options & INCR:
        call.reply.integer(counted)
    elif outcome == SKIPPED:
        call.reply.null()
    else:
        write_score(call.reply, score)
    return DONE


def add_members(Database keyspace not None, bytes key not None, int options, list scores not None,
                list members not None):
    """Do what ZADD does with these options, of which INCR is none, and return its reply."""
    cdef SortedSetHandle handle = open_sorted_set(keyspace, key, len(key), members)
    cdef Py_ssize_t i, counted = 0
    cdef double score
    for member in members:
        keyspace.check_pair(len(key), len(member))
    for i in range(len(members)):
        score = scores[i]
        counted += is_counted(put_member(handle, options, members[i], &score), options)
    handle.keep()
    return counted


cdef Outcome put_member(SortedSetHandle handle, int options, bytes member, double* score) except *:
    """With INCR, `score` becomes the sum."""
    old = handle.score(member)
    if options & XX if old is None else not may_replace(options, old, score):
        return SKIPPED
    if old is not None and <double>old == score[0]:
        return UNCHANGED
    handle.put(member, old, score[0], options & INCR)
    return ADDED if old is None else UPDATED


cdef inline bint is_counted(Outcome outcome, int options) noexcept:
    return outcome == ADDED or (outcome == UPDATED and options & CH != 0)


cdef bint may_replace(int options, double old, double* score) except -1:
    """Return whether a member that is there gets `score`, to which INCR adds the old one."""
    if options & NX:
        return False
    if options & INCR:
        score[0] += old
        if isnan(score[0]):
            raise CommandError("ERR resulting score is not a number (NaN)")
    return not ((options & LT and score[0] >= old) or (options & GT and score[0] <= old))


cdef int option_at(Call call, Py_ssize_t index) noexcept:
    """Return the option of ZADD that a word names, or 0."""
    if call.argv[index].size == 0 or call.argv[index].text[0] <= c"9":
        return 0
    return (NX if is_option(call, index, b"nx") else XX if is_option(call, index, b"xx")
            else GT if is_option(call, index, b"gt") else LT if is_option(call, index, b"lt")
            else CH if is_option(call, index, b"ch") else INCR if is_option(call, index, b"incr") else 0)


cdef int check_options(int options, Py_ssize_t words_left) except -1:
    if words_left % 2 or not words_left:
        raise SyntaxFault()
    if options & NX and options & XX:
        raise CommandError("ERR XX and NX options at the same time are not compatible")
    if (options & NX != 0) + (options & GT != 0) + (options & LT != 0) > 1:
        raise CommandError("ERR GT, LT, and/or NX options at the same time are not compatible")
    if options & INCR and words_left > 2:
        raise CommandError("ERR INCR option supports a single increment-element pair")
    return 0


cdef double score_at(Call call, Py_ssize_t index) except? -1:
    """Raises NotAFloat. -0 becomes 0."""
    cdef int64_t whole = 0
    if parse_integer(call.argv[index].text, call.argv[index].size, &whole):
        return <double>whole
    return <double>doubles.double(word(call, index)) + 0.0


cdef int zrem(Call call) except -1:
    cdef list members = words(call, 2, call.argc)
    cdef SortedSetHandle handle = sorted_set_at(call, 1, members)
    cdef Py_ssize_t removed = 0
    for member in members:
        old = handle.score(member)
        if old is not None:
            handle.remove(member, old)
            removed += 1
    handle.keep()
    call.reply.integer(removed)
    return DONE


cdef list remove_run(SortedSetHandle handle, Py_ssize_t first, Py_ssize_t count, bint backwards):
    """Remove the members of `count` ranks, and return [(member, score), ...]."""
    cdef list found = handle.slice(first, count, backwards) if count else []
    for member, score in found:
        handle.remove(member, score)
    handle.keep()
    return found


cdef list take(SortedSetHandle handle, int64_t count, bint lowest):
    cdef Py_ssize_t length = handle.length()
    return remove_run(handle, 0 if lowest else length - 1, min(count, length), not lowest)


def pop_members(Database keyspace not None, bytes key not None, int64_t count, bint lowest):
    """Remove up to `count` members at an end of a sorted set, and return [(member, score), ...]."""
    return take(open_sorted_set(keyspace, key, len(key)), count, lowest)


cdef int pop(Call call, bint lowest) except -1:
    if call.argc > 3:
        raise SyntaxFault()
    cdef int64_t count = count_at(call, 2) if call.argc == 3 else 1
    cdef list popped = take(sorted_set_at(call, 1), count, lowest)
    cdef bint is_nested = call.reply.resp3 and call.argc == 3
    call.reply.header(c"*", len(popped) * (1 if is_nested else 2))
    for member, score in popped:
        if is_nested:
            call.reply.header(c"*", 2)
        write_bytes(call.reply, member)
        write_score(call.reply, score)
    return DONE


cdef int zpopmin(Call call) except -1:
    return pop(call, True)


cdef int zpopmax(Call call) except -1:
    return pop(call, False)


# -- single members ----------------------------------------------------------------------------------

cdef int zcard(Call call) except -1:
    cdef SortedSetHandle handle = sorted_set_to_read(call)
    call.reply.integer(handle.length())
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int zscore(Call call) except -1:
    cdef SortedSetHandle handle = sorted_set_to_read(call)
    write_score_or_null(call.reply, handle.score(word(call, 2)))
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int zmscore(Call call) except -1:
    cdef list members = words(call, 2, call.argc)
    cdef SortedSetHandle handle = sorted_set_to_read(call, 1, members)
    call.reply.header(c"*", len(members))
    for member in members:
        write_score_or_null(call.reply, handle.score(member))
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int tell_rank(Call call, bint backwards) except -1:
    if call.argc > 4:
        raise CommandError(
            f"ERR wrong number of arguments for '{'zrevrank' if backwards else 'zrank'}' command")
    cdef bint with_score = call.argc == 4
    if with_score and not is_option(call, 3, b"withscore"):
        raise SyntaxFault()
    cdef SortedSetHandle handle = sorted_set_to_read(call)
    cdef bytes member = word(call, 2)
    cdef Py_ssize_t rank
    score = handle.score(member)
    if score is None:
        call.reply.encode(NULL_ARRAY if with_score else None)
    else:
        rank = handle.rank(member, score)
        if with_score:
            call.reply.header(c"*", 2)
        call.reply.integer(handle.length() - 1 - rank if backwards else rank)
        if with_score:
            write_score(call.reply, score)
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int zrank(Call call) except -1:
    return tell_rank(call, False)


cdef int zrevrank(Call call) except -1:
    return tell_rank(call, True)


# -- ranges ------------------------------------------------------------------------------------------

cdef Range range_at(Call call, By by, Py_ssize_t least_at, Py_ssize_t most_at) except *:
    cdef Range wanted = Range(by, least_at, most_at, 0, 0, 0, 0, False, False)
    if by == RANK:
        wanted.start = integer_at(call, least_at)
        wanted.stop = integer_at(call, most_at)
    elif by == SCORE:
        wanted.least = bound_at(call, least_at, &wanted.excludes_least)
        wanted.most = bound_at(call, most_at, &wanted.excludes_most)
    elif not is_member_bound(call, least_at) or not is_member_bound(call, most_at):
        raise CommandError("ERR min or max not valid string range item")
    return wanted


cdef double bound_at(Call call, Py_ssize_t index, bint* is_excluded) except? -1:
    cdef int64_t whole = 0
    cdef double score
    if parse_integer(call.argv[index].text, call.argv[index].size, &whole):
        return <double>whole
    try:
        score, is_excluded[0] = doubles.bound(word(call, index))
    except ValueError:
        raise CommandError("ERR min or max is not a float") from None
    return score


cdef bint is_member_bound(Call call, Py_ssize_t index) noexcept:
    cdef char mark = call.argv[index].text[0] if call.argv[index].size else 0
    return mark == c"(" or mark == c"[" or (call.argv[index].size == 1 and (mark == c"-" or mark == c"+"))


cdef Run run_of(Call call, SortedSetHandle handle, const Range* wanted) except *:
    """Return the ranks of a range, ascending."""
    cdef int64_t first = wanted.start, end
    if wanted.by == RANK:
        end = clamp_range(&first, wanted.stop, handle.length())
        end += first
    elif wanted.by == SCORE:
        first = handle.below(wanted.least, wanted.excludes_least)
        end = handle.below(wanted.most, not wanted.excludes_most)
    else:
        first = member_rank(call, handle, wanted.least_at, False)
        end = member_rank(call, handle, wanted.most_at, True)
    return Run(first, max(end - first, 0))


cdef Py_ssize_t member_rank(Call call, SortedSetHandle handle, Py_ssize_t index, bint is_end) except -1:
    """"-" and "+" stand before and behind all members."""
    cdef const char* text = call.argv[index].text
    if text[0] == c"-" or text[0] == c"+":
        return 0 if text[0] == c"-" else handle.length()
    return handle.before(text[1:call.argv[index].size], (text[0] == c"(") != is_end)


cdef Selection selection_at(Call call, Py_ssize_t start, By by, Direction direction,
                            bint is_stored) except *:
    """Read the two ends at `start` and the options behind them, where `by` and `direction` leave a choice."""
    cdef Selection chosen
    cdef Py_ssize_t at = start + 2
    chosen.with_scores, chosen.offset, chosen.limit = False, 0, -1
    while at < call.argc:
        if is_option(call, at, b"limit") and call.argc - at > 2:
            chosen.offset = integer_at(call, at + 1)
            chosen.limit = integer_at(call, at + 2)
            at += 2
        elif is_option(call, at, b"withscores") and not is_stored:
            chosen.with_scores = True
        elif is_option(call, at, b"rev") and direction == EITHER:
            direction = BACKWARDS
        elif is_option(call, at, b"byscore") and by == UNSPECIFIED:
            by = SCORE
        elif is_option(call, at, b"bylex") and by == UNSPECIFIED:
            by = LEX
        else:
            raise SyntaxFault()
        at += 1
    if by == UNSPECIFIED or by == RANK:
        if chosen.limit != -1:
            raise CommandError(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
        by, chosen.offset = RANK, 0
    if chosen.with_scores and by == LEX:
        raise CommandError("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
    chosen.backwards = direction == BACKWARDS
    cdef bint is_swapped = chosen.backwards and by != RANK
    chosen.range = range_at(call, by, start + is_swapped, start + 1 - is_swapped)
    return chosen


cdef Run selected_run(Call call, SortedSetHandle handle, const Selection* chosen) except *:
    cdef Run run = run_of(call, handle, &chosen.range)
    if not 0 <= chosen.offset < run.count:
        return Run(0, 0)
    if not chosen.backwards:
        run.first += chosen.offset
    elif chosen.range.by == RANK:
        run.first = handle.length() - 1 - run.first
    else:
        run.first += run.count - 1 - chosen.offset
    run.count -= chosen.offset
    if 0 <= chosen.limit < run.count:
        run.count = chosen.limit
    return run


cdef list selected_without_ranks(SortedSetHandle handle, const Selection* chosen):
    """Return [(member, score), ...] where a few members from a score on are cheaper to read than their
    ranks, as in a sorted set that is larger than the cache. Otherwise return None."""
    cdef const Range* wanted = &chosen.range
    if wanted.by != SCORE or chosen.limit <= 0 or chosen.offset < 0 or chosen.backwards:
        return None
    cdef Py_ssize_t beyond = handle.length() + 1
    cdef list found = handle.first_from(wanted.least, wanted.excludes_least,
                                        min(min(chosen.offset, beyond) + min(chosen.limit, beyond), beyond))
    if found is None:
        return None
    return [(member, score) for member, score in found[chosen.offset:]
            if score < wanted.most or (score == wanted.most and not wanted.excludes_most)]


cdef int tell_range(Call call, By by, Direction direction) except -1:
    cdef Selection chosen = selection_at(call, 2, by, direction, False)
    cdef SortedSetHandle handle = sorted_set_to_read(call)
    cdef list found = selected_without_ranks(handle, &chosen)
    if found is None:
        write_run(call, handle, selected_run(call, handle, &chosen), &chosen)
    else:
        call.reply.encode(elements.pairs(call, found, chosen.with_scores))
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int write_run(Call call, SortedSetHandle handle, Run run, const Selection* chosen) except -1:
    cdef ReplyBuffer reply = call.reply
    cdef ReplyBudget budget = new_budget()
    cdef Member member
    cdef Py_ssize_t i
    cdef bint is_nested = chosen.with_scores and reply.resp3
    handle.expect(run.count)
    reply.header(c"*", run.count * (2 if chosen.with_scores and not is_nested else 1))
    for i in range(run.count):
        member = handle.at(run.first - i if chosen.backwards else run.first + i)
        charge(call, &budget, member.name.end - member.name.at)
        if is_nested:
            charge(call, &budget, 0)
            reply.header(c"*", 2)
        write_text(reply, member.name)
        if chosen.with_scores:
            charge(call, &budget, 0)
            write_score(reply, member.score)
    return 0


cdef int zrange(Call call) except -1:
    return tell_range(call, UNSPECIFIED, EITHER)


cdef int zrevrange(Call call) except -1:
    return tell_range(call, RANK, BACKWARDS)


cdef int zrangebyscore(Call call) except -1:
    return tell_range(call, SCORE, FORWARDS)


cdef int zrevrangebyscore(Call call) except -1:
    return tell_range(call, SCORE, BACKWARDS)


cdef int zrangebylex(Call call) except -1:
    return tell_range(call, LEX, FORWARDS)


cdef int zrevrangebylex(Call call) except -1:
    return tell_range(call, LEX, BACKWARDS)


cdef int zrangestore(Call call) except -1:
    call.keyspace.need(words(call, 1, 3))
    cdef Selection chosen = selection_at(call, 3, UNSPECIFIED, EITHER, True)
    cdef SortedSetHandle handle = sorted_set_to_read(call, 2)
    cdef Run run = selected_run(call, handle, &chosen)
    cdef SortedSet made = SortedSet()
    for member, score in handle.slice(run.first, run.count, chosen.backwards):
        made.put(member, score)
    elements.replace(call, word(call, 1), made)
    call.reply.integer(run.count)
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int count_range(Call call, By by) except -1:
    cdef Range wanted = range_at(call, by, 2, 3)
    cdef SortedSetHandle handle = sorted_set_to_read(call)
    call.reply.integer(run_of(call, handle, &wanted).count)
    count_lookups(call, handle.is_found, 1)
    return DONE


cdef int zcount(Call call) except -1:
    return count_range(call, SCORE)


cdef int zlexcount(Call call) except -1:
    return count_range(call, LEX)


cdef int remove_range(Call call, By by) except -1:
    cdef Range wanted = range_at(call, by, 2, 3)
    cdef SortedSetHandle handle = sorted_set_at(call, 1)
    cdef Run run = run_of(call, handle, &wanted)
    remove_run(handle, run.first, run.count, False)
    call.reply.integer(run.count)
    return DONE


cdef int zremrangebyrank(Call call) except -1:
    return remove_range(call, RANK)


cdef int zremrangebyscore(Call call) except -1:
    return remove_range(call, SCORE)


cdef int zremrangebylex(Call call) except -1:
    return remove_range(call, LEX)


ZADD = compiled(zadd)
ZINCRBY = compiled(zincrby)
ZREM = compiled(zrem)
ZPOPMIN = compiled(zpopmin)
ZPOPMAX = compiled(zpopmax)
ZRANGESTORE = compiled(zrangestore)
ZREMRANGEBYRANK = compiled(zremrangebyrank)
ZREMRANGEBYSCORE = compiled(zremrangebyscore)
ZREMRANGEBYLEX = compiled(zremrangebylex)
ZCARD = compiled(zcard, True)
ZSCORE = compiled(zscore, True)
ZMSCORE = compiled(zmscore, True)
ZRANK = compiled(zrank, True)
ZREVRANK = compiled(zrevrank, True)
ZRANGE = compiled(zrange, True)
ZREVRANGE = compiled(zrevrange, True)
ZRANGEBYSCORE = compiled(zrangebyscore, True)
ZREVRANGEBYSCORE = compiled(zrevrangebyscore, True)
ZRANGEBYLEX = compiled(zrangebylex, True)
ZREVRANGEBYLEX = compiled(zrevrangebylex, True)
ZCOUNT = compiled(zcount, True)
ZLEXCOUNT = compiled(zlexcount, True)
