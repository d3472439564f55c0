"""A node that reads no requests while its memtable is full."""

from unittest.mock import MagicMock

import pytest

from cluster.bus.work import NO_WORK
from resp_kv.shell.busy.channels import Kind
from resp_kv.shell.busy.signals import BusySignals, as_int32


@pytest.mark.parametrize("waits_for_room, step_ns, is_busy", [
    (True, 50_000_000, True), (True, 50_000, False), (False, 50_000_000, False)],
    ids=["flushing", "the disk hangs", "reading"])
def test_it_is_busy_while_the_flush_works(monkeypatch, waits_for_room, step_ns, is_busy):
    monkeypatch.setattr("resp_kv.shell.busy.signals.StallDetector", MagicMock())
    monkeypatch.setattr("time.process_time_ns", iter(range(0, 9 * step_ns, step_ns)).__next__)
    monkeypatch.setattr("time.thread_time_ns", lambda: 0)
    shell, channel = MagicMock(), MagicMock()
    shell.driver.waits_for_room, shell.member.others = waits_for_room, lambda: [1]
    signals = BusySignals(shell)
    signals.outgoing["link"] = channel
    signals.tick()
    signals.tick()
    sent = [(call.args[0], as_int32(call.args[1])) for call in channel.send.call_args_list]
    assert sent == [(Kind.BUSY, NO_WORK)] * is_busy
    assert shell.member.heartbeats.monitor.hear_busy.called == is_busy
