"""One node of a local cluster as a process of this machine, whoever started it.

DIR/node-N/pid holds the process number of node N. Numbers are used again by the system, so a
number alone proves nothing: the process counts as the node only while its command line names
DIR/node-N as its data folder. A node whose pid file is lost is found by asking its port. From then
on it is held by a pidfd (Linux 5.3), which becomes readable when the process ends, its parent or
not, and never means another process.

A node is a session of its own: Ctrl-C in the terminal reaches `resp-kv local` alone, which then
stops the nodes in its manner; and when `resp-kv local` is killed, its nodes go on.
"""

import contextlib
import itertools
import os
import select
import socket
import subprocess

from resp_kv.atomic_file import write_and_rename
from resp_kv.cli.asking import Connection, LoginRefused, NoAnswer, SocketConnection
from resp_kv.cli.connecting.causes import network_cause
from resp_kv.cli.connecting.links import TooOld
from resp_kv.cli.departure import has_left
from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.local.layout import secret
from resp_kv.cli.pidfd import pidfd_open, send_signal
from resp_kv.cli.processes import PROGRAM
from resp_kv.cli.signals import how_it_ended
from resp_kv.config import addresses
from resp_kv.resp.info import fields_of_info
from resp_kv.shell import new_cluster
from resp_kv.shell.host import written
from resp_kv.shell.sizing.limits import NODE_COUNT_VARIABLE

ADDRESS = "127.0.0.1"
ASK_S = 2.0


class NodeProcess:
    """`number` counts from 1; `folder` is its data folder, beside whose data lie pid and log."""

    def __init__(self, number, layout, folder):
        self.number = number
        self.place = layout.places[number - 1]
        self.sentinel_port = layout.sentinel_port(number)
        self.cluster_client_port = layout.cluster_client_port(number)
        self.read_port = layout.read_port(number)
        self.console_port = layout.console_port(number)
        self.layout = layout
        self.folder = folder
        self.log = folder / "node.log"
        self.pid_file = folder / "pid"
        self.data = os.path.realpath(folder)
        self.pid = self.pidfd = self.child = None

    # -- finding and starting -----------------------------------------------------------------

    def find(self) -> bool:
        """Whether it runs already; from then on it is watched."""
        if self._adopt(self._remembered_pid()):
            return True
        if not self._adopt(self._answering_pid()):
            return False
        self._remember()
        return True

    def has_left(self) -> bool:
        """Whether its folder is that of a node which is no member of the cluster any more."""
        return has_left(self.folder)

    def check_ports(self) -> None:
        """Failure when another program has one of them. So that an earlier release's cluster still starts,
        the node does without a read port or a console that --set has not named, and takes the server's
        default for cluster clients."""
        ports = {"port": self.place.port, "bus port": self.place.bus_port}
        if self.sentinel_port:
            ports["Sentinel port"] = self.sentinel_port
        if self.cluster_client_port:
            is_named = int(self.layout.value_of("cluster-client-port") or 0)
            if not is_named and why_unavailable(self.cluster_client_port):
                self.cluster_client_port = self.place.port + addresses.CLUSTER_CLIENT_OFFSET
            ports["cluster-client-port"] = self.cluster_client_port
        if self.layout.value_of("sentinel-read-port"):
            ports["sentinel-read-port"] = self.read_port
        elif why_unavailable(self.read_port):
            self.read_port = 0
        if not self.layout.value_of("console-port") and why_unavailable(self.console_port):
            self.console_port = 0
        for what, port in ports.items():
            if reason := why_unavailable(port):
                raise Failure(
                    f"{what} {port} of node {self.number} is not available ({reason}): "
                    "stop the program that uses it, or choose another --port (and another "
                    "--dir, if there is a cluster in this one)"
                )

    def start(self, prepare=None) -> None:
        """Failure when the process cannot be made; a node that stops at once shows later. `prepare()` runs in
        the new process."""
        with as_failure(OSError, prefix=f"cannot start node {self.number}: "):
            self.folder.mkdir(parents=True, exist_ok=True)
            environment = os.environ | {NODE_COUNT_VARIABLE: self._write_node_count(),
                                        new_cluster.VARIABLE: "yes"}      # its seeds name all nodes
            with open(self.log, "ab") as log:
                self.child = subprocess.Popen(self.command(), stdin=subprocess.PIPE, stdout=log,
                                              stderr=log, env=environment, start_new_session=True,
                                              preexec_fn=prepare)
            # Not on the command line, which every user of the machine may read.
            with contextlib.suppress(BrokenPipeError), self.child.stdin as settings:
                for line in f"cluster-secret {secret(self.folder.parent)}", *self.layout.secret_lines():
                    settings.write(os.fsencode(line) + b"\n")
        self.pid, self.pidfd = self.child.pid, pidfd_open(self.child.pid)
        self._remember()

    def _write_node_count(self):
        """Return the file that tells all nodes, also those that run already, how many divide the memory."""
        home = self.folder.parent
        count = sum(not has_left(home / f"node-{number}") for number in range(1, len(self.layout.places) + 1))
        write_and_rename(home / "node-count", b"%d\n" % count)
        return os.path.realpath(home / "node-count")

    def command(self):
        place = self.place
        seeds = [f"{ADDRESS}:{each.bus_port}" for each in self.layout.places]
        name = f"node-{self.number}"
        return [
            *PROGRAM, "-", *self.layout.directives(),
            "--bind", ADDRESS, "--port", str(place.port), "--dir", self.data,
            "--logfile", os.path.join(self.data, self.log.name),
            "--cluster-enabled", "yes", "--cluster-seeds", " ".join(seeds),
            "--node-dc", place.dc, "--node-rack", name, "--node-weight", place.weight,
            # Copies go to different machines only; here each node plays one.
            "--node-server", name, *self.own_pages(),
        ]

    def own_pages(self):
        """Ports of which --set names that of the first node."""
        if port := int(self.layout.value_of("metrics-port") or 0):
            yield from ("--metrics-port", str(port + self.number - 1))
        if self.console_port:
            yield from ("--console-port", str(self.console_port))
        if self.sentinel_port:
            yield from ("--sentinel-port", str(self.sentinel_port))
        if self.cluster_client_port:
            yield from ("--cluster-client-port", str(self.cluster_client_port))
        if self.read_port:
            yield from ("--sentinel-read-port", str(self.read_port))

    # -- the process --------------------------------------------------------------------------

    @property
    def started_here(self):
        return self.child is not None

    def ended(self, wait_s=0.0) -> bool:
        return self.pidfd is None or bool(select.select([self.pidfd], [], [], wait_s)[0])

    def signal(self, number) -> None:
        try:
            send_signal(self.pidfd, number)
        except ProcessLookupError:
            pass

    def end(self) -> str:
        """How it ended, in words; forgets the process."""
        status = self.child.wait() if self.started_here else None
        os.close(self.pidfd)
        self.pidfd = None
        if self._remembered_pid() == self.pid:
            self.pid_file.unlink(missing_ok=True)
        return "ended" if status is None else how_it_ended(status)

    def console_url(self) -> str | None:
        """Return where its process serves the console. One that ran already may have had other settings."""
        options = dict(itertools.pairwise(map(os.fsdecode, command_line(self.pid))))
        port = options.get("--console-port", "0")
        host = options.get("--console-bind", ADDRESS).split()[0].removeprefix("-")
        host = {"*": ADDRESS, "0.0.0.0": ADDRESS, "::*": "::1", "::": "::1"}.get(host, host)
        return f"http://{written((host, int(port)))}" if int(port) else None

    def last_words(self) -> str:
        """The last line of its log."""
        try:
            lines = self.log.read_text(errors="replace").split("\n")
        except OSError:
            return ""
        return next((line.strip() for line in reversed(lines) if line.strip()), "")

    # -- asking it ----------------------------------------------------------------------------

    def lacks(self) -> str | None:
        """What keeps it from being ready, or None. Raises Failure if its release is too old."""
        try:
            with connect(self.place.port, self.layout.value_of("requirepass")) as node:
                node.ask("PING")
                state = cluster_state(node)
                if state.get("cluster_slots_assigned") == "0":
                    node.ask("DBSIZE")             # its error says why
        except LoginRefused:                       # a client has changed the password, so it tells no more
            return self._sentinel_lacks()
        except TooOld:
            raise Failure(f"node {self.number} runs an older resp-kv: stop all nodes with `resp-kv local "
                          f"--stop --dir {self.folder.parent}`, then start them again") from None
        except NoAnswer as failure:
            return f"is not ready ({failure})"
        except Failure as failure:
            return f"says '{failure}'"
        if state.get("cluster_state") == "ok":
            # That takes a majority; level ALL and FLUSHALL take everybody.
            is_alone = state["cluster_members_connected"] != state["cluster_known_nodes"]
            return "has no connection to another node yet" if is_alone else self._sentinel_lacks()
        return f"says cluster_state:{state.get('cluster_state', 'unknown')}"

    def _sentinel_lacks(self):
        """A node that ran already may have been started without a Sentinel, and `connect` speaks no TLS."""
        if not self.sentinel_port or not self.started_here or self.layout.value_of("sentinel-tls"):
            return None
        try:
            with connect(self.sentinel_port, self.layout.value_of("sentinel-requirepass")) as sentinel:
                reply = sentinel.ask("INFO", "sentinel")
        except LoginRefused:
            return None
        except Failure:                            # it takes no login before it has a master
            return "does not answer on its Sentinel port, or names no master there"
        return "names no master on its Sentinel port" if "status=sdown" in reply else None

    # -- who is the process of this node ------------------------------------------------------

    def _adopt(self, pid):
        if pid is None:
            return False
        try:
            pidfd = pidfd_open(pid)
        except OSError:
            return False
        # After it was opened: from now on the number cannot pass to another process.
        if not self._is_mine(pid) or select.select([pidfd], [], [], 0)[0]:
            os.close(pidfd)
            return False
        self.pid, self.pidfd = pid, pidfd
        return True

    def _is_mine(self, pid):
        return (b"--dir", os.fsencode(self.data)) in itertools.pairwise(command_line(pid))

    def _remember(self):
        write_and_rename(self.pid_file, b"%d\n" % self.pid)

    def _remembered_pid(self):
        try:
            pid = int(self.pid_file.read_text())
        except (OSError, ValueError):
            return None
        return pid if pid > 0 else None

    def _answering_pid(self):
        try:
            with connect(self.place.port, self.layout.value_of("requirepass")) as node:
                number = fields_of_info(node.ask("INFO", "server")).get("process_id", "")
        except Failure:
            return None
        return int(number) if number.isdecimal() and int(number) > 0 else None


def command_line(pid: int) -> list[bytes]:
    """Return the arguments of a process, or none if it has ended."""
    try:
        with open(f"/proc/{pid}/cmdline", "rb") as file:
            return file.read().split(b"\0")
    except OSError:
        return []


def connect(port: int, password: str) -> Connection:
    """Log in as the user default, without TLS, whatever the environment says. Raises Failure."""
    try:
        sock = socket.create_connection((ADDRESS, port), ASK_S)
    except OSError as error:
        raise NoAnswer(f"port {port} does not answer: {network_cause(error)}") from None
    return SocketConnection(f"{ADDRESS}:{port}", sock, "default", password)


def cluster_state(node: Connection) -> dict[str, str]:
    try:
        return fields_of_info(node.ask("CLUSTER", "INFO"))
    except Failure:                        # with cluster-standalone
        return fields_of_info(node.ask("INFO", "cluster"))


def why_unavailable(port):
    """Return why nothing can listen on a port, or ""."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((ADDRESS, port))
        except OSError as error:
            return error.strerror
    return ""
