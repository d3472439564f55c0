"""What the node's commands want of the outside world, done for real.

Everything here runs on the loop and returns at once; whatever takes longer is handed to the
background and answered with a Token.
"""

import logging
import os
import resource
import time
from functools import cached_property

from engine.errors import EngineError
from resp_kv.node.host import Host, Token
from resp_kv.node.sync_times import SyncTimes
from resp_kv.shell import user_file
from resp_kv.shell.coarse_timers import CoarseTimers
from resp_kv.shell.rehearsal import rehearse
from resp_kv.shell.sockets.busy import serve_while_busy
from resp_kv.shell.sockets.targets import Targets
from resp_kv.shell.undo_file import UndoFile

log = logging.getLogger("resp_kv.server")

DENIED = (
    "DENIED resp-kv runs in protected mode: it listens beyond this machine without a password, so "
    "it talks to clients on the loopback interface only. Set a password (directive requirepass), "
    "bind to chosen addresses, or turn the protection off (CONFIG SET protected-mode no)"
)
RESTART = 64                     # of Server.run: start again
TOO_MANY = "ERR max number of clients reached"


class ServerHost(Host):
    """`server` is the running Server (server.py)."""

    def __init__(self, server):
        self.server, self.targets = server, Targets()
        self.is_in_script = False
        self.saved_ms = time.monotonic_ns() // 1_000_000
        self.save_began_ms, self.last_save_s = self.saved_ms, -1
        self.saved, self.copying = None, False         # the Token of the last save or flush

    def call_later(self, delay_ms, callback):
        def as_turn():
            driver = self.server.driver
            driver.begin_outside()
            callback()
            driver.finish_outside()

        return self.server.loop.call_later(delay_ms / 1000, as_turn)

    @cached_property
    def coarse_timers(self):
        return CoarseTimers(self.server.loop, self.call_later)

    def call_after_timeout(self, delay_ms, callback):
        return self.coarse_timers.call_later(delay_ms, callback)

    def saved_functions(self):
        return self.server.library_file.read()

    def save_functions(self, libraries):
        self.server.library_file.write(libraries)

    def read_users(self):
        return user_file.read_users(self.server.config)

    def save_users(self, text):
        user_file.save_users(self.server.config, text)

    def serve_while_busy(self):
        self.is_in_script = True
        try:
            serve_while_busy(self.server.driver, self.server.node)
        finally:
            self.is_in_script = False

    def ask_server(self, address, greeting, commands, timeout_ms):
        return self.begin(self.targets.ask(address, greeting, commands, timeout_ms, self.server.tls.client))

    def count_targets(self):
        return len(self.targets.idle)

    # -- clients ------------------------------------------------------------------------------

    def certificate_expiries(self) -> dict[str, int]:
        latest_first = sorted(self.server.tls.certificates, key=lambda one: one.not_after, reverse=True)
        return {one.directive: int(one.not_after.timestamp()) for one in latest_first}

    def clients_allowed(self):
        return self.server.clients_max

    def refuse_client(self, address):
        """Why this client must not come in, or None."""
        if self.server.processes is not None and not self.is_in_script:
            self.server.processes.catch_up()
        return self.refusal(address, len(self.server.node.clients) >= self.server.clients_max)

    def refusal(self, address, is_full):
        if is_full:
            return TOO_MANY
        if is_tcp(address) and not self.may_enter(address[0]):
            return DENIED
        return None

    def may_enter(self, address):
        """Without a password only this machine is talked to, unless protected-mode is off."""
        node = self.server.node
        return is_loopback(address) or not (
            node.config.get("protected-mode") and node.users.default.any_password)

    def describe_client(self, connection, sock, address):
        """The addresses that CLIENT LIST shows."""
        if not is_tcp(address):
            path = self.server.node.config.get("unixsocket")
            connection.addr = connection.laddr = f"{path}:0"
            return
        connection.addr = written(address)
        connection.laddr = written(sock.getsockname())

    def output_too_large(self, connection):
        """True when the unsent replies of a client are over client-output-buffer-limit. Whoever is told what
        it has not asked for just now cannot be held back, so it has the limits of those who subscribe."""
        is_told = self.server.node.observers.may_tell(connection)
        hard, soft, seconds = self.server.output_limits["pubsub" if is_told else "normal"]
        unsent = connection.output_bytes
        if hard and unsent > hard:
            return True
        if not soft or unsent <= soft:
            connection.soft_limit_since = None
            return False
        if connection.soft_limit_since is None:
            connection.soft_limit_since = self.server.node.monotonic_ms
        return self.server.node.monotonic_ms - connection.soft_limit_since >= seconds * 1000

    def close_client(self, client):
        self.server.driver.close(client)

    def wake_paused(self):
        self.server.loop.call_soon(self.server.driver.resume_paused)

    def wake_writers(self):
        self.server.loop.call_soon(self.server.driver.resume_writers)

    # -- storage ------------------------------------------------------------------------------

    def old_dump(self):
        return self.server.old_dumps.find()

    def note_saved(self):
        self.saved_ms = self.server.node.monotonic_ms
        self.last_save_s = (self.saved_ms - self.save_began_ms) // 1000

    def save_seconds(self):
        running_s = (self.server.node.monotonic_ms - self.save_began_ms) // 1000
        return self.last_save_s, running_s if self.saving else -1

    @property
    def last_save_ms(self):
        """By the time that this node goes by now, which may have been corrected since."""
        node = self.server.node
        return node.unix_ms - (node.monotonic_ms - self.saved_ms)

    @property
    def saving(self):
        return self.saved is not None and not self.saved.done

    def flush(self):
        if self.saving:
            return False
        self.start_saving(copy=False)
        return True

    def save(self):
        return self.saved if self.saving else self.start_saving(copy=True)

    def start_saving(self, copy):
        self.save_began_ms = self.server.node.monotonic_ms
        self.saved, self.copying = self.begin(self.server.copies.save(copy)), copy
        return self.saved

    def begin(self, work):
        """A coroutine beside everything else; its result, or what went wrong, is in the Token."""
        token = Token()

        async def to_the_end():
            try:
                token.value = await work
            except (EngineError, OSError) as error:
                token.error = str(error)
            token.done = True

        self.server.start(to_the_end())
        return token

    def begin_backup(self, moment_ms):
        return self.begin(self.server.copies.begin_backup(moment_ms))

    def cut_backup(self, moment_ms, hlc):
        return self.begin(self.server.copies.cut_backup(moment_ms, hlc))

    def read_backup(self, moment_ms, name, offset, count):
        return self.begin(self.server.copies.read(moment_ms, name, offset, count))

    def end_backup(self, moment_ms):
        return self.begin(self.server.copies.end_backup(moment_ms))

    def send_dump(self, client, request, libraries):
        return self.begin(self.server.open_dumps().send(client, request, libraries))

    def scrub(self, starts):
        scrub = self.server.scrub
        if starts:
            scrub.request()
        return scrub.progress() | scrub.damage.stats() | {"damage": scrub.damage.summary()}

    def reclaim(self, starts, stops):
        reclamation = self.server.reclamation
        if starts:
            reclamation.start()
        elif stops:
            reclamation.stop()
        return reclamation.progress() | self.server.estimator.latest().fields()

    def sync(self):
        return self.begin(self.server.sync_log())

    def walk(self, store, walk):
        token = Token()
        self.server.start(self.server.walk(store, walk, token))
        return token

    def database_map_changed(self, numbers):
        self.server.identity.databases[:len(numbers)] = numbers
        self.server.identity.swaps += 1
        self.server.identity.write()

    def undo_file(self):
        return UndoFile(self.server.directory, self.server.engine)

    def shutdown(self, save, now, force, abort):
        if abort:
            return False          # stopping takes no longer than the flush; nothing waits
        self.server.request_stop(save, self.server.node.current_client)
        return True

    def end_at_once(self):
        """A script runs and will not end. What it has written is not in the log yet, and nobody was told of
        anything since it began: so all is as if it had never run."""
        log.warning("ending at once, while a script runs")
        os._exit(0)

    def rehearse_restart(self):
        cluster = self.server.cluster
        secrets = () if cluster is None else cluster.peers.secrets_in_use()
        return self.begin(rehearse(self.server.piped, secrets))

    def restart(self):
        self.server.request_restart(self.server.node.current_client)

    # -- numbers ------------------------------------------------------------------------------

    def forget_key_counts(self):
        self.server.census.forget()

    def count_keys(self):
        return self.server.census.refresh()

    def key_counts(self, only_shown=False):
        return self.server.census.latest(only_shown)

    def engine_stats(self):
        shown = self.server.space.shown_with(self.server.engine.stats()) | self.server.scrub.stats()
        return shown | {"disk_fault": self.server.disk_health.fault()} | self.server.estimator.stats()

    def eviction_stats(self):
        return self.server.eviction.stats()

    def loop_stats(self):
        driver = self.server.driver
        histogram = driver.turn_histogram
        shown = {"turns": driver.turns, "longest_turn_usec": driver.longest_turn_usec,
                 "longest_turn_cpu_usec": driver.longest_turn_cpu_usec,
                 "turns_over_10ms": sum(histogram[14:]),
                 "turn_usec_histogram": ",".join(f"{1 << i}={n}"
                                                 for i, n in enumerate(histogram) if n)}
        shown.update((f"waiting_for_{name}", n) for name, n in driver.waiting_counts.items())
        shown.update(delayed_writes=driver.brake.delayed_writes,
                     stalled_writes=driver.brake.stalled_writes,
                     write_delay_usec=driver.brake.delay_usec, slow_links=self.server.node.traffic.slow_links)
        return shown

    def sync_times(self) -> SyncTimes:
        syncer = self.server.driver.syncer
        return SyncTimes(syncer.histogram, syncer.total_usec, syncer.usual_usec, syncer.running_usec)

    def count_links(self):
        cluster = self.server.cluster
        return 0 if cluster is None else len(cluster.peers.outgoing) + len(cluster.peers.incoming)

    def link_buffer_bytes(self):
        return sum(link.buffer_bytes for link in self.server.driver.links.values())

    def sentinel_master(self, local_host):
        for master in self.server.sentinel_directory.masters().values():
            if master is not None:
                return master.instance.host_for(local_host), master.instance.port
        return None

    def sentinel_client_bytes(self):
        return 0 if self.server.sentinel is None else self.server.sentinel.memory_bytes

    def peer_bytes(self):
        cluster = self.server.cluster
        return super().peer_bytes() if cluster is None else cluster.peers.traffic()

    def rss_bytes(self):
        return int(os.pread(self.statm_fd, 100, 0).split()[1]) * resource.getpagesize()

    @cached_property
    def statm_fd(self):
        """It stays open, since the governor reads it twenty times a second."""
        return os.open("/proc/self/statm", os.O_RDONLY)

    def cpu_times(self):
        own = resource.getrusage(resource.RUSAGE_SELF)
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return (own.ru_stime, own.ru_utime, children.ru_stime, children.ru_utime)

    def loop_times(self):
        own = resource.getrusage(resource.RUSAGE_THREAD)
        return (own.ru_stime, own.ru_utime)

    def disk_space(self):
        space = os.statvfs(self.server.config.get("dir"))
        return (space.f_bavail * space.f_frsize, space.f_blocks * space.f_frsize)


def is_tcp(address):
    """Of what accept() gives: a Unix socket has a path in place of (host, port)."""
    return isinstance(address, tuple)


def is_loopback(address):
    """Of a peer's address as the kernel writes it, which has one spelling. Not for what people write."""
    return address.startswith("127.") or address == "::1"


def written(address):
    """host:port as Redis writes it, IPv6 in brackets."""
    host, port = address[:2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
