"""Commands that walk over the keys of a database: SCAN, KEYS, RANDOMKEY, DBSIZE.

A cursor is a position in the order of storage (slot, bucket), not the state of a walk, so it is
good for ever and SCAN keeps Redis's promise: a key that is there from the first call to the last
is returned, and here never twice unless the walk was. Long walks are generators that pause between
pages, so other clients are served meanwhile. KEYS walks over a snapshot, so it shows one instant.
"""

import random
from functools import partial

from cluster.errors import NeedsDisk, StoreError
from cluster.placement.databases import is_whole
from cluster.placement.keys import SLOTS
from cluster.quorum.levels import BadLevel
from cluster.quorum.outcome import BEING_REFILLED, refused_at_once
from resp_kv.commands.reply_limit import ReplyBudget
from resp_kv.commands.scan_words import ScanOptions, matching, scan_cursor
from resp_kv.commands.table import arg, command
from resp_kv.errors import CommandError

walking_command = partial(command, group="generic", flags="readonly")

PAGE_KEYS = 2000            # keys between two pauses
RANDOM_CHOICE_KEYS = 64     # RANDOMKEY picks among so many neighbours
BUCKETS = 256               # of a slot; positions are counted through all slots
# On a cluster, a cursor is a position plus POSITIONS times a tag for what it covers (routing/scan/).
# It has at most 14 digits, which is what Lua prints of a number.
POSITIONS = SLOTS * BUCKETS
ALL_NODES_TAG, SHARE_TAGS = 1, range(2, 10 ** 14 // POSITIONS)


def check_complete(client):
    """Raises LOADING while this node does not know all of its keys, since it lost its disk.

    Only commands that cannot go to another replica meet this (routing/scan/all_nodes.py)."""
    view = client.node.cluster
    missing = 0 if view is None else view.refilling_among(client.keyspace.places)
    if missing:
        raise CommandError(f"LOADING this node has lost its data and is being refilled, {missing} "
                           "partitions are left (KV.REPAIR shows how far it is); single keys can be read")


def check_share_level(client):
    """A transaction or a script lists a spread database from this node's replicas, without the router. Raise
    NOQUORUM if too few of the others are alive for its read level."""
    asked = client.node.others.consistency_of(client) if client.keyspace.synchronous else None
    if asked is None or is_whole(client.keyspace.database):
        return
    roster = client.node.cluster.coordinator.roster
    if roster.are_all_alive():
        return
    for plan in roster.plans:
        if plan.is_read_here and not roster.can_meet(plan, asked.read_level, False):
            try:
                raise CommandError(refused_at_once(roster, plan, asked.read_level, False))
            except BadLevel as error:
                raise CommandError(f"ERR {error}") from None


def check_scan(client):
    """Raise CommandError unless this node may list or count the client's database now. In a whole database
    a refill is a fault, which undoes the transaction or script, since Redis never fails a scan."""
    try:
        check_complete(client)
    except CommandError:
        if is_whole(client.keyspace.database):
            raise StoreError(BEING_REFILLED) from None
        raise
    check_share_level(client)


def _pages(keyspace, cursor, count):
    """Yields None to pause, or (next cursor, keys); never ends by itself."""
    while True:
        try:
            cursor, names = keyspace.page(cursor, count)
        except NeedsDisk:
            if keyspace.synchronous:       # a transaction or script cannot pause, and runs again instead
                raise
            yield None
            continue
        yield cursor, names


@walking_command(
    "keys", arity=2, args=[arg("pattern", "pattern")],
    acl_categories=("@keyspace", "@read", "@slow", "@dangerous"),
    tips=("request_policy:all_shards", "nondeterministic_output_order"),
    complexity="O(N), N the number of keys in the database",
    summary="Lists the keys that match a pattern.",
)
def keys(client, args):
    check_scan(client)
    pattern = None if args[1] == b"*" else args[1]
    found, budget = [], ReplyBudget(client)
    with client.keyspace.frozen() as keyspace:
        for page in _pages(keyspace, 0, PAGE_KEYS):
            if page is not None:
                cursor, names = page
                found += budget.charge(matching(pattern, names))
                if cursor == 0:
                    return found
            yield


def of_type(keyspace, names, type_name):
    """The keys of one type. Raises NeedsDisk where it has to be looked up."""
    if type_name is None:
        return names
    keyspace.need(names)
    return [name for name in names if (keyspace.type(name) or "").lower() == type_name]


@walking_command(
    "scan", arity=-2, since="2.8.0", acl_categories=("@keyspace", "@read", "@slow"),
    history=(("6.0.0", "TYPE"),),
    tips=("nondeterministic_output", "request_policy:special", "response_policy:special"),
    complexity="O(1) for a call, O(N) for a full scan of N keys",
    summary="Walks over the keys, some at each call.",
    args=[
        arg("cursor", "integer"),
        arg("pattern", "pattern", "MATCH", flags=["optional"]),
        arg("count", "integer", "COUNT", flags=["optional"]),
        arg("type", "string", "TYPE", flags=["optional"], since="6.0.0"),
    ],
)
def scan(client, args):
    cursor = scan_cursor(args[1])
    options = ScanOptions(args[2:])
    tag = 0 if client.node.cluster is None else cursor // POSITIONS
    if tag in SHARE_TAGS:
        cursor %= POSITIONS
    elif tag == ALL_NODES_TAG:
        raise CommandError("ERR this cursor belongs to a SCAN over all nodes, which cannot go on in a "
                           "transaction, a script or another database")
    check_scan(client)
    left, found, budget = options.count, [], ReplyBudget(client)
    range_starts = {first * BUCKETS for first, _ in client.keyspace.places}
    for page in _pages(client.keyspace, cursor, min(left, PAGE_KEYS)):
        if page is not None:
            cursor, names = page
            found += budget.charge(of_type(client.keyspace, options.chosen(names), options.type))
            left -= max(len(names), cursor not in range_starts)    # an empty range of slots is no work
            if cursor == 0 or left <= 0:
                return [b"%d" % cursor, found]
        yield


@walking_command(
    "randomkey", arity=1, acl_categories=("@keyspace", "@read", "@slow"),
    tips=("request_policy:all_shards", "response_policy:special", "nondeterministic_output"),
    summary="Gives some key of the database.",
)
def randomkey(client, args):
    """One of the keys behind a random position, round the end if need be.

    Keys are spread evenly over the positions by two hashes, so this is close to uniform; with few
    keys it is exactly uniform, because all of them are looked at. One started walk keeps its
    position however often it pauses for the disk.
    """
    check_scan(client)
    start, found, rounds = random_cursor(client.keyspace.places), {}, 0
    for page in _pages(client.keyspace, start, RANDOM_CHOICE_KEYS):
        if page is not None:
            cursor, names = page
            found.update(dict.fromkeys(names))
            rounds += cursor == 0
            all_seen = rounds == 2 or (rounds == 1 and cursor >= start)
            if len(found) >= RANDOM_CHOICE_KEYS or all_seen:
                break
        yield
    return random.choice(list(found)) if found else None


def random_cursor(places):
    """A position of `Keyspace.page`, any of them as likely as any other."""
    left = random.randrange(sum([last + 1 - first for first, last in places]) * BUCKETS or 1)
    for first, last in places:
        count = (last + 1 - first) * BUCKETS
        if left < count:
            return first * BUCKETS + left
        left -= count
    return 0


@walking_command(
    "dbsize", arity=1, flags="readonly fast", group="server",
    acl_categories=("@keyspace", "@read", "@fast"),
    tips=("request_policy:all_shards", "response_policy:agg_sum"),
    complexity="O(N), N the number of keys written or expired since the last count; at first, all keys",
    summary="Counts the keys of the database.",
)
def dbsize(client, args):
    check_scan(client)
    return client.keyspace.size(client.node.paused_at_ms, client)
