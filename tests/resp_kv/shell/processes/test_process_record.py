"""The record of a server's processes, and the settings in it."""

import subprocess
import sys
from types import SimpleNamespace

import pytest

from resp_kv.config.config import Config
from resp_kv.config.directives import DIRECTIVES
from resp_kv.node.other_nodes import OtherNodes
from resp_kv.shell.processes import record as layout
from resp_kv.shell.processes.group import ProcessGroup
from resp_kv.shell.processes.record import Record
from resp_kv.shell.processes.start import Place

LOCKER = "import fcntl, sys; fcntl.lockf(int(sys.argv[1]), fcntl.LOCK_EX, 1); print(flush=True); input()"


@pytest.fixture
def record(tmp_path):
    with open(tmp_path / "record", "w+b") as file:
        yield Record(file.fileno())


def test_an_unfinished_write_leaves_the_earlier_object(record):
    assert record.read() == (0, {})
    record.write({"name": "\udcff"})
    record.write_at(layout.place_of(2), b"\xff" * 100)
    assert record.read() == (1, {"name": "\udcff"})


def test_its_size_has_a_limit(record, monkeypatch):
    monkeypatch.setattr(layout, "BYTES_MAX", 100)
    record.write({"a": 1})
    with pytest.raises(OSError, match="more than 100 bytes"):
        record.write({"a": "x" * 100})
    assert record.read() == (1, {"a": 1})


def test_a_stuck_writer_is_waited_for_once_and_its_death_ends_the_lock(record, monkeypatch):
    with subprocess.Popen([sys.executable, "-S", "-c", LOCKER, str(record.descriptor)], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, pass_fds=[record.descriptor]) as writer:
        writer.stdout.readline()
        for seconds in 0.01, 1e9:
            monkeypatch.setattr(layout, "LOCK_S_MAX", seconds)
            with pytest.raises(OSError, match=f"id {writer.pid} has not finished"):
                record.lock()
        assert record.read() == (0, {})
        writer.kill()
    record.lock()


def test_every_live_directive_arrives_unchanged():
    source = Config({"save": "1 2", "user-consistency": "bob WRITE ALL", "tls-key-file-pass": 'a "b"\n\udcff',
                     "notify-keyspace-events": "KEA", "memtable-bytes": "8mb"})
    target = Config({"save": "3 4", "user-consistency": "eve READ ONE", "block-cache-bytes": "8mb"})
    target.set_lines({name: source.lines_of(name) for name, row in DIRECTIVES.items() if row.mutable})
    assert target.lines() == source.lines()


def process(record, number, folder):
    """Return a ProcessGroup that has only settings."""
    node = SimpleNamespace(config=Config(), client_id_base=0, others=OtherNodes())
    group = ProcessGroup(Place(record, number, [], folder), node)
    group.users.news = lambda fields: {}
    return group


def test_a_change_that_one_process_refuses_is_undone_in_all(record, tmp_path):
    def refuse(hz):
        if hz == 77:
            raise ValueError("not here")

    groups = first, second, third = [process(record, number, tmp_path) for number in (1, 2, 3)]
    second.node.config.subscribe("hz", refuse)
    refused, accepted = b"CONFIG SET hz 77 timeout 5".split(), b"CONFIG SET maxclients 9".split()
    for args in refused, accepted:
        with first.changing():
            first.set(None, args)
    second.catch_up()
    assert record.status(2).version < first.version
    for group in third, second, third, first:
        group.tick()
    assert [group.node.config.lines() for group in groups] == [["maxclients 9"]] * 3
    assert "not here" in str(first.error_of(None, refused, []))
    assert first.error_of(None, accepted, []) is None
