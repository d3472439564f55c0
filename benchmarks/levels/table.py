"""The trade as a Markdown table."""

from collections.abc import Iterator, Sequence

from benchmarks.levels.probes import Latency, Staleness
from benchmarks.levels.trade import Network


def table(networks: Sequence[Network]) -> Iterator[str]:
    """Yield the lines of the table, and below it what the relay really did."""
    yield ("| between nodes | R/W | read, ms: p50/p99 | write, ms: p50/p99 | thousands a second "
           "| stale reads | works with one node down | with two down |")
    yield "| --- | --- | ---: | ---: | ---: | ---: | --- | --- |"
    for network in networks:
        for place, (choice, turn, availability) in enumerate(network.outcomes):
            cells = ["" if place else network.name, choice.name, latency_text(turn.read),
                     latency_text(turn.write), figure(turn.rate / 1000), staleness_text(turn.staleness),
                     *map(str, availability)]
            yield f"| {' | '.join(cells)} |"
    for delay in [network.delay for network in networks if network.delay]:
        yield ""
        yield (f"A relay adds {delay.wanted_ms / 2:g} ms in each direction between the nodes, and nothing "
               f"for clients. The measured round trip through it is {delay.round_trip_ms:.2f} ms, and it "
               f"uses {100 * delay.relay_cores:.0f} % of a core on average.")


def latency_text(latency: Latency) -> str:
    return f"{figure(latency.p50_ms)}/{figure(latency.p99_ms)}"


def staleness_text(staleness: Staleness) -> str:
    """Name the number of reads too, since it says how much a zero means."""
    return f"{figure(staleness.percent) + ' %' if staleness.stale else 0} of {staleness.reads:,}"


def figure(value: float) -> str:
    """Return two significant digits, or all that stand before the point."""
    return f"{value:,.0f}" if value >= 9.95 else f"{value:#.2g}"
