"""Large collections that a command comes to without being able to lock them: those of another database.

Node 0 runs the commands of the databases 3 and 6, node 1 those of 1, node 2 those of 2.
"""

from functools import partial
from itertools import count
from unittest.mock import patch

import pytest

from cluster.atomic import opening
from cluster.quorum.outcome import MOVED_ON, too_late
from cluster.repair import fetch
from resp_kv.routing.move import CrossDatabaseMove
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.routing.test_whole_databases import nodes

__all__ = ["nodes"]

ROTATE = "for i = 1, 700 do redis.call('lmove', 'k', 'k', 'left', 'right') end"


def filled(client, db, length=100):
    values = [b"%d" % number for number in range(length)]
    client.run("SELECT", db)
    assert client.run("RPUSH", "k", *values) == client.run("LLEN", "k") == length
    return values


@pytest.mark.parametrize("source, target, length", [(1, 2, 100), (0, 1, 100), (3, 6, 100), (2, 0, 1500)])
def test_move_and_copy(nodes, source, target, length):
    client = nodes.clients[0]
    values = filled(client, source, length)
    assert client.pipeline(f"COPY k c DB {target}", f"MOVE k {target}", "EXISTS k") == [1, 1, 0]
    assert client.pipeline(f"SELECT {target}", "LRANGE c 0 -1", "LRANGE k 0 -1")[1:] == [values, values]


@pytest.mark.parametrize("db", [1, 6])
def test_a_script_may_read_them_and_changes_nothing(nodes, db):
    client = nodes.clients[0]
    values = filled(client, db)
    client.run("SELECT", 3)
    script = f"redis.call('select', {db}) return redis.call(ARGV[1], 'k')"
    assert "nothing was done" in str(client.run("EVAL", script, 0, "LPOP"))
    assert client.run("EVAL", script, 0, "LLEN") == 100
    assert client.pipeline(f"SELECT {db}", "LRANGE k 0 -1")[1] == values


@pytest.mark.parametrize("loads", [1, 2])
def test_a_copy_is_of_one_instant(nodes, monkeypatch, loads):
    client, steps = nodes.clients[0], count()
    values = filled(client, 1, 1500)

    def ask(self, *arguments, usual=fetch.Fetch.ask):
        if next(steps) == 8:
            nodes.clients[1].send("EVAL", ROTATE, 0, go=False)
            nodes.depart()
        usual(self, *arguments)

    monkeypatch.setattr(fetch, "PARCEL_BYTES", 2000)
    monkeypatch.setattr(fetch.Fetch, "ask", ask)
    monkeypatch.setattr(opening, "TRIES_MAX", loads)
    reply, _, copied = client.pipeline("COPY k c DB 2", "SELECT 2", "LRANGE c 0 -1")
    if loads == 1:
        assert "nothing was done" in str(reply) and copied == []
    else:
        assert reply == 1 and copied == values[700:] + values[:700]


def begin_move(nodes):
    """Pause a MOVE from database 1 to 2 behind its copy. Return a function that finishes it and gives its
    reply, and clients of those two databases."""
    source, target, paused = nodes.new_client(1), nodes.new_client(2), []
    assert source.run("SELECT", 1) == target.run("SELECT", 2) == b"OK"
    with patch.object(CrossDatabaseMove, "delete", lambda *arguments: paused.append(arguments)):
        nodes.clients[0].send("MOVE", "k", 2)

    def finish():
        CrossDatabaseMove.delete(*paused.pop())
        nodes.run()
        return nodes.clients[0].output()

    return finish, source, target


@pytest.mark.parametrize("length", [1, 100])
def test_a_key_that_is_deleted_while_it_is_moved_leaves_no_copy(nodes, length):
    filled(nodes.clients[0], 1, length)
    finish, source, target = begin_move(nodes)
    assert source.run("DEL", "k") == 1
    assert finish() == b":0\r\n" and target.run("EXISTS", "k") == 0


@pytest.mark.parametrize("length", [1, 100])
def test_a_move_overwrites_nothing_that_was_added_to_its_copy(nodes, length):
    values = filled(nodes.clients[0], 1, length)
    finish, source, target = begin_move(nodes)
    assert source.run("RPUSH", "k", "here") == target.run("RPUSH", "k", "there") == length + 1
    assert finish().endswith(b"it is in both databases now\r\n")
    assert source.run("LRANGE", "k", 0, -1) == [*values, b"here"]
    assert target.run("LRANGE", "k", 0, -1) == [*values, b"there"]


@pytest.mark.parametrize("write, read, reply", [
    ("SET k 1 EX 100", "GET k", b"2"), ("HSETEX k EX 100 FIELDS 1 f 1", "HLEN k", 2),
    ("HSET k " + " ".join(f"{number} 1" for number in range(3000)), "HLEN k", 3001)], ids=range(3))
def test_a_move_begins_again_if_only_the_source_has_changed(nodes, write, read, reply):
    nodes.clients[0].pipeline(write)
    finish, source, target = begin_move(nodes)
    source.pipeline("INCR k" if write.startswith("SET") else "HSET k new 1")
    assert finish() == b":1\r\n" and source.run("EXISTS", "k") == 0
    assert target.pipeline(read) == [reply]


def purge_fields(nodes):
    purgers = [FieldPurger(node.rig.node) for node in nodes]
    for _ in range(40):                    # a large hash is first scanned, in several steps
        for purger in purgers:
            purger.step()
        nodes.run()


def fields(size):
    return " ".join(f"f{number} 1" for number in range(size))


@pytest.mark.parametrize("is_purged", [False, True])
@pytest.mark.parametrize("writes", [
    ["SET k 1 PX 20"], [f"HSET k {fields(3000)}", "PEXPIRE k 20"], ["HSETEX k PX 20 FIELDS 2 a 1 b 1"]],
    ids=["string", "large hash", "all fields"])
def test_a_key_that_expires_while_it_is_moved_is_in_neither(nodes, writes, is_purged):
    nodes.clients[0].pipeline(*writes)
    finish, source, target = begin_move(nodes)
    nodes.pass_ms(30)
    if is_purged:
        purge_fields(nodes)
    assert finish() == b":1\r\n" and source.run("EXISTS", "k") == target.run("EXISTS", "k") == 0


def move_with_expiring_fields(nodes, size, is_purged, at_source=(), at_target=()):
    """Two fields expire in turn during a MOVE, and clients write between them. Return the reply of the MOVE,
    and how many fields the source and the target have then."""
    nodes.clients[0].pipeline(f"HSET k {fields(size)}", "HPEXPIRE k 20 FIELDS 1 f0",
                              "HPEXPIRE k 50 FIELDS 1 f1")
    finish, source, target = begin_move(nodes)
    for source_writes, target_writes in (at_source, at_target), ((), ()):
        nodes.pass_ms(30)
        if is_purged:
            purge_fields(nodes)
        source.pipeline("PING", *source_writes)
        target.pipeline("PING", *target_writes)
    assert sum(node.rig.node.stats.expired_subkeys for node in nodes) >= 4 * is_purged
    return finish(), source.run("HLEN", "k"), target.run("HLEN", "k")


@pytest.mark.sampled
@pytest.mark.parametrize("is_purged", [False, True])
@pytest.mark.parametrize("size", [4, 3000])
@pytest.mark.parametrize("at_source, at_target, added", [
    ([], [], 0), (["HSET k new 1"], [], 1), ([], ["HSET k new 1"], 1), (["HDEL k f2"], [], -1)])
def test_fields_that_expire_do_not_disturb_a_move(nodes, size, is_purged, at_source, at_target, added):
    found = move_with_expiring_fields(nodes, size, is_purged, at_source, at_target)
    assert found == (b":1\r\n", 0, size - 2 + added)


@pytest.mark.parametrize("size", [4, 3000])
@pytest.mark.parametrize("write", ["HDEL k f2", "HINCRBY k f2 1", "EXPIRE k 100", "HEXPIRE k 90 FIELDS 1 f2"])
def test_a_purge_hides_no_write_from_a_move(nodes, size, write):
    reply, at_source, at_target = move_with_expiring_fields(nodes, size, True, [write], [write])
    assert reply.endswith(b"it is in both databases now\r\n") and at_source == at_target > 0


def move_with_failed_deletions(nodes, failure, databases):
    """Return the error of a MOVE from database 1 to 2, and what these two have afterwards."""
    client, router, run = nodes.clients[0], nodes[0].router, nodes[0].router.run
    client.run("SET", "k", 1)
    router.run = lambda job, then: (then(None, failure) if job.watched and job.db in databases
                                    else run(job, then))
    error, source, _, target = client.pipeline("MOVE k 2", "GET k", "SELECT 2", "GET k")
    return str(error), source, target


def test_a_move_whose_deletion_is_refused_takes_its_copy_back(nodes):
    assert move_with_failed_deletions(nodes, MOVED_ON, [1]) == (MOVED_ON, b"1", None)


def test_a_move_says_that_its_copy_stays(nodes):
    error, source, target = move_with_failed_deletions(nodes, MOVED_ON, [1, 2])
    assert source == target == b"1"
    assert error.endswith("the copy may stay in the other database") and "nothing was done" not in error


def test_a_move_keeps_its_copy_if_the_source_may_be_deleted(nodes):
    unknown = too_late("too few replicas responded", nodes[0].coordinator.roster, 1, 2, True, [])
    assert nodes.clients[0].run("KV.CONSISTENCY", "WRITE", "QUORUM") == b"OK"
    assert move_with_failed_deletions(nodes, unknown, [1]) == (unknown, b"1", b"1")


def test_a_move_deletes_only_the_version_that_it_has_copied(nodes):
    """A SET that only its coordinator has yet is not in the quorum that the copy reads."""
    mover, setter, target = nodes.clients[1], nodes.new_client(1), nodes.new_client(2)
    assert mover.run("SET", "k", "old") == setter.run("SELECT", 1) == target.run("SELECT", 2) == b"OK"
    with patch.object(nodes, "deliver", partial(deliver_unless, nodes.deliver, {(1, b"W"), (1, b"V")})):
        setter.send("SET", "k", "new")
        mover.send("MOVE", "k", 2)
        for _ in range(10):
            nodes.pass_ms(20)
    assert mover.output() and b"new" in (mover.run("GET", "k"), target.run("GET", "k"))


def deliver_unless(deliver, lost, source, target, frame):
    if (source, frame[8:9]) not in lost:
        deliver(source, target, frame)
