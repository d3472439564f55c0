"""KV.GET, KV.SET, KV.DEL, KV.VERSIONS, KV.CONFLICTS: a key with all its versions.

Two clients that write a key without knowing of each other make two concurrent versions, siblings.
Plain GET shows the one with the greatest dot; KV.GET shows all, with a *context*: opaque bytes that
stand for just these. KV.SET with that context replaces them and nothing else, so what somebody
wrote meanwhile stays beside it. Without a context KV.SET is a plain SET that tells its context.

    KV.GET k               -> [context, [sibling, ...]]   greatest dot first: the first is what GET
                              shows. nil: deleted, or past its deadline. Never written: [b"", []]
    KV.SET k v CONTEXT c   -> the context of what the writer knows then; KV.DEL likewise

The context of nothing is empty, and KV.SET takes it: such a write replaces nothing.

Siblings are always concurrent. The clocks that KV.VERSIONS shows are derived for the eye: of two
siblings written through one server they cannot show it (no vector clock can), their dots do.
"""

from functools import partial, reduce

from cluster.placement.keys import stored_key
from cluster.versions.hlc import wall_ms
from cluster.versions.state import merge
from cluster.versions.told import clock_of
from cluster.versions.unix_time import unix_deadline
from resp_kv.commands.cluster.servers import dot_words, line_of, server_of
from resp_kv.commands.strings.strings import expiration
from resp_kv.commands.table import KEY, arg, command
from resp_kv.commands.versions import version_bodies
from resp_kv.commands.versions.version_words import deleting_demand, reading_demand, setting_demand
from resp_kv.errors import CommandError

version_command = partial(command, group="versions", keys=(1, 1, 1))

READ_CATEGORIES = ("@read", "@slow")
WRITE_CATEGORIES = ("@write", "@slow")
NO_DEADLINE, NO_VALUE = -1, -2        # as PTTL has them
CONTEXT = arg("context", "string", "CONTEXT", flags=["optional"])
TIMEOUT = arg("timeout-ms", "integer", "TIMEOUT", flags=["optional"])


def level_words(token):
    """The documentation of LEVEL and its short form, R or W."""
    return arg("consistency", "oneof", flags=["optional"], args=[
        arg("level", "string", "LEVEL"), arg("replicas", "integer", token)])


version_command(
    "kv.get", arity=-2, flags="readonly", acl_categories=READ_CATEGORIES,
    demand=reading_demand, args=[KEY, level_words("R"), TIMEOUT],
    complexity="O(N), N the number of siblings",
    summary="Gives all concurrent versions of a key, with the context for a KV.SET in their place.",
    body=version_bodies.GET,
)
version_command(
    "kv.set", arity=-3, flags="write denyoom", acl_categories=WRITE_CATEGORIES, demand=setting_demand,
    args=[KEY, arg("value", "string"), CONTEXT, level_words("W"),
          expiration(arg("keepttl", "pure-token", "KEEPTTL")), TIMEOUT],
    complexity="O(N), N the number of siblings",
    summary="Stores a value in place of the versions that a context covers; gives the new context.",
)(version_bodies.set_)
version_command(
    "kv.del", arity=-2, flags="write", acl_categories=WRITE_CATEGORIES, demand=deleting_demand,
    args=[KEY, CONTEXT, level_words("W"), TIMEOUT],
    complexity="O(N), N the number of siblings",
    summary="Deletes the versions of a key that a context covers; gives the new context.",
)(version_bodies.delete)


@version_command(
    "kv.versions", arity=2, flags="readonly", acl_categories=READ_CATEGORIES, args=[KEY],
    tips=("nondeterministic_output",),
    complexity="O(N), N the number of siblings; every replica is asked",
    summary="Shows each concurrent version of a key: dot, time, server, vector clock, holders.",
)
def versions(client, args):
    copies = client.keyspace.copies(args[1])
    known = [copy.state for copy in copies if copy.state is not None]
    if not known:
        raise CommandError(f"NOQUORUM no replica of the key answered: {copies[0].reason}")
    state = reduce(merge, known)
    if any(sibling.lane for sibling in state.siblings):        # a transaction holds the key, or just did
        state = client.keyspace.state(args[1])
    return [described(client, state, sibling, copies) for sibling in state.siblings]


def described(client, state, sibling, copies):
    holders = [line_of(client, copy.member).id for copy in copies
               if copy.state is not None and holds(copy.state, sibling)]
    return {
        **named(client, sibling),
        "kind": "causal" if sibling.actor & 1 else "blind",
        "value": shown(sibling, client.node.now_ms), "ttl": ttl_ms(sibling, client.node),
        "clock": clock_pairs(client, clock_of(state, sibling)), "replicas": holders,
    }


def named(client, version):
    """Which write it is, of a sibling or a loser in the journal."""
    return {"dot": dot_words(client, version.hlc, version.actor), "time": wall_ms(version.hlc),
            "server": server_of(client, version.actor)}


def holds(state, sibling):
    return any(other.hlc == sibling.hlc and other.actor == sibling.actor
               for other in state.siblings)


def clock_pairs(client, clock):
    """[[server, version], ...]. The blind and the causal writes of a server have an entry each in
    the store; for the eye the later one is the server's."""
    pairs = {}
    for actor, hlc in clock:
        server = dot_words(client, hlc, actor)[1]
        pairs[server] = max(hlc, pairs.get(server, 0))
    return [[server, hlc] for server, hlc in sorted(pairs.items())]


def shown(sibling, now_ms):
    return sibling.value if sibling.live(now_ms) else None


def ttl_ms(sibling, node):
    if not sibling.live(node.now_ms):
        return NO_VALUE
    deadline_ms = unix_deadline(node.clock, sibling.deadline_ms)
    return deadline_ms - node.unix_ms if deadline_ms else NO_DEADLINE


@version_command(
    "kv.conflicts", arity=2, flags="readonly", acl_categories=READ_CATEGORIES, args=[KEY],
    at_coordinator=True, tips=("nondeterministic_output",),
    complexity="O(N), N the length of the conflict journal",
    summary="Shows the siblings of a key, and versions that lost against concurrent ones.",
)
def conflicts(client, args):
    """The journal is each node's own, in memory: that of the key's preferred coordinator is shown,
    where the writers of a key meet."""
    state, now_ms = client.keyspace.state(args[1]), client.node.now_ms
    concurrent = state.siblings if len(state.siblings) > 1 else ()
    return {
        "siblings": [named(client, sibling) | {"value": shown(sibling, now_ms)}
                     for sibling in concurrent],
        "losers": [named(client, loser) | {"value": None if loser.tombstone else loser.value}
                   for loser in losers_of(client, args[1])],
    }


def losers_of(client, key):
    """Nothing loses unseen on a node without others: there are no concurrent plain writes."""
    cluster = client.node.cluster
    if cluster is None or cluster.coordinator.journal is None:
        return []
    return cluster.coordinator.journal.of(stored_key(client.keyspace.database, key))
