"""`resp-kv repair` and `resp-kv hints`: what copies have missed, and comparing them now.

Both happen by themselves; this is for whoever wants to see it, or cannot wait for the next round.
"""

import json
import sys
import time

from humanize import naturaldelta
from rich.filesize import decimal as size

from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure, Rejected, complain
from resp_kv.cli.output import say
from resp_kv.cli.running.status import ASK_S, ATTENTION, Sight, look

LOOK_S = 0.2
PATIENCE_S = 5.0


def repair(at, password, as_json):
    """Compare all copies of all nodes that answer; the exit code. Raises Failure."""
    sight = look(at, password)
    nodes, away = reached_nodes(sight), sight.away
    before = ask_all(nodes, password, "KV.REPAIR", "ALL")
    now, left = watch(nodes, password, bool(away), quiet=as_json)
    received = sum([after["records_received"] - earlier["records_received"]
                    for earlier, after in zip(before, now, strict=True)])
    unsure = sum([progress["partitions_unverified"] for progress in now])
    problems = sight.left_out("reached")
    if left:
        problems.append(f"{left} will be compared when these nodes are back: {', '.join(away)}")
    elif unsure:
        problems.append(f"{unsure} could not be compared with all others: KV.PARTITIONS says why")
    if as_json:
        print(json.dumps({"sent": received, "not_compared": left, "unverified": unsure, "away": away,
                          "attention": problems}))
    else:
        if received:
            say(f"{received} records were repaired")
        elif not problems:
            say("nothing differed")
        for problem in problems:
            say(f"! {problem}")
    return ATTENTION if problems else 0


def reached_nodes(sight: Sight) -> list[str]:
    """Return the members that answer. Raises Failure if there is none."""
    if not sight.told:
        raise Failure("\n".join(["no member answers at its announced address", *sight.left_out("reached")]))
    return list(sight.told)


def report_unasked(sight: Sight, addresses: list[str], as_json: bool) -> int:
    """Name these members on standard error, and return the exit code of a tool that is meant for the time
    when nodes are down. It fails only if it has missed one that runs."""
    for address in addresses:
        complain(f"{address} was not asked: {sight.failures[address]}", as_json)
    return ATTENTION if any(isinstance(sight.failures[address], Rejected)
                            or sight.members[address]["state"] == "up" for address in addresses) else 0


def accept_loss(at, password, as_json):
    """Let the nodes go on that wait for absent replicas. Return the exit code. Raises Failure."""
    sight = look(at, password)
    waiting = [address for address in reached_nodes(sight)
               if int(sight.told[address].get("repair_partitions_held_up", 0))]
    replies = ask_all(waiting, password, "KV.REPAIR", "ACCEPT-LOSS")
    released = sum([reply["partitions_released"] for reply in replies])
    if as_json:
        print(json.dumps({"released": released, "nodes": waiting, "away": sight.away}))
    elif released:
        say(f"{released} copies of partitions at {', '.join(waiting)} go on without the nodes that are down")
        say("! Writes that only those nodes have are missing until they return, and are merged then")
    else:
        say(f"no node{' that answers' * bool(sight.away)} waits for one that is down")
    return report_unasked(sight, sight.away, as_json)


def watch(nodes, password, may_stay, quiet):
    """Until all are compared, or, where nodes are away, nothing goes on; what each said last, and how many
    copies are left."""
    since, least = time.monotonic(), None
    while True:
        now = ask_all(nodes, password, "KV.REPAIR")
        left = sum([progress["partitions_waiting"] + progress["partitions_comparing"] for progress in now])
        if least is None or left < least:
            since, least = time.monotonic(), left
        is_over = not left or (may_stay and time.monotonic() - since > PATIENCE_S)
        if not quiet and (is_over or sys.stdout.isatty()):
            count = sum([progress["partitions"] for progress in now])
            say(f"{count - left} of {count} copies of partitions compared", end="\n" if is_over else "\r")
        if is_over:
            return now, left
        time.sleep(LOOK_S)


def ask_all(nodes, password, *words):
    replies = []
    for address in nodes:
        with Connection(address, password, ASK_S) as node:
            replies.append(node.ask(*words))
    return replies


def hints(at, password, as_json):
    """What each node keeps for others. Return the exit code. Raises Failure."""
    sight = look(at, password)
    sight = sight._replace(failures={**sight.failures, **sight.hidden_hints})
    kept = sight.hints
    code = report_unasked(sight, list(sight.failures), as_json)
    if as_json:
        print(json.dumps([{"kept_by": address} | row for address, row in kept]))
        return code
    for address, row in kept:
        say(f"{address} keeps {row['count']} writes ({size(row['bytes'])}) for {row['address']}, "
              f"the oldest for {naturaldelta(row['oldest-ms'] // 1000)}")
    if not kept and len(sight.failures) < len(sight.members):
        say("the other nodes keep no hints" if sight.failures else "no writes wait for any node")
    return code
