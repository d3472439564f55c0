"""`resp-kv cluster`: what KV.TOPOLOGY and its like tell and do, for people.

Every command asks one node of the cluster, whichever; --json prints what it answered. `recover` alone
works on the files of a node that is stopped.
"""

import contextlib
import json
import time
from collections import Counter
from pathlib import Path
from typing import Annotated, Any

import typer
from rich.filesize import decimal as size

from cluster.placement.copies import shown as shown_copies
from resp_kv.cli.address_options import member_name, one_address, repeated_address
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import above, console, escape, print_table, say
from resp_kv.cli.running import restart as restarts
from resp_kv.cli.running import upgrade as upgrades
from resp_kv.cli.running.advice import ASK_S, Adviser
from resp_kv.cli.running.transfers import ask_for_obstacles, ask_for_transfers

WATCH_S = 0.5
REPORT_S = 5.0                 # between two lines of progress where there is no terminal
STILL_LOOKS = 6                # at one epoch, after which all nodes are asked for the reason
COLUMNS = ("address", "dc", "server", "standing", "state", "weight", "votes", "partitions", "target")

app = typer.Typer(no_args_is_help=True, help="Show and change which nodes a running cluster has.")
At = Annotated[str, typer.Option("--at", metavar="HOST:PORT", callback=one_address,
                                 help="Any node of the cluster.")]
Member = Annotated[str, typer.Argument(callback=member_name)]
Password = Annotated[str, typer.Option("--password", envvar="REDISCLI_AUTH",
                                       help="Of the default user, or of $RESP_KV_USER.")]
Json = Annotated[bool, typer.Option("--json", help="Print the result as JSON.")]
Force = Annotated[bool, typer.Option("--force", help="Even if replicas or acknowledged writes may be lost.")]
Plan = Annotated[bool, typer.Option("--plan", help="Only show what would move.")]
Watch = Annotated[bool, typer.Option("--watch", help="Show the progress until all moves are done.")]
HERE = "127.0.0.1:6379"


@app.command()
def status(at: At = HERE, password: Password = "", as_json: Json = False, watch: Watch = False) -> None:
    """Show the members, their partitions, and moves in progress."""
    with Connection(at, password) as node:
        shown = node.ask("KV.TOPOLOGY", "STATUS")
        if as_json:
            _print_json(node, shown, password, watch)
            return
        _print_members(shown["members"], COLUMNS)
        if watch:
            shown = _watch(node, shown, at, password)
        _say_copies(shown)
        for transfer in ask_for_transfers(shown, password):
            say(escape(transfer.sentence))
        _say_what_moves(Adviser(at, password, shown))


@app.command()
def leave(node: str = typer.Argument("", metavar="[NODE]", callback=member_name), at: At = HERE,
          password: Password = "", force: Force = False, plan: Plan = False, as_json: Json = False,
          watch: Watch = False) -> None:
    """Decommission a node: it hands over its data and stops."""
    _change(at, password, plan, as_json, watch, "LEAVE", *([node] if node else ()),
            *(["FORCE"] if force else ()))


@app.command()
def remove(node: Member, at: At = HERE, password: Password = "", force: Force = False, plan: Plan = False,
           as_json: Json = False, watch: Watch = False) -> None:
    """Remove a dead node. The others rebuild its replicas."""
    _change(at, password, plan, as_json, watch, "REMOVE", node, *(["FORCE"] if force else ()))


@app.command()
def replace(dead: Member, new: Member, at: At = HERE, password: Password = "", plan: Plan = False,
            as_json: Json = False, watch: Watch = False) -> None:
    """Assign a dead node's partitions to a node that has just joined."""
    _change(at, password, plan, as_json, watch, "REPLACE", dead, new)


@app.command()
def weight(node: Member, weight: float, at: At = HERE, password: Password = "", plan: Plan = False,
           as_json: Json = False, watch: Watch = False) -> None:
    """Set the share of the data that a node holds."""
    _change(at, password, plan, as_json, watch, "WEIGHT", node, weight)


@app.command()
def replication(copies: str, at: At = HERE, password: Password = "", plan: Plan = False,
                as_json: Json = False, watch: Watch = False) -> None:
    """Set the number of copies of each key: 3, or dc1:3,dc2:2."""
    _change(at, password, plan, as_json, watch, "REPLICATION", copies)


@app.command()
def restart(at: At = HERE, password: Password = "", as_json: Json = False) -> None:
    """Restart the nodes one at a time, without downtime, to apply a new version or configuration."""
    restarts.restart(at, password, as_json)


@app.command()
def upgrade(at: At = HERE, password: Password = "", as_json: Json = False) -> None:
    """Raise the cluster version once all nodes run the new release. There is no way back afterwards."""
    upgrades.upgrade(at, password, as_json)


@app.command()
def abort(at: At = HERE, password: Password = "", as_json: Json = False) -> None:
    """Cancel the moves in progress. Those that are nearly done still finish."""
    with Connection(at, password) as node:
        node.ask("KV.TOPOLOGY", "ABORT")
        shown = node.ask("KV.TOPOLOGY", "STATUS")
    if as_json:
        print(json.dumps(shown))
    else:
        _say_what_moves(Adviser(at, password, shown))


@app.command()
def recover(
    directory: Annotated[Path, typer.Argument(help="The data directory of a node that is stopped.")],
    dead: Annotated[list[str], typer.Option("--dead", metavar="HOST:PORT", callback=repeated_address,
                                            help="A member that is gone for good; may be repeated.")],
    as_json: Json = False, password: Password = "",
) -> None:
    """Allow topology changes again after a majority of the voting nodes is lost.

    Acknowledged writes may be lost, and half a transaction may remain, if the survivors were behind.

    Only if the dead never come back: they would form a second cluster. Start the node afterwards.
    """
    from resp_kv.cli.running import recovery

    recovery.recover(directory, dead, password, as_json)


def _change(at, password, plan, as_json, watch, name, *words):
    with Connection(at, password) as node:
        try:
            planned = node.ask("KV.TOPOLOGY", "PLAN", name, *words)
            if not plan:
                node.ask(f"KV.{name}", *words)
            epoch = node.ask("KV.TOPOLOGY", "STATUS")["epoch"] if watch else 0
        except Failure as failure:
            raise Failure(Adviser(at, password).reworded(str(failure))) from None
        staying = at if plan or (as_json and not watch) else _staying(node, name, planned, password)
    if as_json:
        print(json.dumps(planned), flush=True)
    else:
        _print_members(planned["members"], ("address", "partitions", "target", "receives"))
        what = f"{planned['copies']} copies of partitions, about {size(planned['bytes'])},"
        advice = "" if watch else f"; see {Adviser(staying, password).command('cluster status --watch')}"
        say(f"{what} would move" if plan else f"{what} move now{advice}")
    if watch and not plan:
        _follow(staying, password, as_json, epoch)


def _follow(at, password, as_json, epoch):
    """Show the moves of a change until they are done. This node may not have heard of its epoch yet."""
    with Connection(at, password) as node:
        while (shown := node.ask("KV.TOPOLOGY", "STATUS"))["epoch"] < epoch:
            time.sleep(WATCH_S)
        if as_json:
            _print_json(node, shown, password, True)
        else:
            _say_what_moves(Adviser(at, password, _watch(node, shown, at, password)))


def _staying(node, name, planned, password):
    """Return the address of a node that can be watched until the end: one that leaves stops before."""
    if name != "LEAVE":
        return node.address
    staying = {member["address"] for member in planned["members"] if member["target"]}
    if node.address in staying:
        return node.address
    with contextlib.suppress(Failure):
        for member in node.ask("KV.TOPOLOGY", "STATUS")["members"]:
            if member["address"] in staying and member["state"] == "up":
                with contextlib.suppress(Failure), Connection(member["address"], password, ASK_S) as other:
                    return other.dialled
    return min(staying, default=node.address)


# -- tables and bars ------------------------------------------------------------------------------

def _print_members(members, columns):
    print_table(columns, [[_text(member.get(column, "")) for column in columns] for member in members],
                unwrapped=("address",))


def _print_json(node, shown, password, watch):
    """Print the status with its transfers. With `watch`, do so until all partitions are in place."""
    while True:
        transfers = [transfer._asdict() for transfer in ask_for_transfers(shown, password)]
        obstacles = shown["in-the-way"] + ask_for_obstacles(shown, password)
        print(json.dumps({**shown, "in-the-way": obstacles, "transfers": transfers}), flush=True)
        if not (watch and _left(shown)):
            return
        time.sleep(WATCH_S)
        shown = node.ask("KV.TOPOLOGY", "STATUS")


def _text(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)


def _left(shown):
    return shown["moving"] + shown["waiting"]


def _say_copies(shown):
    factor, copies = shown_copies(shown["replication"]), shown["copies"]
    shortage = shown.get("shortage")
    adviser = Adviser(topology=shown)
    if adviser.is_one_server():
        say(f"copies of each key: {copies}, because these nodes are the processes of one server")
        shortage = ""
    elif copies == shown["copies-wanted"]:
        is_on_one = adviser.only_machine() and adviser.has_several_copies()
        say(f"copies of each key: {factor}{', all on one machine' if is_on_one else ''}")
    else:
        say(f"copies of each key: {copies} (the replication factor is {factor})")
    if shown["copies-available"] != copies:
        say(f"! some keys have only {shown['copies-available']} available: a node is down or behind")
    for sentence in filter(None, [shortage, *shown.get("misplaced", ())]):
        say(f"! {escape(sentence)}")


def _say_what_moves(adviser):
    shown = adviser.topology
    if _left(shown):
        say(f"epoch {shown['epoch']}: {shown['moving']} partitions are moving, {shown['waiting']} queued")
    else:
        say(f"epoch {shown['epoch']}: all partitions are in place")
    for sentence in shown["in-the-way"]:
        say("\n".join(adviser.for_obstacle(sentence)))
    for sentence in ask_for_obstacles(shown, adviser.password):
        say(escape(sentence))
    for sentence in adviser.for_lost_majority():
        say(sentence)


def _watch(node, shown, at, password):
    """A bar, and a line for each transfer, until all partitions are in place; the status then."""
    from rich.live import Live
    from rich.progress import BarColumn, Progress, TextColumn

    total, said, report_s = _left(shown), [], time.monotonic() + WATCH_S
    looks = Counter()              # by epoch
    bar = Progress(TextColumn("{task.completed:.0f} of {task.total:.0f} partitions"), BarColumn(),
                   console=console())
    task = bar.add_task("", total=total)
    with Live(bar, console=bar.console) as live:
        while _left(shown):
            time.sleep(WATCH_S)
            shown = node.ask("KV.TOPOLOGY", "STATUS")
            total = max(total, _left(shown))
            bar.update(task, total=total, completed=total - _left(shown))
            lines = [transfer.sentence for transfer in ask_for_transfers(shown, password)]
            live.update(above(bar, lines))
            if lines and not bar.console.is_terminal and time.monotonic() >= report_s:
                report_s = time.monotonic() + REPORT_S
                say("\n".join(map(escape, lines)))
            looks[shown["epoch"]] += 1
            obstacles = [] if looks[shown["epoch"]] % STILL_LOOKS else ask_for_obstacles(shown, password)
            for sentence in shown["in-the-way"] + obstacles:
                if sentence not in said:
                    for line in Adviser(at, password, shown).for_obstacle(sentence):
                        bar.console.print(escape(line), soft_wrap=True)
                    said.append(sentence)
        live.update(bar)
    if not bar.console.is_terminal:
        say()                      # only a terminal ends the bar's line
    return shown
