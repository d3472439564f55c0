"""SCAN, KEYS, RANDOMKEY and DBSIZE in a whole database whose commands have one order.

They run at the leader like any other read, since a follower may show an entry that is not complete, and a
node that is cut off shows old keys. But the leader runs a command without a pause. So it declines KEYS and
DBSIZE of a database with many keys, and a replica that has all acknowledged writes then answers them from a
snapshot (all_nodes.py). Such a replica also answers for a leader that is being refilled.
"""

from collections.abc import Callable
from typing import Any

from cluster.quorum.outcome import BEING_REFILLED
from resp_kv.commands.keys.scanning import PAGE_KEYS
from resp_kv.commands.scan_words import ScanOptions
from resp_kv.errors import CommandError
from resp_kv.routing.route import is_scan_ordered

DECLINED = b"*-1\r\n", b"_\r\n"            # the reply for too many keys (Job.run_for), in RESP2 and RESP3


def is_for_leader(coordinator: Any, job: Any, key: bytes) -> bool:
    """Return whether the scan of the whole database with a stored key runs at its leader. It does not at
    lower or local levels, beside local writers, or while fallbacks stand in for a majority."""
    return is_scan_ordered(coordinator.roster, key, job.levels) and not asks_for_many(job)


def asks_for_many(job: Any) -> bool:
    try:
        return bool(job.row.name == "scan" and ScanOptions(job.args[2:]).count > PAGE_KEYS)
    except CommandError:
        return False


def scan_at_leader(router: Any, job: Any, then: Callable[[bytes | None, Any], None]) -> None:
    """Call `then` with the encoded reply or an error."""
    def answered(reply: bytes | None, error: Any) -> None:
        is_declined = error == BEING_REFILLED or (reply in DECLINED and job.row.name != "randomkey")
        if is_declined and not pipeline.closed:
            router.scans.start_whole(job.home, job.row, job.args, then)
        else:
            then(reply, error)

    pipeline = job.home.pipeline
    job.must_lock = job.is_transaction = True              # neither a quorum nor a fallback may answer
    router.run(job, answered)
