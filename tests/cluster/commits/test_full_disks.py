"""A full disk refuses an entry whole, and leaves the lead to a replica that has room."""

from contextlib import closing

import pytest

from cluster.commits.survey import UNDECIDED, Survey
from cluster.errors import StoreError
from cluster.placement.databases import numbers_of
from engine.files.disk_faulty import FaultyDisk
from tests.resp_kv import faulty
from tests.resp_kv.rig import ReplyError, Rig


class Node(faulty.Node):
    def open(self, folder):
        self.disk = FaultyDisk()
        self.rig = Rig(folder, self.disk, memtable_bytes="64mb", block_cache_bytes="16mb",
                       max_pair_bytes="1mb")
        self.clock, self.engine, self.store = self.rig.clock, self.rig.engine, self.rig.store
        self.rig.node.waiting.call_later = self.set_timer

    def leave_room(self, size):
        """Fill the disk until about so many bytes are left."""
        self.store.set_aside(0, 1 << 20)
        self.fill_disk()
        stamp = 0
        for step in (50_000, 1000, 30):
            while self.has_room_for(size + step + 100):
                stamp += 1
                self.store.keep(b"\x40\x7f", stamp, bytes(step))

    def has_room_for(self, size):
        try:
            self.store.set_aside(0, size)
        except StoreError:
            return False
        return True


class Nodes(faulty.FaultyNodes):
    node_class = Node


@pytest.fixture
def nodes(tmp_path):
    made = Nodes(tmp_path)
    assert made.ask(0, "MSET {t}a old {t}b old") == b"OK"
    yield made
    made.close()


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("idle_ms", [0, 1000])
def test_the_others_go_on_when_the_leader_has_no_room(nodes, through, idle_ms):
    nodes[0].leave_room(0)
    nodes.wait_ms(idle_ms)
    for count in range(1, 6):
        assert nodes.ask(through, f"MSET {{t}}a {count} {{t}}b {count}") == b"OK"
        assert nodes.ask(through, "MGET {t}a {t}b") == [b"%d" % count] * 2
        assert nodes.ask(through, "INCR n") == count
        assert nodes.ask(through, "DEL {t}a") == 1
        nodes.wait_ms(400)


def test_an_entry_without_room_for_its_data_is_refused_whole(nodes):
    for node in nodes:
        node.leave_room(350_000)
    refused = nodes.ask(0, ("MSET", "{t}a", "N" * 100_000, "{t}b", "N" * 100_000))
    assert isinstance(refused, ReplyError) and str(refused).startswith("MISCONF")
    nodes.wait_ms(3000)
    assert nodes.ask(0, "MGET {t}a {t}b") == [b"old", b"old"]
    assert nodes.ask(0, "INCR n") == 1


def test_reads_go_on_when_all_disks_are_full(nodes):
    nodes.wait_ms(1000)
    for node in nodes:
        node.leave_room(0)
    nodes.wait_ms(1000)
    assert str(nodes.ask(1, ("SET", "{t}a", "N" * 2000, "XX"))).startswith("MISCONF")
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"old", b"old"]


def fill_all(nodes, numbers=(0, 1, 2)):
    """Leave no room even for a vote, and have the leader resign."""
    nodes.wait_ms(1000)
    for number in numbers:
        nodes[number].leave_room(0)
    nodes.wait_ms(1000)
    assert str(nodes.ask(1, ("SET", "{t}a", "N" * 2000, "XX"))).startswith("MISCONF")
    nodes.wait_ms(500)


def test_reads_go_on_when_one_replica_is_down_and_the_others_are_full(nodes):
    fill_all(nodes)
    nodes.split([0], [1, 2])
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"old", b"old"]


@pytest.mark.slow
@pytest.mark.parametrize("has_rule", [True, False])
@pytest.mark.parametrize("sides", [[(0, 1, 2)], [(0,), (1, 2)]])
def test_no_read_passes_an_entry_that_full_disks_leave_undecided(nodes, monkeypatch, sides, has_rule):
    """Without the rule, the write takes effect after a later read that has not seen it."""
    if not has_rule:
        monkeypatch.setattr(Survey, "is_at_rest", lambda survey: not survey.awaited)
    nodes.wait_ms(1000)
    nodes.lose_frames(lambda frame: frame.kind in "av")
    assert str(nodes.ask(0, "MSET {t}a new {t}b new")).startswith(("TIMEOUT", "NOQUORUM"))
    for node in nodes:
        node.leave_room(0)
    nodes.lose_frames()
    nodes.split(*sides)
    reply = nodes.ask(1, "MGET {t}a {t}b")
    assert str(reply) == UNDECIDED if has_rule else reply == [b"old", b"old"]
    nodes.heal()
    for node in nodes:
        node.empty_disk()
    nodes.wait_ms(3000)
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"new", b"new"]


@pytest.mark.slow
@pytest.mark.parametrize("has_rule, replies", [(True, [b"new", b"new"]), (False, [b"old", b"new"])])
def test_a_read_without_a_leader_shows_no_half_of_a_commit(nodes, monkeypatch, has_rule, replies):
    """The disks get room when it has read one of its two keys, and its node does not hear of the commit."""
    def is_second_read(frame):
        return frame.kind == "R" and frame.source == 2 and (
            first.setdefault("request", frame.header["request"]) != frame.header["request"])

    if not has_rule:
        monkeypatch.setattr(Survey, "is_unchanged", lambda _: True)
    fill_all(nodes)
    first = {}
    nodes.lose_frames(is_second_read)
    reading = nodes.begin(2, "MGET {t}a {t}b")
    nodes.wait_until(lambda: nodes.lost)
    for node in nodes:
        node.empty_disk()
    nodes.lose_frames(lambda frame: is_second_read(frame) or (frame.target == 2 and frame.kind in "aKTW"))
    nodes.wait_ms(1000)
    assert nodes.ask(0, "MSET {t}a new {t}b new") == b"OK"
    nodes.lose_frames()
    nodes.deliver_late([frame for frame in nodes.lost if frame[0] == 2])
    assert nodes.finish(reading) == replies


@pytest.mark.slow
@pytest.mark.parametrize("scan", [["KEYS *"], ["MULTI", "KEYS *", "EXEC"]])
def test_a_full_replica_that_lacks_a_key_is_not_scanned_without_a_leader(nodes, scan):
    for node in nodes:
        node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
    nodes[2].leave_room(0)
    assert nodes.ask(0, "SELECT 1", ("SET", "k", "N" * 2000)) == b"OK"
    fill_all(nodes, (0, 1))
    assert nodes.ask(2, "SELECT 1", "STRLEN k") == 2000
    reply = nodes.ask(2, "SELECT 1", *scan)
    assert reply in ([b"k"], [[b"k"]]) or str(reply) == UNDECIDED


def test_a_comparison_ends_in_an_error_if_a_missed_flush_cannot_be_stored(nodes):
    nodes.split([0, 1], [2])
    assert nodes.ask(0, "FLUSHDB") == b"OK"
    nodes[2].leave_room(0)
    nodes.heal()
    nodes[2].whole.repairer.repair()
    nodes.wait_ms(1000)
    assert "MISCONF" in nodes[2].whole.repairer.parts[0].error
    nodes[2].empty_disk()
    nodes.repair()
    assert nodes.ask(2, "KV.CONSISTENCY READ ONE", "GET {t}a") is None


def test_a_replica_that_learns_of_its_loss_stops_reading_although_it_cannot_store_that(nodes, monkeypatch):
    def refuse(partition, row):
        raise StoreError("MISCONF the disk is full")

    repairer = nodes[2].whole.repairer
    monkeypatch.setattr(repairer.marks, "keep", refuse)
    repairer.meet_line(repairer.parts[0], nodes[2].clock.now_ms << 16)
    assert repairer.replica.is_refilling(0) and repairer.parts[0].asked


def test_a_keeper_with_a_full_disk_hands_over_all_its_hints(tmp_path):
    with closing(Nodes(tmp_path, 4, range(3))) as nodes:
        keeper, hints = nodes[3], nodes[3].coordinator.hints
        keeper.coordinator.defaults.sloppy, hints.bytes_max, hints.window_ms = True, 1 << 30, 3_600_000
        keeper.coordinator.defaults.sloppy_spread = True
        nodes.split([0, 1, 2], [3])
        for number in range(20):
            assert nodes.ask(3, "KV.CONSISTENCY WRITE ANY", f"SET k{number} v") == b"OK"
        keeper.leave_room(0)
        nodes.heal()
        for _ in range(25):
            hints.retry()
            nodes.wait_ms(400)
        assert {nodes.ask(0, "KV.CONSISTENCY READ ALL", f"GET k{number}") for number in range(20)} == {b"v"}
        assert not hints.is_empty()
        keeper.empty_disk()
        nodes.wait_until(lambda: hints.retry() or hints.is_empty())


@pytest.mark.parametrize("room", range(0, 400, 40))
def test_a_small_transaction_without_the_log_is_stored_whole_or_not_at_all(nodes, room):
    nodes.open_accounts()
    nodes.wait_ms(1000)
    nodes[0].leave_room(room)
    nodes.ask(0, "KV.CONSISTENCY WRITE ONE", "MULTI", "DECRBY {t}a 10", "INCRBY {t}b 10", "EXEC")
    nodes[0].empty_disk()
    assert nodes.balances() in [(100, 100, 100), (90, 110, 100)]


@pytest.mark.slow
@pytest.mark.parametrize("full, room", [((1, 2), 1500), ((0, 1, 2), 2200)])
def test_the_last_bytes_take_no_entry_that_could_not_be_applied(nodes, full, room):
    for number in full:
        nodes[number].leave_room(room)
    refused = nodes.ask(0, "MULTI", ("SET", "{t}a", "N" * 600), ("SET", "{t}b", "N" * 600), "EXEC")
    assert isinstance(refused, ReplyError)
    nodes.wait_ms(3000)
    assert [nodes.ask(1, f"GET {key}") for key in ("{t}a", "{t}b")] == [b"old", b"old"]
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"old", b"old"]


@pytest.mark.parametrize("through", [0, 1])
@pytest.mark.parametrize("command, reply", [("BLPOP {t}q 1", [b"{t}q", b"0"]), ("COPY {t}q {t}r", 1)])
def test_a_leader_without_room_leaves_pops_and_long_copies_to_the_next(nodes, through, command, reply):
    for first in range(0, 3000, 500):
        nodes.ask(0, ("RPUSH", "{t}q", *range(first, first + 500)))
    nodes[0].leave_room(0)
    assert nodes.ask(through, command) == reply


@pytest.mark.parametrize("through", [0, 1])
def test_a_leader_without_room_leaves_its_blocked_clients_to_the_next(nodes, through):
    for node in nodes:
        node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
    popping = nodes.begin(through, "SELECT 1", "BLPOP q 0")
    nodes.wait_ms(500)
    nodes[0].leave_room(0)
    assert nodes.ask(2, "SELECT 1", "RPUSH q a") == 1
    assert nodes.finish(popping) == [b"q", b"a"]


@pytest.mark.parametrize("through", [0, 1])
def test_a_pop_is_served_if_the_leader_has_no_room_for_its_receipt(nodes, through):
    element = b"x" * 20_000
    nodes.ask(0, ("RPUSH", "q", element))
    nodes[0].leave_room(10_000)
    assert nodes.ask(through, "BLPOP q 1") == [b"q", element]


@pytest.mark.slow
@pytest.mark.parametrize("room", [140, 350, 490])
def test_a_pop_that_is_over_is_not_undone_by_a_restart(nodes, room):
    nodes.ask(0, "RPUSH q a b c")
    nodes[0].leave_room(room)
    assert nodes.ask(0, "BLPOP q 1") == [b"q", b"a"]
    nodes.wait_ms(1000)
    nodes.restart(0)
    nodes.wait_ms(3000)
    assert nodes.ask(1, "LRANGE q 0 -1") == [b"b", b"c"]


@pytest.mark.slow
@pytest.mark.parametrize("full, through", [((0, 1), 0), ((0, 1), 2), ((0, 2), 2), ((1, 2), 0)])
def test_a_pop_is_refused_where_most_disks_take_a_vote_but_no_entry(nodes, full, through):
    nodes.ask(0, "RPUSH q a b c")
    for number in full:
        nodes[number].leave_room(9000)
    for _ in range(3):
        assert "MISCONF" in str(nodes.ask(through, "BLPOP q 1"))
    for number in full:
        nodes[number].empty_disk()
    assert nodes.ask(through, "BLPOP q 1") == [b"q", b"a"]


@pytest.mark.parametrize("room", [0, 9000])
def test_a_pop_is_refused_where_one_replica_is_full_and_another_is_down(nodes, room):
    nodes.ask(0, "RPUSH q a b c")
    nodes[2].leave_room(room)
    nodes.split([0], [1, 2])
    assert "MISCONF" in str(nodes.ask(1, "BLPOP q 1"))
