"""Waiting until the other members can do without one node, for a stop that somebody else has scheduled.

The rule is that of `cluster restart` (restart.py), as another member sees the cluster. The troubles of the
node itself do not count, since they are no reason to keep it running.

Unlike a rolling restart, several nodes may wait at once, and would all stop when the last absent one returns.
So a node first announces its stop (KV.TOPOLOGY STOPPING), and then looks again. Of two that do so, at least
one sees the other's announcement. It withdraws its own, and tries again after a random pause. An announcement
ends with its process, and from then on the others wait for that node as for any that is down.
"""

import contextlib
import random
import time
from collections.abc import Callable, Iterator, Mapping

from resp_kv.cli.asking import Connection, LoginRefused, MissingRight, NoAnswer
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import say
from resp_kv.cli.running.restart import hindrance
from resp_kv.cli.running.status import ASK_S, Sight, info_of, is_joining, look

PAUSE_S = 0.5, 1.5
SILENT_LOOKS_MAX = 3           # one may fall into a long command


def wait_for_turn(at: str, password: str, wait_s: float, do_all_stop: Callable[[], bool]) -> None:
    """Return when the node may be stopped, or the entire cluster is shut down. Raises Failure after `wait_s`,
    or if the node refuses this user."""
    end_s, said, silent_looks = time.monotonic() + wait_s, "", 0
    while True:
        try:
            why = take_turn(at, password)
            silent_looks = 0
        except (LoginRefused, MissingRight) as failure:
            raise Failure(f"the node stops without waiting for the others, since {failure}") from None
        except Failure as failure:
            why = str(failure)
            silent_looks += isinstance(failure, NoAnswer)
        if silent_looks >= SILENT_LOOKS_MAX:
            say(f"the node serves nobody, and stops now: {why}")
            return
        if not why or do_all_stop():
            return
        if time.monotonic() >= end_s:
            raise Failure(f"the node stops after waiting {wait_s:g} s, although {why}")
        if why != said:
            say(f"waiting: {why}")
            said = why
        time.sleep(random.uniform(*PAUSE_S))


def take_turn(at: str, password: str) -> str:
    """Return why the node must keep running, or "" if it may stop. Raises Failure if it cannot be asked."""
    with Connection(at, password, ASK_S) as node:
        own = info_of(node)
        if not is_replica(own):
            return ""
        others = [member["address"] for member in node.ask("KV.TOPOLOGY", "STATUS")["members"]
                  if member["id"] != own["node_id"]]
        if not others:
            return ""
        why = hindrance_among(others, password)
        if not why:
            node.ask("KV.TOPOLOGY", "STOPPING", "YES")
            why = hindrance_among(others, password)
        if why:
            with contextlib.suppress(NoAnswer):            # the node may have closed an idle connection
                node.ask("KV.TOPOLOGY", "STOPPING", "NO")
        return why


def is_replica(info: Mapping[str, str]) -> bool:
    """Return whether this is the INFO of a member that other nodes can rely on."""
    return "cluster_version" in info and not (
        is_joining(info) or info.get("broken_invariant") or info.get("disk_fault"))


def hindrance_among(others: list[str], password: str) -> str:
    try:
        sight = only(others, look(others[0], password))
    except Failure as failure:
        return str(failure)
    return hindrance(sight) or next(shortcomings(sight), "")


def only(others: list[str], sight: Sight) -> Sight:
    """Return the sight without the node that stops. The hints that it keeps for others still count."""
    return sight._replace(
        members={address: row for address, row in sight.members.items() if address in others},
        told={address: info for address, info in sight.told.items() if address in others},
        failures={address: failure for address, failure in sight.failures.items() if address in others},
        hints=[(keeper, row) for keeper, row in sight.hints if row["address"] in others])


def shortcomings(sight: Sight) -> Iterator[str]:
    """Yield why members that answer clients cannot take over. No tool has waited for them to come back."""
    if sight.single_copy:
        yield "some partitions have only one complete copy"
    for address, info in sight.told.items():
        if (state := sight.members[address]["state"]) != "up":
            yield f"{address} is {state} for the other nodes"
        elif info.get("broken_invariant") or info["refused"]:
            yield f"{address} takes no writes"
        elif info.get("clock_agreed") == "0" or int(info.get("partitions_behind", 0)):
            yield f"{address} is catching up"
        elif info.get("stop_announced") == "1":
            yield f"{address} stops first"
