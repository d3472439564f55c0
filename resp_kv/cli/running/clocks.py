"""What `status` and `doctor` say about system clocks that differ from the cluster's time.

The remedy depends on whether most nodes share the offset, so all nodes are judged together. Decision 0008 has
the rules.
"""

from collections.abc import Iterator, Mapping

from humanize import naturaldelta

Told = Mapping[str, Mapping[str, str]]

NEAR_MS = 500                  # the default of max-clock-drift, for a node that does not report its own
HEALING = "`resp-kv clock DIR --heal` (docs/troubleshoot.md#a-clock-is-wrong)"


def complaints_about_clocks(members: Mapping[str, Mapping[str, object]], told: Told) -> Iterator[str]:
    """Yield a sentence for each problem. By address, `members` has the rows of KV.TOPOLOGY STATUS, and `told`
    the INFO of the nodes that answer."""
    member_count = sum(member.get("standing") != "dead" for member in members.values())
    leads_ms = {address: lead_ms for address, info in told.items()
                if (lead_ms := -int(info.get("clock_correction_ms", 0)))}
    sharers = largest_group(leads_ms, told)
    if 2 * len(sharers) > member_count:
        yield about_shared_step({address: told[address] for address in sharers}, leads_ms[sharers[0]],
                                member_count)
        leads_ms = {address: lead_ms for address, lead_ms in leads_ms.items() if address not in sharers}
    for address, lead_ms in leads_ms.items():
        yield (f"{address} has a system clock that is {lead_ms} ms off: check chrony or ntpd. It is "
               f"{offset(lead_ms)} the cluster's time, which the node goes by")
    for address, info in told.items():
        yield from complaints_about_time(address, info, member_count)


def largest_group(leads_ms: Mapping[str, int], told: Told) -> list[str]:
    """Return the most nodes whose system clocks are off by the same amount."""
    groups = [[other for other, other_ms in leads_ms.items()
               if abs(other_ms - lead_ms) <= drift_ms_of(told[address]) and other_ms * lead_ms > 0]
              for address, lead_ms in leads_ms.items()]
    return max(groups, key=len, default=[])


def about_shared_step(sharers: Told, lead_ms: int, member_count: int) -> str:
    from cluster.members.clock_jumps import STEADY_MS

    subject = "clocks of {} are" if len(sharers) > 1 else "clock of {} is"
    fact = f"the system {subject.format(', '.join(sharers))} {offset(lead_ms)} the cluster's time"
    if lead_ms < 0:
        return (f"{fact}, which follows a step back only from cluster version 6. If those clocks are wrong, "
                "correct them. If they are right, run `resp-kv cluster upgrade` before you restart nodes")
    steady_ms = [int(info["clock_steady_ms"]) for info in sharers.values()]
    left_ms = STEADY_MS - sorted(steady_ms, reverse=True)[member_count // 2]
    return (f"{fact}, which will follow in about {max(1, left_ms // 1000)} s, so that older TTLs lose as "
            "much. If that step was a mistake, set the time back now; if not, wait")


def complaints_about_time(address: str, info: Mapping[str, str], member_count: int) -> Iterator[str]:
    apart_ms = int(info.get("clock_apart_ms", 0))
    if info.get("clock_agreed") == "0" and abs(apart_ms) > drift_ms_of(info):
        yield (f"{address} takes no writes, because no majority agrees with it on the time. It is "
               f"{offset(-apart_ms)} another node: correct the wrong clock, and check chrony or ntpd")
    stamped_ms = int(info.get("clock_stamped_ahead_ms", 0))
    if stamped_ms > drift_ms_of(info) and member_count > 1:
        yield (f"{address} has made timestamps that are {offset(stamped_ms)} the cluster's time, so the "
               f"others refuse its writes: restart it. If writes to some keys still fail, run {HEALING}")


def drift_ms_of(info: Mapping[str, str]) -> int:
    return int(info.get("clock_drift_max_ms", NEAR_MS))


def offset(lead_ms: int) -> str:
    """Return words such as "7200000 ms (2 hours) ahead of"."""
    size_ms = abs(lead_ms)
    rounded = f" ({naturaldelta(size_ms // 1000)})" if size_ms >= 60_000 else ""
    return f"{size_ms} ms{rounded} {'ahead of' if lead_ms > 0 else 'behind'}"
