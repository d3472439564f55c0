"""Moves, refills and catch-ups end in bounded work while clients write faster than repair may copy."""

import random
from contextlib import closing

import pytest

from cluster.placement.databases import numbers_of
from cluster.repair import answers
from cluster.repair.anti_entropy import Options
from cluster.repair.exchange import Session
from tests.resp_kv.faulty import STEP_MS, FaultyNodes, Node

ITEMS, VALUE = 3000, "v" * 100
RATE_BYTES = 400_000
DATA_BYTES = 3 * ITEMS * 150 + 50 * 8 * 120       # of a list, a stream, a hash and small hashes, as records
STEPS_MAX = 600


class Roomy(Node):
    settings = Node.settings | {"memtable_bytes": "64mb"}


class Hot(FaultyNodes):
    """Node 0 leads. Frames of repair take one step, in which a client writes."""

    node_class = Roomy

    def __init__(self, folder, count, database):
        super().__init__(folder, count, (0, 1, 2))
        self.database, self.random, self.written = database, random.Random(1), 0
        for node in self:
            self.prepare(node)
        self.clients[0].run("SELECT", database)

    def prepare(self, node):
        node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
        node.whole.repairer.options = Options(RATE_BYTES, drop_delay_ms=2000)
        node.whole.repairer.questions.answer_ms = 60_000

    def fill(self):
        for first in range(0, ITEMS, 500):
            fields = [word for number in range(first, first + 500) for word in (number, VALUE)]
            self.ask(self.clients[0], ("RPUSH", "list", *[VALUE] * 500), ("HSET", "hash", *fields),
                     *[f"XADD stream * f {VALUE}"] * 500)
        self.ask(self.clients[0], *[f"HSET small:{key} {field} {VALUE}"
                                    for key in range(50) for field in range(8)])
        self.pass_ms(5000)

    def write(self, items):
        self.written += items
        self.ask(self.clients[0], ("RPUSH", "list", *["w" * 100] * items), "LPOP list", "XADD stream * f w",
                 f"HSET hash {self.random.randrange(ITEMS)} w", f"HSET small:{self.random.randrange(50)} 0 w",
                 "INCR counter")

    def write_until(self, condition, items=20):
        self.lose_frames(lambda frame: frame.kind in "MN")
        for _ in range(STEPS_MAX):
            if condition():
                break
            self.write(items)
            frames, self.lost = self.lost, []
            self.deliver_late(frames)
            self.wait_ms(STEP_MS)
        self.lose_frames()
        self.deliver_late(self.lost)
        assert condition()

    def count_at(self, number):
        """Return how many live records of keys and items a node has."""
        store = self[number].store
        items = [key for key, _ in store.scan(b"\x80", b"\xc0") if 16 <= key[3] < 128]
        return len(items) + sum(key[3] != 255 for key, _ in store.scan(b"", b"\x40"))


@pytest.fixture(params=[pytest.param(0, id="spread", marks=pytest.mark.long), pytest.param(1, id="whole")])
def nodes(request, tmp_path):
    with closing(Hot(tmp_path, 4, request.param)) as made:
        yield made


def test_a_move_takes_one_session_and_few_digests(nodes):
    nodes.fill()
    repairer, reports = nodes[3].whole.repairer, []
    nodes.lose_frames(lambda frame: frame.kind in "MN")
    nodes.begin_move((0, 1, 3))
    nodes.wait_until(lambda: repairer.parts)
    nodes.write(2 * ITEMS)                 # the newcomer has these, behind all that it lacks of the list

    def has_ended():
        reports.extend(repairer.transfers.reports())
        return nodes.document.is_at_rest and not nodes.document.unsettled

    nodes.write_until(has_ended)
    assert repairer.sessions == 1 and nodes.count_at(3) == nodes.count_at(0) > 2 * ITEMS
    assert repairer.sent_bytes < DATA_BYTES / 5 and repairer.received_bytes < 1.5 * DATA_BYTES
    assert {(report.target, report.reason) for report in reports} == {(3, "move")}
    assert DATA_BYTES / 2 < reports[-1].done_bytes < repairer.received_bytes
    assert 0 < reports[-1].bytes_per_second < 1.2 * RATE_BYTES and not repairer.transfers.reports()


def test_a_refill_meets_each_source_once(nodes):
    nodes.fill()
    nodes.restart(2, wipe=True)
    nodes.prepare(nodes[2])
    repairer = nodes[2].whole.repairer
    nodes.write_until(lambda: repairer.has_filled(0))
    assert repairer.sessions == 2 and nodes.count_at(2) == nodes.count_at(0)
    assert repairer.sent_bytes < DATA_BYTES / 2 and repairer.received_bytes < 1.5 * DATA_BYTES


@pytest.mark.parametrize("asker", [0, pytest.param(2, marks=pytest.mark.long)])
def test_a_catch_up_proves_the_partition_whichever_side_asks(nodes, asker):
    nodes[0].whole.hints.bytes_max = 0
    nodes.split([0, 1, 3])
    nodes.fill()
    nodes.heal()
    repairer = nodes[asker].whole.repairer
    nodes[2 - asker].whole.repairer.schedule = lambda now_ms: None
    repairer.repair()
    nodes.write_until(lambda: repairer.parts[0].verified_hlc, items=5)
    assert nodes.count_at(2) == nodes.count_at(0)
    assert repairer.sent_bytes + repairer.received_bytes < 2.5 * DATA_BYTES


def test_a_session_overtakes_a_queue_that_grows_faster_than_its_digests_may_be_sent(tmp_path):
    with closing(Hot(tmp_path, 3, 1)) as nodes:
        repairer, ended = nodes[0].whole.repairer, []
        repairer.options, repairer.schedule = Options(60_000), lambda now_ms: None
        nodes.write(20 * 500)
        nodes.pass_ms(5000)
        nodes.write(1)
        Session(repairer, repairer.parts[0], 1, 0, ended.append).start()
        nodes.lose_frames(lambda frame: frame.kind in "MN")
        nodes.write_until(lambda: ended, items=500)        # 80 KB of digests a second
        assert ended[0].error is None and nodes.written < 80_000


def test_a_node_that_has_left_drops_a_queue_that_has_grown_since(tmp_path, monkeypatch):
    monkeypatch.setattr(answers, "FOUND_MAX", 1000)
    with closing(Hot(tmp_path, 4, 1)) as nodes:
        nodes.write(500)
        nodes.move((0, 1, 3))
        nodes.write(3000)
        nodes.write_until(lambda: not nodes[2].whole.repairer.tenures.is_busy)
        assert nodes.count_at(2) == 0 and nodes[2].whole.repairer.sessions == 1


def test_a_scan_that_outlasts_the_patience_gets_more_of_it(tmp_path):
    with closing(FaultyNodes(tmp_path)) as nodes:
        nodes.ask(0, "SET a 1")
        source = nodes[0].whole.repairer.parts[0]
        refresh, patience_ms = source.refresh, nodes[0].whole.repairer.questions.answer_ms
        source.refresh = lambda then, hurries=False: nodes[0].call_later(
            1.5 * patience_ms, lambda: refresh(then, hurries))
        nodes.restart(2, wipe=True)
        nodes.wait_until(lambda: nodes[2].whole.repairer.has_filled(0))
