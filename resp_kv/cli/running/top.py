"""`resp-kv top`: what a cluster does just now: its nodes, its most expensive commands and its hottest keys.

Servers count since they started; the difference of two looks is what happened in between.
"""

import json
import time
from typing import NamedTuple

from resp_kv.cli.output import print_table, say
from resp_kv.cli.running.hot_keys import ask_hot_keys, show_hot_keys
from resp_kv.cli.running.status import SECTIONS, look, row_of, show, verdict
from resp_kv.resp.info import pairs_in

EVERY_S = 1.0
COMMANDS_SHOWN = 15
ASKED = (*SECTIONS, "commandstats")
COUNTED = "cmdstat_"
COLUMNS = ("command", "calls/s", "us/call", "of a core", "failed/s")


class Counts(NamedTuple):
    """Of one command, on all nodes."""

    calls: int = 0
    usec: int = 0
    failed: int = 0

    def plus(self, other, sign=1):
        return Counts(*[own + sign * more for own, more in zip(self, other, strict=True)])


def top(at, password, as_json):
    """Until Ctrl-C; with `as_json` one second. Raises Failure."""
    before, since = counts(look(at, password, ASKED).told), time.monotonic()
    while True:
        hot = ask_hot_keys(at, password)           # the first answer takes a second
        time.sleep(max(0.0, since + EVERY_S - time.monotonic()))
        sight = look(at, password, ASKED)
        now, until = counts(sight.told), time.monotonic()
        busy = rates(before, now, until - since)
        before, since = now, until
        if as_json:
            nodes = [row_of(sight, address) for address in sight.members]
            print(json.dumps({"nodes": nodes, "commands": busy, "hot": hot}))
            return
        show(sight, verdict(sight), clear=True)
        show_commands(busy[:COMMANDS_SHOWN])
        if len(busy) > COMMANDS_SHOWN:
            say(f"These are the {COMMANDS_SHOWN} most expensive of {len(busy)} commands. --json lists all.")
        show_hot_keys(hot)


def counts(told):
    """{node: {command: Counts}}, from what each node has told."""
    return {address: {name.removeprefix(COUNTED): counts_in(line) for name, line in info.items()
                      if name.startswith(COUNTED)} for address, info in told.items()}


def counts_in(line):
    fields = pairs_in(line)
    return Counts(int(fields["calls"]), int(fields["usec"]), int(fields["failed_calls"]))


def rates(before, now, seconds):
    """A row for each command that was called in between, the dearest first. A node that is new, or has
    started again, counts from the next look on."""
    total = {}
    for address, commands in now.items():
        earlier = before.get(address)
        if earlier is None or any(commands.get(name, Counts()).calls < old.calls
                                   for name, old in earlier.items()):
            continue
        for name, found in commands.items():
            done = found.plus(earlier.get(name, Counts()), -1)
            total[name] = total.get(name, Counts()).plus(done)
    dearest = sorted(total.items(), key=lambda pair: -pair[1].usec)
    return [{
        "command": name, "calls_a_second": round(done.calls / seconds),
        "usec_a_call": round(done.usec / done.calls, 1),
        "share_of_a_core": round(done.usec / seconds / 1e6, 3),
        "failed_a_second": round(done.failed / seconds),
    } for name, done in dearest if done.calls]


def show_commands(busy):
    print_table(COLUMNS, [
        (row["command"], f"{row['calls_a_second']:,}", f"{row['usec_a_call']:,}",
         f"{row['share_of_a_core']:.1%}", f"{row['failed_a_second']:,}") for row in busy], right=COLUMNS[1:])
