"""The result of a failover, for the cases leader and sentinel: how long a client got no write through, and
what else it has noticed."""

from collections.abc import Iterable
from itertools import pairwise
from statistics import median
from typing import Any, NamedTuple, TypedDict

HEADING = ("| store | client | fault | pause s, median | longest | lost | closed | errors | ran twice |\n"
           "| --- | --- | --- |" + " ---: |" * 6)
HARMS = {"closed": "connections closed", "errors": "errors", "repeated": "commands ran twice"}


class Round(NamedTuple):
    pause_s: float                     # infinite if the client never came back
    lost: int                          # acknowledged writes that were not found afterwards
    harms: dict[str, int]              # by the names of HARMS; empty for a client that does not count them


class Failover(TypedDict):
    store: str
    client: str
    fault: str
    pauses_s: list[float]              # one for each round
    goal_s: float | None
    lost: int                          # in all rounds together, like `harms`
    harms: dict[str, int]
    is_at_victim: bool                 # the client's own node has failed, so it cannot be spared the harms


def longest_pause(acknowledged_s: Iterable[float], fault_s: float) -> float:
    """Return the longest time after the fault in which no write was acknowledged."""
    times = [fault_s, *sorted(time_s for time_s in acknowledged_s if time_s > fault_s)]
    return max([later - earlier for earlier, later in pairwise(times)], default=float("inf"))


def round_of(counters: Any, fault_s: float, are_back: bool) -> Round:
    """Return what the Counters (tests/e2e/counters.py) have seen, with the pause of the slowest."""
    harm = counters.harm()
    pause_s = max(longest_pause(counter.acknowledged_s, fault_s) for counter in counters)
    return Round(pause_s if are_back else float("inf"), harm["lost"],
                 {"closed": harm["closed"], "errors": len(harm["errors"]), "repeated": harm["repeated"]})


def summed(rounds: list[Round], store: str, client: str, fault: str, goal_s: float | None,
           is_at_victim: bool) -> Failover:
    return Failover(store=store, client=client, fault=fault, goal_s=goal_s, is_at_victim=is_at_victim,
                    pauses_s=[one.pause_s for one in rounds], lost=sum(one.lost for one in rounds),
                    harms={name: sum(one.harms[name] for one in rounds) for name in rounds[0].harms})


def line(row: Failover) -> str:
    """Return a row of the Markdown table that HEADING begins."""
    cells = [row["store"], row["client"], row["fault"], f"{median(row['pauses_s']):.2f}",
             f"{max(row['pauses_s']):.2f}", row["lost"], *(row["harms"].get(name, "") for name in HARMS)]
    return f"| {' | '.join(map(str, cells))} |"


def missed_goals(row: Failover) -> list[str]:
    """Return what is not as wanted, in words. A row without a goal is a peer's."""
    if row["goal_s"] is None:
        return []
    about, most_s = f"{row['client']} after a {row['fault']}", max(row["pauses_s"])
    missed = [f"{count} {HARMS[name]}" for name, count in row["harms"].items()
              if count and not row["is_at_victim"]]
    if most_s > row["goal_s"]:
        missed.append(f"back after {most_s:.2f} s, not within {row['goal_s']} s")
    if row["lost"]:
        missed.append(f"{row['lost']} acknowledged writes lost")
    return [f"{about}: {text}" for text in missed]
