"""The cluster of docs/production.md, made in the current folder by the commands of that page.

The machine 10.0.0.N is 127.0.0.N here. Its files stay where the page writes them, and nodes are started
without systemd. Only addresses, ports, paths and the amount of memory differ from the page.
"""

import contextlib
import time
from pathlib import Path

import redis

from resp_kv.config.addresses import TOOL_NAME
from tests.e2e import forking
from tests.e2e.guide import Guide
from tests.e2e.server import ROOT, Node, eventually
from tests.e2e.two_servers import free_port

LOGIN = "--tls --cacert ca.crt --cert admin.crt --key admin.key --user admin"
ABOUT_THE_MACHINE = ("sysctl", "open file limit", "of its disk left")


class Production(contextlib.ExitStack):
    """`guide` is told how to reach the cluster. Each node runs `program` with `options`. The lines
    `without` are left out of the configuration."""

    def __init__(self, guide, *options, program=forking.PROGRAM, without=()):
        super().__init__()
        self.options, self.program, self.nodes = options, program, {}
        self.port = guide.port = free_port()
        page = ROOT / "docs/production.md"
        setup = guide if guide.page == page else Guide(page, self.port)
        setup.names |= {"16379": self.port + 10_000, "26379": free_port(), "9479": free_port(),
                        "7379": free_port(), "/etc/resp-kv": "$PWD/$node",
                        "/var/lib/resp-kv": "$PWD/data-$node", "2gb": "256mb"}
        setup.names |= dict.fromkeys(without, "")
        for words in "make-cert", "resp-kv.conf", "export":
            setup.run_script(words)
        if setup is not guide:
            guide.login = LOGIN

    def start(self, *numbers):
        for number in numbers:
            host = f"127.0.0.{number}"
            node = self.nodes[number] = Node(Path.cwd() / host, host=host)
            node.command = lambda node=node: [*self.program, "serve", node.folder / "resp-kv.conf",
                                              *self.options]
            node.log_file.unlink(missing_ok=True)
            self.push(node).start(wait=False)
        for node in map(self.nodes.get, numbers):
            eventually(lambda node=node: "ready to accept" in node.log or node.process.poll() is not None)
            assert node.process.poll() is None, node.log

    def url(self, number=1):
        return f"rediss://admin:{Path('admin.secret').read_text().strip()}@127.0.0.{number}:{self.port}"

    def client(self, number=1, **options):
        return self.enter_context(redis.Redis.from_url(
            self.url(number), ssl_ca_certs="ca.crt", ssl_certfile="admin.crt", ssl_keyfile="admin.key",
            protocol=3, decode_responses=True, **options))

    def wait_for_state(self, number, state):
        """A master that hears no majority for a moment closes all connections but those of the tools."""
        client, wanted = self.client(client_name=TOOL_NAME), (f"127.0.0.{number}:{self.port}", state)
        eventually(lambda: wanted in [(row["address"], row["state"])
                                      for row in client.execute_command("KV.NODES")])

    def wait_until_healthy(self):
        def is_healthy():
            time.sleep(0.3)                # each look starts a process
            done = forking.run("status", "--at", f"127.0.0.1:{self.port}")
            print(done.stdout, done.stderr)
            return done.returncode in (0, 2) and not complaints(done.stdout)

        eventually(is_healthy)


def complaints(printed):
    """Return the findings and advice of `status` or `doctor`, except those about the machine of the test."""
    return [line for line in printed.splitlines() if line.startswith(("!", "recommended"))
            and not any(words in line for words in ABOUT_THE_MACHINE)]
