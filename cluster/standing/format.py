"""The `r` frames. The header's `status` is the Kind, and `request` pairs an answer with its question.

    kind       header                                     body
    REPORT     actor: the process; request: a sequence    behind:set slow:set
               number; annotation: the last WELCOME met
    ASK        (send a REPORT)
    WELCOME    request: its number (check, then report)
    QUESTION                                              (completeness.py)
    ANSWER     actor: the process, 0 for a node's first   owed:set refilling:set dropped counts sweeps
    FLUSH      (it only pushes out frames that wait)
    FLUSH      flags: SYNC_TIME; annotation: that time    (sync_reports.py)
               in ms. Release 0.6.0 ignores both
    PING       flags: whether the sender has clients      (slowness.py)
    PONG       annotation: its loop's CPU time in ms
    PING       request: DISK_PING and the time; level:    (disk.py)
               the kind of call to try
    PONG       deadline_ms: the wait that is usual there

    body    := (length:u32 part)*              set    := a bit for each partition or member, the lowest first
    dropped := (partition:u16 hlc:u64)*        counts := (member:u16 frames:u64)*

Numbers are little-endian, and sweeps are as in repair/format.py. Anything else raises BadFrame.
"""

from collections.abc import Iterable, Iterator
from enum import IntEnum
from struct import Struct
from typing import Any, NamedTuple

from cluster.bus.wire import BadFrame, frame_of
from cluster.placement.keys import SLOTS
from cluster.repair.format import BadRepair, decode_sweeps, encode_sweeps

LENGTH, PAIR = Struct("<I"), Struct("<HQ")
SYNC_TIME = 1


class Kind(IntEnum):
    REPORT = 0
    ASK = 1
    WELCOME = 2
    QUESTION = 3
    ANSWER = 4
    FLUSH = 5
    PING = 6
    PONG = 7


class Report(NamedTuple):
    """What a node tells all others."""

    behind: int = 0                    # the partitions of which it lacks writes
    slow: int = 0                      # the members that it finds slow

    def encoded(self) -> bytes:
        return joined(encoded_set(self.behind), encoded_set(self.slow))


class Answer(NamedTuple):
    """What a node knows about the writes that the asking node may lack."""

    process: int
    owed: int                          # the partitions for which it holds hints, or names other replicas
    refilling: int                     # the partitions that it cannot be read for
    dropped: dict[int, int]            # partition -> when it last dropped a hint
    counts: dict[int, int]             # member -> the frames with writes that came from there
    sweeps: list[tuple[int, int, int]]

    def encoded(self) -> bytes:
        return joined(encoded_set(self.owed), encoded_set(self.refilling), encoded_pairs(self.dropped),
                      encoded_pairs(self.counts), encode_sweeps(self.sweeps))


def decoded_report(body: bytes) -> Report:
    return Report(*map(decoded_set, parts_of(body, 2)))


def decoded_answer(process: int, body: bytes) -> Answer:
    owed, refilling, dropped, counts, sweeps = parts_of(body, 5)
    try:
        return Answer(process, decoded_set(owed), decoded_set(refilling), decoded_pairs(dropped),
                      decoded_pairs(counts), decode_sweeps(sweeps))
    except BadRepair as error:
        raise BadFrame(str(error)) from None


def send(env: Any, member: int, kind: Kind, body: bytes = b"", **fields: int) -> bool:
    """Send a frame over this node's own connection, and so behind the writes that it has sent there."""
    return bool(env.send_to(member, frame_of("r", body=body, status=kind, sent_hlc=env.clock.last, **fields)))


def set_of(numbers: Iterable[int]) -> int:
    bits = 0
    for number in numbers:
        bits |= 1 << number
    return bits


def numbers_in(bits: int) -> Iterator[int]:
    while bits:
        lowest = bits & -bits
        yield lowest.bit_length() - 1
        bits ^= lowest


def joined(*parts: bytes) -> bytes:
    return b"".join([LENGTH.pack(len(part)) + part for part in parts])


def parts_of(body: bytes, count: int) -> list[bytes]:
    parts: list[bytes] = []
    at = 0
    while len(parts) < count and at + LENGTH.size <= len(body):
        start = at + LENGTH.size
        at = start + LENGTH.unpack_from(body, at)[0]
        parts.append(body[start:at])
    if len(parts) != count or at != len(body):
        raise BadFrame("a standing with too few or too many parts")
    return parts


def encoded_set(bits: int) -> bytes:
    return bits.to_bytes((bits.bit_length() + 7) // 8, "little")


def decoded_set(part: bytes) -> int:
    if len(part) > SLOTS // 8:
        raise BadFrame("a set with more members than there are slots")
    return int.from_bytes(part, "little")


def encoded_pairs(pairs: dict[int, int]) -> bytes:
    return b"".join([PAIR.pack(*pair) for pair in pairs.items()])


def decoded_pairs(part: bytes) -> dict[int, int]:
    if len(part) % PAIR.size:
        raise BadFrame("a list of pairs is cut short")
    return dict(PAIR.iter_unpack(part))
