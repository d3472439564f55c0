"""The metrics of a node: `collect(node)` gives them as families of prometheus-client.

Counters that CONFIG RESETSTAT sets back start at 0 again, as after a restart: rate() sees to that. What one
scrape costs does not depend on the number of keys.
"""

import re
from itertools import accumulate, starmap

from prometheus_client import ProcessCollector
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily

from cluster.placement.member import GONE
from cluster.quorum.levels import text_of
from cluster.repair.transfers import UNKNOWN
from cluster.topology.redundancy import available_copies, redundancy_of
from resp_kv.commands.cluster.servers import address_of
from resp_kv.commands.server.introspection import every_row
from resp_kv.dead_data import CAUSES, KINDS, DeadData, holders_of
from resp_kv.metrics.catalogue import METRICS, PREFIX
from resp_kv.node.stats import ERROR_CODES
from resp_kv.printable import printable

FAMILIES = {"counter": CounterMetricFamily, "gauge": GaugeMetricFamily, "histogram": HistogramMetricFamily}
USEC, NSEC = 1e-6, 1e-9
USEC_SHOWN = range(5, 24)              # powers of two between two bounds of a histogram: 32 us to 8 s
QUORUM_ERROR_CODES = ("NOQUORUM", "TIMEOUT")

# Pairs of a field in the node's statistics and its name in catalogue.py.
STATS = (
    ("total_connections_received", "connections"),
    ("rejected_connections", "connections_rejected"),
    ("dropped_commands", "dropped_commands"),
    ("total_net_input_bytes", "received_bytes"),
    ("total_net_output_bytes", "sent_bytes"),
    ("keyspace_hits", "key_hits"),
    ("keyspace_misses", "key_misses"),
    ("expired_keys", "keys_expired"),
    ("evicted_keys", "keys_evicted"),
    ("evicted_bytes", "evicted_bytes"),
    ("eviction_hits", "eviction_hits"),
    ("eviction_misses", "eviction_misses"),
)
ENGINE_STATS = (
    ("flushes", "flushes"),
    ("flush_bytes", "flushed_bytes"),
    ("compactions", "compactions"),
    ("compaction_bytes", "compacted_bytes"),
    ("ingested_bytes", "ingested_bytes"),
    ("stalls", "write_stalls"),
    ("cache_hits", "cache_hits"),
    ("cache_misses", "cache_misses"),
    ("damage_found", "damage_found"),
    ("damage_mended", "damage_mended"),
    ("damage_doubtful", "damage_doubtful"),
    ("scrub_read_bytes", "scrubbed_bytes"),
    ("memtable_bytes", "memtable_bytes"),
    ("sealed_bytes", "sealed_bytes"),
    ("log_bytes", "log_bytes"),
    ("table_bytes", "table_bytes"),
    ("tables", "tables"),
    ("entries", "entries"),
    ("tombstones", "tombstones"),
    ("cache_bytes", "cache_bytes"),
    ("compactions_running", "compactions_running"),
    ("stalled", "writes_stalled"),
    ("lost_ranges", "lost_ranges"),
)
COORDINATOR_COUNTERS = (
    ("coordinated_reads", "reads"),
    ("coordinated_writes", "writes"),
    ("timeouts", "timeouts"),
    ("no_quorums", "no_quorums"),
    ("read_repairs", "read_repairs"),
    ("hedged_requests", "hedged_requests"),
)
REPAIR_GAUGES = ("partitions_refilling", "partitions_held_up", "partitions_unverified")
TRANSFER_GAUGES = (
    ("done_bytes", "transfer_done_bytes"),
    ("total_bytes", "transfer_expected_bytes"),
    ("bytes_per_second", "transfer_bytes_per_second"),
    ("seconds_left", "transfer_remaining_seconds"),
)


def collect(node):
    """Every metric, in the loop of the node."""
    yield from ProcessCollector(registry=None).collect()
    yield labelled("info", {(node.version, node.node_id): 1})
    yield from clients(node)
    yield from commands(node)
    if node.meter is not None:
        yield from requests(node.meter)
    yield from keys(node)
    yield from storage(node)
    yield from eviction(node)
    yield from loop(node)
    if node.cluster is not None:
        yield from cluster(node.cluster)
        yield from peers(node)
        yield from starmap(single, node.others.cross_slot_fields().items())
        if node.cluster.coordinator.repairer is not None:
            yield from repair(node.cluster.coordinator.repairer, node)


def empty(name):
    """The family of a row in the catalogue, without samples."""
    metric = METRICS[name]
    return FAMILIES[metric.kind](PREFIX + name, metric.meaning, labels=metric.labels)


def single(name, value):
    return labelled(name, {(): value})


def labelled(name, rows):
    """A family with {labels: value}. Labels may hold users' text; the library escapes only quotes,
    backslashes and line feeds."""
    family = empty(name)
    for labels, value in rows.items():
        family.add_metric(list(map(printable, labels)), value)
    return family


def clients(node):
    yield single("clients", len(node.clients))
    yield single("clients_blocked", node.client_totals.current().blocked)
    yield labelled("tls_certificate_expiry_timestamp_seconds",
                   {(name,): expiry_s for name, expiry_s in node.host.certificate_expiries().items()})
    for field, name in STATS:
        yield single(name, getattr(node.stats, field))
    # Shown as 0 from the start: rate() misses the first error of a series that begins with it.
    errors = dict.fromkeys(ERROR_CODES, 0) | dict(node.stats.errors)
    yield labelled("errors", {(code,): count for code, count in errors.items()})


def commands(node):
    """Each command that was ever called."""
    rows = [row for row in every_row(node.commands) if row.calls or row.rejected_calls]
    seconds = empty("command_seconds")
    for row in rows:
        seconds.add_metric((row.name,), bounds(row.usec_buckets), row.usec * USEC)
    yield seconds
    for field, name in (("failed_calls", "commands_failed"), ("rejected_calls", "commands_rejected")):
        yield labelled(name, {(row.name,): getattr(row, field) for row in rows if getattr(row, field)})


def requests(meter):
    """Commands as their clients see them, by consistency level."""
    seconds = empty("request_seconds")
    errors = empty("request_errors")
    for command, level, series in meter.series():
        labels = command, text_of(level) if level else "none"
        seconds.add_metric(labels, bounds(series.usec_buckets), series.nsec * NSEC)
        for code, count in (dict.fromkeys(QUORUM_ERROR_CODES if level else (), 0) | series.errors).items():
            errors.add_metric((*labels, code), count)
    return seconds, errors


def bounds(usec_buckets):
    """[upper bound in seconds, as many or less], of counts by powers of two of microseconds."""
    calls = list(accumulate(usec_buckets))
    return [*[[f"{(1 << power) * USEC:g}", calls[power]] for power in USEC_SHOWN], ["+Inf", calls[-1]]]


def keys(node):
    """Those that this node is the master of, so that the sum over a cluster counts each key once. A scrape
    shows the last count and starts the next."""
    node.host.count_keys()
    counts = node.host.key_counts(only_shown=True)
    if counts is None:
        return
    rows = {(str(db),): counts.get(keyspace.database, (0, 0)) for db, keyspace in enumerate(node.keyspaces)
            if db == 0 or keyspace.database in counts}
    for at, name in enumerate(("keys", "keys_expiring")):
        yield labelled(name, {labels: row[at] for labels, row in rows.items()})


def storage(node):
    numbers = node.host.engine_stats()
    for field, name in ENGINE_STATS:
        yield single("engine_" + name, numbers.get(field, 0))
    yield single("writes_refused", bool(numbers.get("refused")))
    fault = numbers.get("disk_fault", "")
    yield labelled("disk_failed", {(cause_in(fault),): bool(fault)})
    free, total = node.host.disk_space()
    yield single("disk_free_bytes", free)
    yield single("disk_total_bytes", total)
    syncs, seconds = node.host.sync_times(), empty("sync_seconds")
    seconds.add_metric((), bounds(syncs.usec_buckets), syncs.total_usec * USEC)
    yield seconds
    yield from dead_data(DeadData.from_fields(numbers) or DeadData())


def eviction(node):
    numbers = node.host.eviction_stats()
    yield single("eviction_bound_bytes", node.config.eviction_bytes)
    yield single("eviction_used_bytes", numbers["eviction_used_bytes"])
    yield single("eviction_cache_bytes", numbers["eviction_cache_bytes"])
    yield single("eviction_warning", bool(numbers["eviction_warning"]))


def dead_data(estimate):
    yield single("dead_bytes", estimate.total_bytes)
    yield single("dead_reclaimable_bytes", estimate.reclaimable_bytes)
    yield labelled("dead_held_bytes", {(kind,): estimate.held.get(kind, 0) for kind in KINDS})
    held = {(holder.cause, " ".join(holder.nodes)): holder.kinds.total() for holder in holders_of([estimate])}
    yield labelled("dead_held_by_bytes", {(cause, ""): 0 for cause in CAUSES} | held)


def cause_in(fault: str) -> str:
    """Return a disk's fault without its numbers, since each value of a label is a series of its own."""
    return re.sub(r" (of /\S+|at byte \d+|[\d.]+ s)(?= )|: '/.*'", "", fault)


def loop(node):
    """One thread serves all clients: how busy it is, and how long others waited for one turn of it."""
    numbers = node.host.loop_stats()
    yield single("loop_cpu_seconds", sum(node.host.loop_times()))
    yield single("loop_turns", numbers.get("turns", 0))
    yield single("loop_slow_turns", numbers.get("turns_over_10ms", 0))
    lag = empty("loop_lag_seconds")
    lag.add_metric((), bounds(node.loop_lag.usec_buckets), node.loop_lag.nsec * NSEC)
    yield lag


def cluster(view):
    everybody = view.lines()
    yield from hints(view.coordinator.hints, list(map(address_of, everybody)))
    lines = [line for line in everybody if line.state != GONE]
    yield labelled("member_reachable", {(address_of(line), line.dc): line.is_connected for line in lines})
    yield labelled("member_state", {(address_of(line), line.dc, line.state): 1 for line in lines})
    yield labelled("member_disk_hangs", {(address_of(line),): bool(view.disk_hang(member))
                                         for member, line in enumerate(everybody) if line.state != GONE})
    yield single("slots_unserved", view.slots_unserved)
    redundancy = redundancy_of(view.document)
    yield single("copies", redundancy.copies)
    yield single("copies_wanted", redundancy.wanted)
    yield single("copies_available", available_copies(view.document, view.down, view.behind()))
    yield single("partitions_to_move", len(view.document.unsettled))
    yield single("clock_correction_seconds", -view.cluster_node.clock_jumps.astray_ms / 1000)
    yield single("halted", bool(view.coordinator.env.broken_invariant))
    numbers = view.coordinator.stats()
    for field, name in COORDINATOR_COUNTERS:
        yield single("coordinator_" + name, numbers.get(field, 0))


def peers(node):
    lines = node.cluster.lines()
    measured_ms = node.cluster.coordinator.env.round_trips.measured_ms
    yield labelled("peer_round_trip_seconds", {
        (address_of(line),): ms / 1000 for member, line in enumerate(lines)
        if not line.is_myself and (ms := measured_ms(member)) is not None})
    for counts, name in zip(node.host.peer_bytes(), ("peer_sent_bytes", "peer_received_bytes")):
        yield labelled(name, {(address_of(line),): counts[member] for member, line in enumerate(lines)
                              if member in counts and line.state != GONE})


def repair(repairer, node):
    """A partition that was never verified counts from the start of this node."""
    progress, up_ms = repairer.progress(), node.monotonic_ms - node.started_ms
    for name in REPAIR_GAUGES:
        yield single(name, progress[name])
    ages_ms = [node.now_ms - (part.verified_hlc >> 16) if part.verified_hlc else up_ms
               for part in repairer.parts.values() if part.others]
    yield single("repair_age_seconds", max([0, *ages_ms]) / 1000)
    yield single("repair_sent_bytes", progress["sent_bytes"])
    yield single("repair_received_bytes", progress["received_bytes"])
    reports, lines = repairer.transfers.reports(), node.cluster.lines()
    for field, name in TRANSFER_GAUGES:
        yield labelled(name, {(address_of(lines[report.target]), report.reason): getattr(report, field)
                              for report in reports if getattr(report, field) != UNKNOWN})


def hints(kept, addresses):
    """What this node keeps for others while they are away; `addresses` by the number of the member."""
    rows = [] if kept is None else kept.table()
    for at, name, scale in ((1, "hints", 1), (2, "hints_bytes", 1), (3, "hints_oldest_seconds", 0.001)):
        yield labelled(name, {(addresses[row[0]],): row[at] * scale for row in rows})
