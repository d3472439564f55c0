"""Writers slow down before they stop."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from cluster.bus.wire import BadFrame
from engine import Batch, Engine, Options
from resp_kv.member.pressure import REPEAT_MS, VALID_MS
from resp_kv.shell.cluster.member_host import ShellMemberHost
from resp_kv.shell.storage.brake import Brake
from resp_kv.shell.storage.store import EngineStore
from tests.resp_kv.member.immediate import Immediate


class Loop:
    def __init__(self):
        self.timers = []

    def call_later(self, delay_s, action):
        self.timers.append((delay_s, action))
        return action


def fill(engine, first, count):
    batch = Batch()
    for i in range(first, first + count):
        batch.put(b"%08d" % i, b"v" * 1000)
    engine.write(batch)


def test_the_brake_grips_as_memory_fills_behind_a_flush(tmp_path):
    with Engine.open(tmp_path / "d", Options(memtable_bytes=4 << 20)) as engine:
        store, loop, released = EngineStore(engine), Loop(), []
        brake = Brake(store, loop, lambda: released.append(True))
        place = 0
        while engine.stats()["sealed_bytes"] == 0:
            fill(engine, place, 50)
            place += 50
            brake.note_batch()
        assert not loop.timers and not store.braked          # there is half of the memory left
        delays = []
        while engine.has_room():
            fill(engine, place, 10)
            place += 10
            brake.note_batch()
            if loop.timers:
                delay_s, let_go = loop.timers.pop()
                assert store.braked
                brake.note_waiter()
                let_go()
                assert not store.braked
                delays.append(delay_s)
        assert len(delays) > 10 and len(released) == len(delays) == brake.delayed_writes
        assert min(delays) >= 0.001 and max(delays) <= 0.1
        assert sum(delays[-5:]) > 2 * sum(delays[:5])        # harder and harder
        assert abs(brake.delay_usec - 1e6 * sum(delays)) < len(delays)
        brake.note_waiter()
        assert brake.stalled_writes == 1
        engine.flush()
        fill(engine, place, 1)
        brake.note_batch()
        assert not loop.timers


class Member:
    """An engine with its brake, whose reports reach the other members at once."""

    def __init__(self, engine, node):
        self.engine, self.loop, self.store = engine, Loop(), EngineStore(engine)
        self.driver = SimpleNamespace(brake=Brake(self.store, self.loop, lambda: None))
        self.node, self.disk_judge = node, node.whole.standings.disk_judge
        node.member.host = ShellMemberHost(self, None, node.whole.membership)
        node.member.pressure.on_joined()
        self.count = 0

    def write(self, count=10):
        fill(self.engine, self.count, count)
        self.count += count
        self.node.monotonic_ms += REPEAT_MS
        self.driver.brake.note_batch()

    def write_until_behind(self):
        while self.engine.write_pressure() < 0.5:
            self.write()


@pytest.fixture
def members(tmp_path, request):
    """Its parameter, if any, is their data centres."""
    with (Engine.open(tmp_path / "slow", Options(memtable_bytes=4 << 20)) as slow,
          Engine.open(tmp_path / "quick") as quick,
          closing(Immediate(tmp_path, 2, getattr(request, "param", None))) as nodes):
        yield Member(slow, nodes[0]), Member(quick, nodes[1])


def test_a_member_slows_its_clients_for_another_until_the_report_lapses(members):
    slow, quick = members
    quick.write()
    assert not quick.store.braked
    slow.write_until_behind()
    quick.write()
    assert quick.store.braked
    quick.node.nodes.pass_ms(VALID_MS)
    for _, action in list(quick.loop.timers):
        action()
    quick.write()
    assert not quick.store.braked


@pytest.mark.parametrize("reason, members", [("a bad disk", None), ("another data centre", ["dc1", "dc2"])],
                         indirect=["members"])
def test_nobody_slows_down_for(members, reason):
    slow, quick = members
    if reason == "a bad disk":
        slow.disk_judge.cause = "its writes hang"
    slow.write_until_behind()
    quick.write()
    assert slow.store.braked and not quick.store.braked


@pytest.mark.parametrize("body", [b"", b"soon", b"nan", b"inf", b"-1", b"1000.5", b"\xff"])
def test_a_damaged_report_is_refused(members, body):
    with pytest.raises(BadFrame):
        members[0].node.member.pressure.heard(1, b"", body)
    assert members[0].driver.brake.others_usec_per_kib == 0


def test_only_its_own_pressure_holds_the_fetches_of_a_member(members):
    slow, quick = members
    slow.write_until_behind()
    quick.write()
    assert not quick.store.has_room() and quick.store.has_room_to_remove() and quick.store.braked
    assert not slow.store.has_room_to_remove()


def test_a_member_that_logs_nothing_is_slowed_by_its_clients_writes_alone(members):
    slow, quick = members
    quick.store.admitted_bytes = 1 << 20
    quick.driver.brake.note_batch()
    slow.write_until_behind()
    quick.driver.brake.note_batch()
    assert not quick.store.braked
    quick.store.admitted_bytes = 10_000
    quick.driver.brake.note_batch()
    assert quick.store.braked
