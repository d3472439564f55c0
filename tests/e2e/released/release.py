"""Nodes and tools that run from another checkout, such as that of a released commit.

A checkout is a folder in which `make build` has run. The recorders use this module for releases, and the
tests use it for today's code, so that both are asked in the same way.
"""

import copy
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import redis

from tests.e2e import forking
from tests.e2e.cluster import SECRET, Cluster
from tests.e2e.server import Node, eventually
from tests.e2e.two_servers import TIMEOUT_S, Link

RECORDED = Path(__file__).parent
# The released commits, oldest first, with the version that each reports. Each has a folder in RECORDED.
VERSIONS = {"aec4b5b": "0.1.0", "4d75ed3": "0.1.0", "db749e9d": "0.1.0", "ae7cf418": "0.2.0",
            "b671f77f": "0.3.0", "c2faaff0": "0.4.0", "9b1d401b": "0.5.0", "d6d78603": "0.6.0"}
RELEASES = tuple(VERSIONS)
STANDALONE = ("--cluster-standalone", "yes")


class Program:
    """The resp-kv of a checkout, or without one the resp-kv under test. `prefix` precedes each command."""

    def __init__(self, checkout=None, prefix=()):
        # -I keeps the current folder, which is today's checkout, off the module path.
        self.python = (*prefix, *((f"{checkout}/.venv/bin/python", "-IB") if checkout else (sys.executable,)))

    def through(self, script):
        """Return the same program, whose arguments go to a script of its Python."""
        program = copy.copy(self)
        program.python = (*self.python, str(script))
        return program

    def output(self, *arguments):
        """Run its Python with these arguments, and return the standard output."""
        command = [*self.python, *map(str, arguments)]
        if command[:len(forking.PROGRAM)] == forking.PROGRAM:
            done = forking.run(*command[len(forking.PROGRAM):])
        else:
            done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def tool(self, *arguments):
        return self.output("-m", "resp_kv", *arguments)


class ReleaseNode(Node):
    def __init__(self, program, folder, *options):
        super().__init__(folder, *options)
        self.program = program
        self.seed = f"{self.host}:{self.port + 10_000}"

    def command(self, *options):
        return [*self.program.python, "-m", "resp_kv", "serve", "--port", str(self.port),
                "--dir", str(self.data), *self.options, *options]


class ReleaseCluster(Cluster):
    """A Cluster that uses only directives and replies which every release has."""

    def __init__(self, program, folder, *options, **named):
        self.program = program
        super().__init__(folder, *options, **named)

    def make_node(self, place, number, options):
        return ReleaseNode(self.program, place, "--cluster-enabled", "yes", "--cluster-secret", SECRET,
                           "--node-server", f"server-{number}", "--read-request-timeout", "60000",
                           "--write-request-timeout", "60000", *options)

    def is_settled(self, client, state):
        level = "ALL" if len(self.running()) == len(self) else "QUORUM"
        with suppress(redis.RedisError):       # also of a node that still waits to raise its folder
            if level == "ALL" and client.info("everything").get("repair_partitions_refilling"):
                return False
            return client.execute_command("KV.GET", "", "LEVEL", level)
        return False

    def wait_for_down(self, number):
        """Wait until the running nodes have declared a node down."""
        address = f"{self[number].host}:{self[number].port}"
        for node in self.running():
            link = node.link()
            eventually(lambda link=link: any(
                row["address"] == address and row["state"] == "down" for row in maps(link, "KV.NODES")))


def files_in(folder):
    """Return all that a folder holds, to be compared byte for byte."""
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}


def ask(link, *words):
    """Return the reply with Latin-1 text in place of bytes, as JSON can hold it. An error fails the test."""
    reply = link.ask(*[str(word).encode("latin-1") for word in words])
    assert not reply.startswith(b"-"), (words[:3], reply)
    return as_text(Link.parse(reply))


def as_text(value):
    if isinstance(value, list):
        return [as_text(each) for each in value]
    return value.decode("latin-1") if isinstance(value, bytes) else value


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2], strict=True))


def maps(link, *words):
    """Return a reply that is an array of maps."""
    return [pairs(row) for row in ask(link, *words)]
