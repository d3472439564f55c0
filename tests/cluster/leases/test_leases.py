"""One replica answers reads alone: what the others promise it, and what that costs when it is gone."""

from collections import deque
from contextlib import closing

import pytest

from cluster.atomic.task import Levels
from cluster.placement.assignment import AT_REST, Assignment
from cluster.placement.keys import stored_key
from cluster.quorum.levels import (
    ALL,
    EACH_QUORUM,
    LOCAL_QUORUM,
    QUORUM,
    SERIAL,
    is_answered_alone,
    is_leased,
)
from cluster.versions.version import Version
from tests.cluster.nodes import Asked, Nodes, increment
from tests.cluster.requests.test_coordinator import sweep
from tests.cluster.tasks import execution_of
from tests.cluster.topology import changed

LEASE_MS = 400


def with_holder(nodes, *keys):
    """Node 0 coordinates, and has written these keys while others had given it a lease."""
    nodes.write(0, b"first", b"v")
    nodes.pass_ms(10)
    for key in keys:
        assert nodes.write(0, key, b"v").succeeded
    nodes.delivered.clear()
    return nodes


def asked(nodes):
    """Whether any replica was asked for a version since."""
    return any(kind == "R" for _, _, kind in nodes.delivered)


def test_the_holder_asks_nobody(nodes):
    with_holder(nodes, b"a")
    assert nodes.read(0, b"a").request.value == b"v" and not asked(nodes)
    assert nodes.read(1, b"a").request.value == b"v" and asked(nodes)


def test_a_holder_that_waits_for_its_disk_believes_no_single_other_replica(nodes):
    with_holder(nodes, b"a")
    nodes.hold(0, 1)
    assert nodes.write(0, b"a", b"new").succeeded
    nodes.lose_held()
    nodes[0].engine.seal()
    nodes[0].engine.run_steps()
    nodes[0].disk.never_cached, nodes[0].load_soon = True, lambda: None
    read = nodes.read(0, b"a")
    assert not read.done and not asked(nodes)
    nodes.hold(2, 0)
    nodes.pass_ms(100)
    assert asked(nodes) and not read.done
    nodes.let_go()
    assert read.request.value == b"new"


def test_what_it_has_not_written_it_reads_from_a_quorum_once(nodes):
    nodes.write(1, b"a", b"v")
    with_holder(nodes)
    assert nodes.read(0, b"a").request.value == b"v" and asked(nodes)
    nodes.delivered.clear()
    assert nodes.read(0, b"a").request.value == b"v" and not asked(nodes)
    assert not nodes.read(0, b"none").request.found and asked(nodes)
    nodes.delivered.clear()
    assert not nodes.read(0, b"none").request.found and not asked(nodes)


def test_one_read_is_enough_although_the_holder_was_behind(nodes):
    """The leader of a busy key is always behind: a follower applies each entry first."""
    for number in (1, 2):
        nodes[number].whole.replica.apply_all([
            Version(stored_key(0, b"a"), nodes[1].clock.now_ms << 16, 2, 0, 0, False, b"v")])
    with_holder(nodes)
    assert nodes.read(0, b"a").request.value == b"v" and asked(nodes)
    nodes.delivered.clear()
    assert nodes.read(0, b"a").request.value == b"v" and not asked(nodes)


@pytest.mark.parametrize(("has_newer", "marks"), [(False, 1), (True, 0)])
def test_a_write_that_begins_again_marks_no_key_of_which_a_replica_has_more(nodes, has_newer, marks):
    """Node 1 has taken the write in its first round, so it counts in the second whatever it has by then."""
    nodes.hold(0, 2)
    written = nodes.write(0, b"a", b"v", level=ALL)
    if has_newer:
        nodes[1].whole.replica.apply_all([
            Version(stored_key(0, b"a"), nodes[1].clock.now_ms + 1 << 16, 2, 0, 0, False, b"newer")])
    same_replicas = Assignment(nodes.document.epoch + 1, AT_REST, (0, 1, 2), (0, 1, 2))
    for node in nodes:
        node.whole.use_document(changed(nodes.document, assignments=(same_replicas,)))
    with_holder(nodes).pass_ms(150)        # the next renewal asks for a lease under the new plan
    before = nodes[0].coordinator.stats()["lease_marks"]
    nodes.let_go()
    assert written.succeeded
    assert nodes[0].coordinator.stats()["lease_marks"] - before == marks


def test_a_partition_that_was_proved_needs_no_marks(nodes):
    for key in (b"a", b"b"):
        nodes.write(1, key, b"v")
    with_holder(nodes)
    nodes[0].whole.replica.use_proof(0, nodes[0].clock.now_ms + 1 << 16, 0)
    assert nodes.read(0, b"a").request.value == nodes.read(0, b"b").request.value == b"v"
    assert not asked(nodes)


@pytest.mark.parametrize(("reads", "held"), [(3, 0), (40, 1)])
def test_many_reads_do_not_wait_for_the_next_renewal(nodes, reads, held):
    nodes.pass_ms(10)
    for _ in range(reads):
        nodes.read(0, b"a")
    assert nodes[0].coordinator.stats()["leases_held"] == held         # nor for the next tick
    nodes.pass_ms(10)
    assert nodes[0].coordinator.stats()["leases_held"] == held
    nodes.pass_ms(120)
    assert nodes[0].coordinator.stats()["leases_held"] == 1


def test_a_write_beside_the_holder_waits_for_it(nodes):
    with_holder(nodes, b"a")
    nodes.down(0, seen_by=[1, 2])
    written = nodes.write(1, b"a", b"w")
    assert nodes.values(b"a") == [b"v", b"w", b"w"] and not written.done
    nodes.down(1, 2, seen_by=[0])
    assert nodes.read(0, b"a").request.value == b"v"
    for _ in range(LEASE_MS // 10 + 4):
        assert not written.done or nodes[0].monotonic_ms > 1000 + LEASE_MS
        nodes.pass_ms(10)
    assert written.succeeded
    assert not nodes.read(0, b"a").succeeded


def test_a_write_that_the_holder_has_heard_of_does_not_wait(nodes):
    with_holder(nodes, b"a")
    nodes[1].coordinator.set_alive(0, False)           # it coordinates by itself
    nodes[1].coordinator.set_alive(0, True)
    nodes[1].coordinator.roster.retires(0)
    assert nodes.write(1, b"a", b"w").succeeded
    assert nodes.read(0, b"a").request.value == b"w" and not asked(nodes)


def test_who_has_to_be_waited_for_gets_no_lease_for_a_while(nodes):
    with_holder(nodes, b"a")
    nodes.cut |= {(1, 0), (0, 1)}
    nodes[1].coordinator.roster.set_gone(0, True)
    nodes[1].coordinator.set_alive(0, False)
    written = nodes.write(1, b"a", b"w")
    for _ in range(100):
        nodes.read(0, b"a")                # it goes on asking node 2 for one
        nodes.pass_ms(10)
    assert written.succeeded
    assert nodes.write(1, b"a", b"x").succeeded
    assert nodes.read(0, b"a").request.value == b"x"


def test_it_is_not_waited_for_in_each_partition(tmp_path):
    keys = [b"%d" % number for number in range(20)]
    with closing(Nodes(tmp_path, 3, [[0, 1, 2]] * 8)) as nodes:
        with_holder(nodes, *keys).pass_ms(150)
        nodes.cut |= {(1, 0), (0, 1)}
        nodes[1].coordinator.roster.set_gone(0, True)
        nodes[1].coordinator.set_alive(0, False)
        written = nodes.write(1, keys[0], b"w")
        assert not written.done
        for _ in range(30):
            for key in keys:
                nodes.read(0, key)
            nodes.pass_ms(50)
        assert written.succeeded
        for key in keys:
            assert nodes.write(1, key, b"x").succeeded and nodes.read(0, key).request.value == b"x"


def test_a_replica_that_has_just_started_knows_of_no_lease(nodes):
    with_holder(nodes, b"a")
    nodes[2].coordinator.leases.grantor.free_ms = nodes[2].monotonic_ms + 300
    nodes.down(0, seen_by=[1, 2])
    written = nodes.write(1, b"b", b"w")
    nodes.pass_ms(290)
    assert not written.done
    for _ in range(20):
        nodes.pass_ms(10)
    assert written.succeeded


def test_what_the_holder_does_not_store_it_does_not_leave_out(nodes):
    with_holder(nodes, b"a")
    nodes[0].fill_disk()
    for number in range(300):
        nodes.write(1, b"fill%d" % number, bytes(9000))
    nodes[1].coordinator.roster.retires(0)
    assert nodes.write(1, b"a", b"w").succeeded
    assert nodes.read(0, b"a").request.value == b"w"


def test_a_read_beside_a_write_that_the_holder_has_refused_proves_nothing(nodes):
    with_holder(nodes, b"a")
    nodes[0].fill_disk()
    for number in range(300):
        nodes.write(1, b"fill%d" % number, bytes(9000))
    written = nodes.write(0, b"a", b"w", run=False)
    slow = list(nodes.queue)
    nodes.queue.clear()
    assert nodes.read(0, b"a").request.value == b"v"
    nodes.queue += slow
    nodes.run()
    assert written.succeeded and nodes.read(0, b"a").request.value == b"w"


def test_a_late_answer_to_a_sweep_does_not_count_for_the_round_that_ends_leases(tmp_path):
    """Node 1 sweeps. Nodes 3 and 4 renew the lease of node 0 until that round reaches them."""
    def read_for(duration_ms):
        for _ in range(duration_ms // 10):
            read = nodes.read(0, b"a")
            assert not (swept.done and read.done and read.request.value == b"v")
            nodes.pass_ms(10)

    with closing(Nodes(tmp_path, 5)) as nodes:
        nodes.down(0, seen_by=[1, 2])
        with_holder(nodes, b"a")
        nodes[2].clock.now_ms += 100       # the sweep is repeated at once, and then keeps its stamp
        nodes[2].clock.stamp()
        nodes.hold(4, 1)
        swept = sweep(nodes, 1)
        late, nodes.held = nodes.held, deque()
        nodes.holding = {(1, 3), (1, 4)}
        read_for(100)
        nodes.queue += late
        read_for(LEASE_MS + 100)
        nodes.let_go()
        read_for(LEASE_MS + 100)
        assert swept.succeeded


def test_a_sweep_that_the_holder_misses(nodes):
    with_holder(nodes, b"a")
    nodes.down(0, seen_by=[1, 2])
    swept = sweep(nodes, 1)
    assert not swept.done
    for _ in range(LEASE_MS // 10 + 10):
        nodes.pass_ms(10)
    assert swept.succeeded
    nodes.up(0)
    nodes.pass_ms(10)
    assert nodes.read(0, b"a").request.tombstone


def test_it_gives_its_leases_back_when_it_stops(nodes):
    with_holder(nodes, b"a")
    nodes[0].coordinator.leases.holder.give_back()
    for node in (1, 2):
        nodes[node].coordinator.leases.grantor.returned(0)
    nodes.down(0, seen_by=[1, 2])
    assert nodes.write(1, b"a", b"w").succeeded


def test_commands_that_read_and_write_ask_others_only_while_a_replica_is_down(nodes):
    """One may have a version of another coordinator that nobody was told of, and refuses what was built
    without it. Then all others have to take that."""
    with_holder(nodes, b"a")
    assert nodes.command(0, increment(b"n"), b"n") == [(b"1", None)]
    nodes.delivered.clear()
    assert nodes.command(0, increment(b"n"), b"n") == [(b"2", None)] and not asked(nodes)
    nodes.down(2)
    assert nodes.command(0, increment(b"n"), b"n") == [(b"3", None)] and asked(nodes)


def test_a_version_that_nobody_was_told_of_is_in_nobodys_way(nodes):
    with_holder(nodes, b"a")
    assert nodes.command(0, increment(b"n"), b"n") == [(b"1", None)]
    replica = nodes[1].coordinator.replica
    replica.apply_all([Version(stored_key(0, b"n"), nodes[1].clock.stamp(), 1 << 33, 0, 0, False, b"7")])
    assert nodes.command(0, increment(b"n"), b"n") == [(b"2", None)]


def test_no_lease_while_the_directive_says_no(nodes):
    with_holder(nodes, b"a")
    nodes[0].coordinator.leases.holder.wanted = False
    nodes.read(0, b"a")
    assert asked(nodes)


@pytest.mark.parametrize("count", range(3, 9))
def test_levels_that_meet(count):
    """Whoever was sure to find a write before finds it in the holder's memory: the write meets each
    majority."""
    majority = count // 2 + 1
    for read in range(1, count + 1):
        for write in range(1, count + 1):
            if read + write > count and is_answered_alone(read, read, count, False):
                assert is_leased(write, count) and write + majority > count


def test_levels_of_data_centres():
    assert is_answered_alone(LOCAL_QUORUM, 2, 3, False) and is_answered_alone(EACH_QUORUM, 2, 3, False)
    assert not is_answered_alone(LOCAL_QUORUM, 2, 5, True) and not is_leased(2, 5)
    assert not is_answered_alone(EACH_QUORUM, 4, 5, True) and is_answered_alone(QUORUM, 3, 5, True)


def read_much(nodes, number, ms):
    for _ in range(ms // 125):
        for _ in range(60):
            nodes.read(number, b"much")
        nodes.pass_ms(125)


def sharing(nodes, *keys, at=1):
    """Node 0 coordinates, and another one reads much."""
    with_holder(nodes, *keys)
    read_much(nodes, at, 500)
    assert nodes[at].coordinator.stats()["leases_shared"] == 1
    for key in keys:
        nodes.read(at, key)
    nodes.delivered.clear()
    return nodes


def isolate(nodes, number):
    """As if it had frozen: nobody hears of that."""
    for other in {0, 1, 2} - {number}:
        nodes.hold(number, other)
        nodes.hold(other, number)


def at_serial(nodes, number, key, value):
    """SET at level SERIAL: [(reply, error)]"""
    stored, node, ended = stored_key(0, key), nodes[number], []

    def run(view):
        view.put_blind(stored, value)
        return b"OK"

    execution_of(node.coordinator, node.locks, [stored], run, Levels(SERIAL, SERIAL, 5000, 2000),
                 lambda reply, error: ended.append((reply, error)), pair_bytes_max=10_000, siblings_max=100,
                 leader=node.logs.leader_for(node.coordinator.roster.plan_for(stored), SERIAL)).start()
    nodes.run()
    return ended


def test_who_reads_much_shares_the_lease(nodes):
    sharing(nodes, b"a")
    assert nodes.read(1, b"a").request.value == b"v" and not asked(nodes)
    assert nodes.read(0, b"a").request.value == b"v" and not asked(nodes)
    assert nodes.write(0, b"a", b"w").succeeded
    assert nodes.read(1, b"a").request.value == b"w" and not asked(nodes)


def test_a_write_waits_for_whoever_shares_it(nodes):
    sharing(nodes, b"a")
    began_ms = nodes[0].monotonic_ms
    nodes.cut |= {(0, 1), (2, 1), (1, 0), (1, 2)}
    written = nodes.write(0, b"a", b"w")
    assert nodes.values(b"a") == [b"w", b"v", b"w"] and not written.done
    assert nodes.read(1, b"a").request.value == b"v"
    while not written.done:
        nodes.pass_ms(10)
    assert written.succeeded and nodes[0].monotonic_ms - began_ms <= LEASE_MS + 50
    assert not nodes.read(1, b"a").done or not nodes.read(1, b"a").succeeded
    again = nodes.write(0, b"a", b"x")
    assert again.succeeded                 # and it gets none for a while
    nodes.cut.clear()
    for _ in range(60):
        nodes.read(1, b"a")
    nodes.pass_ms(125)
    assert nodes[1].coordinator.stats()["leases_shared"] == 0
    assert nodes.read(1, b"a").request.value == b"x"


def test_a_replica_that_is_lost_may_have_renewed_the_lease_that_a_write_waits_for(nodes):
    sharing(nodes, b"a")
    nodes.cut |= {(0, 1), (1, 0)}
    read_much(nodes, 1, 500)
    nodes.read(1, b"a")                    # from now on the promise of node 2 alone covers the key
    written = nodes.write(0, b"a", b"w")
    read_much(nodes, 1, 250)
    nodes.cut |= {(0, 2), (2, 0)}
    read_much(nodes, 1, 250)
    assert nodes.read(1, b"a").request.value == b"v"
    assert written.done and not written.succeeded


def test_the_holder_keeps_its_lease_when_one_that_shares_it_is_silent(nodes):
    sharing(nodes, b"a")
    nodes.cut |= {(0, 1), (2, 1), (1, 0), (1, 2)}
    written = nodes.write(0, b"a", b"w")
    while not written.done:
        nodes.pass_ms(10)
    for _ in range(20):
        nodes.pass_ms(100)
        nodes.read(0, b"a")
    nodes.delivered.clear()
    assert nodes.read(0, b"a").request.value == b"w" and not asked(nodes)


def test_a_write_from_outside_waits_for_no_replica_without_a_lease(tmp_path):
    """The holder once named itself beside the one that shares its lease, which meant all replicas."""
    with closing(Nodes(tmp_path, 4, (0, 1, 2))) as nodes:
        sharing(nodes, b"a")
        nodes.down(2)
        written, coordinator = Asked(), nodes[3].coordinator
        version = Version(stored_key(0, b"a"), nodes[3].clock.stamp(), coordinator.roster.actor, 0, 0, False,
                          b"w")
        coordinator.write_changes([version], QUORUM, 2000, written)
        assert nodes.after(written, True).succeeded


def test_where_much_is_written_nobody_shares(nodes):
    with_holder(nodes, b"a")
    for _ in range(4):
        for number in range(40):
            nodes.write(0, b"%d" % number, b"v")
            nodes.read(1, b"a")
        nodes.pass_ms(125)
    assert nodes[1].coordinator.stats()["leases_shared"] == 0


@pytest.mark.parametrize("lost", [False, True])
def test_two_writes_of_one_key_that_wait_for_whoever_shares_it(nodes, lost):
    """The replicas are asked for the first once more, and have the second by then."""
    sharing(nodes, b"a")
    isolate(nodes, 1)
    first, second = nodes.write(0, b"a", b"1"), nodes.write(0, b"a", b"2")
    for _ in range(LEASE_MS // 10 + 5):
        nodes.pass_ms(10)
    assert first.succeeded and second.succeeded
    if lost:
        nodes.down(1)
    nodes.pass_ms(2000)
    assert nodes.value(0, b"a") == nodes.value(2, b"a") == b"2"


def test_whoever_shares_it_may_refuse_a_write_at_serial(nodes):
    sharing(nodes, b"a", at=2)
    nodes[2].fill_disk()
    for number in range(300):
        nodes.write(0, b"fill%d" % number, bytes(9000))
    read_much(nodes, 2, 2000)
    assert nodes.read(2, b"a").request.value == b"v"
    ended = at_serial(nodes, 0, b"a", b"w")
    while not ended:
        nodes.pass_ms(5)
    assert ended == [(b"OK", None)] and nodes.values(b"a") == [b"w", b"w", b"v"]
    assert nodes.read(2, b"a").request.value == b"w"


@pytest.mark.parametrize("reader", [0, 2])
def test_who_refuses_a_sweep_shows_nothing_of_what_was_there(nodes, reader):
    """Its clock is too far behind to believe the others."""
    sharing(nodes, b"a", at=2)
    nodes[reader].clock.now_ms -= 3000
    assert nodes.read(reader, b"a").request.value == b"v"
    swept = sweep(nodes, 1)
    for _ in range(60):
        nodes.pass_ms(10)
    assert swept.succeeded
    assert nodes.read(reader, b"a").request.tombstone


def test_who_freezes_again_and_again_is_waited_for_once(nodes):
    """Though others write meanwhile, so that its promises are over when that is told."""
    sharing(nodes, b"a")
    longest = []
    for _ in range(3):
        isolate(nodes, 1)
        waiting, longest = [], [*longest, 0]
        for number in range(50):
            waiting.append((nodes[0].monotonic_ms, nodes.write(0, b"%d" % number, b"x")))
            nodes.pass_ms(10)
            ended = [began_ms for began_ms, written in waiting if written.done]
            longest[-1] = max([longest[-1], *[nodes[0].monotonic_ms - began_ms for began_ms in ended]])
            waiting = [(began_ms, written) for began_ms, written in waiting if not written.done]
        nodes.let_go()
        read_much(nodes, 1, 500)
    assert longest[0] > LEASE_MS / 2 and max(longest[1:]) < 50


def test_hints_do_not_stand_for_whoever_has_to_hear_of_it(tmp_path):
    nodes = Nodes(tmp_path, 5, replicas=[0, 1, 2])
    for node in nodes:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
        node.coordinator.hints.bytes_max = 1 << 30
    sharing(nodes, b"a", at=2)
    nodes.down(1)
    nodes.down(2, seen_by=[0])
    written = nodes.write(0, b"a", b"w")
    assert not written.done
    for _ in range(50):
        nodes.pass_ms(10)
    assert written.succeeded
    nodes.close()


def test_serial_comes_back_soon_after_its_holder_was_waited_for(nodes):
    with_holder(nodes, b"a")
    nodes.down(0, seen_by=[1, 2])
    for number in (1, 2):
        nodes[number].coordinator.leases.holder.wanted = False
    written = nodes.write(1, b"a", b"w")
    while not written.done:
        nodes.pass_ms(10)
    nodes.up(0)
    ended = at_serial(nodes, 0, b"a", b"x")
    while not ended:
        nodes.pass_ms(10)
    assert ended == [(b"OK", None)]
