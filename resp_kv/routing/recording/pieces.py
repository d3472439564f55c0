"""A command with several keys as commands with one key each, so that no collection is copied for an element.

    MGET, DEL and their like        the same command for each key
    a pop from several keys         the same command for one key after the other, until one has something
    XREAD and XREADGROUP            the same command for each stream
    LMOVE, SMOVE and their like     a removal and an addition
    all others                      their body runs on copies of their values (whole_values.py)

A command that fails has no effect. So what can make it fail is asked before its first write. If a later piece
fails even so, as for a limit of its leader, the entire job is refused.
"""

from collections.abc import Callable
from typing import Any

from cluster.errors import WrongType
from cluster.placement.keys import KEY_BYTES_MAX
from resp_kv.commands.keys.sorting import reads_other_keys
from resp_kv.commands.routes import Route
from resp_kv.commands.scattering import check_before_scattering
from resp_kv.commands.streams.reading import ReadOptions
from resp_kv.errors import CommandError
from resp_kv.messages.observers import places_in
from resp_kv.routing.across.division import gathered, words_by_key
from resp_kv.routing.blocking.arguments import NOTHING, divided
from resp_kv.routing.execute.command_keys import KEY_TOO_LONG
from resp_kv.routing.recording.scratch import Scratch
from resp_kv.routing.recording.tape import Tape
from resp_kv.routing.recording.whole_values import run_on_copies, string_in, succeeded
from resp_kv.routing.scatter import concatenated

NO_TYPE = b"+none\r\n"
NO, YES = b":0\r\n", b":1\r\n"
ENDS = {b"LEFT": b"l", b"RIGHT": b"r"}


class Pieces:
    """One command of a client. Each method that is named after commands returns their encoded reply."""

    def __init__(self, tape: Tape, client: Any, row: Any, args: list[bytes]) -> None:
        self.tape, self.client, self.row, self.args = tape, client, row, args
        self.keys: list[bytes] = row.keys_of(args)

    def by_key(self) -> bytes:
        check_before_scattering(self.client, self.row.name, self.args)
        replies = [self.call(key, words) for key, words
                   in zip(self.keys, words_by_key(self.row, self.args, len(self.keys)), strict=True)]
        return gathered(self.row, list(map(succeeded, replies)) if self.row.is_write else replies)

    def pop(self) -> bytes:
        if (reply := self.on_missing_keys()).startswith(b"-"):
            return reply
        for key in dict.fromkeys(self.keys):
            reply = self.call(key, self.with_key(key))
            if reply not in NOTHING:
                break
        return reply

    def move_element(self) -> bytes:
        source, target = self.keys
        if (reply := self.on_missing_keys()).startswith(b"-"):
            return reply
        ends = [ENDS[word.upper()] for word in self.args[3:5]] if "lmove" in self.row.name else [b"r", b"l"]
        if self.type_of(target) not in (NO_TYPE, b"+list\r\n"):
            return reply if self.type_of(source) == NO_TYPE else self.wrong_type()
        popped = self.call(source, [ends[0] + b"pop", source])
        if popped in NOTHING or popped.startswith(b"-"):
            return reply if popped in NOTHING else popped
        succeeded(self.call(target, [ends[1] + b"push", target, string_in(popped)]))
        return popped

    def move_member(self) -> bytes:
        source, target, member = self.args[1:]
        if self.type_of(target) not in (NO_TYPE, b"+set\r\n"):
            return NO if self.type_of(source) == NO_TYPE else self.wrong_type()
        removed = self.call(source, [b"srem", source, member])
        if removed == YES:
            succeeded(self.call(target, [b"sadd", target, member]))
        return removed

    def read_streams(self) -> bytes:
        options: Any = ReadOptions(self.args, self.row.name)
        head = self.args[:-2 * len(self.keys)]
        pieces = [(key, [*head, key, word]) for key, word in zip(self.keys, options.ids, strict=True)]
        if options.group is not None:
            pieces = self.first_failing(pieces, options.group) or pieces
        elif "m" in self.client.node.observers.events.chosen:
            pieces = self.first_failing_read(pieces) or pieces
        found: list[bytes] = []
        for key, words in pieces:
            if (reply := self.call(key, words)).startswith(b"-"):
                return succeeded(reply) if found and self.row.is_write else reply
            found += [] if reply in NOTHING else [reply]
        return bytes(concatenated(found)) if found else reply

    def first_failing(self, pieces: list[tuple[bytes, list[bytes]]],
                      group: bytes) -> list[tuple[bytes, list[bytes]]]:
        """Return the first piece of an XREADGROUP whose group is missing or whose id is bad, or none."""
        for key, words in pieces:
            start = b"-" if words[-1] == b">" else words[-1]
            probe = [b"xpending", key, group, start, b"+", b"0"]
            if words[-1] in (b"+", b"-") or words[-1].startswith(b"(") or self.tape.call(
                    self.client, self.client.db, key, probe, events=[]).startswith(b"-"):
                return [(key, words)]
        return []

    def first_failing_read(self, pieces: list[tuple[bytes, list[bytes]]]) -> list[tuple[bytes, list[bytes]]]:
        """The same for an XREAD. The streams before that one are looked up, and so missed, only once."""
        for at, (key, words) in enumerate(pieces):
            probe = [b"xread", b"count", b"1", b"streams", key, words[-1]]
            if self.tape.call(self.client, self.client.db, key, probe, events=[]).startswith(b"-"):
                for earlier, _ in pieces[:at]:
                    self.call(earlier, [b"exists", earlier])
                return [(key, words)]
        return []

    def call(self, key: bytes, words: list[bytes]) -> bytes:
        return self.tape.call(self.client, self.client.db, key, words, self.client.resp)

    def type_of(self, key: bytes) -> bytes:
        return self.tape.call(self.client, self.client.db, key, [b"type", key], events=[])

    def with_key(self, key: bytes) -> list[bytes]:
        if self.row.blocks:
            return divided(self.row, self.args, [[key]])[0]
        return [self.args[0], b"1", key, *self.args[2 + len(self.keys):]]

    def on_missing_keys(self) -> bytes:
        """Return the command's reply if its keys are missing, which is an error for bad arguments."""
        client = self.client
        return Scratch(self.tape.router).run(client, client.db, client.resp, self.row, self.args)

    def wrong_type(self) -> bytes:
        return b"-%b\r\n" % WrongType().text.encode()


WAYS: dict[str, Callable[[Pieces], bytes]] = {
    **dict.fromkeys(("del", "exists", "json.mget", "mget", "mset", "touch", "unlink"), Pieces.by_key),
    **dict.fromkeys(("blmpop", "blpop", "brpop", "bzmpop", "bzpopmax", "bzpopmin", "lmpop", "zmpop"),
                    Pieces.pop),
    **dict.fromkeys(("blmove", "brpoplpush", "lmove", "rpoplpush"), Pieces.move_element),
    **dict.fromkeys(("xread", "xreadgroup"), Pieces.read_streams),
    "smove": Pieces.move_member,
}


def run_in_pieces(tape: Tape, client: Any, row: Any, args: list[bytes]) -> bytes:
    """Record a command that names keys, and return its encoded reply. Raises its error, or StoreError."""
    places = set(places_in(client.db, row, args, len(client.node.keyspaces)))
    if any(len(name) > KEY_BYTES_MAX for _, name in places):
        raise CommandError(KEY_TOO_LONG)
    if len(places) == 1 and row.route != Route.TWO_DATABASES and not (
            row.route == Route.SORT and reads_other_keys(args)):
        return tape.call(client, client.db, places.pop()[1], args, client.resp, row=row)
    way = WAYS.get(row.name)
    return run_on_copies(tape, client, row, args) if way is None else way(Pieces(tape, client, row, args))
