"""When a disk that fills up starts the work. tests/e2e/test_disk_pressure.py shows that this is in time."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from resp_kv.dead_data import DeadData
from resp_kv.shell.dead_data.pressure import Pressure

MB = 1 << 20


def pressure_after(*used_mb):
    """Return the Pressure of a disk of 100 MB that has had these fillings."""
    space = SimpleNamespace(store=SimpleNamespace(is_full=False))
    loop = SimpleNamespace(time=lambda: 0)
    pressure = Pressure(space, Mock(is_running=False, ended_s=0, took_s=0, freed_bytes=0, loop=loop))
    for used in used_mb:
        space.used_bytes = Mock(return_value=used * MB)
        space.room_bytes = Mock(return_value=(100 - used) * MB)
        space.on_growth()
    return pressure


@pytest.mark.parametrize("used_mb, is_due", [
    ((0, 45), False), ((0, 55), True), ((90, 90, 92), False), ((90, 92, 93), True)])
def test_a_pass_is_due_when_a_short_disk_loses_a_quarter_of_its_room(used_mb, is_due):
    assert pressure_after(*used_mb).is_due.is_set() == is_due


def test_data_that_dies_without_a_write_starts_one_pass():
    pressure = pressure_after(80)
    for is_due in (True, False):
        pressure.on_estimate(DeadData(reclaimable_bytes=30 * MB))
        assert pressure.is_due.is_set() == is_due
        pressure.is_due.clear()


@pytest.mark.parametrize("used_mb, cause, starts", [
    (80, "repair", True), (80, "absent", False), (40, "repair", False)])
def test_a_short_disk_asks_for_the_proof_if_that_can_succeed(used_mb, cause, starts):
    pressure = pressure_after(used_mb)
    pressure.on_estimate(DeadData(held={"collections": 30 * MB}, waits_for=cause))
    assert pressure.reclamation.start.called == starts


@pytest.mark.parametrize("freed_mb, starts", [(0, 6), (30, 100)])
def test_rounds_that_free_nothing_become_rare(freed_mb, starts):
    def run(share):
        last.ended_s, last.took_s = last.loop.time(), 1
        last.freed_bytes += freed_mb * MB

    pressure = pressure_after(80)
    last = pressure.reclamation
    last.start.side_effect = run
    for second in range(100):
        last.loop.time = Mock(return_value=second)
        pressure.on_estimate(DeadData(held={"collections": 30 * MB}))
    assert last.start.call_count == starts
