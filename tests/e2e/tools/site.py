"""A cluster with a password, the manual's users and chosen kinds of port, and the tools' ways into it."""

import os
import re
import shlex
from contextlib import contextmanager, suppress
from unittest.mock import patch

import redis

from tests.e2e import forking
from tests.e2e.certificates import date, make_certificates, tls_options
from tests.e2e.cluster import Cluster, reached_by
from tests.e2e.conftest import PATIENT
from tests.e2e.server import ROOT, Node, eventually
from tests.e2e.two_servers import free_port

PASSWORD, USERS_PASSWORD = "that-of-default", "PASSWORD"
RIGHTS = (ROOT / "docs/security.md").read_text().partition("# Rights for the tools\n")[2].partition("\n#")[0]
USERS = [" ".join(shlex.split(line)) for line in re.findall(r"ACL SETUSER (.*)", RIGHTS)]
USER_OF = {command: user for user, commands in re.findall(r"^\| `(\w+)` \|(.*)", RIGHTS, re.MULTILINE)
           for command in re.findall("`(.*?)`", commands)}


def lasting_certificates(folder):
    make_certificates(folder)
    for name in "ca", "node", "client":
        date(folder, name, -1, 365)
    return folder


def tls_variables(folder):
    return {"RESP_KV_CACERT": f"{folder}/ca.crt", "RESP_KV_CERT": f"{folder}/client.crt",
            "RESP_KV_KEY": f"{folder}/client.key"}


def run(*words):
    """Return the exit code of a tool, and all that it has printed."""
    done = forking.run(*words)
    said = done.stdout + done.stderr
    assert "Traceback" not in said and PASSWORD not in said, said
    return done.returncode, said


class GuardedNode(Node):
    tls_port, tls = 0, None

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    def client(self, **options):
        return super().client(password=PASSWORD, **(self.tls or {}), **options)

    def wait_until_up(self):
        def answers():
            assert self.process.poll() is None, self.log
            with suppress(redis.ConnectionError), self.client() as client:
                return client.ping()

        eventually(answers)


class Site(Cluster):
    """`ports` is "plain", "tls" or "both". With both, no TLS port can be guessed from another."""

    def __init__(self, folder, ports, *options):
        self.ports, self.certificates, self.uses_tls = ports, lasting_certificates(folder), False
        self.tls_ports = [free_port() for _ in range(5)]
        users = [word for user in (*USERS, f"nobody on >{USERS_PASSWORD}")
                 for word in ("--user", *user.split())]
        super().__init__(folder, "--cluster-partitions", "8", "--requirepass", PASSWORD, *PATIENT, *users,
                         "--maxclients", "200", *options)

    def make_node(self, place, number, options):
        node = GuardedNode(place, *super().make_node(place, number, options).options)
        node.seed = f"{node.host}:{node.port + 10_000}"
        if self.ports != "plain":
            node.tls_port = node.port if self.ports == "tls" else self.tls_ports.pop()
            node.options += ("--tls-port", str(node.tls_port), *tls_options(self.certificates))
        if self.ports == "tls":
            node.options += ("--port", "0", "--tls-cluster", "yes")
            node.tls = {"ssl": True, "ssl_cert_reqs": "none", "ssl_check_hostname": False,
                        "ssl_certfile": self.certificates / "client.crt",
                        "ssl_keyfile": self.certificates / "client.key"}
        return node

    def is_settled(self, client, state):
        with suppress(redis.RedisError):
            client.execute_command("KV.GET", "", "LEVEL", "QUORUM")
            return reached_by(client) >= {node.port for node in self.running()}

    def kill_for_good(self, number):
        """Return when the running nodes have declared it down."""
        self.kill(number)
        for client in self.clients(decode_responses=True):
            eventually(lambda client=client: (self[number].address, "down") in [
                (row["address"], row["state"]) for row in client.execute_command("KV.NODES")])

    def at(self, number=0):
        return f"127.0.0.1:{self[number].tls_port if self.uses_tls else self[number].port}"

    @contextmanager
    def entered(self, *, tls, user="", password=""):
        """Let the tools find this login in their environment."""
        self.uses_tls = tls
        login = {"RESP_KV_USER": user, "REDISCLI_AUTH": password or (USERS_PASSWORD if user else PASSWORD)}
        with patch.dict(os.environ, login | (tls_variables(self.certificates) if tls else {})):
            yield
