"""One node as a process: opens the data, listens, runs the loop, stops cleanly.

    run(config)  -> exit status
"""

import asyncio
import contextlib
import gc
import logging
import os
import secrets
import socket
import stat
import sys
import time
from functools import partial
from importlib import import_module

import uvloop

from cluster.errors import DamagedStore, StoreError
from cluster.placement.document import DocumentError
from cluster.placement.member import GONE
from cluster.storage.keyspace import Keyspace
from cluster.storage.shared import Shared
from cluster.storage.zones import OWN_RECORDS
from cluster.versions.unix_time import UnixClock
from engine import Engine
from engine.errors import DamagedFile, EngineError
from resp_kv import __version__, commands
from resp_kv.commands.cluster.servers import address_of
from resp_kv.commands.index import CommandIndex
from resp_kv.config.addresses import client_port, plain_address, speaks_tls
from resp_kv.documents import libraries as json_libraries
from resp_kv.errors import CommandError
from resp_kv.eviction.alone import LocalEviction
from resp_kv.node.node import Node
from resp_kv.node.stats import RATE_SAMPLES
from resp_kv.resp.spool import spool_into
from resp_kv.shell import early_signals, pidfile, supervisor
from resp_kv.shell.dead_data.estimator import Estimator
from resp_kv.shell.dead_data.pressure import Pressure
from resp_kv.shell.dead_data.reclamation import Reclamation
from resp_kv.shell.eviction.service import EvictionService
from resp_kv.shell.expiry.service import ExpiryService
from resp_kv.shell.file_limit import FileLimit
from resp_kv.shell.folder_version import has_topology, is_older
from resp_kv.shell.host import RESTART, ServerHost, written
from resp_kv.shell.identity import Identity, IdentityError
from resp_kv.shell.library_file import LibraryFile
from resp_kv.shell.lone_time import LoneTime
from resp_kv.shell.member_folder import refuse_member
from resp_kv.shell.memory import make_threads_frugal, settle_memory
from resp_kv.shell.migration.items import migrate_items
from resp_kv.shell.migration.own_records import migrate_own_records
from resp_kv.shell.migration.permissions import make_private
from resp_kv.shell.migration.saved_users import migrate_saved_users
from resp_kv.shell.periodic import until_next
from resp_kv.shell.preflight import CannotStart, bind_to_path, listening
from resp_kv.shell.reached_time import ReachedTime
from resp_kv.shell.rollback.restored import mark_if_checkpoint
from resp_kv.shell.signals import Signals
from resp_kv.shell.sizing.governor import Governor
from resp_kv.shell.sizing.limits import SystemLimits
from resp_kv.shell.sockets.driver import Driver
from resp_kv.shell.sockets.listeners import set_client_options
from resp_kv.shell.storage import set_aside
from resp_kv.shell.storage.background import Background
from resp_kv.shell.storage.census import Census
from resp_kv.shell.storage.copies import Copies
from resp_kv.shell.storage.damage import RESTORE
from resp_kv.shell.storage.databases import databases_at_start
from resp_kv.shell.storage.dead_items import DeadItemFilter
from resp_kv.shell.storage.disk_health import DiskHealth
from resp_kv.shell.storage.disk_space import DiskSpace, total_bytes
from resp_kv.shell.storage.field_purger import FieldPurger
from resp_kv.shell.storage.footer import mend_footer
from resp_kv.shell.storage.keeping_disk import KeepingDisk
from resp_kv.shell.storage.last_flush import flush_memtables, sync_all
from resp_kv.shell.storage.old_dump import OldDumps
from resp_kv.shell.storage.options import engine_options, within_bound
from resp_kv.shell.storage.reclaimer import Reclaimer
from resp_kv.shell.storage.scrub import Scrub
from resp_kv.shell.storage.store import EngineStore
from resp_kv.shell.storage.summaries import Summaries
from resp_kv.shell.storage.walker import Walker
from resp_kv.shell.tls import Tls
from resp_kv.shell.undo_file import UndoFile
from resp_kv.shell.users.changes import restore_users

log = logging.getLogger("resp_kv.server")

SYNC_PERIOD_S = 1.0
READY_LOOK_S, READY_S_MAX = 0.05, 10.0
KNOWN_LOOK_S, KNOWN_S_MAX = 0.01, 1.0
SHED_PERIOD_S = 0.01
IDLE_PERIOD_S = 0.5            # between two looks for background work where there was none
# Requests come and go by the thousand and leave no cycles behind: looking for some after every 700
# new objects, as Python does by itself, was 5 to 10 % of a busy node's time.
GARBAGE_COLLECTION = (100_000, 20, 100)
# For so long the loop waits for the GIL while a flush or a compaction runs Python; by itself for 5 ms.
SWITCH_INTERVAL_S = 0.0003
CLIENTS_AT = {"cluster-client-port": "cluster clients", "sentinel-read-port": "read-only clients"}
FRUGAL_LIMIT_BYTES = 1 << 30   # with more, threads are better off with heaps of their own


def run(config, piped=None, place=None, check_health=None):
    """Serve until a signal or SHUTDOWN. Returns the exit status; CannotStart says why it is none.
    `piped`: the text of the configuration, if it came on standard input. `place`: that of one of several
    `processes` (processes/start.py). `check_health` is for the console (console/health.py)."""
    gc.set_threshold(*GARBAGE_COLLECTION)
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    server = Server(config, piped, place, check_health)
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        status = runner.run(server.serve())
    if status != RESTART:
        return status
    early_signals.begin_server()
    return RESTART if server.signals.received.isdisjoint(early_signals.STOPPING) else 0


class Server:
    """Holds the parts of a running node together; each part knows only what it needs."""

    def __init__(self, config, piped, place, check_health):
        self.config, self.piped, self.place = config, piped, place
        self.check_health = check_health
        self.processes = self.sentinel_directory = None        # its ProcessGroup, and a Directory
        self.system_limits = SystemLimits()
        config.use_system_limit(self.system_limits.read())
        if self.system_limits.address_bytes or 0 < config.sizing.limit_bytes <= FRUGAL_LIMIT_BYTES:
            make_threads_frugal()
        self.directory = config.get("dir")
        self.old_dumps = OldDumps(config, place)
        self.output_limits = {}
        self.status = 0
        self.tasks = set()
        self.file_limit = FileLimit(has_sentinel=bool(config.get("sentinel-port")))
        self.pages = self.console = None      # at metrics-port, at console-port
        self.sentinel = None          # at sentinel-port
        self.dumps = None             # until the first SYNC
        self.doors = []               # listening sockets, until clients are let in; then None
        self.last_clients = []        # who asked for SHUTDOWN: their connections end with the process
        self.stepped_period = None

    async def serve(self):
        self.loop = asyncio.get_running_loop()
        self.stopping = asyncio.Event()
        self.save_at_stop = None
        log.info("resp-kv %s starts, process %d", __version__, os.getpid())
        self.signals = Signals(self.loop, partial(self.request_stop, None))
        self.signals.read_again = self.read_certificates
        self.signals.follow_early()
        self.tls = Tls(self.config)        # not before: a SIGHUP for newer certificates would be lost
        try:
            if self.config.get("cluster-enabled"):
                await self.meet_cluster_version()
            if not self.open_unless_unfit():
                return RESTART
        except DamagedFile as error:
            if mend_footer(error.path):
                log.warning("%s. No record is lost, and the footer is written anew", error)
                return RESTART
            raise CannotStart(f"cannot open the data in {self.directory}: {error}. No other node has all of "
                              f"it, so {RESTORE}") from None
        except (DocumentError, EngineError, IdentityError, OSError, StoreError) as error:
            raise CannotStart(f"cannot open the data in {self.directory}: {error}") from None
        if self.processes is not None:
            self.follow_processes()
        try:
            restore_users(self.node, self.directory)
        except (CommandError, OSError) as error:
            raise CannotStart(f"cannot restore the changes of users: {error}") from None
        self.old_dumps.find()
        self.listen()
        shared_doors = self.open_port("shared-port") if supervisor.is_watcher_waiting() else []
        if self.cluster is not None:
            self.cluster.listen()
        self.answer_as_sentinel()
        self.show_metrics()
        await self.show_console()
        pidfile.write(self.config.path_of("pidfile"))  # not before: it may be that of a server which runs
        settle_memory()
        self.node.host.startup_rss_bytes = max(0, self.node.host.rss_bytes() - self.engine.view.active.bytes)
        self.loop.add_reader(self.driver.epoll_fd, self.driver.turn)
        self.signals.follow_all()
        self.start(self.open_doors())
        self.start(self.tick_forever())
        self.start(self.sync_every_second())
        purger = FieldPurger(self.node)
        self.start(purger.purge_forever(self.driver, self.background.readers))
        self.start(purger.search_forever(self.driver))
        self.start(self.shed_forever(self.node.keyspaces[0].shared.residents))
        self.start(self.governor.run_forever())
        self.start(self.reclaimer.run_forever())
        self.start(Pressure(self.space, self.reclamation).relieve_forever())
        self.start(self.estimator.run_forever())
        self.start(self.scrub.run_forever())
        self.start(self.summaries.save_forever(self.background, self.sync_log))
        self.start(self.space.watch_forever())
        self.start(self.space.reclaim_forever())
        self.start(self.disk_health.watch_forever())
        self.background.step_soon()
        self.loop.call_later(json_libraries.DELAY_S, json_libraries.libraries)
        if self.config.get("shared-port"):
            self.start(self.share_port(shared_doors))
        supervisor.report_ready()
        await self.stopping.wait()
        await self.stop()
        return self.status

    # -- opening ------------------------------------------------------------------------------

    async def meet_cluster_version(self):
        """Before anything in the folder changes, since the older release may have to start on it again."""
        from resp_kv.shell.migration import roll_call  # it takes memory

        if is_older(self.directory):
            await roll_call.raise_with_others(self.config, self.tls)
        elif not has_topology(self.directory):
            await roll_call.check_seeds(self.config, self.tls)

    def open_unless_unfit(self):
        """Return False if the store of a member is too damaged, and the next start shall set it aside."""
        self.engine = None
        try:
            self.open()
            return True
        except (DamagedFile, DamagedStore) as error:
            losses = () if self.engine is None else self.engine.losses
            if not self.config.get("cluster-enabled") or not (isinstance(error, DamagedFile) or any(
                    loss.overlaps(*zone) for loss in losses for zone in OWN_RECORDS)):
                raise
            from resp_kv.shell.cluster.witnesses import await_whole_replicas  # it takes memory

            if not await_whole_replicas(self.config, self.tls, f"cannot open the data: {error}"):
                raise
        set_aside.begin(self.directory)
        return False

    def open(self):
        # The engine imports it for its first large table, when another release may be installed.
        import_module("zstandard")
        began = time.monotonic()
        set_aside.move_files(self.directory)
        mark_if_checkpoint(self.directory)
        disk = KeepingDisk(self.directory, self.config.get("log-keep-bytes"))
        # Without the time: all that comes here has a stamp, and a wrong system clock must leave no trace.
        self.engine_options = engine_options(self.config, total_bytes(self.directory))
        options = within_bound(self.engine_options, self.config.eviction_bytes)
        self.engine = Engine.open(self.directory, options, disk=disk)
        make_private(self.engine)
        recovered_sequence = self.engine.written_sequence
        UndoFile(self.directory, self.engine).recover()
        for report in self.engine.reports:
            log.warning("%s", report)
        folder = os.stat(self.directory)
        if folder.st_mode & 0o077 and folder.st_uid == os.geteuid():     # a pod's volume belongs to root
            log.warning("other users of this machine can look into %s: chmod 700 it", self.directory)
        store = EngineStore(self.engine)
        if not self.config.get("cluster-enabled"):
            refuse_member(self.directory, store)
        self.identity = Identity(self.directory, databases_at_start(
            self.engine, self.directory, self.config.get("cluster-whole-databases"),
            self.config.get("cluster-partitions")))
        store.damage.around(partial(migrate_own_records, store))
        store.damage.around(partial(migrate_items, self.engine, self.identity.actor))
        alone = not self.config.get("cluster-enabled")
        self.clock = UnixClock(int(time.time() * 1000), drift_ms_max=self.config.get("max-clock-drift"),
                               agreed=alone)
        self.lone_time = LoneTime(self.directory, self.clock, store, self.loop) if alone else None
        set_aside.finish(self.directory, store, self.clock, self.identity)
        if alone:
            self.clock.recover(self.engine.greatest_hlc)
            self.engine.schedule.make_filter = DeadItemFilter
        self.engine.schedule.writes_supersede = True
        self.library_file = LibraryFile(self.directory)
        if not self.identity.written:
            store.refuse_until(self.identity.write)
        shared = Shared(store, self.clock, self.identity.actor, self.config.get("max-pair-bytes"))
        keyspaces = [Keyspace(shared, self.identity.databases[i])
                     for i in range(self.config.get("databases"))]
        table = commands.load()
        self.node = Node(self.config, keyspaces, table, node_id=self.identity.node_id,
                         run_id=secrets.token_hex(20), now_ms=self.clock.now_ms, host=ServerHost(self),
                         wall_ns=self.wall_ns, monotonic_ms=time.monotonic_ns() // 1_000_000)
        if self.place is not None:
            from resp_kv.shell.processes.group import ProcessGroup  # it takes memory

            self.processes = self.node.host.processes = ProcessGroup(self.place, self.node)
        self.background = Background(
            self.loop, self.engine, self.clock, self.node,
            reader_threads=self.config.get("reader-threads"),
            step_threads=1 + self.config.get("compaction-threads"))
        self.driver = Driver(self.node, store, self.clock, self.node.traffic, CommandIndex(table),
                             self.loop, self.background)
        if self.lone_time is not None:
            self.lone_time.attach(self.driver)
        self.driver.brief_wait = disk.gauge.brief_wait
        self.background.driver, self.background.meet_damage = self.driver, store.damage.meet
        self.engine.workplace.run_soon = self.background.run_soon
        store.flush_now, store.is_alone = self.background.flush_now, alone
        spool_into(self.directory)
        self.scrub = Scrub(store.damage, disk, partial(self.config.get, "scrub-interval"),
                           self.background.step_soon)
        self.copies = Copies(disk, store.damage, self.background, self.node)
        self.census = Census(self.engine, self.loop, shared, lambda: self.node.paused_at_ms)
        self.reclaimer = Reclaimer(self.engine, self.background, shared)
        self.estimator = Estimator(self.reclaimer)
        self.reclamation = Reclamation(self.estimator, self.start)
        self.space = DiskSpace(disk, store, self.background, self.reclaimer, self.estimator.latest,
                               self.config.eviction_bytes)
        self.disk_health = DiskHealth(disk.gauge, self.background)
        self.expiry = ExpiryService(self.loop, store.expiry, self.driver, self.node.observers)
        self.background.reported_ms = self.expiry.purge_ms
        self.background.purge_limit = self.node.watches.purge_limit
        self.cluster = None
        if self.config.get("cluster-enabled"):
            from resp_kv.shell.cluster.cluster_shell import ClusterShell  # it takes memory

            migrate_saved_users(self.directory, self.node)
            self.cluster = ClusterShell(self, store, shared)
            self.cluster.open(recovered_sequence)
        system_time = self.lone_time.system_time if alone else self.cluster.cluster_node.clock_jumps
        self.reached_time = ReachedTime(self.directory, system_time, self.engine, self.node.traffic)
        parts = {} if self.cluster is None else self.cluster.cluster_node.repairer.parts
        self.summaries = Summaries(store, parts, self.census.now_ms)
        self.summaries.load()
        self.follow_config(shared)
        self.governor = Governor(self, self.system_limits)
        self.walker = Walker(self.driver, self.loop)
        self.eviction = EvictionService(self, self.cluster.member.eviction if self.cluster else LocalEviction(
            self.node, lambda walk, done: self.walker.start(store.walk(walk), walk, done)))
        log.info("data of %s opened in %.3f s", self.directory, time.monotonic() - began)

    def wall_ns(self):
        """The system clock, set right by what most nodes of the cluster say."""
        keeper = self.driver.timekeeper
        return time.time_ns() + (keeper.correction_ms - self.clock.offset_ms) * 1_000_000

    def follow_config(self, shared):
        def set_sync(policy):
            self.engine.syncs_each_commit = policy == "always"
            self.driver.use_sync_policy(policy == "always")

        def set_output_limits(limits):
            self.output_limits = limits
            self.driver.allow_unsent(max(limits["normal"][:2]))

        def set_shared(field):
            return partial(setattr, shared, field)

        for name, apply in (("appendfsync", set_sync),
                            ("collection-packed-items", set_shared("packed_items_max")),
                            ("collection-packed-bytes", set_shared("packed_bytes_max")),
                            ("max-pair-bytes", set_shared("pair_bytes_max")),
                            ("siblings-max", set_shared("siblings_max")),
                            ("vector-clock-max-entries", set_shared("clock_entries_max")),
                            ("tcp-keepalive", self.driver.listeners.use_keepalive),
                            ("maxclients", lambda _: self.share_files()),
                            ("client-output-buffer-limit", set_output_limits)):
            apply(self.config.get(name))
            self.config.subscribe(name, apply)

    def share_files(self):
        """How many clients there may be, beside the tables and the other nodes."""
        document = self.cluster.membership.document if self.cluster is not None else None
        self.clients_max = self.file_limit.clients_allowed(
            self.config.get("maxclients"), sum(map(len, self.engine.version.levels)),
            len(document.present) if document is not None else 0)

    def follow_processes(self):
        group = self.processes
        self.signals.follow([group.changed_signal], lambda _: self.node.host.call_later(0, group.tick))
        group.begin()

    async def share_port(self, sockets):
        """When this node is ready: others serve the port meanwhile. Not for ever, if they do not come up.

        Where systemd waits for the port, it has `sockets` already, and the kernel holds its clients."""
        end_s = self.loop.time() + READY_S_MAX
        while self.cluster is not None and (self.why_not_serving() or self.node.cluster.slots_unserved):
            if self.loop.time() >= end_s and (sockets or not self.why_not_serving()):
                break
            await asyncio.sleep(READY_LOOK_S)
        try:
            self.accept_on(sockets or self.open_port("shared-port"), "shared-port")
        except CannotStart as error:
            log.error("%s", error)
            self.status = 1
            self.request_stop(None)

    def read_certificates(self):
        try:
            self.tls.load()
        except ValueError as error:
            log.error("certificates stay as they are: %s", error)

    def listen_on_port(self, directive):
        self.accept_on(self.open_port(directive), directive)

    def open_port(self, directive):
        """Return its listening sockets, one for each address. Raises CannotStart."""
        return listening(self.config, directive,
                         lambda sock: set_client_options(sock, self.config.get("tcp-keepalive")))

    def accept_on(self, sockets, directive):
        has_tls = speaks_tls(self.config.get, directive)
        for sock in sockets:
            host, port = sock.getsockname()[:2]
            self.add_door(sock, self.tls if has_tls else None, directive)
            log.info("ready to accept %s on %s port %d%s", CLIENTS_AT.get(directive, "clients"), host, port,
                     " with TLS" if has_tls else "")

    def listen(self):
        self.listen_on_port("port")
        self.listen_on_port("tls-port")
        self.listen_on_port("cluster-client-port")
        path, backlog = self.config.path_of("unixsocket"), self.config.get("tcp-backlog")
        try:
            self.listen_on_path(path, backlog)
        except OSError as error:
            raise CannotStart(f"cannot listen on {path} (unixsocket): {error.strerror or error}") from None

    def answer_as_sentinel(self):
        if self.config.get("sentinel-port") or self.config.get("sentinel-read-port"):
            from resp_kv.shell.sentinel.directories import directory_of

            self.sentinel_directory = directory_of(self)
            self.listen_on_port("sentinel-read-port")
        if self.config.get("sentinel-port"):
            from resp_kv.shell.sentinel.listener import SentinelListener  # it takes memory

            self.sentinel = SentinelListener(self)
            self.sentinel.listen()

    def show_metrics(self):
        if not self.config.get("metrics-port"):
            return
        from resp_kv.shell.pages import Pages  # prometheus-client takes a moment to load

        listeners = listening(self.config, "metrics-port")
        for sock in listeners:
            log.info("metrics: http://%s/metrics", written(sock.getsockname()))
        self.pages = Pages(self.node, self.why_not_ready, listeners, self.start)

    async def show_console(self):
        if not self.config.get("console-port"):
            return
        from resp_kv.shell.console.console import Console  # aiohttp takes a moment to load
        from resp_kv.shell.console.health import Health
        from resp_kv.shell.console.history import LoadHistory

        history = LoadHistory(self.node)
        self.start(history.record_forever())

        def admit(sock):
            self.driver.admit(sock, "")

        self.console = Console(admit, self.member_addresses, self.node.host.may_enter,
                               self.tls.for_client_ports, [self.config.get("cluster-announce-hostname")],
                               history, Health(self.check_health, admit, self.own_address))
        for sock in listening(self.config, "console-port"):
            await self.console.listen(sock)
            log.info("console: http://%s", written(sock.getsockname()))

    def open_dumps(self):
        if self.dumps is None:
            from resp_kv.shell.dumps.transfers import Dumps  # it takes memory

            self.dumps = Dumps(self)
        return self.dumps

    def member_addresses(self):
        """As KV.NODES shows them: a member that has moved is where gossip says."""
        lines = self.node.cluster.lines() if self.node.cluster is not None else ()
        return {address_of(line) for line in lines if line.state != GONE}

    def own_address(self):
        """As the other members know it, or else as a tool on this machine would name it."""
        if self.node.cluster is None:
            host = next(iter(self.config.get("bind")), "127.0.0.1")
            return written((plain_address(host), client_port(self.config.get)))
        return next(address_of(line) for line in self.node.cluster.lines() if line.is_myself)

    def why_not_ready(self):
        """For /readyz. A node that copies data serves its clients all the same."""
        return "" if self.cluster is None else self.why_not_serving() or self.cluster.readiness.reason()

    def why_not_serving(self):
        if self.node.cluster is None:
            return "waits for other nodes to form or join a cluster with (cluster-seeds)"
        if invariant := self.cluster.environment.broken_invariant:
            return f"has halted after a broken invariant, and needs a restart: {invariant}"
        if self.node.is_holding_clients:
            return "waits for other nodes to learn the users"
        return "" if self.clock.agreed else "waits for other nodes to learn the time"

    def add_door(self, sock, tls=None, directive=None):
        if self.doors is None:
            self.driver.listeners.add(sock, tls, directive)
            return
        self.doors.append((sock, tls, directive))

    async def open_doors(self):
        """Let clients in; those of a member that comes back when it knows the time, without which it does
        nothing for them, and the users; those of a cluster of one when it is founded. The kernel holds them
        until then."""
        while self.cluster is not None and self.cluster.callers.is_founding_alone:
            await asyncio.sleep(KNOWN_LOOK_S)
        end_s = self.loop.time() + KNOWN_S_MAX
        while self.node.is_holding_clients or (
                self.cluster is not None and self.cluster.cluster_node.document is not None
                and not self.clock.agreed
                and (self.loop.time() < end_s or self.cluster.member.host.is_about_to_link())):
            await asyncio.sleep(KNOWN_LOOK_S)
        self.node.missing_users.report()
        for door in self.doors:
            self.driver.listeners.add(*door)
        self.doors = None

    def listen_on_path(self, path, backlog):
        if not path:
            return
        if os.path.exists(path):
            if not stat.S_ISSOCK(os.stat(path).st_mode):
                raise FileExistsError("it exists and is not a socket")
            os.unlink(path)
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        bind_to_path(sock, path)
        mode = self.config.get("unixsocketperm")
        if mode:
            os.chmod(path, mode)
        sock.listen(backlog)
        sock.setblocking(False)
        self.add_door(sock)

    # -- regular work -------------------------------------------------------------------------

    async def tick_forever(self):
        """Idle clients, pauses, soft limits, rates: `hz` times a second. Once the rates show that nothing
        happens, twice a second is enough."""
        node = self.node
        activity, quiet_ticks = None, 0

        def is_idle():
            return node.activity == activity and node.pause_mode is None and not self.expiry.tracker.has_work

        while True:
            hz = min(500, max(1, self.config.get("hz")))
            periods = max(1, int(hz * IDLE_PERIOD_S)) if quiet_ticks > RATE_SAMPLES else 1
            node.loop_lag.count(round(1e9 * await self.driver.sleepers.sleep(1 / hz, is_idle, periods)))
            activity, quiet_ticks = node.activity, quiet_ticks + 1 if is_idle() else 0
            self.driver.begin_outside()
            self.tick(node.monotonic_ms, hz // periods if quiet_ticks else hz)
            self.driver.finish_outside()

    def tick(self, now_ms, ticks_a_second):
        node = self.node
        node.stats.tick(now_ms)
        if self.processes is not None:
            self.processes.tick()
        self.expiry.tick()
        self.reached_time.tick()
        self.census.maintain()
        if node.pause_mode is not None and now_ms >= node.pause_until_ms:
            node.unpause()
        self.driver.upkeep.tick(ticks_a_second)
        # The driver starts flushes and what follows from them. This finds the work that comes with time.
        period = now_ms // (1000 * IDLE_PERIOD_S)
        if period != self.stepped_period:
            self.stepped_period = period
            self.background.step_soon()

    async def sync_every_second(self):
        while True:
            await asyncio.sleep(SYNC_PERIOD_S)
            self.share_files()
            self.census.tick()
            if self.config.get("appendfsync") != "no":
                self.background.sync_soon()

    async def shed_forever(self, residents):
        """Bring the cache of large collections down to a lowered budget, also where no command comes."""
        while True:
            has_more = residents.end_turn()
            await asyncio.sleep(SHED_PERIOD_S if has_more else until_next(self.loop, IDLE_PERIOD_S))

    def start(self, work):
        """Run a coroutine beside everything else."""
        task = self.loop.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    async def walk(self, store, walk, token):
        work = store.walk(walk)
        await self.loop.run_in_executor(None, work.run)
        work.close()
        token.error, token.done = walk.error, True

    async def sync_log(self):
        """Raises OSError when the engine takes no writes any more."""
        target = self.engine.written_position
        self.background.sync_soon()
        while self.engine.synced_position < target:
            await asyncio.sleep(0.001)
            if refused := self.engine.stats()["refused"]:
                raise OSError(refused)

    # -- stopping -----------------------------------------------------------------------------

    def request_stop(self, save, client=None):
        """`save` None: as configured, which is to flush. `client` asked for it, and waits. This cancels a
        restart that is under way."""
        if self.status == RESTART:
            self.status = 0
        if client is not None:
            self.last_clients.append(client)
        if not self.stopping.is_set():
            self.save_at_stop = save
            self.stopping.set()

    def request_restart(self, client):
        """Stop and start again, unless somebody has asked for a stop already."""
        may_restart = self.status == RESTART or not self.stopping.is_set()
        self.request_stop(None, client)
        if may_restart:
            self.status = RESTART

    async def stop(self):
        """No new clients, what is written goes to disk, the engine closes.

        Who asked for SHUTDOWN is told by the end of the connection, which only the end of the process
        brings: then folder and ports are free for the next one.
        """
        log.info("stopping")
        self.driver.listeners.stop()
        if self.sentinel is not None:
            self.sentinel.stop_listening()
        if self.cluster is not None:
            await self.cluster.retire()
            self.cluster.stop()
        if self.sentinel is not None:
            self.sentinel.close_connections()      # they have heard of the next master meanwhile
        self.loop.remove_reader(self.driver.epoll_fd)
        if self.pages is not None:
            self.pages.stop()
        if self.console is not None:
            await self.console.stop()
        for client in list(self.node.clients.values()):
            if client not in self.last_clients:
                self.driver.close(client)
        if self.processes is not None:
            self.processes.end()
        if self.dumps is not None:
            await self.dumps.source.stop()
        if self.lone_time is not None:
            self.lone_time.stop()
        self.walker.stop()
        self.reclaimer.stop()
        self.scrub.stop()
        await self.expiry.stop()
        await self.background.stop()
        self.disk_health.gauge.refuses_reads = False       # the last flush shall try the disk itself
        await self.loop.run_in_executor(None, self.census.stop)
        for task in self.tasks:
            task.cancel()
        try:
            await self.store_all()
            self.summaries.save()
        except (EngineError, OSError) as error:
            if self.engine.stats()["refused"]:
                self.background.on_failed_fsync()
            log.error("could not flush everything: %s; the log keeps it for the next start", error)
            self.status = 1
        self.reached_time.stop()
        self.engine.close()
        self.remove_files()
        log.info("stopped")

    async def store_all(self):
        """A synced log has all that was acknowledged, even where no table can be written."""
        try:
            if self.save_at_stop is not False:
                await flush_memtables(self.engine)
        finally:
            await sync_all(self.engine)
            if self.cluster is not None:
                self.cluster.unsynced.remove()

    def remove_files(self):
        for path in (self.config.path_of("unixsocket"), self.config.path_of("pidfile")):
            if path:
                with contextlib.suppress(OSError):
                    os.unlink(path)
