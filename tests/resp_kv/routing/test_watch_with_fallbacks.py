"""Fallbacks may show an old value, so they serve no read that a watched transaction builds on."""

from contextlib import closing

import pytest

from tests.resp_kv.faulty import FaultyNodes


@pytest.mark.parametrize(("write", "read"), [
    ("SET k {}", "GET k"), ("SET k {}", "GETRANGE k 0 -1"), ("HSET k f {}", "HGET k f")])
def test_a_client_that_watches_is_not_shown_an_old_value(tmp_path, write, read):
    with closing(FaultyNodes(tmp_path, 4, [0, 1, 2])) as nodes:
        for node in nodes:
            node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
        nodes.ask(0, write.format("old"))
        nodes.split([0, 1], [2, 3])
        nodes.ask(0, write.format("new"))
        client = nodes.clients[2]
        nodes.lose_frames(lambda frame: frame.target == 2 and frame.kind in "WTa")
        nodes.split(range(4))
        assert nodes.ask(client, "WATCH k") == b"OK"
        nodes.split([0, 1], [2, 3])
        assert str(nodes.ask(client, read)).startswith("NOQUORUM")
        assert nodes.ask(client, "UNWATCH", read) == b"old"
