"""A replica moves to another node: step by step, with all that was written, and nothing that was deleted."""

import random
from contextlib import suppress
from dataclasses import replace

import pytest

from cluster.errors import WriteRefused
from cluster.placement.assignment import AT_REST, FILLED, FILLING, at_rest
from cluster.placement.keys import slot_of
from cluster.placement.moving import copied_from, given_up, stepped
from cluster.placement.partitions import partition_of
from cluster.repair.anti_entropy import Options
from cluster.storage.replica import Closed
from cluster.topology.changes import recovered, removed
from cluster.versions.state import winner
from tests.cluster.repair.replicas import RepairingNode, Replicas, maker_of
from tests.cluster.repair.test_anti_entropy import purge
from tests.sizes import seeds

DELAY_MS = 3000


class MovingNode(RepairingNode):
    def __init__(self, cluster, *arguments):
        super().__init__(cluster, *arguments)
        self.whole.moves.propose = cluster.decide
        self.whole.moves.offer = lambda steps, pause_ms: False


class Moving(Replicas):
    """Whoever lives decides, one document after the other, and all who live hear of it at once."""

    node_class = MovingNode

    def __init__(self, folder, delay_ms=DELAY_MS, **options):
        super().__init__(folder, options=Options(0, 60_000, delay_ms), **options)
        self.stages = []

    def decide(self, change, done=lambda sentence: None):
        document = change(self.document)
        done("")
        if document is not None:
            self.stages += [where.stage for then, where in zip(
                self.document.assignments, document.assignments) if then != where]
            self.document = document
            self.living()[0].call_later(1, self.tell)

    def tell(self):
        for node in self.living():
            if node.whole.document.epoch < self.document.epoch:
                node.whole.use_document(self.document)

    def living(self):
        return list(self)

    def want(self, *rows):
        """Where partitions shall be; the rest as it is."""
        target = (*map(tuple, rows), *self.document.target[len(rows):])
        self.decide(lambda document: replace(document, epoch=document.epoch + 1, target=target))

    def settle(self):
        self.run_until(lambda: self.document.is_at_rest and not self.document.unsettled and all(
            node.whole.document is self.document for node in self.living()))

    def forget(self):
        """Until nobody has anything of what is elsewhere."""
        self.run_until(lambda: not any(node.repairer.tenures.is_busy for node in self.living()))

    def partition_of(self, key):
        return partition_of(slot_of(key), self.partitions)

    def keys_of(self, partition, count):
        return [key for key in (b"key:%d" % number for number in range(100 * count))
                if self.partition_of(key) == partition][:count]

    def held_by(self, number, partition):
        """{stored key: State} of one partition at a node."""
        return {key: state for key, state in self.contents(number).items()
                if partition_of(key[0] << 8 | key[1], self.partitions) == partition}


class Failed:
    """A store that takes no records of the node's own."""

    def __init__(self, store):
        self.fetch_stamped = store.fetch_stamped

    def keep(self, key, hlc, value):
        raise WriteRefused("MISCONF writes are refused: an fsync of the log failed")


class Dropping:
    """A store that counts how many ranges are dropped at a time."""

    def __init__(self, store):
        self.store, self.drops, self.dropping = store, [], store.dropping

    def drop(self, ranges):
        self.drops.append(len(ranges))
        self.store.drop(ranges)


make = maker_of(Moving)


def fill(cluster, partition, members, count=300):
    for key in cluster.keys_of(partition, count):
        cluster.store(members, key, b"value")


def test_a_new_member_that_each_write_would_need_waits_until_the_others_have_heard_of_it(make):
    cluster = make(count=2, copies=1, partitions=1)
    cluster.want((0, 1))
    cluster.run_for(1500)
    assert cluster.stages == []
    cluster.settle()
    assert cluster.document.placement[0] == (0, 1)


def founded_on(make, founder, **options):
    """A cluster whose first document copies the one partition from a founder."""
    cluster = make(partitions=1, **options)
    fill(cluster, 0, [founder])
    cluster.document = copied_from(cluster.document, founder)
    for number in range(cluster.count):
        cluster.stop(number)
        cluster.start(number, wiped=number != founder)
    return cluster


@pytest.mark.parametrize("founder", [0, 1, 3])
def test_the_data_of_a_founder_is_read_elsewhere_only_when_all_replicas_have_it(make, founder):
    cluster = founded_on(make, founder, count=4)
    cluster.stop(2)
    cluster.run_for(5000)
    assert len(cluster.held_by(0, 0)) == len(cluster.held_by(1, 0)) == 300
    assert cluster.document.placement[0] == (founder,)
    cluster.start(2)
    cluster.run_until(lambda: cluster.stages)
    assert len(cluster.held_by(2, 0)) == 300
    cluster.settle()
    assert cluster.stages == [FILLED, AT_REST] and cluster.document.placement[0] == (0, 1, 2)
    cluster.forget()
    assert cluster.held_by(3, 0) == {}


def test_the_data_of_a_founder_gets_its_copies_although_a_newcomer_is_removed(make):
    cluster = founded_on(make, 0, count=4)
    cluster.stop(2)
    cluster.decide(lambda document: removed(document, 2))
    cluster.settle()
    assert sorted(cluster.document.placement[0]) == [0, 1, 3]
    assert [len(cluster.held_by(number, 0)) for number in (0, 1, 3)] == [300] * 3


def test_a_replica_is_exchanged_and_the_old_one_forgets(make):
    cluster = make(count=4, copies=3, partitions=4)
    assert cluster.document.assignments[0] == at_rest((0, 1, 2))
    fill(cluster, 0, [0, 1, 2])
    cluster.want((3, 1, 2))
    cluster.settle()
    assert cluster.stages == [FILLING, FILLED, AT_REST]
    assert cluster.document.placement[0] == (3, 1, 2)
    assert len(cluster.held_by(3, 0)) == 300
    assert cluster.held_by(3, 0) == cluster.held_by(1, 0) == cluster.held_by(0, 0)
    cluster.forget()
    assert cluster.held_by(0, 0) == {} and len(cluster.held_by(3, 0)) == 300


def test_what_leaves_one_by_one_is_dropped_together(make):
    """Each drop has the tables around it written anew: a node would do little else for minutes."""
    cluster = make(count=4, copies=3, partitions=4)
    for partition in range(4):
        fill(cluster, partition, cluster.document.placement[partition], 50)
    tenures = cluster.nodes[0].repairer.tenures
    tenures.store = counted = Dropping(tenures.store)
    leaving = [at for at, members in enumerate(cluster.document.placement) if 0 in members]
    rows = [list(members) for members in cluster.document.placement]
    for partition in leaving:
        newcomer = next(member for member in range(4) if member not in rows[partition])
        rows[partition][rows[partition].index(0)] = newcomer
        cluster.want(*rows)
        cluster.settle()
    cluster.forget()
    assert len(leaving) > 1 and counted.drops == [len(leaving)]
    assert not any(cluster.held_by(0, partition) for partition in leaving)


@pytest.mark.parametrize("ms", [500, 2000, 3500])
def test_an_older_topology_that_holds_again_finds_its_data(make, ms):
    """`resp-kv recover` goes by the newest document that is left. By that one a partition may be here that
    has gone since, and waits to be dropped."""
    cluster = make(count=5, copies=3, partitions=4)
    older = cluster.document
    fill(cluster, 0, [0, 1, 2], 50)
    cluster.want((3, 1, 2))
    cluster.settle()
    cluster.run_for(2000)
    at = next(at for at in (1, 2, 3) if 0 in older.placement[at])
    rows = [list(members) for members in cluster.document.placement]
    rows[at][rows[at].index(0)] = next(member for member in range(5) if member not in rows[at])
    cluster.want(*rows)                # so the first one waits for this
    cluster.run_for(ms)
    cluster.decide(lambda document: replace(older, epoch=document.epoch + 1000))
    for _ in range(200):
        cluster.run_for(1000)
        assert len(cluster.held_by(0, 0)) == 50 or cluster.nodes[0].repairer.replica.is_refilling(0)
    assert not cluster.nodes[0].repairer.replica.is_refilling(0)


def test_what_only_the_leaving_one_was_told_goes_along(make):
    """A client who asks for ONE is acknowledged by one."""
    cluster = make(count=4, copies=3, partitions=4)
    key = cluster.keys_of(0, 1)[0]
    cluster.store(0, key, b"alone")
    cluster.want((3, 1, 2))
    cluster.settle()
    assert winner(cluster.stored(3, key)).value == b"alone"


def test_a_leaving_one_that_was_down_offers_what_it_has_before_it_forgets(make):
    cluster = make(count=4, copies=3, partitions=4)
    fill(cluster, 0, [0, 1, 2])
    key = cluster.keys_of(0, 301)[-1]
    cluster.store(0, key, b"alone")
    cluster.stop(0)
    cluster.want((3, 1, 2))
    cluster.settle()
    assert len(cluster.held_by(3, 0)) == 300
    cluster.start(0)
    cluster.forget()
    assert cluster.held_by(0, 0) == {}
    cluster.repair(3)
    assert [winner(cluster.stored(number, key)).value for number in (3, 1, 2)] == [b"alone"] * 3


@pytest.mark.slow
def test_a_partition_that_comes_back_has_nothing_of_the_first_time(make):
    """It was deleted while the node had nothing to do with it, and that was purged everywhere."""
    cluster = make(count=4, copies=3, partitions=4, delay_ms=10**9)
    fill(cluster, 0, [0, 1, 2])
    gone = cluster.keys_of(0, 1)[0]
    cluster.want((3, 1, 2))
    cluster.settle()
    cluster.store([1, 2, 3], gone, tombstone=True)
    for _ in range(3):
        cluster.run_for(10_000)
        for number in range(4):
            cluster.repair(number)
    for number in (1, 2, 3):
        purge(cluster, number)
    assert [bool(cluster.stored(number, gone).siblings) for number in range(4)] == [True, False, False, False]
    cluster.want((0, 1, 2))
    cluster.settle()
    cluster.repair()
    assert len(cluster.held_by(0, 0)) == 299
    assert not cluster.stored(0, gone).siblings and not cluster.stored(1, gone).siblings


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4))
def test_nodes_that_come_and_go_hinder_no_move(make, seed):
    cluster, rng = make(count=5, copies=3, partitions=8, seed=seed), random.Random(seed)
    for partition in range(8):
        fill(cluster, partition, cluster.document.placement[partition], 60)
    contents = {partition: cluster.held_by(cluster.document.placement[partition][0], partition)
                for partition in range(8)}
    cluster.want(*[rng.sample(range(5), 3) for _ in range(8)])
    for _ in range(6):
        cluster.run_for(rng.randrange(3000))
        down = rng.randrange(5)
        cluster.stop(down)
        cluster.run_for(rng.randrange(1000))
        cluster.start(down)
    cluster.settle()
    cluster.forget()
    for partition, replicas in enumerate(cluster.document.placement):
        for number in range(5):
            assert cluster.held_by(number, partition) == (contents[partition] if number in replicas else {})


@pytest.mark.slow
def test_a_move_does_not_end_before_most_old_replicas_know_that_they_are_not_read(make):
    """Else a reader who has heard of nothing finds a majority of them."""
    cluster = make(count=4, copies=3, partitions=4)
    fill(cluster, 0, [0, 1, 2])
    cluster.want((3, 1, 2))
    cluster.run_until(lambda: cluster.document.assignments[0].stage == FILLING)
    cluster.run_until(lambda: all(node.whole.document is cluster.document for node in cluster.living()))
    living = cluster.living
    cluster.living = lambda: living()[2:]                    # the first two are told of nothing
    cluster.run_for(30_000)
    assert cluster.document.assignments[0].stage == FILLED
    cluster.living = living
    cluster.tell()
    cluster.settle()
    assert cluster.document.placement[0] == (3, 1, 2)


def test_nothing_moves_while_others_stand_in_for_most_replicas(make):
    """They alone may have what was acknowledged since, and would be asked for it no more."""
    cluster = make(count=5, copies=3, partitions=4)
    for node in cluster.nodes:
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
    fill(cluster, 0, [0, 1, 2])
    cluster.stop(1)
    cluster.stop(2)
    cluster.want((3, 1, 2))
    cluster.run_for(20_000)
    assert cluster.stages == []
    cluster.start(1)
    cluster.settle()
    assert cluster.document.placement[0] == (3, 1, 2) and len(cluster.held_by(3, 0)) == 300


def test_what_cannot_be_written_down_is_not_taken_for_whole(make):
    """The newcomer's disk takes no more writes since an fsync failed, but it lives and is chosen."""
    cluster = make(count=4, copies=3, partitions=4)
    fill(cluster, 0, [0, 1, 2])
    marks = cluster.nodes[3].repairer.marks
    marks.store, store = Failed(marks.store), marks.store
    cluster.want((3, 1, 2))
    cluster.run_for(20_000)
    assert cluster.document.assignments[0].stage == FILLING
    marks.store = store
    cluster.settle()
    assert cluster.held_by(3, 0) == cluster.held_by(1, 0) and len(cluster.held_by(3, 0)) == 300


def test_a_cluster_goes_on_without_most_replicas_if_somebody_says_that_they_are_dead(make):
    """They are not waited for: neither to copy from them, nor to hear what they know."""
    cluster = make(count=4, copies=3, partitions=4)
    fill(cluster, 0, [0, 1, 2])
    for number in (0, 1):
        cluster.stop(number)
    cluster.decide(lambda document: recovered(document, [0, 1]))
    cluster.settle()
    assert set(map(frozenset, cluster.document.placement)) == {frozenset((2, 3))}
    assert len(cluster.held_by(3, 0)) == 300


def test_a_newcomer_that_is_declared_dead_is_given_up_at_once(make):
    cluster = make(count=5, copies=3, partitions=4)
    cluster.want((3, 1, 2))
    cluster.run_until(lambda: cluster.document.assignments[0].stage == FILLING)
    cluster.stop(3)
    cluster.decide(lambda document: removed(document, 3))
    cluster.settle()
    assert not any(3 in replicas for replicas in cluster.document.placement)


def test_copies_are_added_and_taken_away(make):
    cluster = make(count=4, copies=2, partitions=2)
    fill(cluster, 0, [0, 1])
    cluster.want((3, 0, 1, 2), (1, 2))
    cluster.settle()
    assert [len(cluster.held_by(number, 0)) for number in range(4)] == [300] * 4
    cluster.want((2,), (1, 2))
    cluster.settle()
    cluster.forget()
    assert [len(cluster.held_by(number, 0)) for number in range(4)] == [0, 0, 300, 0]


@pytest.mark.parametrize("copies, staying, down", [(5, (0, 1, 2), ()), (5, (0, 1, 2), (4,)), (3, (0,), ())])
def test_what_most_copies_had_most_have_when_there_are_fewer(make, copies, staying, down):
    """Long before those that go offer what they have."""
    cluster = make(count=copies, copies=copies, partitions=1, delay_ms=10**9)
    cluster.store(list(range(copies // 2, copies)), b"key", b"acknowledged")
    for node in cluster.nodes:
        node.repairer.schedule = lambda now_ms: None       # routine rounds are busy with other partitions
    for number in down:
        cluster.stop(number)
    cluster.want(staying)
    cluster.settle()
    assert 2 * sum(bool(cluster.stored(number, b"key").siblings) for number in staying) > len(staying)


def test_no_copy_goes_while_all_who_have_a_write_are_down(make):
    cluster = make(count=3, copies=3, partitions=1, delay_ms=10**9)
    cluster.store([1, 2], b"key", b"acknowledged")
    cluster.stop(1)
    cluster.stop(2)
    cluster.want((0,))
    cluster.run_for(3000)
    assert cluster.document.placement[0] == (0, 1, 2)
    cluster.start(1)
    cluster.settle()
    assert winner(cluster.stored(0, b"key")).value == b"acknowledged"


def test_a_newcomer_that_stays_away_is_given_up(make):
    cluster = make(count=4, copies=3, partitions=4)
    fill(cluster, 0, [0, 1, 2])
    cluster.want((3, 1, 2))
    cluster.run_until(lambda: cluster.document.assignments[0].stage == FILLING)
    cluster.stop(3)
    cluster.run_for(20_000)
    assert cluster.document.assignments[0].stage == FILLING
    for node in cluster.living():
        node.whole.moves.dead_after_ms = 10_000
    cluster.run_until(lambda: cluster.document.is_at_rest)
    assert cluster.document.placement[0] == (0, 1, 2)
    cluster.start(3)
    cluster.settle()
    assert cluster.held_by(3, 0) == cluster.held_by(1, 0)


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("room_ms", [0, 1000])
def test_a_move_that_began_on_a_full_disk_leaves_nothing_when_it_is_given_up(make, restarts, room_ms):
    cluster = make(count=4, copies=3, partitions=4)
    marks = cluster.nodes[3].repairer.marks
    marks.store, store = Failed(marks.store), marks.store
    cluster.lose_frame = lambda sender, target, frame: sender == 3         # so the copy never ends
    cluster.want((3, 1, 2))
    cluster.run_until(lambda: 0 in cluster.nodes[3].repairer.parts)
    marks.store = store
    cluster.run_for(room_ms)
    with suppress(Closed):
        fill(cluster, 0, [0, 1, 2, 3], 5)
    assert len(cluster.held_by(3, 0)) == 5 or not room_ms
    if restarts:
        cluster.stop(3)
    where = cluster.document.assignments[0]
    cluster.want(where.old)
    cluster.decide(lambda document: stepped(document, {0: (where, given_up(where))}))
    cluster.lose_frame = lambda sender, target, frame: False
    if restarts:
        cluster.start(3)
    cluster.settle()
    cluster.forget()
    assert cluster.held_by(3, 0) == {}
    cluster.want((3, 1, 2))
    cluster.settle()
    assert cluster.held_by(3, 0) == cluster.held_by(1, 0)
