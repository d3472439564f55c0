"""Expired fields are removed in the background: their items go, and listeners hear of it."""


import pytest

from cluster.atomic.keyspace_view import KeyspaceView
from cluster.collections import deadline_index, expiring_hash
from cluster.collections.expiring_hash import PURGE_ITEMS, StoredHash
from cluster.collections.hash import Hash
from cluster.storage.due_hashes import DueHashes
from resp_kv.messages.channels import PATTERN
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.commands.hashes.servers import OneNode, ThreeNodes, fill, numbered, server
from tests.resp_kv.commands.replies import fields
from tests.resp_kv.faulty import STEP_MS, FaultyNodes

__all__ = ["server"]


def stored_items(server):
    """How many items the hash `h` has in the store, deadlines and expired fields included."""
    if isinstance(server, ThreeNodes):
        [(count, _)] = server.nodes.command(0, lambda view: count_in(
            KeyspaceView(view, server.node.keyspaces[0])), b"h")
        return count
    return server.node.keyspaces[0].shared.on_the_spot(count_in, server.node.keyspaces[0])


def count_in(keyspace):
    is_plain = type(keyspace.collection(b"h", Hash, ())) is Hash
    return len(keyspace.collection(b"h", Hash if is_plain else StoredHash))


def listen(server):
    """Return the list to which the names of events are added."""
    class Listener:
        resp, subscriptions = 2, None

        def tell_behind(self, text):
            events.append(text.split()[-1].decode())

    events = []
    server.node.config.set({"notify-keyspace-events": "KAn"})
    server.node.channels.subscribe(Listener(), PATTERN, b"*")
    return events


def search(purger):
    walk = DueHashes()
    work = purger.store.walk(walk)
    work.run()
    work.close()
    purger.found = walk.found


@pytest.mark.parametrize("size", [3, 1000])
def test_expired_fields_leave_the_store(server, size):
    server("HSET h lasting 1")
    fill(server, "h", numbered(size), "PX", 100)
    fill(server, "h", numbered(size, size), "PX", 200)
    assert server.purge() == 0
    server.advance(100)
    server.purge()
    assert (stored_items(server), server("HLEN h")) == (1 + 2 * size, 1 + size)
    server.advance(100)
    server.purge()
    assert (stored_items(server), server("HGETALL h")) == (1, [b"lasting", b"1"])


@pytest.mark.parametrize("size", [3, 300])
def test_info_counts_the_removed_fields_up_to_the_last(server, size):
    def counted():
        return int(fields(server.new_client().run("INFO", "stats"))["expired_subkeys"])

    fill(server, "h", numbered(size), "PX", 100)
    fill(server, "h", numbered(2 * size, size), "PX", 200)
    assert (server("HPEXPIRE h 0 FIELDS 1 f0"), counted()) == ([2], 0)
    server.advance(100)
    server.purge()
    assert counted() == size - 1
    server.advance(200)
    server.purge()
    assert (counted(), server("EXISTS h")) == (3 * size - 1, 0)


def test_a_large_hash_is_scanned_once_however_often_a_field_expires(server):
    fill(server, "h", numbered(2000), "EX", 1000)
    for number, field in enumerate(numbered(10)):
        server("HPEXPIRE h", 10 + number, "FIELDS", 1, field)
    server.advance(10)
    assert server.purge() >= 4000 // PURGE_ITEMS
    server("HSETEX h PX 5 FIELDS 1 new 1")
    for passed in range(1, 10):
        server.advance(1)
        assert server("HLEN h") == 1999 - passed + (passed < 5)
        assert server.purge() <= 3
    assert stored_items(server) == 2 * 1990


def test_more_deadlines_than_an_index_holds(server, monkeypatch):
    monkeypatch.setattr(deadline_index, "ENTRIES_MAX", 20)
    server("HSET h lasting 1")
    for number in range(6):
        fill(server, "h", numbered(100, 100 * number), "PX", 100 + 10 * number)
    server.advance(90)
    for left in range(500, -1, -100):
        server.advance(10)
        assert server("HLEN h") == 1 + left
        server.purge()
        assert stored_items(server) == 1 + 2 * left


def test_a_very_large_hash_is_not_read_to_count_it(server, monkeypatch):
    monkeypatch.setattr(expiring_hash, "COUNTED_FIELDS_MAX", 200)
    server("HSET h lasting 1")
    fill(server, "h", numbered(300), "PX", 200)
    fill(server, "h", numbered(100), "PX", 100)
    server.advance(100)
    assert (server("HLEN h"), len(server("HRANDFIELD h 250"))) == (301, 201)
    server.purge()
    assert server("HLEN h") == 201
    server.advance(100)
    assert server("HLEN h") == 1


def test_an_index_is_not_trusted_after_another_node_has_written(tmp_path):
    server = ThreeNodes(tmp_path)
    fill(server, "h", numbered(300), "EX", 1000)
    server("HPEXPIRE h 1 FIELDS 1 f0")
    server.advance(1)
    server.purge()
    server.nodes.nodes[1].rig.node.keyspaces[0].shared.actor += 2      # as in a server, each has its own
    server.nodes.down(0)
    assert server.client.run_patiently("HPEXPIRE", "h", 3000, "FIELDS", 1, "f1") == [1]
    server.nodes.up(0)
    server.advance(3000)
    assert server.client.run_patiently("HSET", "h", "new", 1) == 1
    assert server("HLEN h") == 299
    server.close()


@pytest.mark.parametrize("size", [2, 300])
def test_events(server, size):
    events = listen(server)
    fill(server, "h", numbered(size), "PX", 100)
    for line, expected in (
            ("HSETEX h PX 50 FIELDS 3 a 1 b 2 c 3", "hset hexpire"), ("HPERSIST h FIELDS 1 a", "hpersist"),
            ("HPERSIST h FIELDS 1 a", ""), ("HGETEX h EX 1 FIELDS 1 a", "hexpire"),
            ("HEXPIRE h 5 NX FIELDS 1 a", ""), ("HEXPIRE h 0 FIELDS 1 a", "hdel"),
            ("HGETDEL h FIELDS 1 b", "hdel"), ("HSETEX other EX 9 FIELDS 1 a 1", "new hset hexpire"),
            ("HGETEX other PX 0 FIELDS 1 a", "hdel del")):
        events.clear()
        server(line)
        assert events == expected.split(), line
    for expected in (["hexpired"], ["hexpired", "del"], []):
        events.clear()
        server.advance(50)
        server.purge()
        assert list(dict.fromkeys(events)) == expected       # each step of a purge is announced


def test_a_restarted_node_finds_its_hashes(tmp_path):
    before = OneNode(tmp_path)
    before("HSET h lasting 1")
    fill(before, "h", numbered(300), "PX", 100)
    before.rig.flush_to_tables()
    before.close()
    server = OneNode(tmp_path)
    server.advance(100)
    assert server.purge() == 0
    search(server.purger)
    server.purge()
    assert stored_items(server) == 1
    server.close()


@pytest.mark.parametrize("size", [3, 300])
@pytest.mark.parametrize(("count", "is_lost", "lives_ms"), [
    pytest.param(3, lambda frame: frame.target == 1, 500, id="its successor has missed the write"),
    pytest.param(5, lambda frame: frame.kind in "cd", 0, id="the write is still in the logs")])
def test_the_last_write_of_a_dead_leader_is_purged(tmp_path, count, is_lost, lives_ms, size):
    """Node 0 leads, and node 1 follows it in rank. The leader lives for `lives_ms` after the write."""
    nodes = FaultyNodes(tmp_path, count, range(count))
    purgers = [FieldPurger(node.rig.node) for node in nodes.nodes[1:]]

    def work_for(duration_ms):
        for _ in range(duration_ms // STEP_MS):
            for purger in purgers:
                if purger.may_have_missed_writes():
                    search(purger)
                purger.step()
            nodes.wait_ms(STEP_MS)

    nodes.ask(0, "HSET h lasting 1")
    work_for(500)
    nodes.lose_frames(is_lost)
    expiring = " ".join(f"f{number} 1" for number in range(size))
    nodes.begin(0, f"HSETEX h PX 5000 FIELDS {size} {expiring}")
    nodes.wait_ms(lives_ms)
    nodes.split([0], range(1, count))
    nodes.lose_frames()
    work_for(8000)
    assert sum(purger.node.stats.expired_subkeys for purger in purgers) == size
    nodes.close()


def test_only_the_coordinator_schedules_what_is_found_after_an_overflow(tmp_path):
    server = ThreeNodes(tmp_path)
    server("HSETEX h EX 100 FIELDS 1 a 1")
    follower = server.purgers[1]
    state, follower.schedules_all_found = follower.cluster_state(), False
    for scheduled in (0, 1):
        search(follower)
        follower.step()
        assert len(follower.schedule) == scheduled
        server.nodes.down(0)
    assert follower.cluster_state() != state
    server.close()


def test_a_node_that_knows_no_topology_yet_waits(rig):
    rig.run("HSETEX", "h", "PX", 1, "FIELDS", 1, "a", 1)
    rig.advance(1)
    rig.node.traffic.replicated = True
    purger = FieldPurger(rig.node)
    assert (purger.step(), purger.cluster_state(), len(purger.schedule)) == (False, None, 1)


def test_a_pause_holds_purging_back(tmp_path):
    server = OneNode(tmp_path)
    server("HSETEX h PX 1 FIELDS 1 a 1")
    server("HSET h lasting 1")
    server.advance(1)
    server.node.pause(server.node.monotonic_ms + 100, "write")
    assert server.purge() == 0
    server.node.unpause()
    server.purge()
    assert stored_items(server) == 1
    server.close()


def test_a_full_schedule_keeps_the_earliest(monkeypatch):
    monkeypatch.setattr(deadline_index, "HASHES_MAX", 2)
    schedule = deadline_index.FieldSchedule()
    for key, due_ms in ((b"a", 30), (b"b", 20), (b"a", 40), (b"c", 10)):
        schedule.note(0, key, due_ms)
    assert schedule.has_overflowed
    assert [schedule.take(25) for _ in range(3)] == [(0, b"c", 10), (0, b"b", 20), None]
