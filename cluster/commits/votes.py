"""The roles in an election, and its frames.

Both have a VoteHeader (bus/headers.pxd), and the partition's first slot as their key.

    VOTE    term, since, the flag LOCAL_LOG; the candidate's known_term and last_index
    VOTED   the same term, since and flag, and a status:

    GRANTED     the voter's known_term and last_index; body: its records
    ABSTAINED   the same from a replica that has lost its disk
    LEASED      holder, if the voter reaches it, and lease_left_ms
    TOO_LOW     known_term
    OTHER_PLAN  the voter knows a later topology
    UNABLE      body: why the voter's store takes no promise
    STATE       body: the state of its log (survey.py). It answers a VOTE whose since is 0, which asks for no
                vote, and whose term numbers the question

The key of GRANTED and ABSTAINED goes on with the voter's holds of flushes (requests/sweep_holds.pyx).
Long records are left out unless the voter's log is more advanced than the candidate's.
GRANTED and ABSTAINED have the flag NO_ROOM if the store has taken the promise, but would take no records.
"""

from enum import Enum, IntEnum
from typing import Any

from cluster.bus.wire import LOCAL_LOG, frame_of
from cluster.placement.keys import SLOTS

MEMBER_BITS = 16
NO_ROOM = 1
SURVEY_SINCE = 0
PLACES_IN_HEADER = {"term": "actor", "last_index": "deadline_ms", "known_term": "annotation",
                    "lease_left_ms": "timeout_ms", "holder": "member"}


class Role(Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


class Vote(IntEnum):
    GRANTED = 0
    ABSTAINED = 1
    LEASED = 2
    TOO_LOW = 3
    OTHER_PLAN = 4
    UNABLE = 5
    STATE = 6


def member_in(term: int) -> int:
    """Return the member that was the candidate of a term."""
    return term & (1 << MEMBER_BITS) - 1


def positions_of(plan: Any, members: list[int]) -> int:
    """Return the positions of members among the replicas, as bits."""
    return sum(1 << position for position, member in enumerate(plan.replicas) if member in members)


def vote_frame(kind: str, log: Any, partitions: int, body: bytes = b"", flags: int = 0,
               holds: bytes = b"", **fields: int) -> bytes:
    """Return a frame of kind "v" or "w" about a ReplicaLog, with these fields of a VoteHeader."""
    fields = {PLACES_IN_HEADER.get(name, name): value for name, value in fields.items()}
    slot = log.partition * (SLOTS // partitions)
    flags |= LOCAL_LOG * log.is_local
    frame: bytes = frame_of(kind, slot.to_bytes(2, "big") + holds, body, flags=flags, **fields)
    return frame
