"""KV.LEAVE, KV.REMOVE, KV.REPLACE, KV.WEIGHT, KV.REPLICATION, KV.TOPOLOGY: a cluster that changes.

    KV.LEAVE [node] [FORCE]       a node, this one if none is named, hands over its data and then stops
    KV.REMOVE node [FORCE]        a dead one: the others copy from each other what it had
    KV.REPLACE dead new           the same, but one node takes its places, as far as it has no copies there
    KV.WEIGHT node weight         its share of the data in relation to the others
    KV.REPLICATION copies         of each key: a number, or dc1:3,dc2:2
    KV.TOPOLOGY STATUS            who is there, what moves, what is in the way
    KV.TOPOLOGY PLAN change ...   what one of the above would move, without doing it: PLAN LEAVE node
    KV.TOPOLOGY ABORT             nothing more moves than what is nearly done
    KV.TOPOLOGY UPGRADE           share the users, which must be equal; raise the cluster version to the
                                  newest that all members know, and return it
    KV.TOPOLOGY STOPPING YES|NO   show in INFO that this node is about to be stopped, so that no other one is

A node is named by its address, its id, or the beginning of its id. Each answers when the voters have decided
(cluster/topology/register.py); the data moves afterwards, while clients go on.
"""

from functools import partial

from cluster.members.detector import DOWN
from cluster.placement.assignment import AT_REST
from cluster.placement.member import GONE
from cluster.topology import changes
from cluster.topology.changes import Refused
from cluster.topology.redundancy import available_copies, redundancy_of
from resp_kv.commands.cluster.servers import address_of, addresses_of, lines
from resp_kv.commands.table import arg, command
from resp_kv.config.kinds import Copies
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

POLL_MS = 2
ID_DIGITS_MIN = 4
COPIES = Copies()
SHOWN_MAX = 1000                   # moves that are listed one by one
STAGES = ("at rest", "filling", "filled")

NODE = arg("node", "string")
FORCE = arg("force", "pure-token", "FORCE", flags=["optional"])
change_command = partial(
    command, group="cluster", flags="admin noscript no_multi stale",
    acl_categories=("@admin", "@slow", "@dangerous"),
    complexity="O(N), N the number of partitions; their data moves in the background")


def cluster_of(client):
    cluster = client.node.cluster
    if cluster is None and client.node.traffic.replicated:
        raise CommandError(f"ERR this node is not part of a cluster yet: {client.node.others.why_unformed()}")
    if cluster is None:
        raise CommandError("ERR this node is not part of a cluster")
    return cluster


def decide(client, change):
    """Have a change of the topology decided, and wait for that."""
    yield from wait_for(partial(cluster_of(client).register.change, change))
    return OK


def wait_for(begin):
    """`begin(done)` starts work that ends with `done(sentence)`, which is empty unless it has failed."""
    ended = []
    begin(ended.append)
    while not ended:
        yield POLL_MS
    if ended[0]:
        raise CommandError(f"ERR {ended[0]}")


def number_of(client, word, may_be_gone=False):
    """The member that is named by an address, or by (the beginning of) its id."""
    text = word.decode("utf-8", "replace").lower()
    named = {number: line for number, line in enumerate(lines(client))
             if text in addresses_of(line) or (len(text) >= ID_DIGITS_MIN and line.id.startswith(text))}
    found = [number for number, line in named.items() if line.state != GONE]
    if may_be_gone and not found:
        found = list(named)[:1]
    if len(found) != 1:
        complaint = "several nodes are" if found else "no node is"
        raise CommandError(f"ERR {complaint} called {text[:80]}: take an address or id that KV.NODES shows")
    return found[0]


def is_forced(words):
    """Whether the last of these words is FORCE; there must be no other."""
    if len(words) > 1 or (words and words[0].upper() != b"FORCE"):
        raise SyntaxFault()
    return bool(words)


# -- the changes ----------------------------------------------------------------------------------

def leaving(client, words):
    if words and words[0].upper() != b"FORCE":
        number, words = number_of(client, words[0]), words[1:]
    else:
        number = cluster_of(client).membership.index
    return partial(changes.left, number=number, force=is_forced(words))


def removing(client, words):
    if not words:
        raise SyntaxFault()
    number = dead(client, words[0], may_be_gone=True)      # by an earlier removal, or by `cluster recover`
    return partial(changes.removed, number=number, force=is_forced(words[1:]))


def replacing(client, words):
    if len(words) != 2:
        raise SyntaxFault()
    return partial(changes.replaced, number=dead(client, words[0]), newcomer=number_of(client, words[1]))


def dead(client, word, may_be_gone=False):
    """A member that is down as the cluster sees it: one that lives must not find itself removed."""
    number = number_of(client, word, may_be_gone)
    line = lines(client)[number]
    if line.state not in (DOWN, GONE) and number not in cluster_of(client).document.dead:
        raise CommandError(f"ERR {address_of(line)} is {line.state}: use KV.LEAVE for a running node")
    return number


def weighing(client, words):
    if len(words) != 2:
        raise SyntaxFault()
    try:
        weight = float(words[1])
    except ValueError:
        raise CommandError("ERR the weight is not a number") from None
    return partial(changes.reweighed, number=number_of(client, words[0]), weight=weight)


def replicating(client, words):
    if len(words) != 1:
        raise SyntaxFault()
    return partial(changes.replicated, replication=copies_in(words[0]))


def copies_in(word):
    try:
        return COPIES.parse_word(word.decode("utf-8", "replace"))
    except ValueError as error:
        raise CommandError(f"ERR {error}") from None


@change_command(
    "kv.leave", arity=-1, args=[arg("node", "string", flags=["optional"]), FORCE],
    summary="Takes a node out of the cluster: it hands over its data, and then stops.")
def leave(client, args):
    return (yield from decide(client, leaving(client, args[1:])))


@change_command(
    "kv.remove", arity=-2, args=[NODE, FORCE],
    summary="Takes a dead node out of the cluster: others make new copies of what it had.")
def remove(client, args):
    return (yield from decide(client, removing(client, args[1:])))


@change_command(
    "kv.replace", arity=3, args=[arg("dead", "string"), arg("new", "string")],
    summary="Gives the places of a dead node to one that has joined since.")
def replace(client, args):
    return (yield from decide(client, replacing(client, args[1:])))


@change_command(
    "kv.weight", arity=3, args=[NODE, arg("weight", "double")],
    summary="Sets the share of the data that a node holds in relation to the others.")
def weight(client, args):
    return (yield from decide(client, weighing(client, args[1:])))


@change_command(
    "kv.replication", arity=2, args=[arg("copies", "string")],
    summary="Sets how many copies of each key there are, in all or in each data centre.")
def replication(client, args):
    return (yield from decide(client, replicating(client, args[1:])))


# -- KV.TOPOLOGY ----------------------------------------------------------------------------------

PLANNED = {b"LEAVE": leaving, b"REMOVE": removing, b"REPLACE": replacing, b"WEIGHT": weighing,
           b"REPLICATION": replicating}
ANNOUNCED_MS = {b"YES": 60_000, b"NO": 0}          # a stop that never comes must not hold up the others


@command(
    "kv.topology", arity=-2, group="cluster", flags="admin noscript no_multi stale",
    acl_categories=("@admin", "@slow", "@dangerous"), tips=("nondeterministic_output",),
    args=[arg("action", "oneof", args=[
        arg("status", "pure-token", "STATUS"), arg("abort", "pure-token", "ABORT"),
        arg("upgrade", "pure-token", "UPGRADE"),
        arg("stopping", "oneof", "STOPPING", args=[
            arg("yes", "pure-token", "YES"), arg("no", "pure-token", "NO")]),
        arg("plan", "block", args=[arg("plan", "pure-token", "PLAN"),
                                   arg("change", "string", flags=["multiple"])])])],
    complexity="O(N), N the number of partitions",
    summary="Shows the moves or those of a change, gives them up, raises the cluster version, or announces "
            "this node's stop.")
def topology(client, args):
    action, words = args[1].upper(), args[2:]
    if action == b"STATUS" and not words:
        return status(client)
    if action == b"ABORT" and not words:
        return (yield from decide(client, changes.aborted))
    if action == b"UPGRADE" and not words:
        upgrade = cluster_of(client).upgrade
        yield from client.node.others.share_equal_users(client)
        yield from wait_for(upgrade.raise_version)
        return client.node.cluster_version
    if action == b"STOPPING" and len(words) == 1 and words[0].upper() in ANNOUNCED_MS:
        cluster_of(client).stop_announced_until_ms = client.node.monotonic_ms + ANNOUNCED_MS[words[0].upper()]
        return OK
    if action == b"PLAN" and words and words[0].upper() in PLANNED:
        return plan(client, PLANNED[words[0].upper()](client, words[1:]))
    raise SyntaxFault()


def status(client):
    cluster, shown = cluster_of(client), lines(client)
    document = cluster.document
    voters = dict(document.voters)
    held = counts(document, [where.new for where in document.assignments])
    wanted = counts(document, document.target)
    moving = [(partition, where) for partition, where in enumerate(document.assignments)
              if where.stage != AT_REST]
    begun = dict(moving)
    waiting = [partition for partition in document.unsettled if partition not in begun]
    redundancy, (refusals, strangers) = redundancy_of(document), cluster.refusals()
    return {
        "epoch": document.epoch, "replication": document.replication, "partitions": document.partitions,
        "moving": len(moving), "waiting": len(waiting),
        "members": [{
            "id": line.id, "address": address_of(line), "dc": line.dc,
            "standing": document.standings[number].state,
            "state": line.state, "weight": float(document.members[number].weight),
            "votes": "yes" if number in voters else "no",
            "partitions": held[number], "target": wanted[number],
            "server": document.members[number].holder.server, "rack": line.rack,
            "refusal": refusals.get(number, ""), "disk-fault": cluster.disk_hang(number),
            "tls-port": line.tls_port,
        } for number, line in enumerate(shown) if line.state != GONE],
        "moves": [move(shown, partition, where) for partition, where in moving[:SHOWN_MAX]],
        "in-the-way": obstacles(document, shown, moving, waiting),
        "single-copy": sum(len(readable) == 1 < len(target)
                           for readable, target in zip(document.placement, document.target)),
        "copies": redundancy.copies, "copies-wanted": redundancy.wanted, "shortage": redundancy.shortage,
        # The processes of one `serve` share their machine on purpose.
        "shared-machines": [] if client.node.config.get("shared-port") else list(redundancy.shared),
        "misplaced": cluster.misplaced(), "refused": strangers, "cluster-version": document.cluster_version,
        "copies-available": available_copies(document, cluster.down, cluster.behind()),
    }


def move(shown, partition, where):
    return {"partition": partition, "stage": STAGES[where.stage], "since": where.since,
            "from": [shown[number].id for number in where.old if number not in where.new],
            "to": [shown[number].id for number in where.new if number not in where.old]}


def obstacles(document, shown, moving, waiting):
    """Why it may not go on, in sentences."""
    found = []
    down = {number for number, line in enumerate(shown) if line.state == DOWN} - set(document.dead)
    awaited = [needed(where, where.new, down) for _, where in moving] + [
        needed(document.assignments[partition], document.target[partition], down) for partition in waiting]
    for number in sorted(down):
        count = sum(number in members for members in awaited)
        if count:
            found.append(f"{address_of(shown[number])} is down, and {count} partitions wait for it: start it "
                         f"again, or take it out: KV.REMOVE {address_of(shown[number])}")
    silent = [number for number, _ in document.voters if number in down]
    if 2 * len(silent) >= len(document.voters):
        found.append("most voting nodes are down: the topology cannot change before "
                     + ", ".join([address_of(shown[number]) for number in silent]) + " are back")
    return found


def needed(where, goes_to, down):
    """Without whom a partition does not move: those it goes to and, where most of its copies are down, those
    that have it."""
    is_short = 2 * len(down.intersection(where.readable)) >= len(where.readable)
    return {*goes_to, *(where.readable if is_short else ())}


def plan(client, change):
    """What would be copied where if this change was made."""
    document, shown = cluster_of(client).document, lines(client)
    try:
        after = change(document) or document
    except Refused as refusal:
        raise CommandError(f"ERR {refusal}") from None
    rows = [where.new for where in document.assignments]
    before, wanted, received = counts(document, rows), counts(document, after.target), [0] * len(shown)
    for row, target in zip(rows, after.target):
        for number in target:
            received[number] += number not in row
    copies = sum(received)
    return {
        "copies": copies, "bytes": copies * partition_bytes(client, before),
        "members": [{
            "id": line.id, "address": address_of(line), "partitions": before[number],
            "target": wanted[number], "receives": received[number],
        } for number, line in enumerate(shown) if line.state != GONE],
    }


def partition_bytes(client, held):
    """What a partition takes, going by those that this node has."""
    numbers, count = client.node.host.engine_stats(), held[cluster_of(client).membership.index]
    size = numbers.get("table_bytes", 0) + numbers.get("memtable_bytes", 0)
    return size // count if count else 0


def counts(document, rows):
    """In how many of these rows each member is."""
    found = [0] * len(document.members)
    for row in rows:
        for number in row:
            found[number] += 1
    return found
