"""A server with two `processes` and a configuration file, and ways to reach each of its processes."""

import os
import socket
import subprocess
import sys
from contextlib import suppress

import redis

from tests.e2e.server import ROOT, Node, eventually, read_reply_line, read_to_end
from tests.e2e.two_servers import TIMEOUT_S, free_port

BOB = "user bob on >pw ~* +@all"
NOT_CONFIRMED = "done on this node, but"


class Group(Node):
    """`password` is that of the user `default`. `program` is a link to the release that a start runs."""

    def __init__(self, folder, *lines, release=ROOT):
        super().__init__(folder)
        self.folder.mkdir(exist_ok=True)
        self.port, self.password = free_port(3), None
        self.file, self.program = self.folder / "server.conf", self.folder / "program"
        self.file.write_text("\n".join([f"port {self.port}", f"dir {self.data}", "processes 2", *lines, ""]))
        self.install(release)

    def install(self, checkout):
        self.program.unlink(missing_ok=True)
        self.program.symlink_to(checkout)

    def command(self):
        return ["env", f"PYTHONPATH={self.program}", sys.executable, "-P", "-m", "resp_kv", "serve",
                self.file]

    def wait_until_up(self):
        super().wait_until_up()
        self.visit_both(b"")

    def own(self, number):
        """Return a client of one process's own port."""
        self.opened.append(redis.Redis(port=self.port + number, password=self.password, retry=None,
                                       socket_timeout=TIMEOUT_S, decode_responses=True))
        return self.opened[-1]

    def link_to(self, number):
        self.opened.append(socket.create_connection((self.host, self.port + number), TIMEOUT_S))
        return self.opened[-1]

    def each(self):
        return [self.own(1), self.own(2)]

    def values(self, name):
        return [client.config_get(name)[name] for client in self.each()]

    def pids(self):
        return [client.info("server")["process_id"] for client in self.each()]

    def sharing(self):
        return [client.info("everything")["shared_users"] for client in self.each()]

    def tool(self, *words):
        done = subprocess.run([sys.executable, "-m", "resp_kv", *words, "--at", f"{self.host}:{self.port}"],
                              env=os.environ | {"REDISCLI_AUTH": self.password or ""}, cwd=ROOT,
                              capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def revoke(self):
        """Delete bob and set a password at the shared port, and check that both hold at once."""
        connected = [self.link_to(1), self.link_to(2)]
        for sock in connected:
            sock.sendall(b"AUTH bob pw\r\n")
            assert read_reply_line(sock) == b"+OK\r\n"
        assert self.client().acl_deluser("bob") == 1
        assert self.client().config_set("requirepass", "secret")
        self.password = "secret"
        self.check_revoked("bob")
        assert list(map(read_to_end, connected)) == [b"", b""]

    def check_revoked(self, *users, but=()):
        logins = "".join(f"AUTH {user} pw\r\n" for user in users)
        for replies in self.visit_both(f"PING\r\n{logins}".encode(), but):
            assert replies.startswith(b"-NOAUTH") and replies.count(b"-WRONGPASS") == len(users), replies

    def visit_both(self, request, but=()):
        """Send a request over new connections to the shared port, until two processes have answered whose ids
        are not in `but`. Return all replies."""
        found, pids = [], set()
        login = f"AUTH {self.password}\r\n".encode() if self.password else b""

        def visit():
            with suppress(OSError), socket.create_connection((self.host, self.port), TIMEOUT_S) as sock:
                sock.sendall(request + login + b"INFO server\r\nQUIT\r\n")
                if replies := read_to_end(sock):
                    found.append(replies)
                    pids.add(int(replies.partition(b"process_id:")[2].split()[0]))
            return len(pids.difference(but)) == 2

        eventually(visit)
        return found
