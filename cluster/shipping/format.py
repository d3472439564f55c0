"""What a receiver and a source say to each other. Both use the head of anti-entropy's messages
(repair/format.py), with the step PULL. The tables travel between the request and its answer.
The status of a request is REFILLING, 0, or AROUND_DAMAGE for the healthy records of a damaged range.

    request   sequence:u64 bytes_max:u32 sweeps:text start:text cells
    answer    SENT       left_bytes:u64 stop:text resume:text differing       see Exported in ports.py
              OUTDATED   sweeps: follow these and the line in the head, and ask again
              DECLINED   nothing: compare records instead
              REFUSED    a sentence

`sequence` goes into the tables as their `cleared_sequence`. The cells are the outline of what the receiver
has from `start` on (resp_kv/shell/shipping/walks.pyx). Whatever does not follow this raises BadRepair.
"""

from struct import pack
from typing import Any, NamedTuple

from cluster.placement.keys import BUCKET_PREFIX_BYTES
from cluster.repair.format import (
    REFUSED,
    BadRepair,
    Message,
    decode_message,
    decode_sweeps,
    decode_text,
    encode_sweeps,
    encode_text,
    first_of,
)
from cluster.shipping.ports import Exported

PULL = 32
SENT, OUTDATED, DECLINED, AROUND_DAMAGE = range(32, 36)


class Request(NamedTuple):
    sequence: int
    bytes_max: int
    sweeps: list[tuple[int, int, int]]
    start: bytes
    cells: bytes


def message_of(part: Any, status: int, content: bytes = b"") -> bytes:
    """Return a request or an answer with the epoch and the watermarks of a Part."""
    text: bytes = Message(
        PULL, status, part.partition, part.where.since, part.line_hlc, part.verified_hlc, 0, content).encode()
    return text


def refusal_of(partition: int, sentence: str) -> bytes:
    text: bytes = Message(PULL, REFUSED, partition, 0, 0, 0, 0, sentence.encode()).encode()
    return text


def encode_request(request: Request) -> bytes:
    return b"".join([pack("<QI", request.sequence, request.bytes_max),
                     encode_text(encode_sweeps(request.sweeps)), encode_text(request.start), request.cells])


def decode_request(message: Message) -> Request:
    sequence, bytes_max = first_of("<QI", message.content)
    sweeps, at = decode_text(message.content, 12)
    start, at = decode_text(message.content, at)
    if message.step != PULL or len(start) < BUCKET_PREFIX_BYTES:
        raise BadRepair("this is no request for tables")
    return Request(sequence, bytes_max, decode_sweeps(sweeps), start, message.content[at:])


def decode_answer(text: bytes, partition: int) -> Message:
    message: Message = decode_message(text)
    if (message.step, message.partition) != (PULL, partition) or (
            message.status not in (SENT, OUTDATED, DECLINED, REFUSED)):
        raise BadRepair("an answer to another question")
    return message


def encode_exported(exported: Exported) -> bytes:
    return b"".join([pack("<Q", exported.left_bytes), encode_text(exported.stop),
                     encode_text(exported.resume), exported.differing])


def decode_exported(content: bytes, start: bytes, end: bytes) -> Exported:
    """Of a request from `start` to `end`. The next one asks for less."""
    stop, at = decode_text(content, 8)
    resume, at = decode_text(content, at)
    if not start <= stop <= resume <= end or resume == start:
        raise BadRepair("it stopped where it was not asked")
    return Exported(first_of("<Q", content)[0], stop, resume, content[at:])
