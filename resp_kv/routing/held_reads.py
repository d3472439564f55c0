"""Reads that meet a key which a transaction across slots holds (cluster/atomic/marking.pyx), or whose
version is not settled (cluster/requests/settling_reads.pyx)."""

from collections.abc import Callable
from typing import Any

from cluster.placement.keys import DATABASE_AT, named_in
from resp_kv.commands.routes import Route
from resp_kv.routing.execute.job import Job

SHOWING_DEADLINES = frozenset(("expiretime", "pexpiretime", "pttl", "ttl"))


def shows_only_values(job: Job) -> bool:
    """Return whether a job could not tell that a key is held."""
    commands = job.commands()
    return bool(commands) and not job.watched and all(
        "readonly" in row.flags and row.route not in (Route.SCRIPT, Route.VERSIONED)
        and row.name not in SHOWING_DEADLINES for row, _ in commands)


def read_as_job(router: Any, name: bytes, request: Any, resp: int, levels: Any,
                then: Callable[[bytes | None, Any], object]) -> None:
    """Repeat the request of a plain read as a job, which can wait, or go through the commit log."""
    key = request.key
    db = [keyspace.database for keyspace in router.node.keyspaces].index(key[DATABASE_AT])
    job = Job(router.node.commands[name], [name, named_in(key)], db, resp, None, levels)
    job.must_lock = request.is_unsettled
    job.deadline = request.deadline if request.is_unsettled else None
    router.run(job, then)
