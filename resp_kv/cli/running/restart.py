"""`resp-kv cluster restart`: one node after the other, each when all others are well.

A node that is told to restart hands over its commands, stops, and begins anew in the same process with the
same command line: so whatever version is installed by then.
"""

import time

from resp_kv.cli.asking import Connection, LoginRefused, MissingRight, NoAnswer, Unsupported
from resp_kv.cli.failure import Failure, Rejected
from resp_kv.cli.output import progress, tell
from resp_kv.cli.running.status import Sight, info_of, is_joining, look
from resp_kv.cli.running.upgrade import next_step

LOOK_S = 0.2
REPORT_S = 5.0                 # between two lines of progress
WELL_S_MAX = 3600.0            # a node that was away copies what it has missed
BACK_S_MAX = 600.0
REFUSED_S_MAX = 3.0            # a refusal that lasts is no accident of the start


def restart(at, password, as_json=False):
    """Raises Failure, and leaves the others alone, when a node does not come back."""
    sight = look(at, password)
    for failure in sight.failures.values():
        if isinstance(failure, Rejected):
            raise Failure(f"{failure}. No node was restarted")
    wait_until_well(at, password, as_json)
    nodes = list(sight.members)
    for number, address in enumerate(nodes, 1):
        others = [other for other in nodes if other != address] or [address]
        wait_until_well(others[0], password, as_json)
        began = time.monotonic()
        with progress(f"restarting {address}"):
            version = restart_one(address, password)
            wait_until_let_in(address, password)
        took_s = time.monotonic() - began
        tell(as_json, {"restarted": address, "seconds": took_s, "version": version},
             f"{number} of {len(nodes)}: {address} is back after {took_s:.1f} s, version {version}")
    wait_until_well(at, password, as_json)
    sight = look(at, password)
    if step := next_step(sight.told, sight.adviser):
        tell(as_json, {"next_step": step}, step)


def wait_until_let_in(address, password):
    """A node that answers clients is not back before it can serve them. Raises Failure."""
    began, refused_since = time.monotonic(), None
    while not (sight := look(address, password)).serves:
        now = time.monotonic()
        refusals = [f"{other}: {member['refusal']}" for other, member in sight.members.items()
                    if member.get("refusal")]
        refused_since = (refused_since or now) if refusals else None
        if now > began + BACK_S_MAX or now > (refused_since or now) + REFUSED_S_MAX:
            why = refusals[0] if refusals else "look at its log"
            raise Failure(f"{address} runs, but is cut off from the cluster ({why}). Correct that, and "
                          "restart it. The other nodes were left alone")
        time.sleep(LOOK_S)


def wait_until_well(at, password, as_json):
    """All are up, and nobody has to be told anything more."""
    end, said = time.monotonic() + WELL_S_MAX, ""
    report_s = time.monotonic() + REPORT_S
    while True:
        sight = look(at, password)
        why = hindrance(sight)
        if not why:
            return
        if why != said:
            tell(as_json, {"waiting": why}, f"waiting: {why}")
            said = why
        if time.monotonic() >= report_s:
            report_s = time.monotonic() + REPORT_S
            for transfer in sight.transfers:
                tell(as_json, {"waiting": why, "transfer": transfer._asdict()}, transfer.sentence)
        if time.monotonic() > end:
            raise Failure(f"{why}, for {WELL_S_MAX / 60:.0f} minutes; the other nodes were left alone")
        time.sleep(LOOK_S)


def hindrance(sight: Sight) -> str:
    copying = [address for address, info in sight.told.items()
               if int(info.get("repair_partitions_refilling", 0))]
    if sight.failures:
        return str(next(iter(sight.failures.values())))
    if joining := [address for address, info in sight.told.items() if is_joining(info)]:
        return f"{joining[0]} is still joining"
    if copying:
        return f"{copying[0]} is copying data from the others"
    if sight.hints:
        return "hints are being delivered"
    return "" if sight.serves else "not every key can be read and written"


def restart_one(address, password):
    """Its version afterwards."""
    from resp_kv.shell import rehearsal

    with Connection(address, password, rehearsal.TIMEOUT_S + 10) as node:
        before = info_of(node, "server")
        try:
            node.ask("KV.RESTART")
        except (Unsupported, Rejected):
            raise
        except NoAnswer:
            pass                           # the end of the connection is the answer
        except Failure as failure:
            raise Failure(f"{address}: {failure}") from None
    cause = "it has not stopped"
    end = time.monotonic() + BACK_S_MAX
    while time.monotonic() < end:
        time.sleep(LOOK_S)
        try:
            with Connection(address, password) as node:
                after = info_of(node, "server")
        except (LoginRefused, MissingRight):
            raise Failure(f"{address} is back, but no longer accepts this login. The other nodes were "
                          "not restarted") from None
        except Failure as failure:
            cause = str(failure)
            continue
        if after["run_id"] != before["run_id"]:
            return after["resp_kv_version"]
    raise Failure(f"{address} does not come back ({cause}): look at its log. The other nodes were left alone")
