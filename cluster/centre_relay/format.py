"""The frames of the centre relay. docs/decisions/0078-data-centres.md has the design.

    sender --PASS_ON--> relay --PASSED--> replica        the frame itself, which crosses once
    sender --PLACEHOLDER----------------> replica        its place among the frames of that connection
    sender <--report--------------------- replica        what has come, and what is overdue
    sender --RESENT---------------------> replica        the frame itself, if the relay has failed
                        relay <--PROBE--- replica        while a frame is missing
                        relay --ALIVE---> replica        over the connection that PASSED takes

The steps in capitals are the statuses of the kind `o`. PROBE and ALIVE have no fields. The others have the
frame's number as their request, and the sender's actor, which no other process has.

    PASS_ON       key: the other replicas, u16 each; body: the frame
    PASSED        member: the sender; body: the frame
    PLACEHOLDER   member: the relay; annotation: the length of the frame
    RESENT        body: the frame, or nothing if the sender has given it up

A report is of the kind `x`, and travels as an answer. Its request is the number that the replica waits for,
or 0. Its key has the numbers that are overdue, and its body those that have come, u64 each.
"""

from collections.abc import Collection
from struct import pack, unpack

from cluster.bus.wire import BadFrame, split_frame

RELAYED, REPORT = "o", "x"
PASS_ON, PASSED, PLACEHOLDER, RESENT, PROBE, ALIVE = range(6)
RELAYABLE = "WTad"             # versions and entries, which no receiver stamps again
FRAME_BYTES_MAX = 16 << 20     # of a frame that is relayed


def check_relayed(frame: bytes) -> None:
    """Raise BadFrame unless these bytes are one frame that may be relayed."""
    parts = split_frame(frame) if len(frame) <= FRAME_BYTES_MAX else None
    if parts is None or parts[0] != len(frame) or parts[1] not in RELAYABLE:
        raise BadFrame("only a whole frame with versions or entries is relayed")


def pack_members(members: Collection[int]) -> bytes:
    return pack(f"<{len(members)}H", *members)


def members_in(text: bytes) -> list[int]:
    return sorted(set(unpack(f"<{len(text) // 2}H", text)))


def pack_numbers(numbers: Collection[int]) -> bytes:
    return pack(f"<{len(numbers)}Q", *numbers)


def numbers_in(text: bytes) -> tuple[int, ...]:
    return unpack(f"<{len(text) // 8}Q", text)
