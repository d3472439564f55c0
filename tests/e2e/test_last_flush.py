"""A clean stop leaves a log without faults, also if the event loop writes meanwhile."""

from engine import Engine
from tests.e2e.late_writing_server import KEYS
from tests.e2e.server import Node


def test_a_write_during_the_last_flush_is_logged_in_order(tmp_path, monkeypatch):
    monkeypatch.setattr(Node, "module", "tests.e2e.late_writing_server")
    with Node(tmp_path) as node:
        node.client().set("key", "value")
        node.stop()
        with Engine.open(node.data) as engine:
            assert engine.reports == [] and engine.stats()["table_bytes"] > 0
            assert [engine.get(key).value for key in KEYS] == [b"value"] * 2
