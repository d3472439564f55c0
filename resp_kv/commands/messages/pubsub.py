"""SUBSCRIBE and its kin, PUBLISH, SPUBLISH, PUBSUB.

A subscription is answered with one message for each name. On RESP2 a client that listens can do little else
(connection.pyx, gate), since what comes might be an answer or a message; on RESP3 messages are marked.

On a cluster a change of subscriptions holds at its own node at once. Its confirmation waits until the other
nodes know of it, so whoever has seen that may publish at any node.
"""

from functools import partial

from resp_kv.commands.help import help_command
from resp_kv.commands.other_nodes import confirm_when_propagated, is_on_cluster_port
from resp_kv.commands.table import arg, command, container
from resp_kv.messages.audience import Audience
from resp_kv.messages.channels import PATTERN, PLAIN, SHARD, SHARD_KIND
from resp_kv.pattern import matches
from resp_kv.resp.values import Push, Several

pubsub_command = partial(command, group="pubsub", acl_categories=("@pubsub", "@slow"))
CHANNELS = arg("channel", "string", flags=["multiple"])
SOME_CHANNELS = arg("channel", "string", flags=["optional", "multiple"])
WORDS = {PLAIN: b"subscribe", PATTERN: b"psubscribe", SHARD: b"ssubscribe"}
LEAVING = {PLAIN: b"unsubscribe", PATTERN: b"punsubscribe", SHARD: b"sunsubscribe"}


def subscribed(client, kind, names):
    channels, replies = client.node.channels, []
    for name in names:
        channels.subscribe(client, kind, name)
        replies.append(Push([WORDS[kind], name, client.subscriptions.count(kind)]))
    client.listen()
    confirm_when_propagated(client)
    return Several(replies)


def unsubscribed(client, kind, names):
    """`names` empty: all of this kind."""
    own, replies = client.subscriptions, []
    for name in names or (list(own.names[kind]) if own is not None else []):
        client.node.channels.unsubscribe(client, kind, name)
        replies.append(Push([LEAVING[kind], name, own.count(kind) if own is not None else 0]))
    if not replies:
        replies.append(Push([LEAVING[kind], None, own.count(kind) if own is not None else 0]))
    client.listen()
    if own is not None:
        confirm_when_propagated(client)
    return Several(replies)


@pubsub_command(
    "subscribe", arity=-2, flags="pubsub noscript loading stale", since="2.0.0", args=[CHANNELS],
    complexity="O(N) where N is the number of channels to subscribe to.",
    summary="Listens to channels.")
def subscribe(client, args):
    return subscribed(client, PLAIN, args[1:])


@pubsub_command(
    "psubscribe", arity=-2, flags="pubsub noscript loading stale", since="2.0.0",
    args=[arg("pattern", "pattern", flags=["multiple"])],
    complexity="O(N) where N is the number of patterns to subscribe to.",
    summary="Listens to all channels whose names fit a pattern.")
def psubscribe(client, args):
    return subscribed(client, PATTERN, args[1:])


@pubsub_command(
    "unsubscribe", arity=-1, flags="pubsub noscript loading stale", since="2.0.0", args=[SOME_CHANNELS],
    complexity="O(N) where N is the number of channels to unsubscribe.",
    summary="Listens no longer to these channels, or to none at all.")
def unsubscribe(client, args):
    return unsubscribed(client, PLAIN, args[1:])


@pubsub_command(
    "punsubscribe", arity=-1, flags="pubsub noscript loading stale", since="2.0.0",
    args=[arg("pattern", "pattern", flags=["optional", "multiple"])],
    complexity="O(N) where N is the number of patterns to unsubscribe.",
    summary="Listens no longer to these patterns, or to none at all.")
def punsubscribe(client, args):
    return unsubscribed(client, PATTERN, args[1:])


@pubsub_command(
    "ssubscribe", arity=-2, flags="pubsub noscript loading stale", since="7.0.0",
    args=[arg("shardchannel", "string", flags=["multiple"])],
    complexity="O(N) where N is the number of shard channels to subscribe to.",
    summary="Listens to channels that belong to slots, as keys do.")
def ssubscribe(client, args):
    return subscribed(client, SHARD, args[1:])


@pubsub_command(
    "sunsubscribe", arity=-1, flags="pubsub noscript loading stale", since="7.0.0",
    args=[arg("shardchannel", "string", flags=["optional", "multiple"])],
    complexity="O(N) where N is the number of shard channels to unsubscribe.",
    summary="Listens no longer to these shard channels, or to none at all.")
def sunsubscribe(client, args):
    return unsubscribed(client, SHARD, args[1:])


@pubsub_command(
    "publish", arity=3, flags="pubsub loading stale fast", since="2.0.0",
    acl_categories=("@pubsub", "@fast"),
    args=[arg("channel", "string"), arg("message", "string")],
    complexity="O(N+M) where N is the number of clients subscribed to the receiving channel and M is the "
               "total number of subscribed patterns (by any client).",
    summary="Sends a message to all who listen to a channel, and says how many they are.")
def publish(client, args):
    node = client.node
    channels = node.channels
    if not node.others.is_cluster:
        return channels.publish(args[1], args[2])
    node.others.publish(args[1], args[2])
    told, elsewhere = channels.publish(args[1], args[2]), channels.count_elsewhere(PLAIN, args[1])
    return told if not elsewhere or is_on_cluster_port(client) else told + elsewhere


@pubsub_command(
    "spublish", arity=3, flags="pubsub loading stale fast", since="7.0.0",
    acl_categories=("@pubsub", "@fast"),
    args=[arg("shardchannel", "string"), arg("message", "string")],
    complexity="O(N) where N is the number of clients subscribed to the receiving shard channel.",
    summary="Sends a message to all who listen to a shard channel.")
def spublish(client, args):
    if client.node.others.is_cluster:
        client.node.others.publish(args[1], args[2], SHARD_KIND)
    channels = client.node.channels
    return channels.publish_to_shard(args[1], args[2]) + channels.count_elsewhere(SHARD, args[1])


container("pubsub", group="pubsub", since="2.8.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about who listens to what.")
asking = partial(pubsub_command, flags="pubsub loading stale")


def others_of(client, only_here):
    """The listeners at other nodes that count. A cluster client asks each node and adds up the replies."""
    return Audience() if only_here else client.node.channels.elsewhere


def names_of(kind, client, args, only_here=False):
    channels = client.node.channels
    names = {**channels.listeners[kind], **dict.fromkeys(others_of(client, only_here).names(kind))}
    return [name for name in names if len(args) == 2 or matches(args[2], name)]


def numbers_of(kind, client, args, only_here=False):
    channels, others, numbers = client.node.channels, others_of(client, only_here), []
    for name in args[2:]:
        numbers += [name, channels.count_here(kind, name) + others.count(kind, name)]
    return numbers


PATTERN_ARGUMENT = [arg("pattern", "pattern", flags=["optional"])]
asking("pubsub|channels", arity=-2, since="2.8.0", args=PATTERN_ARGUMENT,
       complexity="O(N) where N is the number of active channels.",
       summary="Channels that somebody listens to, or those of them that fit a pattern.",
       )(partial(names_of, PLAIN))
asking("pubsub|shardchannels", arity=-2, since="7.0.0", args=PATTERN_ARGUMENT,
       complexity="O(N) where N is the number of active shard channels.",
       summary="Shard channels that somebody listens to, or those of them that fit a pattern.",
       )(partial(names_of, SHARD))
asking("pubsub|numsub", arity=-2, since="2.8.0", args=[SOME_CHANNELS],
       complexity="O(N) for the NUMSUB subcommand, where N is the number of requested channels",
       summary="How many listen to each of these channels; patterns do not count.",
       )(partial(numbers_of, PLAIN))
asking("pubsub|shardnumsub", arity=-2, since="7.0.0",
       args=[arg("shardchannel", "string", flags=["optional", "multiple"])],
       complexity="O(N) for the SHARDNUMSUB subcommand, where N is the number of requested shard channels",
       summary="How many listen to each of these shard channels.",
       )(partial(numbers_of, SHARD))


@asking("pubsub|numpat", arity=2, since="2.8.0",
        summary="How many different patterns somebody listens to.")
def numpat(client, args, only_here=False):
    return len(names_of(PATTERN, client, args, only_here))


help_command("pubsub", since="6.2.0", acl_categories=("@slow",))
