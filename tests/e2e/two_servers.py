"""A real Redis and a resp-kv as processes of their own, and a link that hands over raw replies."""

import contextlib
import itertools
import os
import random
import socket
import subprocess
import sys
import time

from resp_kv.config.addresses import BUS_PORT_OFFSET, CLUSTER_CLIENT_OFFSET

TIMEOUT_S = 120             # no test waits so long on purpose: it is for machines that are busy
OFFSETS = (0, CLUSTER_CLIENT_OFFSET, BUS_PORT_OFFSET)
PORTS_EACH = 500


def ports():
    """Where to look: ports for cluster clients lie in the gaps, and bus ports above all these, but below
    those of outgoing connections. Tests that run side by side (pytest-xdist) have ports of their own, so
    that no two find the same one free."""
    usable = [10_500 + step for step in range(BUS_PORT_OFFSET) if step // CLUSTER_CLIENT_OFFSET % 2 == 0]
    worker = os.environ.get("PYTEST_XDIST_WORKER")
    if worker is None:
        return usable
    first = int(worker.removeprefix("gw")) * PORTS_EACH % len(usable)
    return usable[first:first + PORTS_EACH]


PORTS = ports()
TRIED = itertools.count(random.randrange(len(PORTS)))


def free_port(count=1):
    """The first of so many ports in a row that are free together with the ports that follow from them.

    None that the kernel gives to whoever connects somewhere: it could be gone again before the
    server is up, or while it is down between two starts. For the same reason they are given out in turn.
    """
    while True:
        row = [PORTS[next(TRIED) % len(PORTS)] for _ in range(count)]
        if row[-1] != row[0] + count - 1:
            continue
        try:
            for number in [port + offset for port in row for offset in OFFSETS]:
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", number))
        except OSError:
            continue
        return row[0]


@contextlib.contextmanager
def _serving(command, port, folder, **environment):
    """Run a server until the end of the block; gives its port once it answers."""
    with open(folder / "output", "wb") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output, env=os.environ | environment)
    try:
        _wait_until_up(process, port, folder)
        yield port
    finally:
        process.terminate()
        try:
            process.wait(TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def _wait_until_up(process, port, folder):
    end = time.monotonic() + TIMEOUT_S
    while time.monotonic() < end and process.poll() is None:
        try:
            link = Link(port)
        except OSError:
            time.sleep(0.05)
            continue
        link.close()
        return
    raise RuntimeError(f"the server did not start: {(folder / 'output').read_text()[-2000:]}")


def redis_server(folder, *options, program="redis-server"):
    """SORT ALPHA goes by bytes."""
    port = free_port()
    return _serving([program, "--port", str(port), "--save", "", "--dir", str(folder), *options],
                    port, folder, LC_ALL="C")


def redis_sentinel(folder, master_port, program):
    port, file = free_port(), folder / "sentinel.conf"
    file.write_text(f"bind 127.0.0.1\nport {port}\nsentinel monitor mymaster 127.0.0.1 {master_port} 1\n")
    return _serving([program, file, "--sentinel", "--dir", folder], port, folder)


def resp_kv_server(folder, *options):
    port = free_port()
    return _serving([sys.executable, "-m", "resp_kv", "serve", "--port", str(port),
                     "--dir", str(folder), *options], port, folder)


def encoded(words):
    """One command in RESP."""
    return b"*%d\r\n" % len(words) + b"".join([b"$%d\r\n%s\r\n" % (len(w), w) for w in words])


class Link:
    """One connection. `ask` gives the reply as the bytes that came, `value` as Python values."""

    def __init__(self, port, host="127.0.0.1"):
        self.socket = socket.create_connection((host, port), TIMEOUT_S)
        self.stream = self.socket.makefile("rb")

    def close(self):
        self.stream.close()
        self.socket.close()

    def ask(self, *words):
        return self.ask_all([words])[0]

    def ask_all(self, commands):
        """Send all commands at once; the raw replies in order."""
        self.send(commands)
        return [self.reply() for _ in commands]

    def send(self, commands):
        self.socket.sendall(b"".join([encoded(words) for words in commands]))

    def value(self, *words):
        return self.parse(self.ask(*words))

    def reply(self):
        line = self.stream.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the server closed the connection")
        kind, rest = line[:1], line[1:-2]
        if kind in b"$=!" and rest != b"-1":
            return line + self.stream.read(int(rest) + 2)
        if kind in b"*~>%" and rest != b"-1":
            count = int(rest) * (2 if kind == b"%" else 1)
            return line + b"".join([self.reply() for _ in range(count)])
        return line

    @classmethod
    def parse(cls, reply):
        return cls._parsed(reply, 0)[0]

    @classmethod
    def split(cls, reply):
        """The elements of an array reply, each as it came."""
        at, elements = reply.index(b"\r\n") + 2, []
        while at < len(reply):
            end = cls._parsed(reply, at)[1]
            elements.append(reply[at:end])
            at = end
        return elements

    @classmethod
    def _parsed(cls, text, at):
        end = text.index(b"\r\n", at)
        kind, rest, at = text[at:at + 1], text[at + 1:end], end + 2
        if kind in b"$=" and rest != b"-1":
            return text[at:at + int(rest)], at + int(rest) + 2
        if kind in b"*~>%" and rest != b"-1":
            values = []
            for _ in range(int(rest) * (2 if kind == b"%" else 1)):
                value, at = cls._parsed(text, at)
                values.append(value)
            return values, at
        if kind == b":":
            return int(rest), at
        return (None if kind in b"_$*" else rest), at
