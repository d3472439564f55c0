"""How many nodes a data centre shall have: a pure function of a policy, what was seen, and the time.

The idea is that of two marks in a tide. Load is counted in nodes: 2.4 is what keeps 2.4 of them fully busy,
whatever their number was.

    load  ^        .--.                   the lowest of the last minute says what is needed at least:
          |  .--. /    \\                  the cluster grows to that, quickly, by at most half
          | /    '      '--.
          |/                '------       the highest of the last quarter of an hour says what may come back:
          +-----------------------> time  only if that fits with one node less, one goes

So a peak of seconds starts no node, and a pause at noon stops none. Nothing is done while the last change is
still on its way: its moves cost CPU themselves, and whoever answers that with more nodes never ends. An
autoscaler that is started again knows nothing of before, and watches as long as any other before it acts.
"""

import math
from dataclasses import dataclass, field
from typing import NamedTuple

GAPS_MAX = 12                # rounds without a sight, after which what was seen before counts no more
RESOURCES = ("CPU", "operations", "disk")


class Decision(NamedTuple):
    """`wanted` is `nodes` where nothing is to be done. `why` is a whole sentence."""

    dc: str
    nodes: int
    wanted: int
    why: str

    @property
    def acts(self):
        return self.wanted != self.nodes


@dataclass(frozen=True, slots=True)
class Past:
    """`seen`: data centre -> [(second, load by resource in nodes of weight 1)]. `changing_s`: when something
    was last on its way; None since this autoscaler began."""

    seen: dict[str, tuple] = field(default_factory=dict)
    changing_s: float | None = None


def decide(policy, past, sight, now_s):
    """([Decision of each data centre], the Past for the next call). At most one of them acts."""
    past = Past({dc: _remembered(policy, past.seen.get(dc, ()), sight.of(dc), now_s) for dc in sight.dcs},
                now_s if _on_its_way(sight) else past.changing_s)
    decisions = []
    for dc in sight.dcs:
        decision = _decide(policy, past, sight, dc, now_s)
        if any(other.acts for other in decisions) and decision.acts:
            decision = _stays(dc, decision.nodes, "another data centre changes first")
        decisions.append(decision)
    if any(decision.acts for decision in decisions):
        past = Past(past.seen, now_s)
    return decisions, past


def _remembered(policy, seen, loads, now_s):
    """With this round, and without what no rule looks back to."""
    if seen and now_s - seen[-1][0] > GAPS_MAX * policy.every_seconds:
        seen = ()
    back_s = now_s - max(policy.grow.after_seconds, policy.shrink.after_seconds)
    used = tuple([sum([(part or 0.0) * load.weight for load, part in zip(loads, parts)])
                  for parts in zip(*[load[2:] for load in loads])]) or (0.0,) * len(RESOURCES)
    first = next((at for at, (second, _) in enumerate(seen) if second > back_s), len(seen))
    return (*seen[max(0, first - 1):], (now_s, used))       # one before: it shows that the window is full


def _on_its_way(sight):
    return sight.moving or any(_not_shown(sight, dc) for dc in sight.dcs)


def _not_shown(sight, dc):
    return sight.asked_for.get(dc, len(sight.of(dc))) != len(sight.of(dc))


def _decide(policy, past, sight, dc, now_s):
    loads, bounds = sight.of(dc), policy.bounds(dc)
    nodes = len(loads)
    least = max(bounds.least, sight.copies_in(dc))
    needed, why = _growing(policy, past.seen[dc], loads, now_s)
    if nodes < least:
        wanted, why = least, f"{least} are the least"
    elif nodes > max(least, bounds.most):
        wanted, why = nodes - 1, f"{bounds.most} are the most"
    elif needed > nodes:
        wanted, why = _held_back(policy, nodes, needed, max(bounds.most, nodes), why)
    elif nodes > least:
        wanted, why = _shrinking(policy, past.seen[dc], loads, now_s)
    else:
        wanted, why = nodes, ""
    if wanted == nodes:
        unseen = f"; {', '.join(sight.down)} is down" if sight.down else ""
        return _stays(dc, nodes, (why or f"load is {_shown(past.seen[dc][-1][1], loads)}") + unseen)
    step = f"from {nodes} to {wanted} nodes: {why}"
    hindrance = _hindrance(policy, past, sight, dc, now_s, wanted > nodes, "disk" in why)
    if hindrance:
        return _stays(dc, nodes, f"{hindrance}; then it goes {step}")
    return Decision(dc, nodes, wanted, f"{dc} {'grows' if wanted > nodes else 'shrinks'} {step}")


def _stays(dc, nodes, why):
    return Decision(dc, nodes, nodes, f"{dc} stays at {nodes} nodes: {why}")


# -- the two marks --------------------------------------------------------------------------------

def _marks(seen, after_s, now_s, pick):
    """The lowest or highest load of each resource in that time; None if nobody has watched for so long."""
    if seen[0][0] > now_s - after_s:
        return None
    return [pick(loads) for loads in zip(*[used for second, used in seen if second >= now_s - after_s])]


def _growing(policy, seen, loads, now_s):
    """(nodes that are needed at least, why)."""
    lowest = _marks(seen, policy.grow.after_seconds, now_s, min)
    if lowest is None or not loads:
        return 0, ""
    room = sum([load.weight for load in loads])
    aims = (policy.aim.cpu_percent, policy.aim.operations_percent, policy.aim.disk_percent)
    # A new node is taken to be like the others. Rounding: 3 nodes at exactly 60 % are no reason for a fourth.
    wanted = [math.ceil(used * 100 / aim * len(loads) / room - 1e-9) for used, aim in zip(lowest, aims)]
    most = max(range(len(RESOURCES)), key=wanted.__getitem__)
    return wanted[most], (f"{RESOURCES[most]} took {100 * lowest[most] / room:.0f} % or more of the capacity "
                          f"for {policy.grow.after_seconds:g} s, and {aims[most]:g} % is the aim")


def _held_back(policy, nodes, wanted, most, why):
    step = max(1, int(nodes * policy.grow.at_most_percent / 100))
    if nodes == most:
        return nodes, f"{why}, but {most} are the most"
    if wanted > nodes + step:
        why += f" ({wanted} would do; at most {policy.grow.at_most_percent:g} % are added at once)"
    return min(wanted, nodes + step, most), why


def _shrinking(policy, seen, loads, now_s):
    highest = _marks(seen, policy.shrink.after_seconds, now_s, max)
    if highest is None:
        return len(loads), ""
    room = sum([load.weight for load in loads]) * (len(loads) - 1) / len(loads)
    fullest = max(highest) / room
    if fullest * 100 >= policy.shrink.below_percent:
        return len(loads), ""
    return len(loads) - 1, (
        f"with one less, load would have stayed at {int(100 * fullest)} % of the capacity for "
        f"{policy.shrink.after_seconds:g} s, and below {policy.shrink.below_percent:g} % that one may go")


def _shown(used, loads):
    room = sum([load.weight for load in loads]) or 1.0
    known = [any(part is not None for part in parts) for parts in zip(*[load[2:] for load in loads])]
    return ", ".join([f"{name} {100 * each / room:.0f} %"
                      for name, each, is_known in zip(RESOURCES, used, known) if is_known])


# -- what must be over first ----------------------------------------------------------------------

def _hindrance(policy, past, sight, dc, now_s, grows, for_disk):
    """Why not now, or "". A disk that fills up does not wait for proofs: they need space themselves."""
    missing = [address for address in sight.down if address not in sight.left]
    if missing:
        return f"{', '.join(missing)} is down, and must come back, be replaced or be removed first"
    if sight.left:
        return (f"{', '.join(sight.left)} was leaving, has handed over its data and is down: it is forgotten "
                "after a quarter of an hour, or at once with KV.REMOVE")
    if sight.moving:
        return f"{sight.moving} partitions are moving"
    for each in sight.dcs:
        if _not_shown(sight, each):
            return (f"{sight.asked_for[each]} nodes were asked for in {each}, and {len(sight.of(each))} are "
                    "members yet")
    if sight.unproved and not (grows and for_disk):
        return f"{sight.unproved} copies of partitions are not compared with the others yet"
    pause_s = policy.grow.pause_seconds if grows else policy.shrink.pause_seconds
    if past.changing_s is not None and now_s - past.changing_s < pause_s:
        return f"the last change is {now_s - past.changing_s:.0f} s old, and {pause_s:g} s must pass first"
    return ""
