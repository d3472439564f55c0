"""A connection to sentinel-read-port, which is treated as one to a Redis replica.

Clients that ask a Sentinel for a replica check that the server calls itself one, while ordinary connections
have to hear "master" at every node. So the port decides. Reads take the same way as on any port.

A script may run at another node, which knows nothing of the port. It is therefore sent as its read-only form,
in a spelling of its own. Every release runs that read-only, and this one gives the errors of a replica.
"""

from typing import Any

from resp_kv.commands.table import COMMANDS

READ_ONLY = "READONLY You can't write against a read only replica."
DECLARES_WRITES = "READONLY Can not run script with write flag on readonly replica"
ADDED_SUFFIX, OWN_SUFFIX = b"_rO", b"_Ro"      # the second if the client has sent the read-only form itself


def is_on_read_port(client: Any) -> bool:
    """A script at another node does not know."""
    return getattr(client, "on_read_port", False)


def as_read_only(row: Any, args: list[bytes]) -> Any:
    """Turn the words of EVAL, EVALSHA or FCALL into those of its read-only form, and return that row."""
    suffix = OWN_SUFFIX if row.name.endswith("_ro") else ADDED_SUFFIX
    args[0] = row.name.removesuffix("_ro").encode() + suffix
    return COMMANDS[args[0].lower()]


def was_made_read_only(name: bytes) -> bool:
    """Return whether the command with this first word is read-only for its client's port alone."""
    return name.endswith(ADDED_SUFFIX)


def refusal_of_write_flag(name: bytes) -> str:
    """Return the error of a read-only form for a script or function that does not declare no-writes."""
    return DECLARES_WRITES if name.endswith((ADDED_SUFFIX, OWN_SUFFIX)) else (
        "ERR Can not execute a script with write flag using *_ro command.")


def role_reply(client: Any) -> list[Any]:
    host, port = master_of(client)
    return ["slave", host, port, "connected" if port else "connect", 0 if port else -1]


def info_fields(client: Any) -> list[tuple[str, object]]:
    """Return the fields with which a replica begins the section Replication."""
    host, port = master_of(client)
    return [("role", "slave"), ("master_host", host), ("master_port", port),
            ("master_link_status", "up" if port else "down"),
            ("master_last_io_seconds_ago", 0 if port else -1), ("master_sync_in_progress", 0),
            ("slave_read_repl_offset", 0), ("slave_repl_offset", 0), ("slave_priority", 100),
            ("slave_read_only", 1), ("replica_announced", 1)]


def master_of(client: Any) -> tuple[str, int]:
    """Return the host and port of the first master that a Sentinel names, or port 0 if there is none."""
    return client.node.host.sentinel_master(client.laddr.rpartition(":")[0].strip("[]")) or ("?", 0)
