"""The tools say so when they are pointed at a node of a release that they do not serve, or at a Redis.

CI builds only the release before, so a stand-in plays the older nodes. Every release has `resp_kv_version` in
its replies to HELLO and INFO.
"""

import contextlib
import shutil
import socketserver
import threading

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.running.recovery import id_at
from resp_kv.cli.transfer.servers import Server
from tests.e2e.two_servers import redis_server

TOOLS = ("status", "status --json", "doctor", "backup FOLDER", "cluster status", "cluster leave",
         "cluster weight a 2", "cluster abort", "cluster restart", "top --json", "hints", "repair",
         "where key")


class StandIn(socketserver.StreamRequestHandler):
    def handle(self):
        while line := self.rfile.readline():
            words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2].decode()
                     for _ in range(int(line[1:]))]
            self.wfile.write(self.reply_to(words[0]).encode())

    def reply_to(self, name):
        release = self.server.release
        if name == "HELLO":
            return f"%1\r\n+resp_kv_version\r\n+{release}\r\n"
        return {"CLIENT": "+OK\r\n", "PING": "+PONG\r\n", "INFO": f"+resp_kv_version:{release}\r\n"}[name]


@contextlib.contextmanager
def node_of(release):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), StandIn) as server:
        server.release, server.daemon_threads = release, True
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def complaint_of(tool, port, folder):
    words = [str(folder / "backups") if word == "FOLDER" else word for word in tool.split()]
    result = CliRunner().invoke(app, [*words, "--at", f"127.0.0.1:{port}"])
    assert result.exit_code and isinstance(result.exception, Failure | SystemExit), (tool, result.exception)
    return f"{result.output} {result.exception}"


@pytest.mark.parametrize("release", ["0.1.0", "0.5.0"])
def test_tools_name_an_older_node(release, tmp_path):
    with node_of(release) as port:
        said = f"127.0.0.1:{port} runs an older resp-kv, {release}"
        for tool in (*TOOLS, "cluster upgrade", "bench"):
            assert said in complaint_of(tool, port, tmp_path), tool
        with pytest.raises(Failure, match=said):
            Server(f"redis://127.0.0.1:{port}")


@pytest.mark.parametrize("release", ["0.6.0", "0.7.0", "0.10.1", "1.0.0"])
def test_the_release_before_and_later_ones_are_served(release):
    with node_of(release) as port, Connection(f"127.0.0.1:{port}") as node:
        assert node.ask("PING") == "PONG"


def test_an_older_node_is_not_taken_for_dead():
    with node_of("0.5.0") as port, pytest.raises(Failure, match="is running"):
        id_at(f"127.0.0.1:{port}", "")


@pytest.mark.skipif(not shutil.which("redis-server"), reason="redis-server is not installed")
def test_tools_name_a_redis(tmp_path):
    with redis_server(tmp_path) as port:
        for tool in TOOLS:
            assert f"127.0.0.1:{port} is a Redis" in complaint_of(tool, port, tmp_path), tool
