import asyncio
import os

import pytest

from resp_kv.shell.counting import running
from resp_kv.shell.storage import census as module
from resp_kv.shell.storage.census import Census


def fill(rig, keys):
    rig.raw(b"".join(b"SET key:%d %d\r\n" % (number, number) for number in range(keys)))


def test_few_entries_are_counted_at_once(rig):
    fill(rig, 100)
    for line in (b"DEL key:1 key:2\r\n", b"EXPIRE key:3 10\r\n", b"SELECT 2\r\n", b"SET a 1 PX 1\r\n"):
        rig.raw(line)
    census = Census(rig.engine, None, rig.node.keyspaces[0].shared)
    assert census.latest() == {0: (98, 1, 10_000), 2: (1, 1, 1)}
    rig.flush_to_tables()
    rig.advance(1)
    assert census.latest() == {0: (98, 1, 9_999)}


@pytest.fixture
async def census(rig, monkeypatch):
    """Of a store that is too large to be counted at once."""
    monkeypatch.setattr(module, "COUNTED_AT_ONCE", 50)
    monkeypatch.setattr(running, "PORTION_RECORDS", 64)
    fill(rig, 1000)
    rig.flush_to_tables()
    made = Census(rig.engine, asyncio.get_running_loop(), rig.node.keyspaces[0].shared)
    yield made
    made.stop()


async def counted(census):
    while census.running:
        await asyncio.sleep(0.001)
    return census.latest()


async def test_many_are_counted_in_the_background_and_again_after_a_write(rig, census):
    token = census.refresh()
    assert census.latest() is None
    assert await counted(census) == {0: (1000, 0, 0)} and token.done
    census.refresh()
    assert not census.running
    rig.raw(b"DEL key:1\r\n")
    census.refresh()
    assert await counted(census) == {0: (999, 0, 0)}


async def test_deadlines_alone_do_not_repeat_a_count_that_has_just_ended(rig, census):
    rig.raw(b"PEXPIRE key:1 10\r\n")
    census.refresh()
    await counted(census)
    census.ended_s += 60
    assert census.refresh() is None
    rig.raw(b"DEL key:2\r\n")
    census.refresh()
    assert await counted(census) == {0: (999, 1, 10)}
    rig.advance(10)
    census.ended_s -= 60
    census.refresh()
    assert await counted(census) == {0: (998, 0, 0)}


async def test_counts_are_rationed(rig, census, monkeypatch):
    monkeypatch.setattr(module, "BURST_S", 0)
    monkeypatch.setattr(module, "REST", 10**9)
    census.refresh()
    await counted(census)
    rig.raw(b"DEL key:1\r\n")
    assert census.refresh() is not None and await counted(census) == {0: (999, 0, 0)}      # on credit
    census.counter.credit = 0
    rig.raw(b"DEL key:2\r\n")
    assert census.refresh() is None and census.latest() == {0: (999, 0, 0)}


@pytest.mark.parametrize("asker", ["INFO", "DBSIZE"])
async def test_upkeep_is_charged_to_the_ration_of_info(rig, census, asker):
    census.refresh()
    await counted(census)
    if asker == "DBSIZE":
        census.counter.begin(rig.clock.now_ms)
    rested_s = census.rested_s
    rig.raw(b"DEL key:1\r\n")
    rig.flush_to_tables()
    census.maintain()
    await asyncio.wrap_future(census.pool.submit(int))
    assert census.counter.running.looked_up_keys == 1 and (census.rested_s > rested_s) == (asker == "INFO")


async def test_a_count_from_before_a_flush_is_not_shown(census):
    census.refresh()
    census.forget()
    assert await counted(census) == {}


async def test_a_large_store_is_counted_when_writes_have_stopped(census, monkeypatch):
    monkeypatch.setattr(module, "LARGE_ENTRIES", 100)
    monkeypatch.setattr(module, "QUIET_S", 0)
    census.tick()
    assert not census.running
    census.tick()
    assert await counted(census) == {0: (1000, 0, 0)} and census.counter.grants == 0


async def test_the_keys_of_the_own_slots_are_counted_apart(rig, census):
    census.shared.shown = ((0, 99), (5000, 16383))
    census.refresh()
    assert await counted(census) == {0: (1000, 0, 0)}
    assert census.latest(only_shown=True) == {0: (rig.run("DBSIZE"), 0, 0)}
    assert 500 < rig.run("DBSIZE") < 900


async def test_info_waits_for_the_count(rig, census, monkeypatch):
    monkeypatch.setattr(rig.node.host, "count_keys", census.refresh, raising=False)
    monkeypatch.setattr(rig.node.host, "key_counts", census.latest, raising=False)
    connection = rig.client.connection
    connection.feed(b"INFO keyspace\r\n")
    assert connection.take_output() == b""
    await counted(census)
    connection.resume()
    assert b"db0:keys=1000,expires=0" in connection.take_output()


async def test_a_stop_does_not_wait_for_the_whole_count(rig, census):
    census.stopping = True
    assert census.refresh() is None and not census.running
    assert census.counter.begin(0).count([module.EVERY_SLOT], census.is_stopping) is None


@pytest.mark.skipif(os.nice(0) == 19, reason="there is no lower priority")
async def test_counting_has_a_lower_priority_than_the_loop(census):
    assert census.pool.submit(os.nice, 0).result() > os.nice(0)
