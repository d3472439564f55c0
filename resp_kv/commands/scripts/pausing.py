"""Which commands a long script refuses, and which CLIENT PAUSE WRITE holds back."""

from typing import Any

from resp_kv.commands.scripts.functions import functions_of
from resp_kv.commands.scripts.scripts import scripts_of, without_shebang
from resp_kv.errors import CommandError

REPLICATED = frozenset(("publish", "spublish", "pfcount"))        # Redis passes these on to its replicas


def busy_error(client: Any, command: Any) -> CommandError | None:
    """Return the error for a command while a script is past busy-reply-threshold, or None if it may run. On a
    cluster WATCH is a job for a leader, and none can start in the middle of a script."""
    node = client.node
    error: CommandError | None = None
    if node.scripts is None or node.scripts.running is None:
        error = node.host.remote_scripts.refusal(client, command)
    elif "allow_busy" not in command.flags or (command.first_key and node.traffic.replicated):
        error = node.scripts.busy()
    return error


def is_paused_as_write(client: Any, command: Any, args: list[bytes]) -> bool:
    """For a script that depends on its flag `no-writes`."""
    if command.name == "exec":
        queued = () if client.transaction is None else client.transaction.queued
        return any(is_paused_as_write(client, *each) for each in queued)
    if command.is_write and command.name in ("eval", "evalsha", "fcall"):
        return not has_no_writes_flag(client, command.name, args[1])
    return bool(command.is_write) or command.name in REPLICATED


def has_no_writes_flag(client: Any, name: str, word: bytes) -> bool:
    """Return False for a script that is unknown, since it may be loaded before it runs."""
    try:
        if name == "fcall":
            return "no-writes" in functions_of(client).find(word).flags
        text = word if name == "eval" else scripts_of(client.node).find(word).text
        return "no-writes" in without_shebang(text)[0]
    except CommandError:
        return False
