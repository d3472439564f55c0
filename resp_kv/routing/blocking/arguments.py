"""The arguments of blocking commands: their time-out, their keys, and their ids.

The handlers (commands/waiting, commands/streams/reading.py) know nothing of other nodes, so the cluster takes
their commands apart here.
"""

from hashlib import blake2b
from typing import Any

from cluster.collections.stream import LEAST
from resp_kv.commands.permission import check
from resp_kv.commands.streams.ids import parsed
from resp_kv.commands.streams.reading import ReadOptions
from resp_kv.commands.waiting.popping import timeout_ms
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import elements_of

MOVING = frozenset(("blmove", "brpoplpush"))
READING = frozenset(("xread", "xreadgroup"))
NOTHING = frozenset((b"*-1\r\n", b"$-1\r\n", b"_\r\n"))      # as an encoded reply
TOGETHER = b""                       # the turn of clients that are all notified at once
GROUP = b"g"                         # the prefix of the turn of a consumer group


def pops(command: Any) -> bool:
    """Return whether what the command takes is left nowhere but in its reply."""
    return bool(command.blocks) and command.name not in MOVING and command.name not in READING


def leaves_pending(command: Any, args: list[bytes]) -> bool:
    """Return whether the command is an XREADGROUP whose consumer can read the same entries again."""
    return bool(command.name == "xreadgroup" and not ReadOptions(args, command.name).without_pending)


def timeout_ms_of(command: Any, args: list[bytes]) -> int | None:
    """Return how long a command may wait: 0 for ever, None not at all. Its handler reports bad arguments."""
    if command.name in READING and b"BLOCK" not in map(bytes.upper, args):
        return None
    try:
        wait_ms: int | None = (ReadOptions(args, command.name).block_ms if command.name in READING
                               else timeout_ms(args[1] if command.movable_keys else args[-1]))
    except CommandError:
        return None
    return wait_ms


def source_keys(command: Any, args: list[bytes]) -> list[bytes]:
    """Return the keys that a command waits for."""
    keys: list[bytes] = command.keys_of(args)
    return keys[:1] if command.name in MOVING else keys


def turn_of(command: Any, args: list[bytes]) -> bytes:
    """Return the name of the queue in which the command waits for a key (key_queues.py)."""
    if command.name == "xread":
        return TOGETHER
    if command.name == "xreadgroup":
        return GROUP + blake2b(ReadOptions(args, command.name).group, digest_size=8).digest()
    return bytes(command.group, "ascii")


def with_keys(command: Any, args: list[bytes], keys: list[bytes]) -> list[bytes]:
    """Return the arguments of the same pop or move for some of its keys."""
    if command.name in MOVING:
        return args
    if command.movable_keys:
        return [*args[:2], b"%d" % len(keys), *keys, *args[3 + int(args[2]):]]
    return [args[0], *keys, args[-1]]


def divided(command: Any, args: list[bytes], groups: list[list[bytes]]) -> list[list[bytes]]:
    """Return the arguments of the same command for each group of its keys."""
    if command.name not in READING:
        return [with_keys(command, args, keys) for keys in groups]
    options: Any = ReadOptions(args, command.name)
    parts: list[tuple[list[bytes], list[bytes]]] = [([], []) for _ in groups]
    part_of = {key: part for keys, part in zip(groups, parts, strict=True) for key in keys}
    for key, word in zip(options.keys, options.ids, strict=True):
        if key in part_of:
            part_of[key][0].append(key)
            part_of[key][1].append(word)
    return [args[:len(args) - 2 * len(options.keys)] + keys + words for keys, words in parts]


def with_ids(args: list[bytes], last_ids: list[bytes]) -> list[bytes]:
    """Return the arguments of an XREAD with these ids, one for each stream, in the place of each `$`."""
    at = len(args) - len(last_ids)
    pairs = zip(args[at:], last_ids, strict=True)
    return [*args[:at], *[last if word == b"$" else word for word, last in pairs]]


def position_of(word: bytes) -> bytes:
    """Return the id behind which an XREAD waits. With `+` it waits only while the stream is empty."""
    return LEAST if word == b"+" else parsed(word)


def denial_of(client: Any, command: Any, args: list[bytes]) -> CommandError | None:
    """Return NOPERM if a client may not run its command any more."""
    try:
        if client.restricted:
            check(client, command, args)
    except CommandError as error:
        return error
    return None


def in_order_of(names: list[bytes], reply: bytes) -> bytes:
    """Return an encoded reply of XREAD or XREADGROUP with its streams in the order of these names."""
    places: dict[bytes, list[int]] = {}
    for place, name in enumerate(names):
        places.setdefault(b"$%d\r\n%b\r\n" % (len(name), name), []).append(place)
    parts = elements_of(b"*" + reply[1:])
    if reply.startswith(b"%"):
        streams = [(name, name + entries) for name, entries in zip(parts[::2], parts[1::2], strict=True)]
    else:
        streams = [(elements_of(pair)[0], pair) for pair in parts]
    streams.sort(key=lambda stream: places[stream[0]].pop(0))
    return b"".join([reply[:reply.index(b"\n") + 1], *[text for _, text in streams]])


def last_id_in(reply: bytes) -> bytes:
    """Return the first id in an encoded XREVRANGE reply, whose lines are: count, 2, length of the id, id."""
    return b"0-0" if reply.startswith(b"*0") else reply.split(b"\r\n", 4)[3]
