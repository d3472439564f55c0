"""XGROUP: groups that read a stream together, and how far they are."""

from cluster.collections.stream import UNKNOWN, Stream
from resp_kv.commands import parsing
from resp_kv.commands.help import help_command
from resp_kv.commands.streams import bodies, ids
from resp_kv.commands.streams.entries import stream_command
from resp_kv.commands.streams.times import stored_now
from resp_kv.commands.table import arg, container, family
from resp_kv.errors import CommandError
from resp_kv.resp.values import OK, counter

container("xgroup", group="stream", since="5.0.0", acl_categories=("@slow",),
          complexity="Depends on the subcommand", summary="Commands on groups of consumers.")

NO_KEY = ("ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use "
          "the MKSTREAM option to create an empty stream automatically.")
KEY, GROUP = arg("key", "key", key_spec=0), arg("group", "string")
CONSUMER = arg("consumer", "string")
ID = arg("id-selector", "oneof", args=[arg("id", "string"), arg("new-id", "pure-token", "$")])
ENTRIESREAD = arg("entries-read", "integer", "ENTRIESREAD", flags=["optional"], since="7.0.0")

group_command = family("stream", "@stream", since="5.0.0", keys=(2, 2, 1))


def no_such_group(key, group):
    return CommandError(f"NOGROUP No such key '{text(key)}' or consumer group '{text(group)}'")


def text(word):
    return word.partition(b"\0")[0].decode("utf-8", "surrogateescape")


def existing(client, args, *, group_needed=True):
    """(stream, group or None) of XGROUP ... key group."""
    stream = client.keyspace.collection(args[2], Stream)
    if not stream.exists:
        raise CommandError(NO_KEY)
    group = stream.groups.get(args[3])
    if group is None and group_needed:
        raise CommandError(
            f"NOGROUP No such consumer group '{text(args[3])}' for key name '{text(args[2])}'")
    return stream, group


def options(args, *, creating):
    """(whether to make the stream, entries read) behind the id."""
    make, entries_read, at = False, UNKNOWN, 5
    while at < len(args):
        token = args[at].upper()
        if creating and token == b"MKSTREAM":
            make = True
        elif token == b"ENTRIESREAD" and at + 1 < len(args):
            at += 1
            entries_read = parsing.integer(args[at])
            if entries_read < UNKNOWN:
                raise CommandError("ERR value for ENTRIESREAD must be positive or -1")
        else:
            raise CommandError("ERR unknown subcommand or wrong number of arguments for "
                               f"'{text(args[1])}'. Try XGROUP HELP.")
        at += 1
    return make, entries_read


@group_command("xgroup|create", arity=-5, flags="write denyoom", history=(("7.0.0", "ENTRIESREAD"),),
               args=[KEY, GROUP, ID, arg("mkstream", "pure-token", "MKSTREAM", flags=["optional"]),
                     ENTRIESREAD],
               summary="Makes a group that reads a stream from an id on.")
def create(client, args):
    make, entries_read = options(args, creating=True)
    stream = client.keyspace.collection(args[2], Stream)
    if not make and not stream.exists:
        raise CommandError(NO_KEY)
    last_id = stream.last_id if args[4] == b"$" else ids.parsed(args[4])
    if args[3] in stream.groups:
        raise CommandError("BUSYGROUP Consumer Group name already exists")
    if not stream.exists:
        stream.note_state()
    stream.create_group(args[3], last_id, entries_read)
    client.keyspace.keep(args[2], stream)
    return OK


@group_command("xgroup|setid", arity=-5, flags="write", history=(("7.0.0", "ENTRIESREAD"),),
               args=[KEY, GROUP, ID, ENTRIESREAD],
               summary="Lets a group go on behind another id.")
def setid(client, args):
    _, entries_read = options(args, creating=False)
    stream, group = existing(client, args)
    last_id = stream.last_id if args[4] == b"$" else ids.parsed(args[4], strict=False)
    stream.move_group(group, last_id, entries_read)
    client.keyspace.keep(args[2], stream)
    return OK


@group_command("xgroup|destroy", arity=4, flags="write", args=[KEY, GROUP],
               complexity="O(N), N the number of entries that were not acknowledged",
               summary="Removes a group with all that it has not acknowledged.")
def destroy(client, args):
    stream, group = existing(client, args, group_needed=False)
    if group is None:
        return 0
    stream.destroy_group(args[3])
    client.keyspace.keep(args[2], stream)
    return 1


@group_command("xgroup|createconsumer", arity=5, flags="write denyoom", since="6.2.0",
               args=[KEY, GROUP, CONSUMER], summary="Makes a consumer, if it is not there.")
def createconsumer(client, args):
    stream, group = existing(client, args)
    if args[4] in group.consumers:
        return 0
    stream.see_consumer(group, args[4], stored_now(client.node))
    client.keyspace.keep(args[2], stream)
    return 1


@group_command("xgroup|delconsumer", arity=5, flags="write", args=[KEY, GROUP, CONSUMER],
               complexity="O(N), N the number of entries that it has not acknowledged",
               summary="Removes a consumer and tells how many entries it has not acknowledged.")
def delconsumer(client, args):
    stream, group = existing(client, args)
    consumer = group.consumers.get(args[4])
    if consumer is None:
        return 0
    pending = len(consumer.pending)
    stream.finish(group, [id for id, _ in consumer.pending.slice(0, pending)], client.keyspace.stamp)
    stream.remove_consumer(group, consumer)
    client.keyspace.keep(args[2], stream)
    return pending


help_command("xgroup", since="5.0.0", acl_categories=("@stream", "@slow"))


stream_command("xack", arity=-4, flags="write fast", complexity="O(log N) for each id",
               args=[arg("key", "key", key_spec=0), GROUP, arg("id", "string", flags=["multiple"])],
               summary="Marks entries as done and tells how many a group was waiting for.", body=bodies.XACK)


# -- how far a group is -------------------------------------------------------------------------


def lag(stream, group, is_replicated):
    """Entries that a group has still to read; None: nobody knows. It may be negative after too great an
    ENTRIESREAD, as in Redis, but not on a cluster: there the counts may come from two sides of a split."""
    if not stream.entries_added or not len(stream):
        return 0
    if missed := stream.missed(group):
        return len(missed) + len(stream) - stream.entries.rank(group.last_id, True)
    if max(group.last_id, stream.deleted_id) < stream.first_id():
        return len(stream)
    read_so_far = group.entries_read
    disagree = is_replicated and read_so_far > stream.entries_added
    if read_so_far == UNKNOWN or disagree or stream.has_gap_behind(group.last_id):
        read_so_far = stream.entries_up_to(group.last_id)
    return None if read_so_far == UNKNOWN else counter(stream.entries_added - read_so_far)
