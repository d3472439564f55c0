"""`resp-kv reclaim`: free the dead data of all nodes now, and say what has to stay.

The nodes do the work (KV.RECLAIM), so it goes on if this program ends. A node that fails is reported, and
the others are still awaited.
"""

import json
import sys
import time
from typing import Any

from rich.filesize import decimal as size

from resp_kv.cli.asking import Connection, NoAnswer
from resp_kv.cli.failure import Failure, complain
from resp_kv.cli.output import escape, say
from resp_kv.cli.running.dead_data import SHOWN_BYTES_MIN, dead_data_in
from resp_kv.cli.running.repair import reached_nodes
from resp_kv.cli.running.status import ASK_S, ATTENTION, look

LOOK_S = 0.25
LINE_S = 2.0                       # between two lines about one stage of a node
SILENCES_MAX = 3                   # questions in a row that a node may leave unanswered
INTERRUPTED = 130
ENDINGS = {"idle": "it has restarted", "stopped": "it was stopped"}


def reclaim(at: str, password: str, stops: bool, as_json: bool) -> int:
    """Return the exit code. Raises Failure."""
    sight = look(at, password)
    problems, runs = sight.left_out("reached"), []
    try:
        for address in reached_nodes(sight):
            try:
                runs.append(Run(address, password, "STOP" if stops else "START"))
            except Failure as failure:
                problems.append(f"{address} was left out: {failure}")
        if not runs:
            raise Failure("\n".join(problems))
        watch(runs, is_quiet=as_json)
    except KeyboardInterrupt:
        complain(f"the nodes go on reclaiming. To end that: {sight.adviser.command('reclaim --stop')}",
                 as_json)
        return INTERRUPTED
    problems += [f"{run.address} has not finished: {why}" for run in runs if (why := run.obstacle(stops))]
    report(runs, problems, as_json)
    return ATTENTION if problems else 0


class Run:
    """The work of one node. Raises Failure if it does not accept the `action`."""

    def __init__(self, address: str, password: str, action: str) -> None:
        self.address, self.password = address, password
        self.first = self.last = self.ask(action)
        self.failure, self.silences = "", 0
        self.shown, self.shown_s = ("", 0), 0.0

    @property
    def is_running(self) -> bool:
        return bool(self.last["running"]) and not self.failure

    @property
    def freed_bytes(self) -> int:
        return max(0, int(self.last["freed_bytes"] - self.first["freed_bytes"]))

    def ask(self, *words: str) -> Any:
        with Connection(self.address, self.password, ASK_S) as node:
            return node.ask("KV.RECLAIM", *words)

    def update(self) -> None:
        try:
            self.last = self.ask()
            self.silences = 0
        except Failure as failure:
            self.silences += 1
            if not isinstance(failure, NoAnswer) or self.silences > SILENCES_MAX:
                self.failure = str(failure)

    def obstacle(self, stops: bool) -> str:
        return self.failure or self.last["error"] or ("" if stops else ENDINGS.get(self.last["stage"], ""))

    def show_progress(self) -> None:
        stage, done, total = self.last["stage"], self.last["done"], self.last["total"]
        if stage == self.shown[0] and (done == self.shown[1] or time.monotonic() < self.shown_s + LINE_S):
            return
        self.shown, self.shown_s = (stage, done), time.monotonic()
        amount = f"{done} of {total} partitions" if stage == "repairing" else f"{size(done)} of {size(total)}"
        say(escape(f"{self.address}: {stage}{f', {amount}' if total else ''}"), file=sys.stderr)


def watch(runs: list[Run], is_quiet: bool) -> None:
    while running := [run for run in runs if run.is_running]:
        for run in () if is_quiet else running:
            run.show_progress()
        time.sleep(LOOK_S)
        for run in running:
            run.update()


def report(runs: list[Run], problems: list[str], as_json: bool) -> None:
    answering = [run for run in runs if not run.failure]
    freed = {run.address: run.freed_bytes for run in answering}
    left = dead_data_in({run.address: run.last for run in answering})
    if as_json:
        print(json.dumps({"freed_bytes": sum(freed.values()), "freed_by_node": freed, "dead_data": left,
                          "attention": problems}))
        return
    say(f"freed {size(sum(freed.values()))} on {len(freed)} node{'s' * (len(freed) != 1)}")
    for holder in left["holders"]:
        say(escape(holder["advice"]))
    if not left["holders"] and not problems:
        say("no dead data is held")
    if left["reclaimable_bytes"] >= SHOWN_BYTES_MIN:
        say(f"about {size(left['reclaimable_bytes'])} can still go. A run leaves what dies meanwhile, and "
            "tables with less than 1% of dead data")
    for problem in problems:
        say(f"! {escape(problem)}")
