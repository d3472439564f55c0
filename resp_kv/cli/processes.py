"""`serve` with `processes`: a node for each core, behind one port.

    this process            watches: starts what has died, passes signals on, stops all
      process 1             data in `dir`
      process 2, 3, ...     data in `dir`/process-2, ...: they found a cluster with it, or join an older one

The kernel gives each connection to the shared port to one of them (SO_REUSEPORT), and every node serves every
key. Each has a port of its own as well, by which cluster clients go to the right one at once. All share one
folder, so no two hold copies of one key. Each is handed its settings as a configuration file on standard
input: passwords are on no command line, and the file that was named is read once. What changes later is in a
record that all of them share, and that this process keeps open (shell/processes/).

Left out: a changed number of cores is noticed at the next start.
"""

import ctypes
import logging
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from resp_kv.cli.departure import has_left
from resp_kv.cli.failure import Failure
from resp_kv.cli.files.data_folders import check_unused
from resp_kv.cli.local.layout import secret
from resp_kv.cli.pidfd import pidfd_open, send_signal
from resp_kv.cli.signals import Signals, how_it_ended
from resp_kv.config.addresses import bus_port
from resp_kv.config.directives import DIRECTIVES
from resp_kv.shell import early_signals, new_cluster, pidfile
from resp_kv.shell.folder_version import is_older
from resp_kv.shell.logs import open_again
from resp_kv.shell.processes.start import RECORD_VARIABLE, new_record, place
from resp_kv.shell.sizing.cgroups import cpu_quota
from resp_kv.shell.sizing.limits import PROCESSES_VARIABLE
from resp_kv.shell.supervisor import GroupStart
from resp_kv.shell.tls import FILES

log = logging.getLogger("resp_kv.processes")

# -P: what lies in the folder one stands in, such as a source checkout, is not what is installed.
PROGRAM = (sys.executable, "-P", "-m", "resp_kv", "serve")
AGAIN_S, AGAIN_S_MAX = 0.5, 30.0         # before one is started that has died again, twice as long each time
WELL_S = 60.0                            # one that has run for so long is not failing again and again
STOP_S = 60.0
FIRST_ONLY = ("unixsocket", "unixsocketperm", "console-port", "console-bind")
PR_SET_PDEATHSIG = 1                     # see prctl(2)


def wanted(config):
    """How many processes to run: 1 is this one. Failure where the folder holds the data of more, or where one
    process would ignore its seeds. Several are a cluster by themselves, but `auto` may find only one core."""
    count = counted(config)
    if count == 1 and config.get("cluster-seeds") and not config.get("cluster-enabled"):
        raise Failure("cluster-seeds is set, but cluster-enabled is no, so nothing would be replicated: set "
                      "cluster-enabled yes, or remove cluster-seeds to run a single node")
    return count


def counted(config):
    count, folder = config.get("processes") or cores(), Path(config.get("dir"))
    if config.get("shared-port"):
        return 1
    there = max([number for number in numbers_in(folder) if not has_left(place(folder, number))], default=1)
    if there > config.get("processes") == 1:
        raise Failure(f"{folder} holds the data of {there} processes: "
                      f"start with --processes {there}, or auto")
    if max(count, there) > 1 and not config.get("port"):
        raise Failure("processes need a port that they can share (directive port)")
    if errors := config.too_small(max(count, there)):
        raise Failure(errors[0])
    return max(count, there)


def cores(root=Path("/")):
    """Those that this process may use: a container may have a part of the machine."""
    usable = len(os.sched_getaffinity(0))
    return max(1, min(usable, int(cpu_quota(root) or usable)))


def numbers_in(folder):
    try:
        names = [path.parent.name.removeprefix("process-") for path in folder.glob("process-*/node.json")]
    except OSError:                      # the start says what is wrong with the folder
        return []
    return [int(name) for name in names if name.isdecimal()]


def run(config, count):
    """Until it is told to stop, or one of them is (SHUTDOWN); the exit status."""
    folder = Path(config.get("dir"))
    wait_until_unused(folder, count)
    record = new_record(config, set(changes(config, folder, count, count)))
    processes = [Process(config, folder, number, count, record) for number in range(1, count + 1)
                 if not has_left(place(folder, number))]
    group_start = GroupStart()
    with Signals(lambda: reopen(processes)) as signals:
        log.info("%d processes share port %d", len(processes), config.get("port"))
        pidfile.write(config.path_of("pidfile"))
        for process in processes:
            process.start(group_start)
        try:
            return watch(processes, signals, group_start)
        finally:
            stop(processes, signals)
            if config.get("pidfile"):
                Path(config.path_of("pidfile")).unlink(missing_ok=True)


def wait_until_unused(folder, count):
    """Raise Failure if other nodes run there: ours would be started for ever, and take over the pidfile.

    The processes of a watching process that was killed may still be stopping, and get the time for that."""
    from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_fixed

    for attempt in Retrying(retry=retry_if_exception_type(Failure), wait=wait_fixed(AGAIN_S), reraise=True,
                            stop=stop_after_delay(STOP_S if numbers_in(folder) else 0)):
        with attempt:
            for number in range(1, count + 1):
                check_unused(place(folder, number))


def watch(processes, signals, group_start):
    while not signals.asked:
        now_s = time.monotonic()
        for process in processes:
            if process.pidfd is None and process.due_s <= now_s:
                process.start(group_start)
        group_start.report_if_ready(None if one.pidfd is None else one.child.pid for one in processes)
        waits = [process.due_s - now_s for process in processes if process.pidfd is None]
        for process in signals.wait([process for process in processes if process.pidfd is not None],
                                    min(waits, default=None), group_start.readers):
            status = process.end()
            if has_left(process.folder):
                log.warning("process %d has left the cluster", process.number)
                processes.remove(process)
            elif status == 0:
                return 0                 # somebody said SHUTDOWN
            elif status > 0 and (not process.was_ready
                                 or group_start.is_hopeless_after(process.number, len(processes))):
                return status            # it has said why
            else:
                log.warning("process %d %s, and is started again", process.number, how_it_ended(status))
    return 0


def stop(processes, signals):
    """Each flushes what it has in memory. A second signal does not wait for that."""
    asked, end_s = signals.asked, time.monotonic() + STOP_S
    running = [process for process in processes if process.pidfd is not None]
    for process in running:
        process.signal(signal.SIGTERM)
    while running and signals.asked == asked and time.monotonic() < end_s:
        for process in signals.wait(running, end_s - time.monotonic()):
            process.end()
            running.remove(process)
    for process in running:
        log.warning("process %d does not stop, and is killed", process.number)
        process.signal(signal.SIGKILL)
        process.end()


def reopen(processes):
    log.info("%s", open_again())
    for process in processes:
        if process.pidfd is not None:
            process.signal(signal.SIGHUP)


class Process:
    """One of them. `pidfd` is None while it does not run; `due_s` says from when on it shall."""

    def __init__(self, config, folder, number, count, record):
        self.number, self.folder = number, place(folder, number)
        self.settings = "\n".join(config.lines(changes(config, folder, number, count))) + "\n"
        self.record = record
        self.environment = os.environ | {PROCESSES_VARIABLE: str(count),
                                         RECORD_VARIABLE: str(record.descriptor),
                                         new_cluster.VARIABLE: "yes" if may_found(config) else "no"}
        self.child = self.pidfd = None
        self.due_s = self.began_s = 0.0
        self.wait_s = 0.0
        self.was_ready = self.has_opened()

    def has_opened(self):
        """Return whether this release can open its folder. It may refuse one of an older cluster."""
        return (self.folder / "node.json").exists() and not is_older(self.folder)

    def start(self, group_start):
        self.child = subprocess.Popen([*PROGRAM, "-", "--dir", str(self.folder)], stdin=subprocess.PIPE,
                                      env=group_start.environment(self.environment), start_new_session=True,
                                      pass_fds=[self.record.descriptor, *group_start.writers],
                                      preexec_fn=prepare_child)
        with self.child.stdin as settings:
            settings.write(self.settings.encode("utf-8", "surrogateescape"))
        self.pidfd, self.began_s = pidfd_open(self.child.pid), time.monotonic()

    def signal(self, number):
        send_signal(self.pidfd, number)

    def end(self):
        """Its exit status, or the negative number of the signal that killed it."""
        pidfd, self.pidfd = self.pidfd, None       # first, since the handler of SIGHUP may run at any moment
        status = self.child.wait()
        os.close(pidfd)
        now_s = time.monotonic()
        lasted_s = now_s - self.began_s
        self.was_ready |= lasted_s > WELL_S or self.has_opened()
        self.wait_s = 0.0 if lasted_s > WELL_S else self.wait_s
        self.due_s = now_s + self.wait_s
        self.wait_s = min(max(AGAIN_S, 2 * self.wait_s), AGAIN_S_MAX)
        return status


def prepare_child():
    """A SIGHUP that is passed on may come while its interpreter starts."""
    early_signals.ignore_harmless()
    end_with_parent()


def end_with_parent():
    """Be asked to stop should the watching process be killed: nobody would, and the port would stay taken."""
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)


def changes(config, folder, number, count):
    """What this process is told otherwise than the others."""
    port = config.get("port")
    own = {"processes": "1", "shared-port": str(port), "port": str(port + number), "cluster-enabled": "yes",
           "cluster-port": str(bus_port(config.get) + number - 1), "pidfile": "",
           "dir": str(place(folder, number))}
    if not config.get("cluster-secret"):
        folder.mkdir(parents=True, exist_ok=True)
        own["cluster-secret"] = secret(folder)
    own.update({name: config.path_of(name) for name in ("aclfile", "logfile", "unixsocket", *FILES)})
    host = seed_host(config)
    if may_found(config) and not config.get("cluster-seeds") and not (folder / "CURRENT").exists():
        own["cluster-seeds"] = " ".join([f"{host}:{bus_port(config.get) + other}" for other in range(count)])
    elif number > 1:
        own["cluster-seeds"] = f"{host}:{bus_port(config.get)}"
    if number > 1:
        own.update({name: DIRECTIVES[name].default for name in FIRST_ONLY})
        for name in ("metrics-port", "sentinel-port", "sentinel-announce-port", "cluster-client-port",
                     "cluster-announce-client-port", "sentinel-read-port", "sentinel-announce-read-port"):
            if config.get(name):
                own[name] = str(config.get(name) + number - 1)
    return own


def may_found(config):
    """Return whether the processes may found a cluster among themselves. Without a secret from the operator
    they are one server, which no other machine is meant to join."""
    return new_cluster.is_allowed() or not config.get("cluster-secret")


def seed_host(config):
    """The address at which the other processes find this machine: the one that all of them announce."""
    from resp_kv.shell.cluster.announcing import announced_ip  # a single process does without it

    host = announced_ip(config)
    return f"[{host}]" if ":" in host else host
