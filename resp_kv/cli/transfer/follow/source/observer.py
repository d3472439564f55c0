"""What INFO tells of a shard: its offset, its role, its clients' deletions, and whether we are in its way.

Redis takes every PSYNC client for a replica. link.py keeps the import out of FAILOVER, WAIT and Sentinel by
what it announces. Three cases remain, and each needs a look at the source:

    min-replicas-to-write    counts every attached replica, so the import leaves while real ones are missing
    SHUTDOWN                 pauses writes until every replica has acknowledged all, so the import leaves
    FAILOVER                 is refused without replicas. With only the import it would pause writes for ever,
                             so the import aborts it
"""

import threading
import time
from contextlib import suppress
from typing import Any

from redis import ResponseError

from resp_kv.cli.connecting.links import exchange
from resp_kv.cli.output import escape, warn
from resp_kv.cli.transfer.follow.source.shards import Facts, facts_in
from resp_kv.config.addresses import Address
from resp_kv.resp.info import pairs_in

ANNOUNCED_PORT = 65_536          # no port is so high, so Sentinel does not add us to its replicas
# The source may replicate these as DEL, UNLINK or HDEL, like an expiry.
DELETING = ("del", "unlink", "getdel", "delex", "delifeq", "spop", "migrate", "restore", "set", "msetex",
            "getex", "expire", "pexpire", "expireat", "pexpireat", "hdel", "hgetdel", "hgetex", "hsetex",
            "hexpire", "hpexpire", "hexpireat", "hpexpireat")
# These can change some matches of their path and then fail, and the source replicates no failed command.
FAILING_HALFWAY = ("json.arrinsert", "json.numincrby", "json.nummultby", "json.numpowby")
HAS_FAILED = ("{} has failed at the source. If its path had several matches, it may have changed some, which "
              "Redis tells no replica. To be sure, run the import without --follow after the switch, before "
              "applications write to the target")
SHUTTING_DOWN = "the source is shutting down"
TOO_FEW_REPLICAS = ("the source has fewer replicas than its min-replicas-to-write. The import stays detached "
                    "from it, so that it does not count as one")
FAILOVER_HANGS = ("the source takes no writes, because its FAILOVER waits for a replica and it has none. "
                  "Send it FAILOVER ABORT")


class Observer:
    """`absence` says why the import must not be attached now, and `advice` what the user should know.
    `deleted_s` is when a client was last seen to call one of DELETING. `successor` is the master of a source
    that was itself a master earlier. Any thread may call the methods, which raise RedisError."""

    def __init__(self) -> None:
        self.is_replica = True             # until it is known to be a master
        self.was_master = False
        self.successor: Address | None = None
        self.absence = self.advice = ""
        self.offset = 0
        self.calls: list[str] | None = None
        self.failures: dict[str, int | None] = {}      # at the first look, or None after the warning
        self.deleted_s = float("-inf")
        self.lock = threading.Lock()

    def look(self, connection: Any) -> Facts:
        """Return the section about replication. Its offset covers every deletion that has been counted."""
        with self.lock:
            statistics = info(connection, "commandstats")
            self.count_deletions(statistics)
            self.warn_of_failures(statistics)
            is_ending = "shutdown_in_milliseconds" in info(connection, "server")
            facts = info(connection, "replication")
            self.offset = int(facts["master_repl_offset"])
            self.note_role(facts)
            self.absence = SHUTTING_DOWN if is_ending else shortage(connection, facts)
            self.advice = self.absence or end_lone_failover(connection, facts) or self.role_advice()
            return facts

    def count_deletions(self, statistics: Facts) -> None:
        calls = [statistics.get(f"cmdstat_{name}", "").partition(",")[0] for name in DELETING]
        if self.calls not in (None, calls):
            self.deleted_s = time.monotonic()
        self.calls = calls

    def warn_of_failures(self, statistics: Facts) -> None:
        rows = {name.lower(): row for name, row in statistics.items()}
        for name in FAILING_HALFWAY:
            count = int(pairs_in(rows.get(f"cmdstat_{name}", "")).get("failed_calls", 0))
            if (first := self.failures.setdefault(name, count)) is not None and count > first:
                self.failures[name] = None
                warn(HAS_FAILED.format(name.upper()))

    def note_role(self, facts: Facts) -> None:
        self.is_replica = facts.get("role") != "master"
        self.was_master |= not self.is_replica
        is_demoted = self.is_replica and self.was_master
        self.successor = (facts["master_host"], int(facts["master_port"])) if is_demoted else None

    def role_advice(self) -> str:
        if self.successor is None:
            return ""
        host, port = self.successor
        return (f"the source has become a replica of {escape(host)}:{port}, and passes on its writes. To "
                "follow the new primary directly, stop this import and run it with that address")


def end_lone_failover(connection: Any, facts: Facts) -> str:
    """Return advice if that is needed, but denied."""
    is_waiting = facts.get("master_failover_state") == "waiting-for-sync"
    if not is_waiting or not all(map(is_import, replicas(facts))):
        return ""
    try:
        exchange(connection, "FAILOVER", "ABORT")
    except ResponseError:
        return FAILOVER_HANGS
    warn("the source's FAILOVER was aborted, since it has no real replica")
    return ""


def shortage(connection: Any, facts: Facts) -> str:
    if facts.get("role") != "master" or "min_slaves_good_slaves" not in facts:
        return ""
    imports = [each for each in replicas(facts) if is_import(each) and each.get("state") == "online"]
    real_count = int(facts["min_slaves_good_slaves"]) - len(imports)
    return TOO_FEW_REPLICAS if real_count < replicas_wanted(connection) else ""


def replicas_wanted(connection: Any) -> int:
    """INFO tells only that the source wants at least one."""
    with suppress(ResponseError):
        return int(exchange(connection, "CONFIG", "GET", "min-replicas-to-write")[1])
    return 1


def replicas(facts: Facts) -> list[Facts]:
    return [pairs_in(text) for name, text in facts.items() if name.removeprefix("slave").isdecimal()]


def is_import(replica: Facts) -> bool:
    """A source that refuses our port shows 0."""
    return replica.get("port") in ("0", str(ANNOUNCED_PORT))


def info(connection: Any, section: str) -> Facts:
    return facts_in(exchange(connection, "INFO", section))
