"""The roles in an election, and its frames.

    VOTE    key: the partition's first slot; actor: the term; since; flags: LOCAL_LOG; annotation and
            deadline: the term that the candidate accepted last, and its last index
    VOTED   the same key, actor, since and flags, and a status that says what the other fields mean

    GRANTED     annotation: the term that the voter accepted last; deadline: its last index; body: its records
    ABSTAINED   the same from a replica that has lost its disk
    LEASED      member: who holds the voter's leader lease, + 1, if the voter reaches it; time-out: how long
    TOO_LOW     annotation: the term that the voter has promised
    OTHER_PLAN  the voter knows a later topology
    UNABLE      body: why the voter's store takes no promise
    STATE       body: the state of its log (survey.py). It answers a VOTE whose since is 0, which asks for no
                vote, and whose actor numbers the question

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
               **fields: int) -> bytes:
    """Return a frame of kind "v" or "w" about a ReplicaLog."""
    slot = log.partition * (SLOTS // partitions)
    flags |= LOCAL_LOG * log.is_local
    frame: bytes = frame_of(kind, slot.to_bytes(2, "big"), body, flags=flags, **fields)
    return frame
