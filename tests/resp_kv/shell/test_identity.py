"""What is kept of a node's id and generation between two starts."""

import json

from resp_kv.shell.identity import Identity


def test_every_start_has_a_greater_generation(tmp_path):
    first, second = Identity(tmp_path), Identity(tmp_path)
    assert (first.node_id, first.generation + 1) == (second.node_id, second.generation)


def test_a_greater_one_that_somebody_has_met_is_outdone(tmp_path):
    """By the next start, and whatever else is written down meanwhile."""
    running = Identity(tmp_path)
    running.outdo(700)
    running.outdo(5)
    running.write()
    assert running.generation == 1 and Identity(tmp_path).generation == 701


def test_databases_keep_their_numbers(tmp_path):
    """Also those of a directory of an earlier version, which wrote down as many as it had."""
    assert Identity(tmp_path, range(100, 116)).databases == list(range(100, 116))
    assert Identity(tmp_path).databases == list(range(100, 116))
    path = tmp_path / "node.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), "databases": [1, 0, 2, 3]}))
    assert Identity(tmp_path).databases == [1, 0, *range(2, 16)]


def test_an_earlier_format_is_read_and_replaced_by_one_that_earlier_releases_refuse(tmp_path):
    node_id, path = Identity(tmp_path).node_id, tmp_path / "node.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), "format": 1}))
    assert Identity(tmp_path).node_id == node_id
    assert json.loads(path.read_text())["format"] == 2
