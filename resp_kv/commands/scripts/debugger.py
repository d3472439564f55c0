"""What follows SCRIPT DEBUG YES or SYNC, although there is no debugger.

`redis-cli --ldb` ignores the reply to that command and sends its script, whose writes the user expects to be
rolled back. So a connection that has asked for the debugger runs no script. As in Redis, only SCRIPT DEBUG NO
ends that, RESET does not, and functions are not affected.

The node that the client talks to checks each command as it arrives, also inside MULTI, because a transaction
may run at another node, which knows nothing of the connection. The request counts even if the user's rules
forbid it, since redis-cli hides that error as well.
"""

from typing import Any

from resp_kv.errors import CommandError

WANTS_DEBUGGER = {b"YES": True, b"SYNC": True, b"NO": False}
DEBUGGED = frozenset(("eval", "evalsha", "eval_ro", "evalsha_ro"))
NOT_RUN = ("ERR the script was not run: this connection has asked to debug it, and resp-kv has no debugger. "
           "To run it on the real data, leave out --ldb, or send SCRIPT DEBUG NO")


def note_debug_mode(client: Any, args: list[bytes]) -> None:
    """Remember what SCRIPT DEBUG asks for. An unknown mode changes nothing."""
    client.wants_debugger = WANTS_DEBUGGER.get(args[2].upper(), client.wants_debugger)


def refuse_debugged(client: Any, row: Any) -> None:
    """Raise CommandError if Redis would run this command in its debugger."""
    if client.wants_debugger and row.name in DEBUGGED:
        row.rejected_calls += 1
        raise CommandError(NOT_RUN)
