"""A cluster whose nodes answer as Sentinels, and client programs that keep writing through them.

A client program gets the Sentinels as JSON in the variable SENTINELS. It sends numbered writes or jobs one
after another, goes on after errors, and prints the number of each one that was acknowledged.
"""

import json
import os
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

import redis

from resp_kv.config.addresses import TOOL_NAME
from tests.e2e.cluster import Cluster
from tests.e2e.server import ROOT, eventually
from tests.e2e.two_servers import free_port

FOLDER = Path(__file__).parent
NODE_FOLDER = FOLDER.parent / "node"
NAME, DATABASE = "mymaster", 1
PYTHON_CLIENTS, NODE_CLIENTS = ("redis-py", "celery"), ("ioredis", "node-redis", "bullmq")
GO_PATH = Path("/usr/share/gocode")    # of Debian's packages
GO_PACKAGES = ("FZambia/sentinel", "gomodule/redigo", "mna/redisc")


class SentinelCluster(Cluster):
    """Each node has a `sentinel_port` and a `read_port`. Unknown outcomes end the connection, as they do by
    default."""

    def make_node(self, place, number, options):
        port = free_port(2)
        node = super().make_node(place, number, (
            "--sentinel-port", str(port), "--sentinel-read-port", str(port + 1),
            "--cluster-unknown-outcome", "disconnect", *options))
        node.sentinel_port, node.read_port = port, port + 1
        return node

    @property
    def sentinels(self):
        return [(node.host, node.sentinel_port) for node in self.nodes]

    def master(self, *without):
        """The number of the node that all Sentinels name, once they do; but for those numbered `without`."""
        addresses = [(node.host, node.port) for node in self.nodes]
        asked = [address for number, address in enumerate(self.sentinels) if number not in without]
        possible = [address for number, address in enumerate(addresses) if number not in without]
        return addresses.index(eventually(lambda: agreed_master(asked, possible)))


def leader_of(cluster):
    """The number of the first replica of the database."""
    with cluster.running()[0].client(db=DATABASE, protocol=3) as client:
        address = client.execute_command("KV.WHERE", "any")[b"replicas"][0][b"address"]
    return [node.port for node in cluster.nodes].index(int(address.rpartition(b":")[2]))


def leading(cluster):
    """The numbers of the nodes that lead the log of the database."""
    def leads(node):
        with node.client(protocol=3, client_name=TOOL_NAME) as client:
            logs = client.execute_command("KV.LEADERS")[DATABASE][b"logs"]
        return any(log[b"leads"] == b"yes" for log in logs)

    return [number for number, node in enumerate(cluster.nodes) if leads(node)]


def master_at(address):
    """(host, port) of the master that a Sentinel names, or None."""
    try:
        with redis.Redis(*address, socket_timeout=5, retry=None) as sentinel:
            host, port = sentinel.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
    except (redis.ConnectionError, redis.TimeoutError):
        return None
    return host.decode(), int(port)


def agreed_master(sentinels, possible):
    answers = set(map(master_at, sentinels))
    return answers.pop() if len(answers) == 1 and answers <= set(possible) else None


def installed_clients():
    has_node = shutil.which("node") and (NODE_FOLDER / "node_modules" / "bullmq").is_dir()
    return PYTHON_CLIENTS + (NODE_CLIENTS if has_node else ()) + (("redigo",) if has_go() else ())


def has_go():
    return bool(shutil.which("go")) and all((GO_PATH / "src/github.com" / name).is_dir()
                                            for name in GO_PACKAGES)


def command_of(name, folder):
    if name in PYTHON_CLIENTS:
        return [sys.executable, FOLDER / "clients.py", name]
    if name in NODE_CLIENTS:
        return ["node", NODE_FOLDER / "sentinel.mjs", name]
    settings = {"GOPATH": str(GO_PATH), "GO111MODULE": "off", "CGO_ENABLED": "0",
                "GOCACHE": str(ROOT / "build" / "go")}
    subprocess.run(["go", "build", "-o", folder / name, FOLDER / "redigo.go"], env=os.environ | settings,
                   check=True)
    return [folder / name, name]


class Client:
    """A client program. `acknowledged` maps each number that it has printed to the time at which it did."""

    def __init__(self, name, sentinels, folder):
        self.name, self.acknowledged, self.log_file = name, {}, folder / f"{name}.log"
        command = command_of(name, folder)
        environment = os.environ | {"SENTINELS": json.dumps(sentinels)}
        with open(self.log_file, "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=log, env=environment)
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.reader.join()
        self.process.__exit__(None, None, None)

    def read(self):
        for line in self.process.stdout:
            self.acknowledged[int(line)] = time.monotonic()

    def wait_for_more(self, count, seconds=60):
        wanted, end = len(self.acknowledged) + count, time.monotonic() + seconds
        while len(self.acknowledged) < wanted:
            assert time.monotonic() < end and self.process.poll() is None, (
                f"{self.name} makes no progress:\n{self.log_file.read_text()[-2000:]}")
            time.sleep(0.02)
