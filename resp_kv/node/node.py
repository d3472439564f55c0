"""One node as its commands see it: databases, clients, counters, settings, and the host's doors.

No command reaches the outside world by itself. What time it is says `now_ms`, how long something takes
`monotonic_ms`, which never jumps; the driver sets both once a turn. What needs processes, files or threads
goes through `host` (host.py), and what needs other nodes through `others` (other_nodes.py). So a node runs
the same in a test on a virtual clock.
"""

import time

import resp_kv
from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.versions.unix_time import unix_moment
from resp_kv.config.addresses import bus_port, client_port
from resp_kv.config.budgets import CAPS
from resp_kv.messages.observers import Observers
from resp_kv.node.absent_keys import AbsentKeys
from resp_kv.node.atomicity import Atomicity
from resp_kv.node.client_totals import ClientTotals
from resp_kv.node.cluster_view import LiveView
from resp_kv.node.equivalent_dots import EquivalentDots
from resp_kv.node.host import Host
from resp_kv.node.latency import LatencyMonitor
from resp_kv.node.meter import Meter, Series
from resp_kv.node.other_nodes import OtherNodes
from resp_kv.node.running import Running
from resp_kv.node.slow_calls import SlowCalls
from resp_kv.node.slowlog import RECENT_ENTRIES, TRACE_USEC, SlowLog
from resp_kv.node.stats import Stats
from resp_kv.node.traffic import ALL_PAUSED, BUSY, RUNNING, WRITES_PAUSED, Traffic
from resp_kv.node.waiting import Waiting
from resp_kv.node.watches import Watches
from resp_kv.users.missing import MissingUsers
from resp_kv.users.users import Users

PAUSED = {None: RUNNING, "write": WRITES_PAUSED, "all": ALL_PAUSED}
QUERY_LIMIT = "client-query-buffer-limit"
SLOW_USEC_MAX = 2**63 // 1000                # in nanoseconds it still fits 64 bits


class Node(Running):
    """`keyspaces` are the logical databases in order; `commands` is the command table;
    `clients` maps client id to Connection.

    node_id   40 hex digits, kept with the data       run_id   40 hex digits, new at every start
    wall_ns   the clock behind TIME alone, finer than unix_ms and otherwise the same
    """

    def __init__(self, config, keyspaces, commands, *, node_id, run_id, now_ms, host=None, traffic=None,
                 wall_ns=time.time_ns, monotonic_ms=None):
        self.config, self.keyspaces, self.host = config, keyspaces, host or Host()
        self.node_id, self.run_id = node_id, run_id
        self.now_ms, self.clock = now_ms, keyspaces[0].shared.clock
        self.monotonic_ms = self.started_ms = now_ms if monotonic_ms is None else monotonic_ms
        self.wall_ns = wall_ns
        self.version = resp_kv.__version__
        self.commands = commands
        self.clients = {}
        self.client_totals = ClientTotals(self)
        self.debugging_clients = set()     # those that have asked for the Lua debugger
        self.dump_requests = {}            # by the id of the client: dump_request.py
        self.client_id_base = 0         # keeps the ids of the members of a cluster apart
        self.traffic = traffic or Traffic()
        self.stats = Stats(self.traffic, keyspaces[0].shared)
        self.atomicity = Atomicity(keyspaces[0].shared, self.traffic)
        self.meter = Meter() if config.get("metrics-port") or config.get("console-port") else None
        self.loop_lag = Series()        # how late each tick was
        self.slowlog = SlowLog(config)
        self.slow_calls = SlowCalls(self)
        self.latency = LatencyMonitor(config, self)
        self.pause_until_ms, self.pause_mode = 0, None
        self.paused_at_ms = 0           # the time of day at which a pause began: expiry stands still there
        self.others = OtherNodes()      # the LocalMember of a cluster's node replaces it
        self.cluster: LiveView | None = None    # once the cluster is formed: its members and their slots
        self.dispatcher = None          # only for dispatch/ and above; None stands for that of a single node
        self.observers = Observers(self)
        self.channels = self.observers.channels
        self.users = Users(config, commands, self.clients, self.host.read_users)
        config.subscribe("requirepass", self.users.set_password)
        self.missing_users = MissingUsers(self.users)
        self.has_busy_database = False  # a script of a whole database is overdue at another node
        self.is_holding_clients = self.is_awaiting_time = False
        self.waiting = Waiting(self.traffic, self.host.call_after_timeout)
        self.absent_keys, self.watches = AbsentKeys(), Watches(self)
        self.purged_hashes = EquivalentDots()
        self.scripts = None             # commands/scripts/scripts.pyx, from the first script on
        self.shelf = None               # the code that it keeps: commands/scripts/shelf.py
        self.hot_key_run = None         # of HOTKEYS START: commands/hot_keys/run.py
        self.hot_key_watches = {}       # of HOTKEYS TOP, by their metric: commands/hot_keys/watch.py
        self.follow_config()

    def follow_config(self):
        """Keep what the compiled path reads in step with CONFIG SET."""
        watched = {"slowlog-log-slower-than": self.set_slow_usec,
                   "latency-monitor-threshold": self.set_slow_usec,
                   "slowlog-max-len": self.set_slow_burst,
                   "latency-tracking": self.set_tracking,
                   QUERY_LIMIT: self.set_query_limit,
                   "tracking-table-max-keys": self.observers.tracking.keep_at_most,
                   "notify-keyspace-events": self.observers.choose_events}
        for name, apply in watched.items():
            apply(self.config.get(name))
            self.config.subscribe(name, apply)

    def set_slow_usec(self, _):
        """From where on `note_slow` wants to hear of a command: slow log or latency monitor."""
        slow_usec = self.config.get("slowlog-log-slower-than")
        threshold_usec = self.latency.threshold_ms * 1000
        limits = [limit for limit in (slow_usec, threshold_usec or -1) if limit >= 0]
        self.traffic.slow_usec = min([*limits, SLOW_USEC_MAX]) if limits else -1

    def set_slow_burst(self, entries):
        self.slow_calls.burst = max(entries, RECENT_ENTRIES)

    def set_tracking(self, tracking):
        self.traffic.tracking = tracking

    def set_query_limit(self, limit_bytes):
        """A memory limit lowers it only for one command, since those that wait can lie in a spool."""
        self.traffic.query_bytes_max = limit_bytes
        is_automatic = QUERY_LIMIT in self.config.sizing.automatic
        self.traffic.backlog_bytes_max = CAPS[QUERY_LIMIT].default if is_automatic else limit_bytes

    def leave(self, client):
        """A client is gone."""
        self.clients.pop(client.id, None)
        self.debugging_clients.discard(client)
        self.dump_requests.pop(client.id, None)
        if client.transaction is not None:
            client.transaction.pins = None
        self.observers.leave(client)
        self.waiting.remove(client)
        if self.traffic.key_counter is not None:
            self.traffic.key_counter.transactions.pop(client, None)
        self.watches.clients.pop(client, None)
        self.client_totals.leave(client)

    def note_replica_error(self, text):
        self.traffic.errors += 1
        self.stats.note_error(text.partition(" ")[0])

    @property
    def activity(self):
        """A counter that stands still while clients do nothing but wait for keys and time out."""
        return self.traffic.commands - self.waiting.timeouts

    @property
    def cluster_enabled(self):
        return self.config.get("cluster-enabled")

    @property
    def cluster_version(self):
        """The cluster version that it goes by. A single node has all features."""
        if self.cluster is not None:
            return self.cluster.version
        return OLDEST if self.cluster_enabled else NEWEST

    @property
    def mode(self):
        """What clients are told that this server is: "cluster" or "standalone"."""
        is_shown = self.cluster_enabled and not self.config.get("cluster-standalone")
        return "cluster" if is_shown else "standalone"

    @property
    def announce(self):
        """(host, port, bus port) to tell cluster clients; host "" means: as they reached us."""
        get = self.config.get
        return (get("cluster-announce-ip"), get("cluster-announce-port") or client_port(get),
                get("cluster-announce-bus-port") or bus_port(get))

    def swap_databases(self, a, b):
        """Exchange the contents of two logical databases."""
        first, second = self.keyspaces[a], self.keyspaces[b]

        def exchange():
            first.database, second.database = second.database, first.database

        exchange()
        self.atomicity.change_file(self.save_databases, exchange, self.host)

    @property
    def unix_ms(self):
        """The time that clients see. `now_ms` is the store's."""
        return unix_moment(self.clock, self.now_ms)

    def save_databases(self):
        self.host.database_map_changed([keyspace.database for keyspace in self.keyspaces])

    def pause(self, until_ms, mode):
        """CLIENT PAUSE until a monotonic time: hold back commands, "all" or "write". Of two pauses the
        stricter wins."""
        if self.pause_mode is not None and self.monotonic_ms < self.pause_until_ms:
            until_ms = max(until_ms, self.pause_until_ms)
            mode = "all" if "all" in (mode, self.pause_mode) else "write"
        self.pause_until_ms, self.pause_mode = until_ms, mode
        self.paused_at_ms = self.paused_at_ms or self.now_ms
        self.follow_pause()

    def unpause(self):
        """CLIENT UNPAUSE, or the end of the time."""
        self.pause_until_ms, self.pause_mode, self.paused_at_ms = 0, None, 0
        self.follow_pause()
        self.host.wake_paused()

    def hold_clients(self, is_holding):
        """Hold back all commands of clients, as a pause does that CLIENT UNPAUSE cannot end."""
        self.is_holding_clients = is_holding
        self.follow_pause()
        self.host.wake_paused()

    def await_time(self, is_awaiting):
        """Hold back all commands in the same way while the time is in doubt."""
        if is_awaiting != self.is_awaiting_time:
            self.is_awaiting_time = is_awaiting
            self.follow_pause()
            self.host.wake_paused()

    def follow_pause(self):
        is_held = self.is_holding_clients or self.is_awaiting_time
        self.traffic.paused = ALL_PAUSED if is_held else PAUSED[self.pause_mode]
        if self.has_busy_database and self.traffic.paused == RUNNING:
            self.traffic.paused = BUSY

    def note_slow(self, row, usec, args, client, run_usec=None, waits=(), level=0):
        """A command took at least `traffic.slow_usec`: see slow_calls.pyx. Without a `run_usec`, all of that
        was its execution."""
        slow_usec = self.config.get("slowlog-log-slower-than")
        is_exec = row.name == "exec"
        if (TRACE_USEC if is_exec else 0) <= slow_usec <= usec and (
                is_exec or "skip_slowlog" not in row.flags):
            keys = args[1:] if is_exec else row.keys_of(list(args))
            self.slowlog.note(self.unix_ms // 1000, usec, args[:1] if is_exec else args, client,
                              key=keys[0] if keys else None, level=level, run_usec=run_usec, waits=waits)
        self.latency.note_command(usec, waits)

    def prolong_slow(self, entry_id, usec, waits):
        """The reply to a command that has an entry has then waited for the disk."""
        self.latency.note_command(self.slowlog.prolong(entry_id, usec, waits), waits)

    def note_slow_at_leader(self, row, usec, args, client):
        """Note the execution of a command that has no reply of its own to be timed. With a low threshold it
        has an entry already."""
        if 0 <= self.traffic.slow_usec <= usec and not self.slowlog.add_run(usec, args, client):
            asked = self.others.consistency_of(client)
            self.note_slow(row, usec, args, client,
                           level=asked.write_level if row.is_write else asked.read_level)

    def note_time_at_leader(self, row, nsec, args, client):
        """Add the time that a client's command has taken in a job to the time that it took to send it."""
        row.nsec += nsec
        if self.traffic.key_counter is not None:
            self.traffic.key_counter.note_time(client.db, row, args, nsec)
