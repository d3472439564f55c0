"""The route that each command takes on a cluster, and the traits that the router goes by.

    route           where the command runs
    NO_KEYS         at the client's node
    ONE_KEY         a read where the node holds a lease, else from a quorum; a write at the key's leader
    KEYS            the same, for keys of one slot; reads of several keys go to the leader, too
    SCATTER         as KEYS, or in one part for each slot
    SCRIPT          at the leader of its keys, or of its whole database
    SORT            as KEYS; its patterns may read other keys
    BLOCKING        as KEYS, again and again until it finds something
    VERSIONED       as KEYS, with the levels that its own arguments name
    TWO_DATABASES   as KEYS; if one of the two is whole, COPY runs at its destination and MOVE is refused
    MIGRATE         at the client's node, which reads and deletes each key at its leader
    MULTI WATCH EXEC    a transaction runs at the leader of its keys
    SCAN            at the leader of a whole database, else at all nodes
    LISTENERS       counts the subscribers of all nodes
    FLUSH           at the leader of a whole database, else at all nodes

In a spread database, a script or another command whose keys do not lie together is recorded at its client's
node (routing/recording). Commands that are not named below get their route from their flags and key
positions.
"""

from typing import Any

from resp_kv.commands.row import Route as Route
from resp_kv.commands.row import Trait

ROUTES = {
    Route.SCATTER: "del exists json.mget json.mset mget mset touch unlink",
    Route.SCRIPT: "eval eval_ro evalsha evalsha_ro fcall fcall_ro",
    Route.SORT: "sort sort_ro",
    Route.TWO_DATABASES: "copy move",
    Route.MIGRATE: "migrate",
    Route.MULTI: "multi",
    Route.WATCH: "watch",
    Route.EXEC: "exec",
    Route.SCAN: "dbsize keys randomkey scan",
    Route.LISTENERS: "pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub",
    Route.FLUSH: "flushall flushdb",
}
TRAITS = {
    Trait.BLIND: "del mset psetex set setex unlink",
    Trait.DECIDES: "delex delifeq hsetnx msetnx renamenx setnx watch",
    Trait.CONDITIONAL: "hsetex msetex set",
    Trait.QUICK: "del kv.set mset psetex set setex",
    Trait.KEY_BY_KEY: "exists mget",
    Trait.KEYLESS: "dbsize echo keys ping publish randomkey scan select spublish time unwatch wait waitaof",
    Trait.BY_SHA: "evalsha evalsha_ro",
}
# They change the state of a connection. Redis lets a script run them, without any effect on its caller.
NOT_IN_SCRIPTS = frozenset(("asking", "readonly", "readwrite"))
PUBLISHING = frozenset(("publish", "spublish"))
CONSTANT = frozenset(("echo", "ping"))                 # their replies follow from their words
BETWEEN_WRITES = PUBLISHING | CONSTANT | {"time"}      # see routing/pipeline/keyless.pyx
ROUTE_BY_NAME = {name: route for route, names in ROUTES.items() for name in names.split()}
TRAIT_NAMES = {trait: frozenset(names.split()) for trait, names in TRAITS.items()}


def assign_route(command: Any) -> None:
    """Set `route` and `traits` of a new row of the command table."""
    command.route = ROUTE_BY_NAME.get(command.name, derived_route(command))
    command.traits = sum(trait for trait, names in TRAIT_NAMES.items() if command.name in names)
    command.no_script |= command.name in NOT_IN_SCRIPTS
    if "fast" in command.flags:
        command.traits |= Trait.QUICK
    if command.route == Route.SCRIPT:
        command.traits |= Trait.DECIDES
    if command.group == "json" and command.is_write:       # of two versions of a document only one stays
        command.traits |= Trait.DECIDES


def derived_route(command: Any) -> Any:
    if not command.first_key and not command.movable_keys:
        return Route.NO_KEYS
    if command.blocks:
        return Route.BLOCKING
    if command.name.startswith("kv."):
        return Route.VERSIONED
    is_simple = command.first_key == command.last_key == 1 and not command.movable_keys
    return Route.ONE_KEY if is_simple and not command.is_generator else Route.KEYS
