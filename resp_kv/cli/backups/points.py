"""Which points in time a target can bring back, and from which files.

    backup A                              backup B
    tables + log |------- kept log -------| tables + log
                          ^ A's tables, and B's log up to here

periods.py says when that is possible.
"""

from collections.abc import Iterator
from datetime import UTC, datetime
from functools import partial
from typing import Any, NamedTuple

from rich.filesize import decimal as size

from resp_kv.cli.backups.manifest import (
    Backup,
    Node,
    absent_from,
    addresses_of,
    as_absent,
)
from resp_kv.cli.backups.periods import Period, period_ending_with, predecessors, with_documents
from resp_kv.cli.backups.target import Target, bytes_of
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, tell


class Point(NamedTuple):
    """The tables of the backup `tables`, and the log of the backup `log` up to `hlc`. The `absent`
    members are restored empty."""

    name: str
    tables: dict[str, Any]
    log: dict[str, Any]
    hlc: int
    absent: tuple[Node, ...] = ()

    @property
    def excludes_old_folders(self) -> bool:
        """Whether all members have to be restored. A complete backup may also serve a single one."""
        return bool(self.absent) or self.tables["name"] != self.log["name"]


def show(url, as_json):
    """All backups, a line each."""
    target = Target(url)
    rows = [row_of(backup, period) for backup, period in periods_of(target, with_documents(target))]
    tell(as_json, rows, "\n".join(map(line_of, rows)) or f"there is no backup in {target.url}")


def periods_of(target: Target, backups: list[Backup]) -> Iterator[tuple[Backup, Period | None]]:
    """Yield each backup with the period that it ends, or with None if it is the first of its cluster."""
    sizes = target.listed("files")
    for number, backup in enumerate(backups):
        yield backup, period_ending_with(target, sizes, backups, number)


def row_of(backup: Backup, period: Period | None) -> dict[str, Any]:
    covered = period if period and not period.hindrance else None
    return {"name": backup["name"], "nodes": addresses_of(backup["nodes"]),
            "bytes": bytes_of(backup["nodes"]),
            "any_time_since": written(covered.since_ms - backup.get("shift_ms", 0)) if covered else None,
            "missing": addresses_of(absent_from(backup)),
            "missing_in_period": addresses_of(covered.absent) if covered else [],
            "not_covered": period.hindrance if period and not covered else None}


def line_of(row: dict[str, Any]) -> str:
    def without(addresses: list[str]) -> str:
        return f" (without {', '.join(addresses)})" if addresses else ""

    cells = [row["name"], row["nodes"][0], f"{len(row['nodes'])} nodes{without(row['missing'])}",
             size(row["bytes"])]
    if row["any_time_since"]:
        cells.append(f"any time since {row['any_time_since']}{without(row['missing_in_period'])}")
    return escape("  ".join(cells))


def choose(target, name, time):
    """The Point of that backup, of that time, or of the last backup. With a time, the named backup only says
    which cluster is meant. Raises Failure."""
    if not target.names():
        raise Failure(f"there is no backup in {target.url}")
    if not name:
        check_one_cluster(target)
    backup = target.read(name or target.names()[-1])
    return at_time(target, parsed_ms(time), backup["name"]) if time else point_of(backup)


def check_one_cluster(target: Target) -> None:
    """Raise Failure if the latest backup may be of another cluster than the user has in mind."""
    try:
        clusters = by_cluster(target.backups())
    except Failure as failure:
        raise Failure(f"{failure}. Choose a backup with --name") from None
    if len(clusters) > 1:
        lines = [f"\n  --name {last['name']}  ({escape(', '.join(addresses_of(last['nodes'])))})"
                 for *_, last in clusters]
        raise Failure(f"{target.url} has backups of {len(clusters)} clusters or nodes, so nothing was "
                      "restored. Choose one with --name, also beside --time. The latest of each are:"
                      + "".join(lines))


def by_cluster(backups: list[Backup]) -> list[list[Backup]]:
    """Return the backups of each cluster or single node, in their order."""
    clusters = []
    while backups:
        clusters.append([*predecessors(backups[:-1], backups[-1]), backups[-1]])
        names = {backup["name"] for backup in clusters[-1]}
        backups = [backup for backup in backups if backup["name"] not in names]
    return clusters


def point_of(backup):
    absent = [as_absent(node, f"{node['address']} is not in this backup") for node in absent_from(backup)]
    return Point(backup["name"], backup, backup, backup.get("hlc", 0), tuple(absent))


def point_in(period: Period, name: str, hlc: int) -> Point:
    return Point(name, period.before, period.after, hlc, period.absent)


def at_time(target, time_ms, name):
    """Of the cluster that has the backup of this name."""
    backups = next(backups for backups in by_cluster(with_documents(target))
                   if any(backup["name"] == name for backup in backups))
    moment_ms = time_ms + backups[-1].get("shift_ms", 0)       # in the store's time, which never went back
    earlier = [backup for backup in backups if backup["moment_ms"] < moment_ms]
    later = [backup for backup in backups if backup["moment_ms"] >= moment_ms]
    if not later:
        raise Failure(f"{written(time_ms)} is after the last backup, {backups[-1]['name']}. Run resp-kv "
                      "backup now: it fetches the log since then")
    if later[0]["moment_ms"] == moment_ms:
        return point_of(later[0])
    after = next((backup for backup in later if predecessors(earlier, backup)), None)
    if after is None:
        raise Failure(f"{written(time_ms)} is before the first backup, {later[0]['name']}")
    judge = partial(period_ending_with, target, target.listed("files"), backups, backups.index(after))
    period = judge()
    assert period is not None
    if period.hindrance:                   # only the replay can tell whether the time lies before a gap
        period = judge(despite_gaps=True) or period
    if period.hindrance:
        raise Failure(f"{written(time_ms)} cannot be restored: {period.hindrance}. The backup before it is "
                      f"--name {period.before['name']}")
    return point_in(period, written(time_ms), moment_ms << 16 | 0xFFFF)


def parsed_ms(text):
    """Of an ISO 8601 time. It must name its zone: a guess would be wrong by hours, and look right."""
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        moment = None
    if moment is None or moment.tzinfo is None:
        raise Failure(f"--time {text}: write date, time and zone, such as 2026-12-24T18:30:00Z or "
                      "2026-12-24T19:30+01:00")
    return round(moment.timestamp() * 1000)


def written(ms):
    return datetime.fromtimestamp(ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
