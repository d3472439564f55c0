"""Commands with several keys that need their sources whole, such as RENAME, SUNIONSTORE and SORT.

The command's own body runs at the client's node. Each key that it looks at is recorded as PEXPIRETIME and
DUMP, and each that it writes as RESTORE or DEL. Those have the events of the command in place of their own. A
key that can only be overwritten is not copied: the body sees a stand-in with its deadline.
"""

from typing import Any

from cluster.errors import StoreError
from cluster.placement.keys import DATABASE_AT, PREFIX_BYTES, stored_key
from cluster.quorum.failure import refusal
from resp_kv.commands.keys.sorting import reads_other_keys
from resp_kv.commands.routes import Route
from resp_kv.commands.table import COMMANDS
from resp_kv.routing.recording.limits import check_size
from resp_kv.routing.recording.scratch import Scratch
from resp_kv.routing.recording.tape import Tape

MISSING = -2                           # as PEXPIRETIME answers


def run_on_copies(tape: Tape, client: Any, row: Any, args: list[bytes]) -> bytes:
    """Record a command, and return its encoded reply. Raises StoreError."""
    copies, events = Copies(tape, client, row, args), client.node.observers.events
    scratch = Scratch(tape.router, copies.load)
    with events.collected() as told:
        reply = scratch.run(client, client.db, client.resp, row, args, events.wanted)
    by_key: dict[bytes, list[tuple[str, str]]] = {}
    for letter, event, db, name in told:
        by_key.setdefault(stored_key(client.node.keyspaces[db].database, name), []).append((letter, event))
    for key in list(scratch.overlay.written) if row.is_write and not reply.startswith(b"-") else ():
        copies.store(scratch, key, by_key.pop(key, []))
    for key, own in by_key.items():
        copies.call(key, b"type", events=own)
    return reply


class Copies:
    """The values of one command. Its keys are stored ones."""

    def __init__(self, tape: Tape, client: Any, row: Any, args: list[bytes]) -> None:
        self.tape, self.client, self.size = tape, client, 0
        self.databases = [keyspace.database for keyspace in tape.router.node.keyspaces]
        self.reads_any = row.route == Route.SORT and reads_other_keys(args)
        self.sources = {name for spec in row.key_specs if "OW" not in spec.flags
                        for name in spec.keys_of(args)}
        self.loaded = Scratch(tape.router)

    def load(self, key: bytes) -> Any:
        """Return the State of a key, or None if it is missing. A value is copied only once a trial has shown
        its size, so that too large a one is refused quickly."""
        deadline_ms = int(succeeded(self.call(key, b"pexpiretime"))[1:])
        if deadline_ms == MISSING:
            return None
        if not (self.reads_any or (self.db_of(key) == self.client.db and key[PREFIX_BYTES:] in self.sources)):
            self.run(self.loaded, key, b"set", b"", *[b"pxat", b"%d" % deadline_ms] * (deadline_ms > 0))
            return self.loaded.state(key)
        if (finding := self.tape.tracks[key].finding) is None or not finding.value_bytes:
            self.tape.is_outdated = True
            return None
        self.size += finding.value_bytes
        check_size(self.client.node.config, self.size)
        if (payload := succeeded(self.call(key, b"dump"))).startswith(b"$-"):
            return None                    # the two guesses do not agree
        self.run(self.loaded, key, b"restore", b"%d" % max(deadline_ms, 0), string_in(payload), b"absttl")
        return self.loaded.state(key)

    def store(self, scratch: Scratch, key: bytes, events: list[tuple[str, str]]) -> None:
        """Record the write that gives a key the value which it has in the Scratch."""
        deadline_ms = int(self.run(scratch, key, b"pexpiretime")[1:])
        words = [b"del"] if deadline_ms == MISSING else [
            b"restore", b"%d" % max(deadline_ms, 0), string_in(self.run(scratch, key, b"dump")), b"replace",
            b"absttl"]
        succeeded(self.call(key, *words, events=events))
        check_size(self.client.node.config, self.tape.size, len(self.tape.tracks))

    def call(self, key: bytes, command: bytes, *words: bytes,
             events: list[tuple[str, str]] | None = None) -> bytes:
        name = key[PREFIX_BYTES:]
        return self.tape.call(self.client, self.db_of(key), name, [command, name, *words], 2, events or [])

    def run(self, scratch: Scratch, key: bytes, command: bytes, *words: bytes) -> bytes:
        return succeeded(scratch.run(self.client, self.db_of(key), 2, COMMANDS[command],
                                     [command, key[PREFIX_BYTES:], *words]))

    def db_of(self, key: bytes) -> int:
        return self.databases.index(key[DATABASE_AT])


def succeeded(reply: bytes) -> bytes:
    """Return the reply of a piece that must not fail. Raises StoreError, which undoes the job, if it has."""
    if reply.startswith(b"-"):
        raise StoreError(refusal(reply[1:-2].decode(errors="surrogateescape")))
    return reply


def string_in(reply: bytes) -> bytes:
    return reply[reply.index(b"\n") + 1:-2]
