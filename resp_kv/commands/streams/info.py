"""XINFO: streams, groups and consumers from inside."""

from functools import partial

from cluster.collections.stream import UNKNOWN, Stream
from resp_kv.commands import parsing
from resp_kv.commands.help import help_command, wrong_subcommand
from resp_kv.commands.streams import ids
from resp_kv.commands.streams.entries import shown_entry
from resp_kv.commands.streams.groups import lag, text
from resp_kv.commands.streams.times import idle_ms, unix_time
from resp_kv.commands.table import KEY, arg, container, family
from resp_kv.errors import CommandError
from resp_kv.resp.values import counter

container("xinfo", group="stream", since="5.0.0", acl_categories=("@slow",),
          complexity="Depends on the subcommand", summary="Commands that look into streams.")

FULL_COUNT = 10

info_command = partial(family("stream", "@stream", since="5.0.0", keys=(2, 2, 1)), flags="readonly")


def existing(client, args):
    stream = client.keyspace.collection(args[2], Stream)
    if not stream.exists:
        raise CommandError("ERR no such key")
    return stream


@info_command("xinfo|stream", arity=-3, history=(("6.0.0", "FULL"), ("7.0.0", "counters and deleted ids")),
              args=[KEY, arg("full-block", "block", flags=["optional"], args=[
                  arg("full", "pure-token", "FULL"),
                  arg("count", "integer", "COUNT", flags=["optional"])])],
              summary="Tells about a stream; FULL: with its entries and groups.")
def info_stream(client, args):
    stream = existing(client, args)
    full, count = len(args) > 3, FULL_COUNT
    if full:
        if len(args) not in (4, 6) or args[3].upper() != b"FULL" or (
                len(args) == 6 and args[4].upper() != b"COUNT"):
            raise wrong_subcommand(args)
        count = max(parsing.integer(args[5]), 0) if len(args) == 6 else FULL_COUNT
    nodes = -(-len(stream) // (client.node.config.get("stream-node-max-entries") or len(stream) or 1))
    shown = {
        "length": len(stream), "radix-tree-keys": nodes, "radix-tree-nodes": nodes + 1,
        "last-generated-id": ids.shown(stream.last_id),
        "max-deleted-entry-id": ids.shown(stream.deleted_id), "entries-added": counter(stream.entries_added),
        "recorded-first-entry-id": ids.shown(stream.first_id()),
    }
    if full:
        entries = stream.entries.slice(0, count or len(stream))
        return {**shown, "entries": list(map(shown_entry, entries)),
                "groups": [whole_group(client, stream, group, count)
                           for _, group in sorted(stream.groups.items())]}
    ends = [stream.entries.first(), stream.entries.last()]
    first, last = [None if end is None else shown_entry(end) for end in ends]
    return {**shown, "groups": len(stream.groups), "first-entry": first, "last-entry": last}


def whole_group(client, stream, group, count):
    clock = client.node.clock
    pending = group.pending.slice(0, count or len(group.pending))
    return {
        "name": group.name, "last-delivered-id": ids.shown(group.last_id),
        "entries-read": None if group.entries_read == UNKNOWN else group.entries_read,
        "lag": lag(stream, group, client.node.traffic.replicated), "pel-count": len(group.pending),
        "pending": [[ids.shown(id), each.consumer.name, unix_time(clock, each.delivered_ms),
                     counter(each.count)] for id, each in pending],
        "consumers": [whole_consumer(each, count, clock) for _, each in sorted(group.consumers.items())],
    }


def whole_consumer(consumer, count, clock):
    pending = consumer.pending.slice(0, count or len(consumer.pending))
    return {
        "name": consumer.name, "seen-time": unix_time(clock, consumer.seen_ms),
        "active-time": unix_time(clock, consumer.active_ms), "pel-count": len(consumer.pending),
        "pending": [[ids.shown(id), unix_time(clock, each.delivered_ms), counter(each.count)]
                    for id, each in pending],
    }


@info_command("xinfo|groups", arity=3, args=[KEY], history=(("7.0.0", "entries-read and lag"),),
              complexity="O(N), N the number of groups", summary="Lists the groups of a stream.")
def info_groups(client, args):
    stream = existing(client, args)
    return [{
        "name": group.name, "consumers": len(group.consumers), "pending": len(group.pending),
        "last-delivered-id": ids.shown(group.last_id),
        "entries-read": None if group.entries_read == UNKNOWN else group.entries_read,
        "lag": lag(stream, group, client.node.traffic.replicated),
    } for _, group in sorted(stream.groups.items())]


@info_command("xinfo|consumers", arity=4, tips=("nondeterministic_output",),
              args=[KEY, arg("group", "string")], history=(("7.2.0", "inactive"),),
              complexity="O(N), N the number of consumers", summary="Lists the consumers of a group.")
def info_consumers(client, args):
    stream = existing(client, args)
    group = stream.groups.get(args[3])
    if group is None:
        raise CommandError(
            f"NOGROUP No such consumer group '{text(args[3])}' for key name '{text(args[2])}'")
    return [{
        "name": consumer.name, "pending": len(consumer.pending),
        "idle": counter(idle_ms(client.node, consumer.seen_ms)),
        "inactive": -1 if consumer.active_ms < 0 else idle_ms(client.node, consumer.active_ms),
    } for _, consumer in sorted(group.consumers.items())]


help_command("xinfo", since="5.0.0", acl_categories=("@stream", "@slow"))
