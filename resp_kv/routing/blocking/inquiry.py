"""Whom a replica asks about a pop whose end it has not heard.

Only the client's node, the *origin*, knows whether the elements have arrived. A replica that has lost its
connection to the origin cannot conclude that the origin is down, since the fault may be its own, or that of
one link. So it asks the other replicas, as *witnesses*. A witness that reaches the origin finds the answer
out. One that has lost it, too, says so, and only then are the elements put back.
"""

from typing import Any

FIRST_ASK_MS = 1000                  # the end of nearly every pop has come by then
ASK_AGAIN_MS = 250


def whom_to_ask(roster: Any, key: bytes, origin: int) -> list[int]:
    """Return the origin if it can be reached, and otherwise the witnesses for a stored key that can."""
    if origin == roster.me or roster.is_alive(origin):
        return [origin]
    return [member for member in roster.plan_for(key).replicas
            if member != roster.me and roster.is_alive(member)]
