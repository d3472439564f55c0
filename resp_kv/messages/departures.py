"""What MONITOR and client-side caching do when a client's command leaves for its replicas.

The router calls `must_wait`, `will_send` and `sent` around each attempt to start a command, while anybody at
this node listens. What the command has done comes back in its job's report (reports.py).
"""

from typing import Any

from cluster.quorum.levels import LOCAL_QUORUM, QUORUM, is_majority
from resp_kv.messages.monitors import SCRIPTS

DIGITS_MAX = 9                         # of the number of a database

Shown = list[tuple[int, Any, list[bytes]]]         # database, row and words of each command


class Departures:
    """`observers` are those of the `node`."""

    def __init__(self, node: Any, observers: Any) -> None:
        self.node, self.monitors, self.tracking = node, observers.monitors, observers.tracking

    def must_wait(self, client: Any, row: Any, args: list[bytes]) -> bool:
        """Return whether a command would be shown to MONITOR before its client's postponed one, or would read
        keys whose replicas do not yet tell this node of changes."""
        if client in self.monitors.unshown and client.replies.count > 0:
            return True
        if not client.tracked or client.queued:
            return False
        is_exec = row.name == "exec" and client.transaction is not None
        commands = (self.with_databases(client.db, client.transaction.queued) if is_exec
                    else [(client.db, row, args)])
        return bool(self.node.observers.registrations.must_wait(client, commands))

    def will_send(self, client: Any, row: Any, args: list[bytes]) -> Shown:
        """Remember what a command reads, and return what MONITOR is to be shown if it leaves. A script may
        end before the router returns, so it is postponed already."""
        queued = client.transaction.queued if row.name == "exec" and client.transaction is not None else []
        commands = [*queued, (row, args)]
        if client.tracked:
            may_name_level = row.demand is not None and not row.is_write
            self.tracking.trackers[client].reads_weakly |= may_name_level or reads_weakly(client)
            self.tracking.will_send(client, commands)
            self.node.observers.caching.will_send(client)
        if not self.monitors.clients:
            return []
        self.monitors.show_postponed(client, [])       # of a command that has ended without a job
        shown = self.with_databases(client.db, commands)
        if (queued and client.watched) or any(one.name in SCRIPTS for one, _ in commands):
            self.monitors.unshown[client] = shown
            return []
        return shown

    def sent(self, client: Any, shown: Shown, has_left: bool) -> None:
        """A command that has not left is shown when it runs here, or when it is tried again."""
        if not has_left:
            self.monitors.unshown.pop(client, None)
        elif shown:
            self.monitors.show_sent(client, shown)

    def with_databases(self, db: int, commands: list[tuple[Any, list[bytes]]]) -> Shown:
        shown = []
        for row, args in commands:
            if row.name == "select" and args[1].isdigit() and len(args[1]) <= DIGITS_MAX:
                db = int(args[1]) if int(args[1]) < len(self.node.keyspaces) else db
            shown.append((db, row, args))
        return shown


def reads_weakly(client: Any) -> bool:
    """Return whether a client's reads may miss a write that a majority has acknowledged."""
    pipeline = client.pipeline
    if pipeline is None or (pipeline.read_level == QUORUM and not client.readonly):
        return False
    plans = pipeline.coordinator.roster.plans
    return bool(client.readonly or not plans or not (
        is_majority(pipeline.read_level, plans[0].count)
        or (pipeline.read_level == LOCAL_QUORUM and plans[0].near == plans[0].everywhere)))
