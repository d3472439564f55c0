"""Signals that come while a node starts or restarts, also as process 1 of a container."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path

import pytest
import redis

from tests.e2e.server import ROOT, Node, eventually
from tests.e2e.two_servers import TIMEOUT_S, free_port

HARMLESS = (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2)
PROGRAM = (sys.executable, "-m", "resp_kv")
CONTAINER = ("unshare", "--user", "--map-root-user", "--pid", "--kill-child")
needs_container = pytest.mark.skipif(
    subprocess.run(f"{' '.join(CONTAINER)} true", shell=True, capture_output=True).returncode != 0,
    reason="unshare may not make a namespace for process ids")


@contextlib.contextmanager
def running(*command, **popen):
    with subprocess.Popen(command, cwd=ROOT, **popen) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def sending(pid, numbers):
    """Send a process these signals again and again."""
    def send():
        with contextlib.suppress(ProcessLookupError):
            while not done.wait(0.002):
                for number in numbers:
                    os.kill(pid, number)

    done, thread = threading.Event(), threading.Thread(target=send)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def children_of(pid):
    return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))


def run_id(port):
    client = redis.Redis(port=port, retry=None, socket_timeout=TIMEOUT_S)
    with contextlib.suppress(redis.ConnectionError), client:
        return client.info("server")["run_id"]


def ask_for_restart(node):
    sock = node.socket()
    sock.sendall(b"KV.RESTART\r\n")
    return sock


def test_a_restart_outlasts_the_signals_that_stop_nothing(make_node):
    node = make_node()
    before = run_id(node.port)
    with sending(node.process.pid, HARMLESS):
        ask_for_restart(node)
        eventually(lambda: node.process.poll() is not None or run_id(node.port) not in (None, before))
    assert node.process.poll() is None and node.stop() == 0


@pytest.mark.parametrize("processes", ["1", pytest.param("2", marks=pytest.mark.long)])
def test_so_does_a_start(tmp_path, processes):
    """The node reads its configuration from a pipe, which shows that its start has begun."""
    os.mkfifo(tmp_path / "conf")
    port, log = free_port(3), tmp_path / "log"
    with running(*PROGRAM, "serve", tmp_path / "conf") as process, contextlib.ExitStack() as stack:
        with open(tmp_path / "conf", "w") as pipe:
            stack.enter_context(sending(process.pid, HARMLESS))
            pipe.write(f"port {port}\ndir {tmp_path}/data\nlogfile {log}\nprocesses {processes}\n")
        eventually(lambda: process.poll() is not None or run_id(port))
        process.terminate()
        assert process.wait(TIMEOUT_S) == 0 and "killed" not in log.read_text()


@pytest.mark.parametrize("moment", ["stop", "remove_files"])
def test_sigterm_cancels_a_restart(tmp_path, monkeypatch, moment):
    monkeypatch.setenv("SIGNAL_BEFORE", moment)
    monkeypatch.setattr(Node, "module", "tests.e2e.signalled_server")
    with Node(tmp_path) as node:
        ask_for_restart(node)
        eventually(lambda: node.process.poll() is not None or "starting again" in node.log)
        assert node.process.poll() == 0


@needs_container
@pytest.mark.parametrize("words, number", [
    (["serve"], signal.SIGINT), (["serve"], signal.SIGQUIT), (["autoscale", "--policy"], signal.SIGTERM),
    pytest.param(["serve"], signal.SIGTERM, marks=pytest.mark.long)])
def test_process_1_ends_while_it_reads_its_configuration(tmp_path, words, number):
    os.mkfifo(tmp_path / "conf")
    with running(*CONTAINER, *PROGRAM, *words, tmp_path / "conf") as container, open(tmp_path / "conf", "w"):
        os.kill(children_of(container.pid)[0], number)
        assert container.wait(TIMEOUT_S) == 128 + number


@needs_container
def test_process_1_ends_while_it_opens_its_data(tmp_path):
    with running(*CONTAINER, sys.executable, "-m", "tests.e2e.signalled_server", "serve", "--dir", tmp_path,
                 "--port", str(free_port()), env=os.environ | {"SIGNAL_BEFORE": "open"}) as container:
        assert container.wait(TIMEOUT_S) == 128 + signal.SIGTERM


@needs_container
def test_the_image_keeps_a_signal_that_comes_before_python_has_started(tmp_path):
    [entrypoint] = re.findall(r"^ENTRYPOINT (.*)", (ROOT / "deploy/docker/Dockerfile").read_text(), re.M)
    (tmp_path / "resp-kv").write_text(
        f"#!{sys.executable}\nimport os\nos.kill(1, {signal.SIGTERM:d})\n"
        f"os.execv({sys.executable!r}, {[*PROGRAM, '--version']!r})\n")
    (tmp_path / "resp-kv").chmod(0o755)
    path = f"{tmp_path}:{os.environ['PATH']}"
    with running(*CONTAINER, *json.loads(entrypoint), env=os.environ | {"PATH": path}) as container:
        assert container.wait(TIMEOUT_S) == 128 + signal.SIGTERM


@needs_container
def test_process_1_keeps_a_signal_across_its_restart(tmp_path):
    """sitecustomize runs before any line of the program."""
    (tmp_path / "sitecustomize.py").write_text(
        f"import os\nif os.getpid() == 1 and os.path.exists({str(tmp_path / 'data')!r}):\n"
        f"    os.kill(1, {signal.SIGTERM:d})\n")
    with Node(tmp_path, inside=(*CONTAINER, "env", f"PYTHONPATH={tmp_path}")) as node:
        ask_for_restart(node)
        eventually(lambda: node.process.poll() is not None or node.log.count("starts, process 1") > 1)
        assert node.process.poll() == 128 + signal.SIGTERM
