"""Lua code that all nodes have, whichever one it was given to."""

from contextlib import closing
from functools import partial
from itertools import permutations

import pytest

from resp_kv.commands.scripts.cache import LOADED
from resp_kv.commands.scripts.shelf import DELETED_MAX
from resp_kv.errors import CommandError
from tests.resp_kv.member.immediate import Immediate

FOREVER = "#!lua name={0}\nredis.register_function('{0}', function() return {1} end)"


class Nodes(Immediate):
    """`apart`: numbers that hear nothing."""

    def __init__(self, folder):
        self.apart, self.saved = set(), [{}, {}, {}]
        super().__init__(folder)
        self.shelves = [node.rig.node.shelf for node in self.nodes]
        for node in self.nodes:
            node.rig.node.host.save_functions = partial(self.save, node.number)

    def save(self, number, libraries):
        self.saved[number] = dict(libraries)

    def send(self, source, target, link, frame):
        return not {source, target} & self.apart and super().send(source, target, link, frame)

    def meet(self):
        for source, target in permutations(range(3), 2):
            self.disconnect(source, target)
            self.connect(source, target)

    def codes(self):
        return [{name: code for name, (_, code) in shelf.libraries.items() if code} for shelf in self.shelves]


@pytest.fixture
def three(tmp_path):
    with closing(Nodes(tmp_path)) as made:
        yield made


def test_every_node_has_every_library(three):
    three.shelves[1].put({"a": b"1"})
    three.shelves[2].put({"a": b"2", "b": b"3"})
    assert three.codes() == [{"a": b"2", "b": b"3"}] * 3 and three.saved[0] == three.saved[1]


def test_who_was_away_hears_of_it_later(three):
    three.shelves[0].put({"a": b"1", "b": b"1"})
    three.apart = {2}
    three.shelves[0].put({"a": None})
    three.shelves[1].put({"b": b"2"})
    assert three.codes()[2] == {"a": b"1", "b": b"1"}
    three.apart = set()
    three.meet()
    assert three.codes() == [{"b": b"2"}] * 3


def test_scripts_are_known_to_all_until_one_forgets_them(three):
    three.shelves[0].share(three.shelves[0].scripts.add(b"return 1", LOADED))
    assert [len(shelf.scripts) for shelf in three.shelves[1:]] == [1, 1]
    three.shelves[1].tell(b"x")
    assert [len(shelf.scripts) for shelf in three.shelves] == [0, 1, 0]


def test_garbage_of_a_member(three):
    for key, body in ((b"", b""), (b"l", bytes(8)), (b"la", b"short"), (b"la b", bytes(8)), (b"q", b"")):
        with pytest.raises(ValueError):
            three.shelves[0].heard(key, body)


def test_a_full_disk_of_another_node_is_its_own_matter(three):
    def refuse(_):
        raise CommandError("ERR no space")

    three.shelves[2].node.host.save_functions = refuse
    three.shelves[0].put({"a": b"1"})
    assert three.codes()[1] == {"a": b"1"}


@pytest.mark.slow
def test_deleted_ones_are_not_remembered_for_ever(three):
    shelf = three.shelves[0]
    shelf.put({f"f{number}": None for number in range(DELETED_MAX + 10)})
    assert len(shelf.libraries) == DELETED_MAX


def test_a_library_of_another_node_can_be_called(rig):
    code = FOREVER.format("f", 5).encode()
    assert str(rig.run("FCALL", "f", 0)) == "ERR Function not found"
    rig.node.shelf.heard(b"lf", bytes(8)[:-1] + b"\1" + code)
    assert rig.run("FCALL", "f", 0) == 5
    rig.node.shelf.heard(b"lf", bytes(8)[:-1] + b"\2")
    assert str(rig.run("FCALL", "f", 0)) == "ERR Function not found" and rig.run("FUNCTION", "LIST") == []
    rig.node.shelf.heard(b"s", b"return 7")
    assert rig.run("EVALSHA", "b1ac8ac1ad3ac8ac0ec4ef0b1ac8ac1ad3ac8ac0", 0) != 7
    [sha] = [script.sha for script in rig.node.shelf.scripts.in_order()]
    assert rig.run("SCRIPT", "EXISTS", sha) == [1] and rig.run("EVALSHA", sha, 0) == 7


def test_a_connection_that_is_ready_later_tells_the_same(three):
    three.shelves[0].put({"a": b"1"})
    three.disconnect(0, 2)
    three.shelves[2].kept = {}
    three.apart = {0}
    three[0].member.receive(2, "L", {"flags": 8}, b"", b"")          # its own connection is still missing
    three.apart = set()
    three.connect(0, 2)
    assert three.codes()[2] == {"a": b"1"}


def test_what_cannot_be_saved_is_nowhere(three):
    def refuse(_):
        raise CommandError("ERR no space")

    three.shelves[0].put({"a": b"1"})
    three.shelves[0].node.host.save_functions = refuse
    with pytest.raises(CommandError):
        three.shelves[0].put({"a": b"2", "b": b"3"})
    assert three.codes() == [{"a": b"1"}] * 3
