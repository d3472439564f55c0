"""XREAD and XREADGROUP: what has come behind an id, from several streams at once."""

from collections import Counter, defaultdict

from cluster.collections.stream import LEAST, MOST, Stream
from resp_kv.commands.limits import check_pair
from resp_kv.commands.reply_limit import ReplyBudget
from resp_kv.commands.streams import ids
from resp_kv.commands.streams.bodies import ReadOptions as ReadOptions
from resp_kv.commands.streams.entries import shown_entry, stream_command
from resp_kv.commands.streams.groups import text
from resp_kv.commands.streams.name_limit import check_copies, has_long_name
from resp_kv.commands.streams.times import idle_ms, stored_now
from resp_kv.commands.table import KEYS, arg
from resp_kv.errors import CommandError
from resp_kv.messages.misses import lookups_of
from resp_kv.resp.values import NULL_ARRAY, MapOf, counter

REPEATED_ENTRIES_MAX = 100_000
TOO_MANY_REPEATS = (f"ERR streams that are named more than twice may give {REPEATED_ENTRIES_MAX} entries "
                    "at most: name each stream once")
LAST_OF_GROUP = (
    "ERR The {0} ID is meaningless in the context of XREADGROUP: you want to read the history of this "
    "consumer by specifying a proper ID, or use the > ID to get new messages. The {0} ID would just return "
    "an empty result set.")
NEW_WITHOUT_GROUP = ("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
                     "<consumer> option.")
SEEN_EVERY_MS = 1000


def reply(client, options, positions, found):
    """[(key, entries), ...]; with BLOCK the client waits while there are none. `positions`: the id or the
    group behind which each stream is read."""
    if found:
        return MapOf(found)
    if options.block_ms is None:
        return NULL_ARRAY
    return client.wait_for(options.keys, options.block_ms, NULL_ARRAY, positions)


def opened(client, options):
    """({key: Stream}, behind which id each of the keys is to be read; None: where its group is)."""
    if len(options.keys) > 1:
        client.keyspace.need(options.keys)
    streams, wanted = {}, []
    for key, word in zip(options.keys, options.ids, strict=True):
        if key not in streams:
            streams[key] = client.keyspace.collection(key, Stream)
        if options.group is not None and options.group not in streams[key].groups:
            raise CommandError(f"NOGROUP No such key '{text(key)}' or consumer group "
                               f"'{text(options.group)}' in XREADGROUP with GROUP option")
        if options.group is not None and word in (b"$", b"+"):
            raise CommandError(LAST_OF_GROUP.format(word.decode()))
        if word == b"$":
            wanted.append(streams[key].last_id)
        elif word == b"+":
            wanted.append(before_last_entry(streams[key]))
        elif word == b">":
            if options.group is None:
                raise CommandError(NEW_WITHOUT_GROUP)
            wanted.append(None)
        else:
            wanted.append(ids.parsed(word))
    if len(streams) < len(wanted):
        check_repeats(client, options, streams, wanted)
    return streams, wanted


@lookups_of("xread", "xreadgroup")
def lookups(client, args):
    """Redis looks up each stream when it checks its id, and again when it reads."""
    options = ReadOptions(args, args[0].lower().decode())
    client.keyspace.need(options.keys)
    for key, word in zip(options.keys, options.ids, strict=True):
        yield key
        stream = client.keyspace.collection(key, Stream)
        if options.group is not None and options.group not in stream.groups:
            return
        if word not in ((b"$", b"+") if options.group is None else (b">",)):
            ids.parsed(word)
    yield from options.keys


def before_last_entry(stream):
    """Return an id behind which only the last entry stands. An empty stream is read from its beginning."""
    return stream.entries.slice(len(stream) - 2, 1)[0][0] if len(stream) > 1 else LEAST


def check_repeats(client, options, streams, wanted):
    """Refuse, before anything is delivered, what could give the same entries too often. Naming a stream twice
    is bounded by the data, and reads a consumer's old and new entries at once."""
    budget, entries = ReplyBudget(client), 0
    positions = defaultdict(list)
    for key, id in zip(options.keys, wanted, strict=True):
        positions[key].append(id)
    for key, starts in positions.items():
        if (times := len(starts)) > 2:
            stream = streams[key]
            pending = 0 if options.group is None else len(stream.groups[options.group].pending)
            entries += times * min(len(stream) + pending, options.count or REPEATED_ENTRIES_MAX)
            if entries > REPEATED_ENTRIES_MAX:
                raise CommandError(TOO_MANY_REPEATS)
            found = sorted(reachable(stream, options, starts), key=lambda entry: -sum(map(len, entry[1])))
            budget.charge(found[:options.count or None], times)


def reachable(stream, options, starts):
    """Return the entries that reads behind all these ids could give. None stands for the group's position."""
    found = {}
    if options.group is None:
        for id in set(starts):
            found.update(entries_behind(stream, id, options.count))
        return found.items()
    group = stream.groups[options.group]
    found.update(undelivered(stream, group, options.count * len(starts)))
    consumer = group.consumers.get(options.consumer)
    for id in set(starts) - {None, MOST} if consumer is not None else ():
        for pending_id, _ in consumer.pending.between(ids.following(id), MOST, options.count or -1):
            found[pending_id] = stream.entries.get(pending_id) or ()
    return found.items()


def entries_behind(stream, id, count):
    first = ids.following(id)
    return [] if first is None else stream.entries.between(first, MOST, count or -1)


COUNT = arg("count", "integer", "COUNT", flags=["optional"])
BLOCK = arg("milliseconds", "integer", "BLOCK", flags=["optional"])
STREAMS = arg("streams", "block", "STREAMS", args=[KEYS, arg("id", "string", flags=["multiple"])])


@stream_command("xread", arity=-4, flags="readonly blocking movablekeys", keys=(0, 0, 0),
                args=[COUNT, BLOCK, STREAMS], complexity="O(N), N the number of entries it gives",
                history=(("7.4.0", "the id + for the last entry"),),
                summary="Gives the entries behind an id, from several streams.")
def xread(client, args):
    options = ReadOptions(args, "xread")
    streams, wanted = opened(client, options)
    if settled := client.waits_with:       # what $ stands for is settled when it begins to wait
        wanted = [old if word == b"$" else new for word, old, new in zip(options.ids, settled, wanted)]
    found = []
    for key, id in zip(options.keys, wanted, strict=True):
        entries = entries_behind(streams[key], id, options.count)
        if entries:
            found.append((key, list(map(shown_entry, entries))))
    return reply(client, options, wanted, found)


@stream_command(
    "xreadgroup", arity=-7, flags="write blocking movablekeys", keys=(0, 0, 0),
    complexity="O(N), N the number of entries it gives",
    args=[arg("group-block", "block", "GROUP", args=[arg("group", "string"), arg("consumer", "string")]),
          COUNT, BLOCK, arg("noack", "pure-token", "NOACK", flags=["optional"]), STREAMS],
    summary="Gives a consumer the next entries of its group, or again what it has not acknowledged.")
def xreadgroup(client, args):
    options = ReadOptions(args, "xreadgroup")
    streams, wanted = opened(client, options)
    if not options.without_pending and has_long_name(options.group, options.consumer):
        check_names(options, streams, wanted)
    found, now_ms = [], stored_now(client.node)
    for key, id in zip(options.keys, wanted, strict=True):
        stream = streams[key]
        group = stream.groups[options.group]
        if id is not None:
            consumer = stream.see_consumer(group, options.consumer, now_ms)
            found.append((key, again(stream, group, consumer, id, options.count, now_ms)))
            continue
        is_alone = client.keyspace.rank(key) is None
        if entries := undelivered(stream, group, options.count):
            stream.hand_out(group, [id for id, _ in entries], options.consumer, now_ms, is_alone,
                            client.keyspace.stamp if options.without_pending else None)
            found.append((key, list(map(shown_entry, entries))))
        elif is_alone or not is_still_waiting(group, options, client.node):
            stream.see_consumer(group, options.consumer, now_ms)
    keep_all(client, streams)
    return reply(client, options, [options.group] * len(wanted), found)


def check_names(options, streams, wanted):
    """Refuse, before anything is delivered, what would store a long name too often."""
    reads = Counter(key for key, id in zip(options.keys, wanted, strict=True) if id is None)
    for key, times in reads.items():
        group = streams[key].groups[options.group]
        consumer = group.consumers.get(options.consumer)
        added = len(undelivered(streams[key], group, options.count * times))
        check_copies(options.group, len(group.pending), added)
        check_copies(options.consumer, 0 if consumer is None else len(consumer.pending), added)


def keep_all(client, streams):
    """None is written if one is over the limit: its entries would count as delivered, and nobody has them."""
    for key, stream in list(streams.items())[1:]:
        for subkey, value in stream.changed.items():
            if value is not None:
                check_pair(client, key, len(subkey) + len(value))
    for key, stream in streams.items():
        client.keyspace.keep(key, stream)


def is_still_waiting(group, options, node):
    """On a cluster each write wakes a blocked consumer. If it wrote its time whenever it found nothing, it
    would wake itself without end."""
    consumer = group.consumers.get(options.consumer)
    return (options.block_ms is not None and consumer is not None
            and idle_ms(node, consumer.seen_ms) < SEEN_EVERY_MS)


def again(stream, group, consumer, id, count, now_ms):
    """What the consumer has behind `id` and has not acknowledged; without fields where it was deleted."""
    first, shown = ids.following(id), []
    if first is None:
        return shown
    for pending_id, pending in consumer.pending.between(first, MOST, count or -1):
        words = stream.entries.get(pending_id)
        if words is None:
            shown.append([ids.shown(pending_id), NULL_ARRAY])
            continue
        stream.deliver(group, pending_id, consumer, now_ms, counter(pending.count + 1))
        shown.append(shown_entry((pending_id, words)))
    return shown


def undelivered(stream, group, count):
    """The next `count` entries for a group, 0 for all. Those that it has missed come first."""
    entries = stream.missed(group, count) + entries_behind(stream, group.last_id, count)
    return entries[:count or None]
