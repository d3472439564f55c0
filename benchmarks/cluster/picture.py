"""CPU ratios to Redis as an SVG: panels of bars side by side, on one linear scale that begins at zero."""

from collections.abc import Iterator
from html import escape
from typing import NamedTuple

COLORS = {"resp-kv": "#2a6fb0", "Kvrocks": "#c9731f"}
TITLE = "CPU for one command on three nodes, as a multiple of Redis's. Shorter is better."
LEFT, TOP, PANEL_WIDTH, LONGEST_BAR = 120, 84, 190, 145
BAR_HEIGHT, LOAD_GAP = 13, 9


class Panel(NamedTuple):
    title: str
    loads: dict[str, dict[str, float]]         # load -> store -> ratio; all panels have the same loads


def picture(panels: list[Panel]) -> str:
    bars = [bar for panel in panels for ratios in panel.loads.values() for bar in ratios.items()]
    stores = [store for store in COLORS if store in dict(bars)]
    unit = LONGEST_BAR / max(1.0, *(ratio for _, ratio in bars))
    step = len(stores) * BAR_HEIGHT + LOAD_GAP
    bottom = TOP + len(panels[0].loads) * step
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{LEFT + len(panels) * PANEL_WIDTH}" '
             f'height="{bottom + 8}" font-family="sans-serif" font-size="12">',
             '<rect width="100%" height="100%" fill="white"/>',
             text(12, 22, TITLE, 'font-size="15"'), *legend(stores)]
    for number, load in enumerate(panels[0].loads):
        middle = TOP + number * step + (step - LOAD_GAP) / 2
        lines.append(text(LEFT - 8, middle + 4, load, 'text-anchor="end"'))
    for column, panel in enumerate(panels):
        left = LEFT + column * PANEL_WIDTH
        lines.append(text(left, TOP - 12, panel.title, 'font-weight="bold" font-size="11"'))
        lines.append(redis_line(left + unit, TOP - 5, bottom))
        for number, ratios in enumerate(panel.loads.values()):
            for store, ratio in ratios.items():
                top = TOP + number * step + stores.index(store) * BAR_HEIGHT
                lines.append(bar(left, top, ratio * unit, store))
                end = left + max(ratio, 1) * unit          # the figure stays clear of Redis's line
                lines.append(text(end + 4, top + 10, f"{ratio:.1f}", 'font-size="11"'))
    return "\n".join([*lines, "</svg>\n"])


def legend(stores: list[str]) -> Iterator[str]:
    for number, store in enumerate(stores):
        yield bar(12 + 90 * number, 35, BAR_HEIGHT, store)
        yield text(30 + 90 * number, 45, store)
    left = 16 + 90 * len(stores)
    yield redis_line(left, 33, 49)
    yield text(left + 8, 45, "Redis with two replicas = 1")


def bar(left: float, top: float, width: float, store: str) -> str:
    size = f'width="{width:.1f}" height="{BAR_HEIGHT - 1}"'
    return f'<rect x="{left}" y="{top}" {size} fill="{COLORS[store]}"/>'


def redis_line(x: float, top: float, bottom: float) -> str:
    return f'<line x1="{x:.1f}" x2="{x:.1f}" y1="{top}" y2="{bottom}" stroke="#333" stroke-dasharray="4 3"/>'


def text(x: float, y: float, content: str, style: str = 'fill="black"') -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" {style}>{escape(content, quote=False)}</text>'
