"""Today's tools say so when they are pointed at a node of the first release, or at a Redis.

CI builds no old commits, so a stand-in plays that node. It has the commands and INFO fields that were
recorded from the real one, and answers only what the tools ask before they find out.
"""

import contextlib
import json
import shutil
import socketserver
import threading

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app
from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.libraries import read_libraries
from resp_kv.cli.transfer.servers import Server
from tests.e2e.released.release import RECORDED
from tests.e2e.two_servers import redis_server

SURFACE = json.loads((RECORDED / "aec4b5b/surface.json").read_text())
TOOLS = ("status", "status --json", "doctor", "backup FOLDER", "cluster status",
         "cluster leave", "cluster weight a 2", "cluster abort", "cluster restart")


class OldNode(socketserver.StreamRequestHandler):
    def handle(self):
        while line := self.rfile.readline():
            words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2].decode()
                     for _ in range(int(line[1:]))]
            self.wfile.write(self.reply_to(*words).encode())

    def reply_to(self, name, *words):
        if f"command {name.lower()}" not in SURFACE:
            return f"-ERR unknown command '{name}', with args beginning with: \r\n"
        if name == "CONFIG":
            return f"%1\r\n+{words[-1]}\r\n+16\r\n"
        where = self.server.where
        info = {field: 0 for subject, fields in SURFACE.items()
                if subject.startswith("INFO ") and subject.endswith(where) for field in fields}
        info |= {"cluster_enabled": int(where == "in a cluster"), "refused": "", "step_error": ""}
        text = {"HELLO": "", "CLIENT": "OK", "PING": "PONG", "CLUSTER": "cluster_state:ok",
                "INFO": "\r\n".join(f"{field}:{value}" for field, value in info.items())}[name]
        return f"${len(text)}\r\n{text}\r\n"


@contextlib.contextmanager
def old_node(where):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), OldNode) as server:
        server.where, server.daemon_threads = where, True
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


@pytest.mark.parametrize(("where", "tools"), [
    ("on one node", TOOLS), ("in a cluster", (*TOOLS, "top --json", "hints", "repair"))])
def test_tools_name_an_older_node(where, tools, tmp_path):
    with old_node(where) as port:
        for tool in tools:
            assert f"127.0.0.1:{port} runs an older resp-kv" in complaint_of(tool, port, tmp_path), tool


def test_export_finds_no_function_libraries_in_an_older_node():
    with old_node("on one node") as port:
        source = Server(f"redis://127.0.0.1:{port}")
        with contextlib.closing(source.client.connection_pool):
            assert read_libraries(source) == []


@pytest.mark.skipif(not shutil.which("redis-server"), reason="redis-server is not installed")
def test_tools_name_a_redis(tmp_path):
    with redis_server(tmp_path) as port:
        for tool in (*TOOLS, "top --json", "hints", "repair", "where key"):
            assert f"127.0.0.1:{port} is a Redis" in complaint_of(tool, port, tmp_path), tool
