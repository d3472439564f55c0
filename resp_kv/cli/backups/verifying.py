"""`resp-kv backup --verify`: restoring in scratch space, to learn before an accident that it works.

    a backup    its files are fetched and their checksums compared, its log is replayed, and every block is
                checked. Then its nodes are started, and every key is read as `restore --to` reads it
    a period    each node's log is replayed from the earlier backup to the later one, and the result checked

It needs no running cluster and changes nothing in the target. A failure does not stop the later checks, so
that the operator learns which backups are good.
"""

import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from redis import RedisError

from engine.errors import EngineError
from engine.rescue.check import DamagedDirectory, check_directory
from resp_kv.cli.backups.log_chain import log_behind
from resp_kv.cli.backups.manifest import facts_about, warning_about
from resp_kv.cli.backups.periods import with_documents
from resp_kv.cli.backups.points import Point, periods_of, point_in, point_of, written
from resp_kv.cli.backups.restoring import fetch_node
from resp_kv.cli.backups.scratch import running, temporary
from resp_kv.cli.backups.target import Target
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress, say, tell
from resp_kv.cli.transfer.batches import read_batches, scan
from resp_kv.cli.transfer.dumps import read_dumps
from resp_kv.cli.transfer.libraries import read_libraries
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.content import Changed, Unreadable


def verify(url: str, name: str, scratch: Path | None, as_json: bool) -> None:
    """Verify all backups, or the one with this name, and the periods that end with them. Raises Failure."""
    target = Target(url)
    if name:
        target.read(name)                  # which says what there is instead
    points = list(points_to_check(target, name))
    if not points:
        raise Failure(f"there is no backup in {target.url}")
    results = []
    for number, point in enumerate(points, 1):
        results.append(result := check(target, point, scratch))
        if not as_json:
            say(f"[{number}/{len(points)}] {line_of(result)}{warning_about(point.absent)}")
    failed = sum(result["error"] is not None for result in results)
    backups = sum(result["kind"] == "backup" for result in results)
    if as_json or not failed:
        tell(as_json, {"verified": not failed, "checks": results},
             f"verified: {backups} backups and {len(results) - backups} periods")
    if failed:
        raise Failure(f"{failed} of {len(results)} checks have failed")


def points_to_check(target: Target, name: str) -> Iterator[Point]:
    for backup, period in periods_of(target, with_documents(target)):
        if name not in ("", backup["name"]):
            continue
        if period is not None and period.hindrance:
            say(f"resp-kv: note: the period before {backup['name']} is not covered: "
                f"{escape(period.hindrance)}", file=sys.stderr)
        elif period is not None:
            span = f"{written(period.since_ms)} to {written(backup['moment_ms'])}"
            yield point_in(period, span, backup["hlc"])
        yield point_of(backup)


def check(target: Target, point: Point, scratch: Path | None) -> dict[str, Any]:
    is_backup = point.tables is point.log
    result = {"kind": "backup" if is_backup else "period", "name": point.name, "keys": None, "error": None,
              **facts_about(point.absent)}
    try:
        if is_backup:
            result["keys"] = read_backup(target, point, scratch)
        else:
            replay_period(target, point, scratch)
    except (Failure, RedisError, EngineError, OSError) as error:
        result["error"] = str(error)
    return result


def line_of(result: dict[str, Any]) -> str:
    if result["error"] is not None:
        outcome = f"FAILED: {escape(result['error'])}"
    else:
        outcome = "replayed" if result["keys"] is None else f"restored, {result['keys']} keys read"
    return f"{result['kind']} {result['name']}: {outcome}"


def replay_period(target: Target, point: Point, scratch: Path | None) -> None:
    for node in point.tables["nodes"]:
        with temporary(scratch) as home:
            fetch_node(target, point, node, Path(home, "node"))
            check_blocks(Path(home, "node"))


def read_backup(target: Target, point: Point, scratch: Path | None) -> int:
    """Return how many keys the backup has now."""
    with running(target, point, scratch, None, check_blocks) as url:
        source = Server(url)
        read_libraries(source)
        keys = sum(read_database(source, number) for number in source.databases())
    check_kept_log(target, point)
    return keys


def check_blocks(folder: Path) -> None:
    """Running nodes would mend a damaged block from another replica, and so hide it."""
    try:
        with progress("checking blocks"):
            check_directory(str(folder))
    except DamagedDirectory as found:
        raise Failure("; ".join(found.damages)) from None


def check_kept_log(target: Target, point: Point) -> None:
    """Damage to the log since the backup before may be the reason why no period replays it."""
    for node in point.log["nodes"]:
        fetched = log_behind(node, node)
        kept = [file for file in node["files"] if file.is_log and file not in fetched]
        with progress(f"reading the kept log of {node['address']}", sum(file.bytes for file in kept)) as step:
            for file in kept:
                for piece in target.checked_pieces(file):
                    step(len(piece))


def read_database(source: Server, number: int) -> int:
    count = 0
    with progress(f"reading database {number}", source.count_keys(number)) as advance:
        for address, client in source.shards(number):
            for batch in read_batches(Pipeline(source, number, address), scan(client), read_dumps):
                count += sum(read_value(value, number) for value in batch)
                advance(len(batch))
    return count


def read_value(value: Value, database: int) -> bool:
    """Read the items of a large collection, too. Return False for a key that has just expired."""
    try:
        if value.error:
            raise Unreadable(value.error)
        for _ in value.content.items() if value.content is not None else ():
            pass
    except Changed:
        return False
    except Unreadable as error:
        raise Failure(f"{escape(value.key)} in database {database} {error}") from None
    return value.exists
