"""The sections of INFO: each is a function of the node that gives (field, value) pairs.

Names and order are Redis 7.4's, so that exporters and dashboards work unchanged. A field whose
subject does not exist here (replicas, scripts, forks) is shown at rest. What only
resp-kv has stands in the sections Engine, Loop, Resp_kv and Imports.
"""

import functools
import os
import platform
import resource
import sys

from cluster.errors import NeedsDisk, StoreError
from cluster.standing.centres import centres_of
from resp_kv import REDIS_VERSION
from resp_kv.commands.cluster.cluster import cluster_state
from resp_kv.commands.cluster.servers import address_of
from resp_kv.commands.scripts.shelf import shelf_of
from resp_kv.commands.server.introspection import every_row
from resp_kv.commands.server.modules import JSON_MODULE
from resp_kv.commands.server.server import last_save_s
from resp_kv.config.addresses import client_port
from resp_kv.import_record import RECORD
from resp_kv.resp.pool import count_spare_bytes

HUMAN_UNITS = ((1 << 40, "T"), (1 << 30, "G"), (1 << 20, "M"), (1 << 10, "K"))
NO_REPLICATION_ID = "0" * 40
STATE_FIELDS = ("cluster_state", "cluster_slots_assigned", "cluster_known_nodes", "cluster_members_down",
                "cluster_members_connected")


def server(node):
    uptime_s = (node.monotonic_ms - node.started_ms) // 1000
    return [
        ("redis_version", REDIS_VERSION), ("resp_kv_version", node.version),
        ("redis_git_sha1", "00000000"), ("redis_git_dirty", 0), ("redis_build_id", "0"),
        ("redis_mode", node.mode),
        *process(), ("process_id", os.getpid()), ("process_supervised", "no"),
        ("run_id", node.run_id), ("tcp_port", client_port(node.config.get)),
        ("server_time_usec", node.wall_ns() // 1000),
        ("uptime_in_seconds", uptime_s), ("uptime_in_days", uptime_s // 86400),
        ("hz", node.config.get("hz")), ("configured_hz", node.config.get("hz")),
        ("lru_clock", (node.now_ms // 1000) & 0xFFFFFF), ("executable", sys.executable),
        ("config_file", node.config.path or ""), ("io_threads_active", 0),
    ]


def sockets(node):
    """The end of the section Server. As in Redis, each kind of socket has its own number."""
    get = node.config.get
    binds = [("bind", word) for word in get("bind")]
    if get("port") and binds:
        yield "listener0", (("name", "tcp"), *binds, ("port", get("port")))
    if get("unixsocket"):
        yield "listener1", (("name", "unix"), ("bind", node.config.path_of("unixsocket")))
    if get("tls-port") and binds:
        yield "listener2", (("name", "tls"), *binds, ("port", get("tls-port")))


@functools.cache
def process():
    """What does not change while the process lives."""
    system = platform.uname()
    return [
        ("os", f"{system.system} {system.release} {system.machine}"),
        ("arch_bits", sys.maxsize.bit_length() + 1),
        ("monotonic_clock", "POSIX clock_gettime"), ("multiplexing_api", "epoll"),
        ("atomicvar_api", "c11-builtin"), ("gcc_version", platform.python_compiler()),
    ]


def clients(node):
    totals = node.client_totals.current()
    return [
        ("connected_clients", len(node.clients)), ("cluster_connections", node.host.count_links()),
        ("maxclients", node.host.clients_allowed() or node.config.get("maxclients")),
        ("client_recent_max_input_buffer", max(totals.input_sizes, default=0)),
        ("client_recent_max_output_buffer", max(totals.output_sizes, default=0)),
        ("blocked_clients", totals.blocked),
        ("tracking_clients", len(node.observers.tracking.trackers)),
        ("pubsub_clients", totals.subscribers), ("watching_clients", totals.watchers),
        ("clients_in_timeout_table", totals.with_timers),
        ("total_watched_keys", len(totals.watched_keys)),
        ("total_blocking_keys", len(totals.awaited_keys)),
        ("total_blocking_keys_on_nokey", len(totals.awaited_group_keys)),
    ]


def memory(node):
    used = node.host.rss_bytes()
    peak = max(used, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024)
    total = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
    totals, links = node.client_totals.current(), node.host.link_buffer_bytes()
    buffers = totals.fixed_bytes + totals.buffer_bytes + node.host.sentinel_client_bytes()
    startup = min(used, node.host.startup_rss_bytes)
    overhead = startup + buffers + links + count_spare_bytes() + node.observers.tracking.table.size
    dataset = max(0, used - overhead)
    maxmemory, sizing = node.config.get("maxmemory"), node.config.sizing
    return [
        ("used_memory", used), ("used_memory_human", human(used)),
        ("used_memory_rss", used), ("used_memory_rss_human", human(used)),
        ("used_memory_peak", peak), ("used_memory_peak_human", human(peak)),
        ("used_memory_peak_perc", f"{100 * used / max(1, peak):.2f}%"),
        ("used_memory_overhead", used - dataset), ("used_memory_startup", startup),
        ("used_memory_dataset", dataset),
        ("used_memory_dataset_perc", f"{100 * dataset / max(1, used - startup):.2f}%"),
        ("allocator_allocated", used), ("allocator_active", used), ("allocator_resident", used),
        ("allocator_muzzy", 0),
        ("total_system_memory", total), ("total_system_memory_human", human(total)),
        *scripts(node),
        ("maxmemory", maxmemory), ("maxmemory_human", human(maxmemory)),
        ("maxmemory_policy", node.config.get("maxmemory-policy")),
        ("allocator_frag_ratio", "1.00"), ("allocator_frag_bytes", 0),
        ("allocator_rss_ratio", "1.00"), ("allocator_rss_bytes", 0),
        ("rss_overhead_ratio", "1.00"), ("rss_overhead_bytes", 0),
        ("mem_fragmentation_ratio", "1.00"),
        *at_rest("mem_fragmentation_bytes mem_not_counted_for_evict mem_replication_backlog "
                 "mem_total_replication_buffers mem_clients_slaves"),
        ("mem_clients_normal", buffers), ("mem_cluster_links", links),
        *at_rest("mem_aof_buffer"), ("mem_allocator", "libc"),
        *at_rest("mem_overhead_db_hashtable_rehashing active_defrag_running lazyfree_pending_objects "
                 "lazyfreed_objects"),
        ("memory_limit", sizing.limit_bytes), ("memory_limit_source", sizing.source or "none"),
        ("memory_warnings", "; ".join(sizing.warnings)),
    ]


def persistence(node):
    """RDB is read as the tables, AOF as the log: those are what a save and a rewrite change here."""
    numbers = node.host.engine_stats()
    flushing = int(node.host.saving or numbers.get("sealed_bytes", 0) > 0)
    last_s, current_s = node.host.save_seconds()
    step = "err" if numbers.get("step_error") or numbers.get("disk_full") else "ok"
    dump = node.host.old_dump()
    return [
        *at_rest("loading async_loading current_cow_peak current_cow_size current_cow_size_age"),
        ("current_fork_perc", "0.00"),
        *at_rest("current_save_keys_processed current_save_keys_total"),
        ("rdb_changes_since_last_save", numbers.get("unflushed_writes", 0)),
        ("rdb_bgsave_in_progress", flushing),
        ("rdb_last_save_time", last_save_s(node.host, dump)),
        ("rdb_last_bgsave_status", "err" if dump else step),
        ("rdb_last_bgsave_time_sec", last_s), ("rdb_current_bgsave_time_sec", current_s),
        ("rdb_saves", numbers.get("flushes", 0)),
        *at_rest("rdb_last_cow_size rdb_last_load_keys_expired rdb_last_load_keys_loaded"),
        ("aof_enabled", 1), ("aof_rewrite_in_progress", flushing), ("aof_rewrite_scheduled", 0),
        ("aof_last_rewrite_time_sec", last_s), ("aof_current_rewrite_time_sec", current_s),
        ("aof_last_bgrewrite_status", step),
        ("aof_rewrites", numbers.get("flushes", 0)), ("aof_rewrites_consecutive_failures", 0),
        ("aof_last_write_status", "err" if numbers.get("refused") else "ok"),
        *at_rest("aof_last_cow_size module_fork_in_progress module_fork_last_cow_size"),
        ("aof_current_size", numbers.get("log_bytes", 0)),
        *at_rest("aof_base_size aof_pending_rewrite aof_buffer_length aof_pending_bio_fsync "
                 "aof_delayed_fsync"),
    ]


def collections(node):
    """Large ones that are in use: about how much memory they take, see collection-cache-bytes."""
    residents = node.keyspaces[0].shared.residents
    copies_bytes, copies = (0, 0) if node.cluster is None else node.cluster.collection_copies
    return [("used_memory_collections", residents.bytes + copies_bytes),
            ("collections_in_memory", len(residents) + copies)]


def scripts(node):
    """Lua is there from the first script on."""
    known = node.scripts
    functions = known.functions if known is not None else None
    cache = shelf_of(node).scripts
    used = known.lua.bytes_used if known is not None else 0
    return [
        ("used_memory_lua", used), ("used_memory_vm_eval", used), ("used_memory_lua_human", human(used)),
        ("used_memory_scripts_eval", cache.bytes_used),
        ("number_of_cached_scripts", len(cache)),
        ("number_of_functions", len(functions.functions) if functions is not None else 0),
        ("number_of_libraries", len(functions.libraries) if functions is not None else 0),
        ("used_memory_vm_functions", 0), ("used_memory_vm_total", used),      # one Lua state runs both
        ("used_memory_vm_total_human", human(used)), ("used_memory_functions", 0),
        ("used_memory_scripts", cache.bytes_used), ("used_memory_scripts_human", human(cache.bytes_used)),
    ]


def messages(node):
    listeners = node.channels.listeners
    return [
        ("pubsub_channels", len(listeners["plain"])), ("pubsub_patterns", len(listeners["pattern"])),
        ("pubsubshard_channels", len(listeners["shard"])),
    ]


def tracking(node):
    table = node.observers.tracking.table
    return [
        ("tracking_total_keys", len(table.keys)),
        ("tracking_total_items", table.items),
        ("tracking_total_prefixes", len(node.observers.tracking.broadcasts.prefixes)),
    ]


def stats(node):
    counts = node.stats
    return [
        ("total_connections_received", counts.total_connections_received),
        ("total_commands_processed", counts.total_commands_processed),
        ("instantaneous_ops_per_sec", counts.instantaneous_ops_per_sec),
        ("total_net_input_bytes", counts.total_net_input_bytes),
        ("total_net_output_bytes", counts.total_net_output_bytes),
        *at_rest("total_net_repl_input_bytes total_net_repl_output_bytes"),
        ("instantaneous_input_kbps", f"{counts.instantaneous_input_kbps:.2f}"),
        ("instantaneous_output_kbps", f"{counts.instantaneous_output_kbps:.2f}"),
        ("instantaneous_input_repl_kbps", "0.00"), ("instantaneous_output_repl_kbps", "0.00"),
        ("rejected_connections", counts.rejected_connections),
        *at_rest("sync_full sync_partial_ok sync_partial_err"),
        ("expired_subkeys", counts.expired_subkeys), ("expired_keys", counts.expired_keys),
        ("expired_stale_perc", "0.00"),
        *at_rest("expired_time_cap_reached_count expire_cycle_cpu_milliseconds"),
        ("evicted_keys", counts.evicted_keys),
        ("evicted_clients", counts.evicted_clients), ("evicted_scripts", counts.evicted_scripts),
        *at_rest("total_eviction_exceeded_time current_eviction_exceeded_time"),
        ("keyspace_hits", counts.keyspace_hits), ("keyspace_misses", counts.keyspace_misses),
        *messages(node),
        *at_rest("latest_fork_usec total_forks"), ("migrate_cached_sockets", node.host.count_targets()),
        *at_rest("slave_expires_tracked_keys "
                 "active_defrag_hits active_defrag_misses active_defrag_key_hits "
                 "active_defrag_key_misses total_active_defrag_time current_active_defrag_time"),
        *tracking(node),
        ("unexpected_error_replies", counts.unexpected_error_replies),
        ("total_error_replies", counts.total_error_replies), ("dump_payload_sanitizations", 0),
        ("total_reads_processed", counts.total_reads_processed),
        ("total_writes_processed", counts.total_writes_processed),
        *at_rest("io_threaded_reads_processed io_threaded_writes_processed"),
        ("client_query_buffer_limit_disconnections", counts.client_query_buffer_limit_disconnections),
        ("client_output_buffer_limit_disconnections", counts.client_output_buffer_limit_disconnections),
        *at_rest("reply_buffer_shrinks reply_buffer_expands"),
        ("eventloop_cycles", counts.eventloop_cycles),
        ("eventloop_duration_sum", counts.eventloop_duration_sum),
        ("eventloop_duration_cmd_sum", sum(row.nsec for row in every_row(node.commands)) // 1000),
        ("instantaneous_eventloop_cycles_per_sec", int(counts.turns.per_second)),
        ("instantaneous_eventloop_duration_usec", counts.instantaneous_eventloop_duration_usec),
        *[(f"acl_access_denied_{reason.replace('command', 'cmd')}", count)
          for reason, count in node.users.refusals.counts.items()],
        ("dropped_commands", counts.dropped_commands),
    ]


def replication(node):
    return [
        ("role", "master"), ("connected_slaves", 0), ("master_failover_state", "no-failover"),
        ("master_replid", node.run_id), ("master_replid2", NO_REPLICATION_ID),
        ("master_repl_offset", 0), ("second_repl_offset", -1), ("repl_backlog_active", 0),
        ("repl_backlog_size", 0), ("repl_backlog_first_byte_offset", 0),
        ("repl_backlog_histlen", 0),
    ]


def cpu(node):
    system, user, child_system, child_user = node.host.cpu_times()
    loop_system, loop_user = node.host.loop_times()
    return [(f"used_cpu_{name}", f"{seconds:.6f}") for name, seconds in (
        ("sys", system), ("user", user), ("sys_children", child_system), ("user_children", child_user),
        ("sys_main_thread", loop_system), ("user_main_thread", loop_user))]


def hotkeys(node):
    run = node.hot_key_run
    return [] if run is None else [("hotkeys-tracking-active", int(run.is_active)),
                                   ("hotkeys-cmd-cpu-time", run.tally.counting_ns // 1_000_000)]


def modules(node):
    return [("module", {"name": JSON_MODULE["name"], "ver": JSON_MODULE["ver"], "api": 1, "filters": 0,
                        "usedby": "[]", "using": "[]", "options": "[]"})]


def commandstats(node):
    return [
        (f"cmdstat_{row.name}",
         f"calls={row.calls},usec={row.usec},usec_per_call={row.usec / max(1, row.calls):.2f},"
         f"rejected_calls={row.rejected_calls},failed_calls={row.failed_calls}")
        for row in every_row(node.commands)
        if row.calls or row.rejected_calls or row.failed_calls
    ]


def errorstats(node):
    return [(f"errorstat_{code}", f"count={count}") for code, count in node.stats.errors.items()]


def latencystats(node):
    if not node.config.get("latency-tracking"):
        return []
    percents = [float(percent) for percent in
                node.config.text("latency-tracking-info-percentiles").split()]
    return [
        (f"latency_percentiles_usec_{row.name}", ",".join(
            f"p{percent:g}={percentile(row.usec_buckets, percent):.3f}" for percent in percents))
        for row in every_row(node.commands) if any(row.usec_buckets)
    ]


def percentile(buckets, percent):
    """Microseconds below which `percent` of the calls are: the upper end of their bucket."""
    wanted, seen = sum(buckets) * percent / 100, 0
    for power, count in enumerate(buckets):
        seen += count
        if count and seen >= wanted:
            return float(1 << power)
    return 0.0


def cluster(node):
    """What this node has coordinated since it started, its clock, and anti-entropy (KV.REPAIR)."""
    lines: list[tuple[str, object]] = [("cluster_enabled", int(node.mode == "cluster"))]
    if node.cluster_enabled and node.mode != "cluster":      # tools cannot ask CLUSTER INFO then
        state = cluster_state(node)
        lines += [("cluster_standalone", 1), *[(name, state[name]) for name in STATE_FIELDS]]
    if node.cluster is None:
        return lines
    coordinator = node.cluster.coordinator
    lines += [("cluster_copies", node.cluster.copies), ("cluster_dc", node.cluster.dc)]
    lines += [("cluster_version", node.cluster.version), ("cluster_version_max", node.cluster.upgrade.newest),
              ("cluster_version_promised", node.cluster.upgrade.oldest)]
    lines += [*coordinator.stats().items(),
              ("clock_correction_ms", -node.cluster.cluster_node.clock_jumps.astray_ms)]
    if coordinator.repairer is not None:
        lines += [(f"repair_{name}", number) for name, number in coordinator.repairer.progress().items()]
        lines += transfers(node.cluster)
        lines += [(f"data_centre{number}", centre._asdict())
                  for number, centre in enumerate(centres_of(coordinator))]
    lines += [("broken_invariant", coordinator.env.broken_invariant or ""),
              *node.others.user_sharing_fields().items()]
    return [*lines, ("clock_agreed", int(node.cluster.timekeeper.agreed)),
            ("moves_obstacle", node.cluster.moves_obstacle()), *node.others.cross_slot_fields().items(),
            ("stop_announced", int(node.monotonic_ms < node.cluster.stop_announced_until_ms)),
            *empty_user_files(node), *node.cluster.cluster_node.clock_jumps.stats().items()]


def empty_user_files(node):
    if node.others.shared_users:
        yield "shared_users_empty_files", " and ".join(node.others.shared_users.saved.empty_files())


def transfers(view):
    """One line for each batch of data that this node is copying, as Redis has one for each replica."""
    reports = view.coordinator.repairer.transfers.reports()
    lines, members = [], view.lines() if reports else []
    for number, report in enumerate(reports):
        fields = report._asdict()
        ip, _, port = address_of(members[fields.pop("target")]).rpartition(":")
        lines.append((f"transfer{number}", {"ip": ip, "port": port, **fields}))
    return [("transfers", len(reports)), *lines]


def keyspace(node, only_shown=False):
    """All keys that this node stores, or those that it is the master of. The numbers of a large store may be
    old (shell/storage/census.py)."""
    counts = node.host.key_counts(only_shown)
    if counts is None:
        return estimated_keyspace(node.host.engine_stats())
    shown = []
    for number, database in enumerate(node.keyspaces):
        keys, expires, ttl_ms = counts.get(database.database, (0, 0, 0))
        if keys:
            shown.append((f"db{number}", f"keys={keys},expires={expires},"
                                         f"avg_ttl={ttl_ms // expires if expires else 0}"))
    return shown


def estimated_keyspace(numbers):
    """Until the first count is done everything is shown as database 0."""
    keys = estimated_keys(numbers)
    return [("db0", f"keys={keys},expires=0,avg_ttl=0")] if keys else []


def estimated_keys(numbers):
    """All versions there are, less two for each tombstone."""
    entries = numbers.get("entries", 0) + numbers.get("memtable_keys", 0)
    return max(0, entries - 2 * numbers.get("tombstones", 0))


def engine(node):
    """What the engine counts; `levels` as tables:bytes of each level."""
    return [*[(name, shown(value)) for name, value in node.host.engine_stats().items()], *collections(node)]


def shown(value):
    if isinstance(value, list):
        return ",".join(f"{tables}:{size}" for tables, size in value)
    if isinstance(value, float):
        return round(value, 3)
    return int(value) if isinstance(value, bool) else value


def loop(node):
    return list(node.host.loop_stats().items())


def resp_kv(node):
    free, total = node.host.disk_space()
    dump = node.host.old_dump()
    return [("resp_kv_version", node.version), ("node_id", node.node_id),
            ("disk_free_bytes", free), ("disk_total_bytes", total),
            ("max_pair_bytes", node.config.get("max-pair-bytes")),
            ("appendfsync", node.config.get("appendfsync")),
            ("ended_imports", " ".join(shelf_of(node).ended_imports())), *first_expiry(node),
            ("config_warnings", "; ".join(node.config.warnings())),
            ("old_dump_file", dump.path if dump else ""), *eviction(node), *node.host.sync_times().fields(),
            ("eviction_hits", node.stats.eviction_hits), ("eviction_misses", node.stats.eviction_misses)]


def eviction(node):
    config = node.config
    return [("eviction_databases", " ".join(map(str, config.evicting_databases))),
            ("eviction_policy", config.get("eviction-policy") if config.eviction_bytes else "noeviction"),
            ("eviction_disk_bytes", config.eviction_bytes), ("evicted_bytes", node.stats.evicted_bytes),
            *node.host.eviction_stats().items()]


def imports(node):
    """Tells `status` where to look, so that it need not read a key in every database."""
    numbers = [str(db) for db, keyspace in enumerate(node.keyspaces) if may_have_import(keyspace)]
    return [("import_databases", " ".join(numbers))]


def may_have_import(keyspace):
    """INFO does not wait for the disk."""
    try:
        return keyspace.exists(RECORD)
    except (NeedsDisk, StoreError):
        return True


def first_expiry(node):
    """Of the certificates that the node has loaded; nothing without TLS."""
    if expiries := node.host.certificate_expiries():
        directive = min(expiries, key=expiries.get)
        yield "tls_certificate_expiry", expiries[directive]
        yield "tls_certificate_directive", directive


def at_rest(names):
    return [(name, 0) for name in names.split()]


def human(count):
    """Bytes as Redis shows them: 1.50M."""
    for size, unit in HUMAN_UNITS:
        if count >= size:
            return f"{count / size:.2f}{unit}"
    return f"{count}B"
