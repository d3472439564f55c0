"""MULTI, EXEC, DISCARD, WATCH, UNWATCH.

The dispatcher queues; EXEC runs. EXEC keeps two promises: nothing of other clients runs between its
commands, and it is never half-run. So all that may have to wait is done before the first command:
the watched dots are compared and every key of every queued command is brought into memory with one
request. Only then do the commands run, with reads made synchronous: what the first round did not
foresee is read on the spot. On a single node their writes are stored together or not at all
(node/atomicity.pyx).

WATCH notes the dot of each key (the name of its last write, with its annotation and whether it has
expired). EXEC compares: no other client ever has to look at who watches what. node/watches.py keeps the
watch of a missing key exact.
"""

import logging
from functools import partial

from cluster.errors import NeedsDisk
from resp_kv.commands.connections.queue import Transaction
from resp_kv.commands.library_quorum import check_transaction
from resp_kv.commands.other_nodes import (
    catch_up_users,
    changes_shared_users,
    concerns_others,
    confirm_transaction,
)
from resp_kv.commands.parsing import integer_or_none
from resp_kv.commands.portions import portions
from resp_kv.commands.reply_limit import run_within_limit
from resp_kv.commands.table import arg, command
from resp_kv.errors import CommandError
from resp_kv.node.watches import is_unchanged, look_at
from resp_kv.resp.values import NO_REPLY, NULL_ARRAY, OK

log = logging.getLogger("resp_kv.transactions")

transaction_command = partial(command, group="transactions")

WATCHED_AT_ONCE = 1000       # keys between two pauses of WATCH
# `client.watched` is this very object after a cluster has refused a WATCH: no key is watched, yet EXEC fails.
WATCH_REFUSED: dict = {}


@transaction_command(
    "multi", arity=1, flags="noscript loading stale fast allow_busy", since="1.2.0",
    acl_categories=("@fast", "@transaction"),
    summary="Starts a transaction: the commands that follow are queued until EXEC.",
)
def multi(client, args):
    if client.transaction is not None:
        raise CommandError("ERR MULTI calls can not be nested")
    client.transaction = Transaction()
    return OK


@transaction_command(
    "discard", arity=1, flags="noscript loading stale fast allow_busy", since="2.0.0",
    complexity="O(N), when N is the number of queued commands",
    acl_categories=("@fast", "@transaction"),
    summary="Drops the queued commands and forgets the watched keys.",
)
def discard(client, args):
    if client.transaction is None:
        raise CommandError("ERR DISCARD without MULTI")
    end(client)
    return OK


@transaction_command(
    "watch", arity=-2, flags="noscript loading stale fast allow_busy", keys=(1, -1, 1),
    since="2.2.0", complexity="O(1) for every key.",
    acl_categories=("@fast", "@transaction"),
    args=[arg("key", "key", key_spec=0, flags=["multiple"])],
    summary="Makes the next EXEC do nothing if one of these keys changes before it.",
)
def watch(client, args):
    if client.transaction is not None:
        raise CommandError("ERR WATCH inside MULTI is not allowed")
    keyspace, db, missing = client.keyspace, client.db, False
    for number, keys in enumerate(portions(args[1:], WATCHED_AT_ONCE)):
        if number:
            yield
        try:
            keyspace.need(keys)
            since_hlc = keyspace.shared.clock.last + 1
            client.node.watches.add(client, {(db, key): look_at(keyspace, key, since_hlc) for key in keys})
        except NeedsDisk:
            missing = True
    if missing:
        raise NeedsDisk
    return OK


@transaction_command(
    "unwatch", arity=1, flags="noscript loading stale fast allow_busy", since="2.2.0",
    acl_categories=("@fast", "@transaction"),
    summary="Forgets the watched keys.",
)
def unwatch(client, args):
    client.watched = {}
    return OK


@transaction_command(
    "exec", arity=1, flags="noscript loading stale skip_slowlog", since="1.2.0",
    complexity="Depends on commands in the transaction",
    acl_categories=("@slow", "@transaction"),
    summary="Runs the queued commands, with nothing of other clients in between.",
)
def execute(client, args):
    transaction = client.transaction
    if transaction is None:
        raise CommandError("ERR EXEC without MULTI")
    if transaction.broken:
        end(client)
        raise CommandError("EXECABORT Transaction discarded because of previous errors.")
    if client.watched is WATCH_REFUSED or not unchanged(client):
        end(client)
        return NULL_ARRAY
    preload(client, transaction.queued)
    end(client)
    if concerns_others(client.node, transaction.queued):
        return run_with_other_nodes(client, transaction)
    return run(client, transaction.queued)


def run_with_other_nodes(client, transaction):
    """A transaction with keys does not come here on a cluster, so no key can change during the first wait."""
    queued = transaction.queued
    yield from check_transaction(client, queued)
    if changes_shared_users(client.node, queued):
        yield from catch_up_users(client)
    return (yield from confirm_transaction(client, queued, run(client, queued)))


def end(client):
    client.transaction = None
    client.watched = {}


def unchanged(client):
    """Whether every watched key still is as WATCH saw it. May raise NeedsDisk."""
    keyspaces = client.node.keyspaces
    for db, keys in by_database(client.watched).items():
        keyspaces[db].need(keys)
    return all(is_unchanged(keyspaces[db], key, seen) for (db, key), seen in client.watched.items())


def in_databases(client, queued):
    """(database, row, args) of each command; SELECT may be among them."""
    db = client.db
    for row, args in queued:
        db = selected(row, args, db, len(client.node.keyspaces))
        yield db, row, args


def selected(row, args, db, databases):
    """The database, of so many, after a command of a transaction."""
    index = integer_or_none(args[1]) if row.name == "select" and len(args) == 2 else None
    return index if index is not None and 0 <= index < databases else db


def preload(client, queued):
    """Ask for everything that the queued commands are known to read, at once."""
    databases = client.node.keyspaces
    pairs, counted = [], []
    for db, row, args in in_databases(client, queued):
        if row.name == "dbsize":
            counted.append(db)
        else:
            pairs += [(db, key) for key in row.keys_of(args)]
    missing = False
    for db, keys in by_database(pairs).items():
        missing |= waits(databases[db].need, keys)
    for db in dict.fromkeys(counted):
        missing |= waits(databases[db].size, client.node.paused_at_ms, client)
    if missing:
        raise NeedsDisk


def by_database(pairs):
    grouped = {}
    for db, key in pairs:
        grouped.setdefault(db, []).append(key)
    return grouped


def waits(ask, *arguments):
    """Whether the answer has to be fetched first; then it has been asked for."""
    try:
        ask(*arguments)
    except NeedsDisk:
        return True
    return False


def run(client, queued):
    return client.keyspace.shared.on_the_spot(
        lambda: run_within_limit(client, queued, lambda row, args: run_one(client, row, args)))


def run_one(client, row, args):
    """The reply of one command, an error included: the next ones follow, unless the store has refused the
    whole transaction. Raises WriteRefused then."""
    try:
        reply = client.call(row, args)
    except Exception:
        log.exception("command %s failed inside EXEC", row.name)
        return CommandError(
            f"ERR internal error while running '{row.name}', see the server's log")
    if isinstance(reply, CommandError):
        client.node.atomicity.check()
    return OK if reply is NO_REPLY else reply           # the array must have one reply for each
