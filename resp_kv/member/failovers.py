"""SENTINEL FAILOVER: another replica becomes the master, and the lead and the clients follow it.

The node that is asked picks the successor, which makes an *appointed* claim (resp_kv/sentinel/monitor.py).
Each member that hears of it ranks that replica first, so the next command has the leader resign. Elections
decide who may act, as they always do, so no write depends on the members learning of it at the same time.

The former master then closes its client connections, as Redis Sentinel has it do: half of the Sentinel
clients ask for the master only when they connect. Each first gets the replies that it is owed.
"""

import logging
from functools import partial
from typing import Any

from cluster.placement.cluster_version import APPOINTED_MASTERS
from resp_kv.commands.connections.client import age_s
from resp_kv.config.addresses import TOOL_NAME
from resp_kv.errors import CommandError
from resp_kv.node.consistency import has_own_levels
from resp_kv.sentinel.directory import NO_SUCCESSOR
from resp_kv.sentinel.monitor import HEARTBEAT_MS
from resp_kv.sentinel.status import Claim, failover_request

log = logging.getLogger("resp_kv.sentinel")

LOOK_MS = 10                           # for the end of a command of several steps
NEEDS_UPGRADE = ("ERR SENTINEL FAILOVER needs a newer cluster version: run `resp-kv cluster upgrade` "
                 "when all nodes have this release")


class Failovers:
    """`heartbeats` are the member's Heartbeats, which call `follow_claims` after each update."""

    def __init__(self, heartbeats: Any) -> None:
        self.heartbeats = heartbeats
        self.monitor = heartbeats.monitor
        self.local = heartbeats.local
        self.node = heartbeats.node
        self.begun: dict[int, tuple[Claim, int]] = {}      # by database: the claim to replace, and since when
        self.claims: dict[int, Claim | None] = {}          # by database: as at the last update
        self.ranked_plans: list[Any] = []                  # those that have an appointed replica

    def begin(self, database: int) -> None:
        """Ask a replica to replace the master of a database that has one. Raises CommandError."""
        if self.local.membership.document.cluster_version < APPOINTED_MASTERS:
            raise CommandError(NEEDS_UPGRADE)
        claim = self.monitor.groups[database].claim
        replaced, begun_ms = self.begun.get(database, (None, 0))
        if replaced == claim and self.monitor.clock_ms < begun_ms + self.heartbeats.silence_ms:
            raise CommandError("INPROG Failover already in progress")
        successor = self.monitor.successor(database, claim.master)
        if successor is None:
            raise CommandError(NO_SUCCESSOR)
        log.warning("sentinel: SENTINEL FAILOVER asks %s to become the master of database %d",
                    self.local.coordinator.roster.name_of(successor), database)
        self.begun[database] = claim, self.monitor.clock_ms
        if successor == self.heartbeats.me:
            self.monitor.accept_appointment(database, claim.epoch)
            self.heartbeats.update_soon()
        else:
            self.heartbeats.send(successor, failover_request(database, claim.epoch))

    def follow_claims(self) -> None:
        before = self.claims
        self.claims = {database: group.claim for database, group in self.monitor.groups.items()}
        for database, claim in self.claims.items():
            old = before.get(database)
            if old and claim and claim != old and claim.is_appointed:
                self.switch(database, old.master, claim.master)
        self.rank_replicas()

    def switch(self, database: int, old: int, new: int) -> None:
        """The two masters act when all members have had time to hear of the claim."""
        if new == self.heartbeats.me:
            self.node.host.call_later(HEARTBEAT_MS, partial(self.take_lead, database))
            return
        self.local.coordinator.affinity.give_way()
        if old == self.heartbeats.me:
            self.node.host.call_later(HEARTBEAT_MS, partial(self.send_clients_away, database))

    def own_databases(self) -> set[int]:
        return {database for database, claim in self.claims.items()
                if claim and claim.master == self.heartbeats.me}

    # -- the lead -----------------------------------------------------------------------------

    def take_lead(self, database: int) -> None:
        """An idle log would keep its leader until the next command."""
        if database in self.own_databases():
            plan = self.heartbeats.plan_of(database)
            leader = self.local.coordinator.logs.leader_for(plan, self.heartbeats.write_level)
            if leader is not None:
                due_ms = self.node.monotonic_ms + self.heartbeats.silence_ms
                leader.election.wait(Candidacy(leader.election, due_ms))

    def rank_replicas(self) -> None:
        roster = self.local.coordinator.roster
        by_plan: dict[Any, list[int]] = {plan: [] for plan in self.ranked_plans}
        for database in self.claims:
            for member in self.appointed(database):
                by_plan.setdefault(self.heartbeats.plan_of(database), []).append(member)
        for plan, appointed in by_plan.items():
            scopes = {self.scope_of(member) for member in appointed}
            roster.appoint(plan, appointed, [one for one in plan.replicas if self.scope_of(one) in scopes])
        self.ranked_plans = [plan for plan, appointed in by_plan.items() if appointed]

    def appointed(self, database: int) -> list[int]:
        """Return the appointed masters. Where each data centre has its own, all must still rank alike."""
        claims = [self.claims[database]]
        claims += [status.reports[database].claim for member, status in self.monitor.statuses.items()
                   if not self.heartbeats.counts(member) and database in status.reports]
        greatest = {self.scope_of(claim.master): claim for claim in sorted(filter(None, claims))
                    if claim.master in self.local.membership.document.present}
        return [claim.master for claim in greatest.values() if claim.is_appointed]

    def scope_of(self, member: int) -> str | None:
        """Return the data centre of a member that has another master than this node, or else None."""
        return None if self.heartbeats.counts(member) else str(self.local.coordinator.roster.dcs[member])

    # -- the clients --------------------------------------------------------------------------

    def send_clients_away(self, database: int) -> None:
        """A name serves all databases. But while this node is the master of another, it keeps the rest."""
        own = self.own_databases()
        clients = [client for client in self.node.clients.values()
                   if (client.db == database or not own) and follows_sentinels(client)
                   and not (client.on_read_port or client.on_cluster_port)]
        if clients and database not in own:
            log.warning("sentinel: closing %d client connections, so that their clients ask a Sentinel for "
                        "the new master", len(clients))
            self.close_between_commands(clients, self.node.monotonic_ms + self.heartbeats.silence_ms)

    def close_between_commands(self, clients: list[Any], end_ms: int) -> None:
        """A command that only waits for keys has done nothing. Any other may go on until `end_ms`."""
        busy = []
        for client in clients:
            if client.waiting and not client.queued and self.node.monotonic_ms < end_ms:
                busy.append(client)
            elif not client.closed:
                client.tell(b"")           # so that the driver looks at it
                client.close_after_reply()
        if busy:
            self.node.host.call_later(LOOK_MS, partial(self.close_between_commands, busy, end_ms))


class Candidacy:
    """Waits for an election in place of a command. If it fails, the next command begins another."""

    def __init__(self, election: Any, due_ms: int) -> None:
        self.election = election
        self.leader_due_ms = due_ms

    def start(self) -> None:
        self.election.renew_lease()

    def redirect(self, member: int) -> None:
        pass

    def refuse(self, error: str, is_disk_full: bool) -> None:
        pass


def follows_sentinels(client: Any) -> bool:
    """Return whether a connection may be sent to the Sentinels: it has no levels of its own, and is no tool.
    A new one has a second to say that it is, with its first command."""
    may_be_tool = client.name == TOOL_NAME.encode() or not (client.last_command or age_s(client))
    return (client.pipeline is None or not has_own_levels(client)) and not may_be_tool
