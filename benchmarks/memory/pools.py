"""What thousands of pooled connections cost during a burst and at rest. Exits with 1 beyond the margin.

In each scene all connections send their request before any reply is read, and then rest. Every scene has new
nodes, and the figures are those of the node that has the connections. The peak is the kernel's own (VmHWM).
"""

import argparse
import contextlib
import socket
import ssl
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from benchmarks.memory.cases import MIB, Case, first_port_for, peak_mb, running
from benchmarks.memory.load import REPLY_S_MAX, pack
from benchmarks.server.servers import Server, free_port
from resp_kv.config.budgets import MARGIN
from resp_kv.shell.file_limit import raised
from tests.e2e.certificates import make_certificates, tls_options

PING, PONG = b"PING\r\n", b"+PONG\r\n"
PAGES = b"MGET" + b" page" * 6 + b"\r\n"
WRITE = pack((b"SET", b"written", b"w" * 60_000))
INFO_CALLS = 50


class Scene(NamedTuple):
    """Each connection sends `request` and reads up to `last_reply`. Then a `message` may be published."""

    request: bytes
    last_reply: bytes = PONG
    message: bytes = b""
    port: str = "port"
    has_tls: bool = False


SCENES = {
    "ping": Scene(PING),
    "replies": Scene(PAGES + PING),
    "requests": Scene(WRITE + PING),
    "arguments": Scene(pack((b"EXISTS", *[b"{a}%d" % number for number in range(600)])) + PING),
    "half-sent": Scene(PING + WRITE[:-10]),
    "transactions": Scene(b"MULTI\r\n" + WRITE, b"+QUEUED\r\n"),
    "blocked": Scene(PAGES + PING + b"BLPOP nothing 0\r\n"),
    "subscribers": Scene(b"SUBSCRIBE news\r\n", b":1\r\n", b"m" * 60_000 + b"end"),
    "tls": Scene(PAGES + PING, port="tls-port", has_tls=True),
    "sentinel": Scene(PING, port="sentinel-port"),
    "sentinel-tls": Scene(PING, port="sentinel-port", has_tls=True),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--only", nargs="+", choices=SCENES, default=list(SCENES), help="these scenes")
    parser.add_argument("--connections", type=int, default=5000)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--database", type=int, default=0, help="a cluster keeps database 1 whole")
    parser.add_argument("--limit-mb", type=int, default=256)
    parser.add_argument("--rest", type=float, default=8, help="seconds, also after the connections close")
    options = parser.parse_args()
    raised()
    print("| scene | before, MB | peak, MB | at rest, MB | `mem_clients_normal`, MB | closed, MB "
          "| CPU at rest, % | CPU of `INFO`, µs |\n| --- |" + " ---: |" * 7, flush=True)
    exceeded = [name for name in options.only if run(name, options) > MARGIN * options.limit_mb]
    if exceeded:
        sys.exit(f"beyond the margin: {', '.join(exceeded)}")


def run(name: str, options: argparse.Namespace) -> float:
    """Print the row of a scene, and return the highest peak of all nodes in MB."""
    scene, case = SCENES[name], Case(options.nodes, options.limit_mb)
    with tempfile.TemporaryDirectory(prefix="bench-pools-") as home:
        ports = {"port": first_port_for(case), "tls-port": free_port(), "sentinel-port": free_port()}
        own = ["--maxclients", str(options.connections + 100), *directives_for(scene, ports, Path(home))]
        folders = [Path(home, f"node-{number}") for number in range(case.nodes)]
        with running(case, folders, ports["port"], own) as servers:
            figures = measure(scene, servers[0], ports[scene.port], options)
            print(f"| {name} | {' | '.join(f'{figure:.1f}' for figure in figures)} |", flush=True)
            return max(map(peak_mb, servers))


def directives_for(scene: Scene, ports: dict[str, int], home: Path) -> list[str]:
    words = []
    if scene.has_tls:
        words += ["--tls-port", str(ports["tls-port"]), "--tls-auth-clients", "no",
                  *tls_options(make_certificates(home))]
    if scene.port == "sentinel-port":
        words += ["--sentinel-port", str(ports[scene.port]), *["--sentinel-tls", "yes"] * scene.has_tls]
    return words


def measure(scene: Scene, server: Server, port: int, options: argparse.Namespace) -> list[float]:
    select = b"SELECT %d\r\n" % options.database
    with server.connect() as sock:
        sock.sendall(select + pack((b"SET", b"page", b"p" * 10_000)) + PING)
        read_until(sock, PONG)
    before_bytes = server.rss_bytes()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with contextlib.ExitStack() as stack:
        pool = []
        for _ in range(options.connections):
            sock = socket.create_connection(("127.0.0.1", port), REPLY_S_MAX)
            pool.append(stack.enter_context(context.wrap_socket(sock) if scene.has_tls else sock))
        burst(scene, server, pool, b"" if scene.port == "sentinel-port" else select)
        time.sleep(options.rest / 2)
        began_s = server.cpu_seconds()
        time.sleep(options.rest / 2)
        cpu_share = (server.cpu_seconds() - began_s) / (options.rest / 2)
        resting_bytes = server.rss_bytes()
        counted_bytes = int(server.info("memory")["mem_clients_normal"])
        began_s = server.cpu_seconds()
        for _ in range(INFO_CALLS):
            server.info("clients memory")
        info_s = (server.cpu_seconds() - began_s) / INFO_CALLS
    time.sleep(options.rest)
    return [before_bytes / MIB, peak_mb(server), resting_bytes / MIB, counted_bytes / MIB,
            server.rss_bytes() / MIB, 100 * cpu_share, 1e6 * info_s]


def burst(scene: Scene, server: Server, pool: list[socket.socket], select: bytes) -> None:
    for sock in pool:
        sock.sendall(select + scene.request)
    for sock in pool:
        read_until(sock, scene.last_reply)
    if scene.message:
        server.ask(f"PUBLISH news {scene.message.decode()}")
        for sock in pool:
            read_until(sock, scene.message + b"\r\n")


def read_until(sock: socket.socket, end: bytes) -> None:
    """Raises RuntimeError if the connection ends first, or a reply is an error."""
    text = b"\n"
    while not text.endswith(end):
        received = sock.recv(1 << 16)
        text += received
        if not received or b"\n-" in text:
            raise RuntimeError(f"the replies end with {text[-200:]!r}")


if __name__ == "__main__":
    main()
