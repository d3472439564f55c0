"""Whether a client may run a command, where the rules for its user are looked at:

    when a command comes, or is queued      dispatch/connection.pyx (gate)
    when a transaction runs                 check_again
    when a script calls one                 check_in_script
    in SORT, which makes up names of keys   reads_all_keys

The node that a client talks to looks, and nobody after it: a coordinator runs what its member sends. What is
refused is in ACL LOG, with the client it was refused to.
"""

from resp_kv.commands.connections.client_lines import line_of
from resp_kv.errors import CommandError
from resp_kv.users.rights import CHANNEL, COMMAND, KEY

REASONS = {COMMAND: "command", KEY: "key", CHANNEL: "channel"}
RULES_CHANGED = ("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC "
                 "call. This command is no longer allowed for the following reason: ")
NO_LONGER = {
    COMMAND: "no permission to execute the command or subcommand",
    KEY: "no permission to touch the specified keys",
    CHANNEL: "no permission to access one of the channels used as arguments",
}


def check(client, row, words):
    """Raises CommandError where the user of a client may not run this."""
    denial = client.user.denial(row, words)
    if denial is not None:
        row.rejected_calls += 1
        note_denial(client, row, denial, "toplevel" if client.transaction is None else "multi")
        raise CommandError("NOPERM " + described(client.user, row, denial))


def check_again(client, row, words):
    """For a command that was queued: the rules may have changed since."""
    denial = client.user.denial(row, words)
    if denial is not None:
        note_denial(client, row, denial, "multi")
        raise CommandError(RULES_CHANGED + NO_LONGER[denial.reason])


def check_in_script(client, row, words, recorder=None):
    """A recorded run may rest on guesses, so its `recorder` notes the denial only if the run counts."""
    denial = client.user.denial(row, words)
    if denial is not None:
        if recorder is None:
            note_denial(client, row, denial, "lua")
        else:
            recorder.defer(lambda: note_denial(client, row, denial, "lua"))
        raise CommandError("ERR ACL failure in script: " + described(client.user, row, denial))


def reads_all_keys(client, row, words):
    """Whether a client that may run this may read any key besides."""
    return not client.restricted or client.user.reads_all(row, words)


def described(user, row, denial, *, in_full=False):
    """A sentence. Which key it was is only told to those who ask about a user."""
    who = user.name.decode("utf-8", "surrogateescape")
    if denial.reason == COMMAND:
        return f"User {who} has no permissions to run the '{row.name}' command"
    if in_full:
        what = denial.what.decode("utf-8", "surrogateescape")
        return f"User {who} has no permissions to access the '{what}' {REASONS[denial.reason]}"
    return f"No permissions to access a {REASONS[denial.reason]}"


def note_denial(client, row, denial, context):
    what = row.name.encode() if denial.reason == COMMAND else denial.what
    note(client, REASONS[denial.reason], context, what, client.user.name)


def note(client, reason, context, what, username):
    """An entry of ACL LOG. (A script that came from another node has no client here, and leaves none.)"""
    node, real = client.node, client
    while real is not None and getattr(real, "home", real) is not real:
        real = real.home
    if real is not None:
        node.users.refusals.note(reason, context, what, username, line_of(real), node.unix_ms)
