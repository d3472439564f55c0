"""The name, type, labels and meaning of every metric.

families.py fills in the values, and docs/metrics.md is generated from the same rows. So a node cannot
export a metric of ours that the reference lacks.
"""

from typing import Literal, NamedTuple

PREFIX = "resp_kv_"


class Metric(NamedTuple):
    kind: Literal["counter", "gauge", "histogram"]
    name: str
    meaning: str
    labels: tuple[str, ...]

    @property
    def exported_name(self) -> str:
        """The name that a query uses."""
        return PREFIX + self.name + ("_total" if self.kind == "counter" else "")


def counter(name: str, meaning: str, *labels: str) -> Metric:
    return Metric("counter", name, meaning, labels)


def gauge(name: str, meaning: str, *labels: str) -> Metric:
    return Metric("gauge", name, meaning, labels)


def histogram(name: str, meaning: str, *labels: str) -> Metric:
    return Metric("histogram", name, meaning, labels)


GROUPS = {
    "Requests": (
        histogram("request_seconds", "Latency of client requests, including the wait for replicas.",
                  "command", "level"),
        counter("request_errors", "Client requests that ended in an error.", "command", "level", "code"),
        histogram("command_seconds", "Execution time on this node, without the wait for other nodes.",
                  "command"),
        counter("commands_failed", "Commands that ended in an error.", "command"),
        counter("commands_rejected", "Commands refused before they ran, such as for a missing permission.",
                "command"),
        counter("errors", "Error replies sent to clients.", "code"),
    ),
    "Clients": (
        gauge("clients", "Clients that are connected."),
        gauge("clients_blocked", "Clients that wait for a key."),
        counter("connections", "Client connections accepted."),
        counter("connections_rejected", "Connections refused because of maxclients."),
        counter("dropped_commands", "Commands that never ran because their client had disconnected."),
        gauge("tls_certificate_expiry_timestamp_seconds",
              "Unix time at which the first certificate in use from a file expires. Only with TLS.",
              "directive"),
        counter("received_bytes", "Bytes received from clients."),
        counter("sent_bytes", "Bytes sent to clients."),
    ),
    "Keys": (
        gauge("keys", "Keys that this node is the master of, as of the last count. "
              "The sum over a cluster has each key once.", "db"),
        gauge("keys_expiring", "Keys with a TTL that this node is the master of.", "db"),
        counter("keys_expired", "Keys that expired while this node was their master."),
        counter("key_hits", "Reads that found their key."),
        counter("key_misses", "Reads that did not find their key."),
    ),
    "Eviction": (
        counter("keys_evicted", "Keys that this node has evicted. The sum over a cluster has each key once."),
        counter("evicted_bytes", "Bytes of those keys and their values."),
        counter("eviction_hits", "Reads in the evicting databases that found their key."),
        counter("eviction_misses", "Reads in the evicting databases that did not."),
        gauge("eviction_bound_bytes", "The bound of the data folder, or 0 while no database evicts."),
        gauge("eviction_used_bytes", "How much of the bound the files take."),
        gauge("eviction_cache_bytes", "Estimated size of the live keys of the evicting databases."),
        gauge("eviction_warning", "1 while `resp-kv status` has a warning about eviction."),
    ),
    "Server": (
        gauge("info", "Always 1, with the version and the node id.", "version", "node_id"),
        counter("loop_cpu_seconds", "CPU time of the thread that serves clients."),
        counter("loop_turns", "Iterations of the event loop."),
        counter("loop_slow_turns", "Iterations of the event loop that took longer than 10 ms."),
        histogram("loop_lag_seconds", "How late the event loop ran its periodic timer."),
    ),
    "Disk": (
        gauge("disk_free_bytes", "Free space on the data disk."),
        gauge("disk_total_bytes", "Size of the data disk."),
        gauge("disk_failed", "1 while the disk fails or hangs.", "cause"),
        gauge("writes_refused", "1 while the disk takes no writes."),
        histogram("sync_seconds", "Time of a sync of the log. By default each write waits for one."),
        gauge("dead_bytes", "Estimated size of dead data."),
        gauge("dead_reclaimable_bytes", "Dead data that can go now."),
        gauge("dead_held_bytes", "Dead data that has to stay.", "kind"),
        gauge("dead_held_by_bytes", "The same by its cause, with the absent members.", "cause", "members"),
        counter("engine_scrubbed_bytes", "Bytes that the scrub has checked."),
        counter("engine_damage_found", "Damaged places that were found in tables or in the manifest."),
        gauge("engine_lost_ranges", "Ranges of keys that were in damaged blocks, and are not back yet."),
        counter("engine_damage_mended", "Lost ranges that were fetched from other replicas."),
        counter("engine_damage_doubtful", "Mended ranges in which another replica had lost records, too."),
    ),
    "Storage engine": (
        gauge("engine_memtable_bytes", "Size of the active memtable."),
        gauge("engine_sealed_bytes", "Size of the memtables that are full and wait for a flush."),
        gauge("engine_log_bytes", "Size of the commit log."),
        gauge("engine_tables", "Number of tables."),
        gauge("engine_table_bytes", "Size of all tables."),
        gauge("engine_entries", "Versions in tables, tombstones included."),
        gauge("engine_tombstones", "Tombstones in tables."),
        counter("engine_flushes", "Memtables written as tables."),
        counter("engine_flushed_bytes", "Bytes written by flushes."),
        counter("engine_compactions", "Compactions that have ended."),
        gauge("engine_compactions_running", "Compactions under way."),
        counter("engine_compacted_bytes", "Bytes that compactions have written."),
        counter("engine_ingested_bytes", "Bytes of tables that were taken from other nodes."),
        counter("engine_write_stalls", "Times that writes had to wait for the disk."),
        gauge("engine_writes_stalled", "1 while writes wait for the disk."),
        gauge("engine_cache_bytes", "Size of the block cache."),
        counter("engine_cache_hits", "Blocks that were in the cache."),
        counter("engine_cache_misses", "Blocks that had to be read."),
    ),
    "Cluster members": (
        gauge("member_state", "1 for the current state of each member.", "address", "dc", "state"),
        gauge("member_reachable", "1 while this node can send requests to the member.", "address", "dc"),
        gauge("member_disk_hangs", "1 while a member hangs in a call to its disk, and so cannot be scraped.",
              "address"),
        gauge("peer_round_trip_seconds", "The round trip to a member.", "address"),
        counter("peer_sent_bytes", "Bytes sent to a member.", "address"),
        counter("peer_received_bytes", "Bytes received from a member.", "address"),
        gauge("clock_correction_seconds", "By how much the system clock differs from that of most nodes."),
        gauge("halted", "1 if this node has found a broken invariant, and serves no keys until a restart."),
    ),
    "Cluster replication": (
        gauge("copies", "The fewest machines that hold any key, or nodes if all are on one machine. One that "
                        "is down counts until its removal."),
        gauge("copies_available", "The fewest copies of any key on nodes that are neither down nor behind."),
        gauge("copies_wanted", "The replication factor, of all data centres together."),
        gauge("slots_unserved", "Slots, of 16384, that have too few reachable replicas."),
        counter("coordinator_reads", "Reads of single keys that this node has asked replicas for."),
        counter("coordinator_writes", "Writes that this node has sent to replicas."),
        counter("coordinator_timeouts", "Requests that too few replicas answered in time."),
        counter("coordinator_no_quorums", "Requests refused because too few replicas were reachable."),
        counter("coordinator_read_repairs", "Stale replicas updated by read repair."),
        counter("coordinator_hedged_requests", "Reads sent to one more replica, since one was slow."),
        gauge("hints", "Writes kept for a member until it is back.", "address"),
        gauge("hints_bytes", "Size of the hints for a member.", "address"),
        gauge("hints_oldest_seconds", "Age of the oldest hint for a member.", "address"),
    ),
    "Cluster transactions across slots": (
        counter("cross_slot_transactions", "Transactions across slots that clients have sent to this node."),
        counter("cross_slot_recordings", "Those that were recorded: scripts, and commands such as RENAME."),
        counter("cross_slot_trials", "Rounds in which leaders tried recorded calls. Recordings share them."),
        counter("cross_slot_attempts", "Attempts to commit transactions. One may serve several."),
        counter("cross_slot_aborted_attempts", "Attempts that had no effect, mostly because of contention."),
        counter("cross_slot_resolved_attempts", "Abandoned attempts that this node has helped to end."),
        gauge("cross_slot_queued_transactions", "Transactions that wait at this node for their turn."),
        gauge("cross_slot_open_parts", "Held parts and recent decisions in this node's partitions."),
        gauge("cross_slot_unsearched_partitions", "Partitions whose open parts are not counted yet."),
        gauge("cross_slot_waiting_commands", "Commands that wait at this node for a held key."),
        gauge("cross_slot_pinned_keys", "Keys whose writes wait at this node for a transaction's check."),
    ),
    "Cluster repair and transfers": (
        gauge("repair_age_seconds", "Writes older than this are known to be on all their replicas."),
        counter("repair_sent_bytes", "Bytes sent for repair and moves."),
        counter("repair_received_bytes", "Bytes received for repair and moves."),
        gauge("partitions_to_move", "Partitions of the cluster that still have to move."),
        gauge("partitions_refilling", "Partitions of this node that lack data and are being copied."),
        gauge("partitions_held_up",
              "Partitions of this node that may lack writes, and wait for a replica that is down."),
        gauge("partitions_unverified",
              "Partitions of this node that may differ from other replicas, and have yet to be compared."),
        gauge("transfer_done_bytes", "Bytes that a transfer under way has copied.", "to", "reason"),
        gauge("transfer_expected_bytes", "Estimated size of a transfer.", "to", "reason"),
        gauge("transfer_bytes_per_second", "Rate of a transfer in the last ten seconds.", "to", "reason"),
        gauge("transfer_remaining_seconds", "Estimated time until a transfer ends.", "to", "reason"),
    ),
}
METRICS = {metric.name: metric for group in GROUPS.values() for metric in group}
