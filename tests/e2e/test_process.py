"""The process as those see it who start, stop and watch it: signals, log file, SHUTDOWN, pidfile."""

import contextlib
import signal
import socket
import threading

import pytest
import redis

from engine.files.disk import Disk
from tests.e2e.server import Node, eventually, read_to_end
from tests.resp_kv.rig import encode

VALUE = "x" * 9000


@pytest.fixture(scope="module")
def logging_node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("logging")
    logfile, pidfile = folder / "node.log", folder / "pid"
    with Node(folder, "--logfile", str(logfile), "--pidfile", str(pidfile)) as node:
        node.logfile, node.pidfile = logfile, pidfile
        yield node


def test_logrotate(logging_node, tmp_path):
    """The file is moved away, then comes SIGHUP: the node goes on in a new file."""
    path, moved = logging_node.logfile, tmp_path / "node.log.1"
    path.rename(moved)
    logging_node.process.send_signal(signal.SIGHUP)
    eventually(lambda: path.exists() and "SIGHUP: the log file was opened again" in path.read_text())
    old = moved.read_text()
    assert "ready to accept clients" in old
    for number, told in ((signal.SIGUSR1, "SIGUSR1: the log file was opened again"),
                         (signal.SIGUSR2, "SIGUSR2 means nothing here")):
        logging_node.process.send_signal(number)
        eventually(lambda told=told: told in path.read_text())
    assert moved.read_text() == old
    assert logging_node.client().ping()


@pytest.mark.parametrize("rotation", ["moved", "replaced", "deleted", "truncated"])
def test_logrotate_without_a_signal(logging_node, tmp_path, rotation):
    """The rules that distributions have for Redis send none. SIGUSR2 only causes a line."""
    path = logging_node.logfile
    if rotation in ("moved", "replaced"):
        path.rename(tmp_path / "node.log.1")
    if rotation == "deleted":
        path.unlink()
    if rotation in ("replaced", "truncated"):
        path.write_text("")
    logging_node.process.send_signal(signal.SIGUSR2)
    eventually(lambda: path.exists() and "SIGUSR2 means nothing here" in path.read_text())
    assert path.read_text().startswith(f"{logging_node.process.pid} ")


def test_a_log_that_cannot_be_opened_again_goes_on_in_the_old_file(logging_node, tmp_path):
    path, moved = logging_node.logfile, tmp_path / "node.log.1"
    path.rename(moved)
    path.mkdir()
    logging_node.process.send_signal(signal.SIGHUP)
    eventually(lambda: "cannot open the log file again (Is a directory)" in moved.read_text())
    assert logging_node.client().ping()
    path.rmdir()
    logging_node.process.send_signal(signal.SIGHUP)
    eventually(path.exists)


def test_each_signal_that_stops(logging_node):
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT):
        assert int(logging_node.pidfile.read_text()) == logging_node.process.pid
        logging_node.client().set("last", number.name)
        logging_node.process.send_signal(number)
        assert logging_node.process.wait(60) == 0
        assert f"{number.name}: stopping" in logging_node.logfile.read_text()
        assert not logging_node.pidfile.exists()
        logging_node.start()
        assert logging_node.client().get("last") == number.name.encode()


def test_a_start_that_fails_leaves_the_pidfile_of_the_one_that_runs(logging_node, make_node):
    second = make_node("--dir", str(logging_node.data), "--pidfile", str(logging_node.pidfile),
                       start=False)
    second.start(wait=False)
    assert second.process.wait(60) == 1
    assert int(logging_node.pidfile.read_text()) == logging_node.process.pid


def test_shutdown_ends_the_connection_when_folder_and_port_are_free(make_node):
    """`redis-cli shutdown && resp-kv serve ...`, with much to flush and others who go on writing."""
    node = make_node("--memtable-bytes", "64mb", "--cluster-enabled", "yes")
    for _ in range(2):
        writers = [threading.Thread(target=write_on, args=(node.client(),)) for _ in range(3)]
        for writer in writers:
            writer.start()
        fill(node)
        sock = node.socket()
        sock.sendall(encode("SHUTDOWN"))
        assert read_to_end(sock) == b""
        for port in (node.port, node.port + 10_000):
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", port))
                probe.listen()
        lock = Disk().lock(str(node.data / "LOCK"))
        assert lock is not None
        lock.close()
        for writer in writers:
            writer.join()
        node.process.wait(60)
        node.start()
        assert node.client().get("full:1999") == VALUE.encode()


def fill(node):
    with node.client().pipeline(transaction=False) as pipeline:
        for number in range(2000):
            pipeline.set(f"full:{number}", VALUE)
        pipeline.execute()


def write_on(client):
    with contextlib.suppress(redis.RedisError, OSError):
        while client.set("busy", VALUE):
            pass
