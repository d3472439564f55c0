"""The hottest keys and partitions of all nodes, for `resp-kv top`."""

from typing import Any

from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.key_text import as_text
from resp_kv.cli.output import print_table, say

ROWS_SHOWN = 5
KEY_LETTERS_MAX = 60
ANSWER_S = 10.0
FIGURES = ("database", "partition", "share", "calls/s", "of a core", "bytes/s")


def ask_hot_keys(at: str, password: str) -> dict[str, Any]:
    """Return the reply of HOTKEYS TOP with printable texts, or {"error": why there is none}."""
    try:
        with Connection(at, password, ANSWER_S) as node:
            return dict(as_text(node.ask("HOTKEYS", "TOP", "COUNT", ROWS_SHOWN, raw=True), dash="_"))
    except Failure as failure:
        return {"error": str(failure)}


def show_hot_keys(hot: dict[str, Any]) -> None:
    say()
    if "error" in hot:
        say(f"Hot keys are not shown: {hot['error']}")
        return
    rows = [(shortened(row["key"]), *cells_of(row)) for row in hot["keys"]]
    print_table(("hot key", *FIGURES, "nodes"), rows, right=FIGURES)
    if any(len(row["key"]) > KEY_LETTERS_MAX for row in hot["keys"]):
        say("Long keys are cut. --json has them in full.")
    say()
    print_table((*FIGURES, "nodes"), map(cells_of, hot["partitions"]), right=FIGURES)
    if hot["missing"]:
        say(f"The clients of {', '.join(hot['missing'])} are not counted: no answer.")


def shortened(key: str) -> str:
    return key if len(key) <= KEY_LETTERS_MAX else f"{key[:KEY_LETTERS_MAX]} ..."


def cells_of(row: dict[str, Any]) -> tuple[object, ...]:
    return (row["database"], row["partition"], f"{row['share']:.1%}", f"{row['calls_per_second']:,.1f}",
            f"{row['cpu_us_per_second'] / 1e6:.1%}", f"{row['net_bytes_per_second']:,.0f}",
            " ".join(row["nodes"]))
