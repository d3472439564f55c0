"""What consumers have and have not acknowledged: XPENDING shows it, XCLAIM and XAUTOCLAIM take it over."""

from collections import Counter

from cluster.collections.stream import LEAST, MOST
from resp_kv.commands import parsing
from resp_kv.commands.reply_limit import ReplyBudget
from resp_kv.commands.streams import ids, times
from resp_kv.commands.streams.entries import read, shown_entry, stream_command
from resp_kv.commands.streams.groups import no_such_group, text
from resp_kv.commands.streams.name_limit import check_copies, has_long_name
from resp_kv.commands.table import KEY, arg
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NULL_ARRAY, counter

LOOKED_AT_FOR_EACH = 10         # XAUTOCLAIM looks at so many entries for each that it may give
AUTOCLAIM_COUNT = 100
PORTION_MAX = 1000
COUNT_MAX = parsing.INT64_MAX // 16


def group_of(client, args):
    """(stream, group) of a command with key and group."""
    stream = read(client, args)
    group = stream.groups.get(args[2])
    if group is None:
        raise no_such_group(args[1], args[2])
    return stream, group


GROUP, CONSUMER = arg("group", "string"), arg("consumer", "string")


@stream_command(
    "xpending", arity=-3, flags="readonly", tips=("nondeterministic_output",),
    complexity="O(N), N the number of entries it shows",
    history=(("6.2.0", "IDLE, and ranges without their ends"),),
    args=[KEY, GROUP, arg("filters", "block", flags=["optional"], args=[
        arg("min-idle-time", "integer", "IDLE", flags=["optional"], since="6.2.0"),
        arg("start", "string"), arg("end", "string"), arg("count", "integer"),
        arg("consumer", "string", flags=["optional"])])],
    summary="Shows the entries that consumers have not acknowledged.")
def xpending(client, args):
    words = args[3:]
    if words and not 3 <= len(words) <= 6:
        raise SyntaxFault()
    if not words:
        return summary(group_of(client, args)[1])
    least_idle_ms = 0
    if words[0].upper() == b"IDLE":
        least_idle_ms = parsing.integer(words[1])
        words = words[2:]
        if len(words) < 3:
            raise SyntaxFault()
    count = max(parsing.integer(words[2]), 0)
    first, last = ids.bound(words[0], is_end=False), ids.bound(words[1], is_end=True)
    _, group = group_of(client, args)
    pending = group.pending
    if len(words) > 3:
        if words[3] not in group.consumers:
            return []
        pending = group.consumers[words[3]].pending
    found = []
    for id, each in in_portions(pending, first, last, min(count, PORTION_MAX)):
        idle_ms = times.idle_ms(client.node, each.delivered_ms)
        if idle_ms >= least_idle_ms:
            found.append([ids.shown(id), each.consumer.name, idle_ms, counter(each.count)])
            if len(found) == count:
                break
    return found


def in_portions(pending, first, last, size):
    """Yield (id, Pending) from `first` to `last`, and fetch only `size` of them at a time."""
    while first is not None and (portion := pending.between(first, last, size)):
        yield from portion
        first = ids.following(portion[-1][0])
        size = min(2 * size, PORTION_MAX)


def summary(group):
    if not len(group.pending):
        return [0, None, None, NULL_ARRAY]
    consumers = [[name, b"%d" % len(consumer.pending)]
                 for name, consumer in sorted(group.consumers.items()) if len(consumer.pending)]
    return [len(group.pending), ids.shown(group.pending.first()[0]), ids.shown(group.pending.last()[0]),
            consumers]


class ClaimOptions:
    """The words behind the ids of XCLAIM. `delivered_ms` is the time to store."""

    def __init__(self, words, node):
        now_ms = node.unix_ms
        self.delivered_ms = self.count = None
        self.force = self.only_ids = False
        self.last_id = LEAST
        at = 0
        while at < len(words):
            token, more = words[at].upper(), at + 1 < len(words)
            if token == b"FORCE":
                self.force = True
            elif token == b"JUSTID":
                self.only_ids = True
            elif token in (b"IDLE", b"TIME", b"RETRYCOUNT", b"LASTID") and more:
                at += 1
                self.take(token, words[at], now_ms)
            else:
                raise CommandError(f"ERR Unrecognized XCLAIM option '{text(words[at])}'")
            at += 1
        if self.delivered_ms is None or not 0 <= self.delivered_ms <= now_ms:
            self.delivered_ms = now_ms
        self.delivered_ms = times.stored_time(node.clock, self.delivered_ms)

    def take(self, token, word, now_ms):
        if token == b"LASTID":
            self.last_id = ids.parsed(word)
            return
        number = parsing.integer(word, f"ERR Invalid {token.decode()} option argument for XCLAIM")
        if token == b"RETRYCOUNT":
            self.count = None if number < 0 else number
        else:
            self.delivered_ms = now_ms - number if token == b"IDLE" else number


@stream_command(
    "xclaim", arity=-6, flags="write fast", tips=("nondeterministic_output",),
    complexity="O(log N) for each id",
    args=[KEY, GROUP, CONSUMER, arg("min-idle-time", "string"), arg("id", "string", flags=["multiple"]),
          arg("ms", "integer", "IDLE", flags=["optional"]),
          arg("unix-time-milliseconds", "unix-time", "TIME", flags=["optional"]),
          arg("count", "integer", "RETRYCOUNT", flags=["optional"]),
          arg("force", "pure-token", "FORCE", flags=["optional"]),
          arg("justid", "pure-token", "JUSTID", flags=["optional"]),
          arg("lastid", "string", "LASTID", flags=["optional"])],
    summary="Gives entries that others have not acknowledged for long to a consumer.")
def xclaim(client, args):
    stream, group = group_of(client, args)
    least_idle_ms = max(parsing.integer(args[4], "ERR Invalid min-idle-time argument for XCLAIM"), 0)
    wanted, at = [], 5
    while at < len(args) and (id := id_or_none(args[at])) is not None:
        wanted.append(id)
        at += 1
    now_ms = times.stored_now(client.node)
    options = ClaimOptions(args[at:], client.node)
    if not options.only_ids and len(set(wanted)) < len(wanted):
        budget = ReplyBudget(client)
        for id, repeats in Counter(wanted).items():
            budget.charge(stream.entries.get(id), repeats - 1)
    if has_long_name(group.name, args[3]):
        check_names(group, args[3], [id for id in set(wanted) if stream.entries.get(id) is not None
                                     and (options.force or group.pending.get(id) is not None)])
    if options.last_id > group.last_id:
        stream.move_group(group, options.last_id, group.entries_read)
    consumer = stream.see_consumer(group, args[3], now_ms)
    claimed = [id for id in wanted
               if claim(stream, group, consumer, id, options, client.node, least_idle_ms)]
    if claimed:
        stream.see_consumer(group, args[3], now_ms, active=True)
    client.keyspace.keep(args[1], stream)
    return shown(stream, claimed, options.only_ids)


def check_names(group, name, candidates):
    """Refuse, before anything is claimed, what could store a long name too often."""
    consumer, found = group.consumers.get(name), list(map(group.pending.get, candidates))
    check_copies(group.name, len(group.pending), found.count(None))
    check_copies(name, 0 if consumer is None else len(consumer.pending),
                 sum(pending is None or pending.consumer is not consumer for pending in found))


def id_or_none(word):
    try:
        return ids.parsed(word)
    except CommandError:
        return None


def claim(stream, group, consumer, id, options, node, least_idle_ms):
    """Whether the consumer has the entry now. One that was deleted is forgotten."""
    pending = group.pending.get(id)
    if stream.entries.get(id) is None:
        stream.acknowledge(group, id)
        return False
    if pending is None and not options.force:
        return False
    if pending is not None and times.idle_ms(node, pending.delivered_ms) < least_idle_ms:
        return False
    count = 1 if pending is None else pending.count
    if options.count is not None:
        count = options.count
    elif not options.only_ids:
        count += 1
    stream.deliver(group, id, consumer, options.delivered_ms, counter(count))
    return True


def shown(stream, claimed, only_ids):
    if only_ids:
        return list(map(ids.shown, claimed))
    return [shown_entry((id, stream.entries.get(id))) for id in claimed]


@stream_command(
    "xautoclaim", arity=-6, flags="write fast", since="6.2.0", tips=("nondeterministic_output",),
    complexity="O(1) for a small COUNT", history=(("7.0.0", "the ids of deleted entries"),),
    args=[KEY, GROUP, CONSUMER, arg("min-idle-time", "string"), arg("start", "string"),
          arg("count", "integer", "COUNT", flags=["optional"]),
          arg("justid", "pure-token", "JUSTID", flags=["optional"])],
    summary="Finds entries that others have not acknowledged for long, and gives them to a consumer.")
def xautoclaim(client, args):
    least_idle_ms = max(parsing.integer(args[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM"), 0)
    first = ids.bound(args[5], is_end=False)
    count, only_ids = autoclaim_options(args[6:])
    stream, group = group_of(client, args)
    if has_long_name(group.name, args[3]):
        looked_at = group.pending.between(first, MOST, count * LOOKED_AT_FOR_EACH)
        check_names(group, args[3], [id for id, each in looked_at if each.consumer.name != args[3]][:count])
    now_ms = times.stored_now(client.node)
    consumer = stream.see_consumer(group, args[3], now_ms)
    options = ClaimOptions([b"JUSTID"] if only_ids else [], client.node)
    claimed, deleted, following = [], [], None
    looked_at_max = count * LOOKED_AT_FOR_EACH
    for looked_at, (id, _) in enumerate(group.pending.between(first, MOST, looked_at_max + 1)):
        if len(claimed) + len(deleted) == count or looked_at == looked_at_max:
            following = id
            break
        if stream.entries.get(id) is None:
            stream.acknowledge(group, id)
            deleted.append(id)
        elif claim(stream, group, consumer, id, options, client.node, least_idle_ms):
            claimed.append(id)
    if claimed:
        stream.see_consumer(group, args[3], now_ms, active=True)
    client.keyspace.keep(args[1], stream)
    return [ids.shown(following or LEAST), shown(stream, claimed, only_ids), list(map(ids.shown, deleted))]


def autoclaim_options(words):
    """(COUNT, whether only ids are wanted)."""
    count, only_ids, at = AUTOCLAIM_COUNT, False, 0
    while at < len(words):
        token = words[at].upper()
        if token == b"COUNT" and at + 1 < len(words):
            at += 1
            count = parsing.integer(words[at], "ERR COUNT must be > 0")
            if not 1 <= count <= COUNT_MAX:
                raise CommandError("ERR COUNT must be > 0")
        elif token == b"JUSTID":
            only_ids = True
        else:
            raise SyntaxFault()
        at += 1
    return count, only_ids
