"""`resp-kv backup`: all nodes up to one timestamp of their hybrid logical clock.

    every node links its tables -> the latest of their clocks is the cut -> every node adds its log
        -> files that the target lacks are copied -> the backup's .json is written -> old ones go

Whatever was acknowledged before the command began is in it. A restore leaves out all that was stamped after
the cut. Nodes that are down are left out, as far as manifest.py allows.
"""

import contextlib
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from datetime import UTC, datetime

from rich.filesize import decimal as size

from resp_kv.cli.asking import NoAnswer
from resp_kv.cli.backups.claim import Claim
from resp_kv.cli.backups.manifest import absent_from, facts_about, newest, shortfall, up_to_complete
from resp_kv.cli.backups.node_copy import NodeCopy
from resp_kv.cli.backups.survey import survey
from resp_kv.cli.backups.target import Target, bytes_of, same_source
from resp_kv.cli.backups.uploads import abort_abandoned
from resp_kv.cli.failure import Failure, complain
from resp_kv.cli.output import progress, tell

DAMAGED, TRIES = " is damaged at byte ", 4
PROBE_EVERY_S = 5.0
UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86_400}


def backup(url, at, password, keep, every, as_json):
    """Once, or again and again. Raises Failure; a failure in between is told, and the next one tried."""
    target, pause_s = Target(url), seconds(every) if every else 0
    others = []                            # that the next backup asks, should this node be down by then
    while True:
        began = time.monotonic()
        try:
            found = survey_at_any([at, *others], password)
            others = [address for address in found.reachable if address != at]
            done = take_despite_faults(target, found, password, keep)
            report(done | {"seconds": time.monotonic() - began}, as_json)
        except Failure as failure:
            if not pause_s:
                raise
            complain(f"{datetime.now():%F %T} no backup: {failure}", as_json)
        if not pause_s:
            return
        time.sleep(max(0.0, pause_s - (time.monotonic() - began)))


def seconds(text):
    """Of 90s, 30m, 6h, 1d."""
    number, unit = text[:-1], text[-1:]
    if unit not in UNITS or not number.isdigit() or not int(number):
        raise Failure(f"--every {text}: write a number and s, m, h or d, such as 6h")
    return int(number) * UNITS[unit]


def report(done, as_json):
    older = f"; {done['forgotten']} older backups removed" if done["forgotten"] else ""
    warning = f"\n{done['warning']}" if done["warning"] else ""
    tell(as_json, done, f"{done['name']}: {done['nodes']} nodes, {size(done['bytes'])}, "
                        f"{size(done['copied_bytes'])} of it new, in {done['seconds']:.1f} s{older}{warning}")


def survey_at_any(addresses, password):
    """Return the Survey of the first of these nodes that gives one. Raises the Failure of the first."""
    failures = []
    for address in addresses:
        try:
            return survey(address, password)
        except Failure as failure:
            failures.append(failure)
    if isinstance(failures[0], NoAnswer):
        raise Failure(f"{failures[0]}. If that node is down, name another member with --at")
    raise failures[0]


def take_despite_faults(target, found, password, keep):
    """Begin again without a node that has died meanwhile, or whose disk is bad. And a node that finds
    damage in a file of the backup mends it before it begins the next one."""
    for _ in range(TRIES - 1):
        try:
            return take(target, found, password, keep)
        except Failure as failure:
            before, found = found, survey_at_any(found.reachable, password)
            if DAMAGED not in str(failure) and not isinstance(failure, NoAnswer):
                found = found.without_bad_disks()
                if not found.reachable or found.reachable == before.reachable:
                    raise
    return take(target, found, password, keep)


def take(target, found, password, keep):
    """One backup, after which `keep` of this cluster are left (0: all); what is to be told about it."""
    facts = found.facts
    copies = [NodeCopy(address, password, found.members[address]) for address in found.reachable]
    with Claim(target) as claim, side_by_side(copies) as each:
        uploads_warning = abort_abandoned(target, claim)
        with progress("flushing memtables"):
            hlc = max(each(NodeCopy.start))
        each(lambda copy: copy.cut(hlc))
        absent = absent_members(found, copies)
        backups = target.backups()
        earlier = same_source(backups, [copy.facts["node_id"] for copy in copies], facts["cluster_id"])
        nodes_before = [node for backup in up_to_complete(reversed(earlier)) for node in backup["nodes"]]
        for copy in copies:
            copy.leave_out_old_log(nodes_before)
        known = known_files(target, backups)       # of all: a file that any backup needs is never rewritten
        new = [file for copy in copies for file in copy.files if file.place not in known]
        name, new_bytes = free_name(target, hlc >> 16), sum([file.bytes for file in new])
        with target.pending([name, *(file.place for file in new)]):
            with progress("copying", new_bytes) as advance:
                nodes = each(lambda copy: copy.store(target, known, advance))
            claim.renew()
            taken = facts | {"moment_ms": hlc >> 16, "hlc": hlc, "nodes": nodes, "absent": absent}
            if shift_ms := max(copy.shift_ms for copy in copies):
                taken["shift_ms"] = shift_ms
            target.write(name, taken)
        gone = surplus([*earlier, taken | {"name": name}], keep)
        if keep:
            target.forget(gone, with_aborted=not uploads_warning)      # only their records tell the uploads
    done = {"name": name, "nodes": len(nodes), "bytes": bytes_of(nodes), "copied_bytes": new_bytes,
            "forgotten": len(gone)} | facts_about(absent)
    return done | {"warning": "\n".join(filter(None, [done["warning"], uploads_warning])) or None}


def absent_members(found, copies):
    """Return the members that these copies lack. Raises Failure unless a restore can do without them."""
    if not found.facts["cluster"]:
        return []
    document = newest(copy.document for copy in copies)
    absent = found.absent(document, [copy.facts["node_id"] for copy in copies])
    if why := shortfall(document, [copy.facts for copy in copies], absent):
        raise Failure(f"{why}. A backup would miss acknowledged writes: start the missing nodes, or take "
                      "them out of the cluster")
    return absent


def surplus(backups, keep):
    """Return the names of all but the last `keep` backups (0: none), and never of the last complete one."""
    complete = [backup for backup in backups if not absent_from(backup)]
    return [backup["name"] for backup in backups[:-keep] if backup not in complete[-1:]]


@contextlib.contextmanager
def side_by_side(copies):
    """Gives `each(work)`, which runs `work(copy)` for all at once. Afterwards every copy is ended."""
    pool = ThreadPoolExecutor(len(copies))
    try:
        yield lambda work: results_of({pool.submit(work, copy): copy for copy in copies})
    finally:
        for copy in copies:                # after a failure, this stops the threads that still read
            copy.end()
        pool.shutdown()
        for copy in copies:                # and these were still starting
            copy.end()


def results_of(work):
    """Wait for {future: its copy}. A request may take long, so nodes are asked whether they still run."""
    while True:
        done, pending = wait(work, PROBE_EVERY_S, FIRST_EXCEPTION)
        results = [future.result() for future in work if future in done]
        if not pending:
            return results
        for future in pending:
            work[future].probe()


def known_files(target, backups):
    """{place: Stored} of their files that the target still has."""
    there = target.listed("files")
    return {file.place: file for backup in backups for node in backup["nodes"] for file in node["files"]
            if there.get(file.place) == file.bytes}


def free_name(target, moment_ms):
    """Timestamps stand still where the clock was set back, so two backups may have the same moment."""
    taken = target.names()
    while True:
        name = f"{datetime.fromtimestamp(moment_ms // 1000, UTC):%Y-%m-%dT%H-%M-%S}.{moment_ms % 1000:03}Z"
        if name not in taken:
            return name
        moment_ms += 1
