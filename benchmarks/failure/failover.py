"""The result of a failover, for the cases leader and sentinel: how long a client got no write through."""

from collections.abc import Iterable
from itertools import pairwise
from statistics import median
from typing import TypedDict

HEADING = f"{'store':16}{'client':12}{'fault':7}{'median s':>9}{'most s':>8}{'goal s':>8}{'lost':>6}"


class Failover(TypedDict):
    store: str
    client: str
    fault: str
    pauses_s: list[float]              # one for each round; infinite if the client never came back
    goal_s: float | None
    lost: int                          # acknowledged writes that were not found afterwards


def longest_pause(acknowledged_s: Iterable[float], fault_s: float) -> float:
    """Return the longest time after the fault in which no write was acknowledged."""
    times = [fault_s, *sorted(time_s for time_s in acknowledged_s if time_s > fault_s)]
    return max([later - earlier for earlier, later in pairwise(times)], default=float("inf"))


def line(row: Failover) -> str:
    return (f"{row['store']:16}{row['client']:12}{row['fault']:7}{median(row['pauses_s']):9.2f}"
            f"{max(row['pauses_s']):8.2f}{row['goal_s'] or '':>8}{row['lost']:6}")


def missed_goals(row: Failover) -> list[str]:
    """Return what is not as wanted, in words. A row without a goal is a peer's."""
    if row["goal_s"] is None:
        return []
    about, most_s = f"{row['client']} after a {row['fault']}", max(row["pauses_s"])
    return ([f"{about}: back after {most_s:.2f} s, not within {row['goal_s']} s"] * (most_s > row["goal_s"])
            + [f"{about}: {row['lost']} acknowledged writes lost"] * (row["lost"] > 0))
