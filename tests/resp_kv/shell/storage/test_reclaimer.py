"""When a pass over all tables is due. tests/e2e/test_space.py shows that the space comes back."""

from types import SimpleNamespace

from resp_kv.shell.storage import reclaimer as module
from resp_kv.shell.storage.reclaimer import Reclaimer


def test_the_records_of_the_node_itself_cause_a_pass_only_now_and_then(rig, monkeypatch):
    monkeypatch.setattr(module, "QUIET_BYTES_PER_S", 1)
    rig.run("SET", "a", 1)
    rig.flush_to_tables()
    loop = SimpleNamespace(time=lambda: rig.clock.now_ms / 1000)
    reclaimer = Reclaimer(rig.engine, SimpleNamespace(loop=loop), rig.node.keyspaces[0].shared)
    reclaimer.count_writes = lambda: 1
    assert reclaimer.begin_pass() and not reclaimer.begin_pass()
    rig.store.keep(b"\x40\x01proof", rig.clock.stamp(), b"")
    rig.store.commit()
    assert not reclaimer.begin_pass()
    rig.advance(600_000)
    assert reclaimer.begin_pass()
    rig.advance(600_000)
    assert not reclaimer.begin_pass()
    reclaimer.count_writes = lambda: 2
    assert reclaimer.begin_pass()
    rig.run("FLUSHDB")
    assert reclaimer.begin_pass()


def test_a_member_that_writes_nothing_looks_again_for_what_has_expired(rig):
    rig.run("SET", "a", 1, "PX", 1000)
    rig.flush_to_tables()
    loop = SimpleNamespace(time=lambda: rig.clock.now_ms / 1000)
    reclaimer = Reclaimer(rig.engine, SimpleNamespace(loop=loop), SimpleNamespace(expired=0, clock=rig.clock))
    reclaimer.hasten_repair = lambda: None
    assert reclaimer.begin_pass() and not reclaimer.begin_pass()
    rig.advance(1000)
    assert reclaimer.begin_pass()
