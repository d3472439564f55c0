"""From the words of a command to its row, where the first word alone does not say it; and running a
row at once, to its end, as a transaction does."""

import logging
from time import monotonic_ns

from cluster.errors import NeedsDisk, Stalled, StoreError
from cluster.quorum.levels import BadLevel
from resp_kv.commands.permission import check_again
from resp_kv.commands.portions import run_to_end
from resp_kv.errors import CommandError

log = logging.getLogger("resp_kv.dispatch.connection")

EXPECTED_ERRORS = (BadLevel, CommandError, NeedsDisk, Stalled, StoreError)       # any other one is a bug
HTTP_WORDS = (b"post", b"host:")     # what a browser sends before it comes to a hidden command

ONLY_LISTENING = ("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                  "allowed in this context")
WHILE_LISTENING = frozenset((
    "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe", "ping", "quit",
    "reset"))
MISSING_MODULES = {
    b"FT": "search", b"BF": "Bloom filters", b"CF": "cuckoo filters", b"CMS": "count-min sketches",
    b"TDIGEST": "t-digests", b"TOPK": "top-k sketches", b"TS": "time series"}
RUN_AT_ONCE = frozenset(("exec", "discard", "multi", "watch", "quit", "reset"))


def resolve(client, row, args):
    """The row of a container's subcommand. Raises CommandError, as Redis words it, for what there is
    not; a client that speaks HTTP is closed."""
    if row is None:
        if args[0].lower() in HTTP_WORDS:
            client.close_after_reply()
            log.warning("client %d at %s speaks HTTP: closed. A web page may be trying to send "
                        "commands through somebody's browser", client.id, client.addr)
        raise CommandError(unknown_command(args))
    if len(args) < 2:
        if row.handler is not None:         # COMMAND, which also runs by itself
            return row
        row.rejected_calls += 1
        raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
    child = row.subcommands.get(args[1].lower())
    if child is None:
        shown = args[1].partition(b"\0")[0][:128].decode("utf-8", "surrogateescape")
        raise CommandError(f"ERR unknown subcommand '{shown}'. Try {row.name.upper()} HELP.")
    return child


def call(client, row, args):
    """The row's reply value, or the CommandError that it ended in. Counted like any other call."""
    node, began = client.node, monotonic_ns()
    try:
        if client.restricted:
            check_again(client, row, args)
        value = run_to_end(row, client, args)
    except (CommandError, StoreError) as error:
        row.failed_calls += 1
        node.traffic.errors += 1
        node.stats.note_error(error.text.partition(" ")[0])
        value = CommandError(error.text)
    nsec = monotonic_ns() - began
    row.count(nsec)
    if node.traffic.key_counter is not None:
        node.traffic.key_counter.note_in_transaction(client.db, row, args, nsec)
    if 0 <= node.traffic.slow_usec <= nsec // 1000:
        node.slow_calls.note_nested(client, row, args, nsec // 1000)
    node.traffic.commands += 1
    return value


def aborted(text):
    return "EXECABORT Transaction discarded because of: " + text.removeprefix("ERR ")


def unknown_command(args):
    """Redis's wording: the name and the first arguments, 128 characters of each at most."""
    shown = ""
    for word in args[1:]:
        if len(shown) >= 128:
            break
        shown += "'" + word[: 128 - len(shown)].decode("utf-8", "surrogateescape") + "' "
    name = args[0][:128].decode("utf-8", "surrogateescape")
    prefix, dot, _ = args[0][:128].upper().partition(b".")
    if dot and prefix in MISSING_MODULES:          # libraries go by the first words
        return (f"ERR unknown command '{name}': resp-kv has JSON, but not {MISSING_MODULES[prefix]} "
                f"({prefix.decode()}.*)")
    return f"ERR unknown command '{name}', with args beginning with: {shown}"
