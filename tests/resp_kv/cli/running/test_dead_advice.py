"""For a dead member, the way that loses nothing is advised first."""

import inspect

import pytest

from cluster.topology import changes
from resp_kv.cli.running import advice


@pytest.mark.parametrize(("refusal", "first_way"), [
    ("3 copies of each key are wanted: add a node first", "resp-kv cluster replace b:1 NEW_HOST:PORT"),
    ("half or more of the copies of 2 partitions are on dead members. Start one", "its old data folder")])
def test_a_forced_removal_comes_last(monkeypatch, refusal, first_way):
    monkeypatch.setattr(advice, "refusal_of_removal", lambda *_: refusal)
    first, last = advice.Adviser("a:1").for_dead("b:1", "b:1 is down")
    assert first_way in first and "--force" not in first
    assert "can lose acknowledged writes" in last and last.endswith("remove b:1 --force --at a:1")


def test_the_node_words_a_lost_majority_as_the_tools_expect():
    assert advice.LOST_MAJORITY in inspect.getsource(changes.check_majorities)
