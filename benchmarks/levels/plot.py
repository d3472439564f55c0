"""The trade as an SVG: a row for each choice, with bars for what it costs and words for what it survives.

Each network is a panel with scales of its own, since the delay would dwarf the latencies on loopback.
Reads and writes of a panel share a scale, and that of stale reads always ends at 100 %. Every bar begins
at zero and carries its figure.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple
from xml.sax.saxutils import escape

from benchmarks.levels.outage import Availability
from benchmarks.levels.table import figure, latency_text, staleness_text
from benchmarks.levels.trade import Network, Outcome

WIDTH, MARGIN, TOP, PANEL_HEAD, ROW, GAP = 1040, 16, 44, 58, 26, 14
BAR_WIDTH, BAR_HEIGHT = 90, 14
READ_X, WRITE_X, RATE_X, STALE_X, DOWN_X = 84, 256, 428, 572, (770, 905)
HEADINGS = ((MARGIN, "R/W", ""), (READ_X, "read latency", "ms, p50 (dark) and p99"),
            (WRITE_X, "write latency", "ms, p50 (dark) and p99"),
            (RATE_X, "throughput", "thousands a second"),
            (STALE_X, "stale reads", "right after a write"),
            (DOWN_X[0], "one node down", "what works"), (DOWN_X[1], "two nodes down", "what works"))
BLUE, PALE_BLUE, GREEN, AMBER, RED, GREY = "#1f5fa8", "#bcd3ec", "#1d7a46", "#a86400", "#c00", "#666"


class Scales(NamedTuple):
    """The values that fill a bar."""

    latency_ms: float
    rate: float


def plot(networks: Sequence[Network]) -> str:
    lines = [text(MARGIN, 26, "What each level costs and gives, on three nodes", style='font-size="16"')]
    top = TOP
    for network in networks:
        lines += panel(network, top)
        top += PANEL_HEAD + ROW * len(network.outcomes) + GAP
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{top}" '
        f'viewBox="0 0 {WIDTH} {top}" font-family="sans-serif" font-size="12">',
        '<rect width="100%" height="100%" fill="white"/>', *lines, "</svg>", ""])


def panel(network: Network, top: int) -> Iterator[str]:
    turns = [outcome.summary for outcome in network.outcomes]
    scales = Scales(max(latency.p99_ms for turn in turns for latency in (turn.read, turn.write)),
                    max(turn.rate for turn in turns))
    yield text(MARGIN, top + 14, f"Between the nodes: {network.name}", style='font-weight="bold"')
    for x, name, unit in HEADINGS:
        yield text(x, top + 35, name)
        yield text(x, top + 50, unit, GREY, 'font-size="11"')
    for place, outcome in enumerate(network.outcomes):
        yield from row(outcome, scales, top + PANEL_HEAD + place * ROW)


def row(outcome: Outcome, scales: Scales, top: int) -> Iterator[str]:
    turn = outcome.summary
    baseline = top + ROW // 2 + 4
    yield f'<line x1="{MARGIN}" x2="{WIDTH - MARGIN}" y1="{top}" y2="{top}" stroke="#ddd"/>'
    yield text(MARGIN, baseline, outcome.choice.name, style='font-weight="bold"')
    for x, latency in (READ_X, turn.read), (WRITE_X, turn.write):
        yield from bar(x, top, latency.p99_ms / scales.latency_ms, PALE_BLUE, latency_text(latency))
        yield from bar(x, top, latency.p50_ms / scales.latency_ms, BLUE)
    yield from bar(RATE_X, top, turn.rate / scales.rate, GREEN, figure(turn.rate / 1000))
    yield from bar(STALE_X, top, turn.staleness.percent / 100, RED, staleness_text(turn.staleness))
    for x, availability in zip(DOWN_X, outcome.availability):
        yield text(x, baseline, str(availability), color_of(availability))


def bar(x: int, top: int, share: float, color: str, label: str = "") -> Iterator[str]:
    width = BAR_WIDTH * share
    y = top + (ROW - BAR_HEIGHT) // 2
    yield f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{BAR_HEIGHT}" fill="{color}"/>'
    if label:
        yield text(x + width + (5 if width else 0), top + ROW // 2 + 4, label)


def color_of(availability: Availability) -> str:
    if availability.reads == availability.writes == availability.attempts:
        return GREEN
    return AMBER if availability.reads or availability.writes else RED


def text(x: float, y: int, words: str, color: str = "black", style: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y}" fill="{color}" {style}>{escape(words)}</text>'
