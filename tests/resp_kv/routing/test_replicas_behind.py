"""A replica that lacks writes neither answers scans nor leads. Node 0 is the first replica of every key."""

from contextlib import closing

import pytest

from cluster.placement.databases import numbers_of
from cluster.quorum.levels import QUORUM
from cluster.repair.format import ANSWER, FETCH, QUESTION
from cluster.repair.hints import Replay
from cluster.repair.round import Round
from cluster.standing.completeness import CatchUp
from cluster.standing.format import Kind
from cluster.standing.standings import Standings
from resp_kv.routing.execute import job
from resp_kv.routing.scan.all_nodes import WholeScan
from resp_kv.routing.scan.local import ReplicaScans
from tests.resp_kv.faulty import STEP_MS, FaultyNodes
from tests.sim.bound import bounded_cpu_time
from tests.sim.scans.canaries import CANARIES

DATABASES = pytest.mark.parametrize("db", [0, 1], ids=["spread", "whole"])
OLD, NEW = [f"old{number}" for number in range(6)], [f"new{number}" for number in range(8)]
LEFT = sorted(key.encode() for key in OLD[3:] + NEW)


class JudgingNodes(FaultyNodes):
    """They keep hints, and judge who is behind. Hints are handed over only while `replays`."""

    replays = True

    def __init__(self, folder, count=3, replicas=None):
        super().__init__(folder, count, replicas)
        self.repair()
        for node in self:
            self.prepare(node)
        self.wait_ms(3500)

    def prepare(self, node):
        node.rig.node.keyspaces[1].database = numbers_of([1], 1)[1]
        hints = node.whole.hints
        hints.bytes_max, member_back = 1 << 20, hints.member_back
        hints.member_back = lambda target: self.replays and member_back(target)
        node.whole.repairer.schedule = lambda now_ms: None     # no round of anti-entropy helps
        node.whole.standings.tick()

    def restart(self, number, **options):
        super().restart(number, **options)
        self.prepare(self[number])

    def split(self, *sides):
        super().split(*sides)
        for node in self:
            node.whole.standings.look_at_members()
        self.run()

    def wait_ms(self, ms):
        for _ in range(ms // STEP_MS):
            super().wait_ms(STEP_MS)
            for node in self:
                node.whole.standings.tick()
                node.whole.hints.retry()
            self.run()

    def first_in_rank(self, *numbers):
        return {self[number].coordinator.roster.preferred(self[number].whole.plans[0], QUORUM)
                for number in numbers}

    def fetches(self):
        return sum(node.whole.standings.completeness.fetches for node in self)


@pytest.fixture
def nodes(tmp_path):
    made = JudgingNodes(tmp_path)
    yield made
    made.close()


def write(nodes, db, through, *commands):
    for command in commands:
        assert nodes.ask(through, f"SELECT {db}", command) in (b"OK", 1)


def fill(nodes, db):
    write(nodes, db, 0, *[f"SET {key} v" for key in OLD])
    nodes.wait_ms(4000)


def change(nodes, db, through):
    write(nodes, db, through, *[f"SET {key} v" for key in NEW[::2]], *[f"INCR {key}" for key in NEW[1::2]],
          *[f"DEL {key}" for key in OLD[:3]])


def check_scans(nodes, db, *numbers, keys=LEFT):
    for number in numbers:
        assert sorted(nodes.ask(number, f"SELECT {db}", "KEYS *")) == keys
        assert nodes.ask(number, f"SELECT {db}", "DBSIZE") == len(keys)
        assert sorted(nodes.ask(number, f"SELECT {db}", "SCAN 0 COUNT 100")[1]) == keys
        assert nodes.ask(number, f"SELECT {db}", "RANDOMKEY") in (keys or [None])


@DATABASES
@pytest.mark.parametrize("restarts", [False, True], ids=["cut", "restarted"])
def test_a_replica_that_returns_ranks_last_until_it_has_its_hints(nodes, db, restarts):
    fill(nodes, db)
    nodes.split([0], [1, 2])
    change(nodes, db, 1)
    nodes.replays = False
    if restarts:
        nodes.restart(0)
    nodes.heal()
    for _ in range(3):
        assert nodes.first_in_rank(0, 1, 2) == {1}
        check_scans(nodes, db, 0, 1, 2)
        nodes.wait_ms(1000)
    nodes.replays = True
    nodes.wait_until(lambda: nodes.first_in_rank(0, 1, 2) == {0})
    assert nodes[1].whole.hints.is_empty()
    check_scans(nodes, db, 0, 1, 2)


def test_a_replica_that_has_not_noticed_its_absence_is_told(nodes):
    fill(nodes, 0)
    for number in 1, 2:
        nodes[number].coordinator.set_alive(0, False)
        nodes[number].whole.standings.look_at_members()
    change(nodes, 0, 1)
    nodes.replays = False
    nodes.lose_frames(lambda frame: frame.kind == "r" and frame.header["status"] == Kind.REPORT)
    nodes.split([0, 1, 2])
    assert nodes.first_in_rank(1, 2) == {1}
    nodes.lose_frames()
    nodes.wait_ms(2000)
    assert nodes.first_in_rank(0, 1, 2) == {1} and not nodes[2].whole.standings.awaited


def test_a_replica_that_has_not_been_told_yet_gets_no_votes(nodes):
    fill(nodes, 1)
    for number in 1, 2:
        nodes[number].coordinator.set_alive(0, False)
        nodes[number].whole.standings.look_at_members()
    change(nodes, 1, 1)
    nodes.replays = False
    nodes.lose_frames(lambda frame: frame.kind == "r")
    nodes.split([0, 1, 2])
    nodes.wait_ms(1000)
    assert nodes.first_in_rank(0) == {0}
    assert nodes.ask(0, "SELECT 1", "INCR new1") == 2
    assert not any(leader.term for leader in nodes[0].whole.logs.leaders.values())


def test_a_restart_without_missed_writes_costs_no_rank_and_disturbs_no_leader(nodes):
    fill(nodes, 0)
    for number in 2, 1, 0:
        nodes.split([other for other in range(3) if other != number])
        nodes.restart(number)
        nodes.heal()
        nodes.wait_ms(100)
        assert nodes.first_in_rank(0, 1, 2) == {0}
        assert not any(node.whole.standings.demoted for node in nodes)


def test_hints_without_an_absence_demote_nobody(nodes):
    nodes.replays = False
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (1, 0) and frame.kind != "r")
    assert nodes.ask(1, "SET a 1") == b"OK"
    nodes.wait_until(lambda: not nodes[1].whole.hints.is_empty())
    nodes.wait_ms(3000)
    assert nodes.first_in_rank(0, 1, 2) == {0}
    assert nodes.ask(0, "KEYS *") == [b"a"]


@DATABASES
def test_a_replica_whose_frames_were_lost_does_not_scan_as_it_is(nodes, db):
    fill(nodes, db)
    nodes.lose_frames(lambda frame: 0 in (frame.source, frame.target))
    nodes.ask(1, f"SELECT {db}", "GET old0", "INCRBY old0 0")      # it finds out that the leader is silent
    nodes.wait_ms(1500)
    change(nodes, db, 1)
    nodes.replays = False
    nodes.lose_frames()
    check_scans(nodes, db, 0, 1, 2)


@DATABASES
@pytest.mark.parametrize("fate", ["dead", "frozen", "wiped"])
def test_the_last_writes_of_a_lost_leader_are_fetched_once(nodes, db, fate):
    fill(nodes, db)
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (0, 1))
    nodes[0].whole.hints.keep = lambda *_: True            # it never gets as far
    change(nodes, db, 0)
    nodes.lose_frames(lambda frame: fate == "frozen" and 0 in (frame.source, frame.target))
    if fate == "dead":
        nodes.split([1, 2])
    if fate == "wiped":
        nodes.restart(0, wipe=True)
    check_scans(nodes, db, 1, 2)
    fetches = nodes.fetches()
    check_scans(nodes, db, 1, 2)
    assert nodes.fetches() == fetches


def test_a_new_process_that_answers_for_the_old_one_is_caught(tmp_path):
    with (CANARIES["restart-unseen"](), closing(JudgingNodes(tmp_path)) as nodes,
          pytest.raises(AssertionError, match="new0")):
        test_the_last_writes_of_a_lost_leader_are_fetched_once(nodes, 0, "wiped")


@pytest.mark.parametrize("commands, reply", [
    ([("EVAL", "return redis.call('DBSIZE')", 0)], len(LEFT)),
    ([("EVAL", "return redis.pcall('SCAN', 0, 'MATCH', 'old[0-3]', 'COUNT', 99)[2]", 0)], [b"old3"]),
    (["MULTI", "SET more 1", "KEYS old[0-3]", "DBSIZE", "EXEC"], [b"OK", [b"old3"], len(LEFT) + 1])])
def test_a_new_leader_fetches_before_it_scans_in_a_script_or_transaction(nodes, commands, reply):
    fill(nodes, 1)
    nodes.lose_frames(lambda frame: (frame.source, frame.target) == (0, 1))
    change(nodes, 1, 0)
    nodes.lose_frames()
    nodes.split([1, 2])
    assert nodes.ask(2, "SELECT 1", *commands) == reply


@DATABASES
def test_writes_behind_a_cut_link_are_noticed(nodes, db):
    fill(nodes, db)
    nodes.split([0, 2], [1, 2])
    check_scans(nodes, db, 1, keys=[key.encode() for key in OLD])
    change(nodes, db, 0)
    check_scans(nodes, db, 0, 1, 2)


@DATABASES
def test_after_two_faults_in_a_row_the_returning_replica_fetches_before_it_leads(nodes, db):
    fill(nodes, db)
    nodes.split([0], [1, 2])
    change(nodes, db, 1)
    nodes.split([0, 2])
    assert nodes.first_in_rank(0, 2) == {2}
    check_scans(nodes, db, 0, 2)
    nodes.wait_until(lambda: nodes.first_in_rank(0, 2) == {0})
    assert sorted(nodes.ask(0, f"SELECT {db}", "KV.CONSISTENCY READ ONE", "KEYS *")) == LEFT


@DATABASES
def test_dropped_hints_are_made_up_for(nodes, db):
    fill(nodes, db)
    for node in nodes:
        node.whole.hints.bytes_max = 0
    nodes.split([0], [1, 2])
    change(nodes, db, 1)
    nodes.heal()
    assert nodes.first_in_rank(0, 1, 2) == {1}
    check_scans(nodes, db, 0, 1, 2)
    nodes.wait_until(lambda: nodes.first_in_rank(0, 1, 2) == {0})
    check_scans(nodes, db, 0, 1, 2)


@DATABASES
def test_a_wiped_replica_leaves_scans_to_the_others(nodes, db):
    fill(nodes, db)
    change(nodes, db, 0)
    nodes.restart(0, wipe=True)
    check_scans(nodes, db, 0, 1, 2)
    assert nodes.first_in_rank(0, 1, 2) == {1} and nodes[0].whole.replica.refilling_count


@DATABASES
def test_a_missed_flush_is_followed(nodes, db):
    fill(nodes, db)
    nodes.split([0], [1, 2])
    write(nodes, db, 1, "FLUSHDB")
    nodes.heal()
    check_scans(nodes, db, 0, 1, 2, keys=[])


def test_a_node_without_a_majority_shows_what_it_has_of_a_spread_database_only_at_one(nodes):
    fill(nodes, 0)
    nodes.split([0], [1, 2])
    assert str(nodes.ask(0, "KEYS *")).startswith("NOQUORUM")
    assert sorted(nodes.ask(0, "KV.CONSISTENCY READ ONE", "KEYS *")) == [key.encode() for key in OLD]


@pytest.mark.parametrize("command", ["KEYS *", "DBSIZE", "SCAN 0", "RANDOMKEY"])
def test_of_a_whole_database_it_shows_that_only_at_a_lower_level(nodes, command):
    fill(nodes, 1)
    nodes.split([0], [1, 2])
    change(nodes, 1, 1)
    assert str(nodes.ask(0, "SELECT 1", command)).startswith("NOQUORUM ")
    assert nodes.ask(0, "SELECT 1", "KV.CONSISTENCY READ ONE", "DBSIZE") == len(OLD)


@pytest.mark.parametrize("protocol", [2, 3])
def test_the_leader_leaves_many_keys_to_a_scan_that_pauses(nodes, monkeypatch, protocol):
    fill(nodes, 1)
    scans, start = [], WholeScan.start
    monkeypatch.setattr(WholeScan, "start", lambda scan: (scans.append(scan), start(scan)))
    for page_keys, scan_count in (100, 0), (2, 2):
        monkeypatch.setattr(job, "PAGE_KEYS", page_keys)
        assert len(nodes.ask(1, f"HELLO {protocol}", "SELECT 1", "KEYS *")) == len(OLD)
        assert nodes.ask(1, f"HELLO {protocol}", "SELECT 1", "DBSIZE") == len(OLD)
        assert len(scans) == scan_count


def test_a_replay_reads_a_long_lane_of_hints_in_few_pages(nodes, monkeypatch):
    """Each read sorts the lane's part of the memtable."""
    nodes.split([0], [1, 2])
    for count in 1000, 5000:
        nodes.ask(1, ("RPUSH", "list", *range(count)))
    reads, read_ahead = [], Replay.read_ahead

    def counted(replay):
        reads.append(replay.lane)
        read_ahead(replay)

    monkeypatch.setattr(Replay, "read_ahead", counted)
    nodes.heal()
    nodes.wait_until(nodes[1].whole.hints.is_empty)
    assert max(map(reads.count, reads)) < 8 and nodes[1].whole.hints.tallies[0].replayed > 5000


def test_a_restart_fetches_only_what_was_written_lately(nodes):
    fill(nodes, 0)
    nodes.wait_ms(4000)
    nodes.restart(0)
    received = nodes[0].whole.repairer.received_bytes
    nodes.lose_frames(lambda frame: frame.kind == "N" and b"old" in frame.body)
    check_scans(nodes, 0, 0, keys=[key.encode() for key in OLD])
    assert nodes[0].whole.repairer.received_bytes > received and not nodes.lost


def test_a_lease_holder_asks_nobody_and_an_idle_cluster_is_silent(nodes):
    fill(nodes, 1)
    for node in nodes:
        del node.whole.repairer.schedule
    nodes.repair()
    for _ in range(10):
        nodes.ask(0, "SELECT 1", "DBSIZE")
        nodes.wait_ms(STEP_MS)
    nodes.delivered.clear()
    assert nodes.ask(0, "SELECT 1", "DBSIZE") == len(OLD) and not nodes.delivered
    nodes.wait_ms(8000)
    nodes.delivered.clear()
    nodes.wait_ms(3000)
    assert "r" not in [kind for _, _, kind in nodes.delivered]


def test_a_command_does_not_circle_when_its_way_to_the_leader_has_just_broken(nodes):
    """Node 1 ranks first in its own view, and its election names node 0, whose loss it has not noted yet."""
    write(nodes, 1, 0, "INCR n")
    nodes[1].coordinator.roster.demote(0, [0])
    nodes[1].whole.logs.leaders[0].election.redirect(0)
    nodes.cut.add((1, 0))
    with bounded_cpu_time(5):
        assert nodes.ask(1, "SELECT 1", "INCR n") == 2


def test_a_replica_that_cannot_fetch_what_it_has_missed_does_not_scan_without_it(nodes, monkeypatch):
    """The only other replica that lives has a disk that fails."""
    def check_held(scans, partitions):
        return "IOERR the disk has failed" if scans.coordinator is nodes[1].coordinator else None

    fill(nodes, 0)
    nodes.split([0], [1, 2])
    nodes.replays = False
    change(nodes, 0, 1)
    nodes.split([0, 1])
    monkeypatch.setattr(ReplicaScans, "check_held", check_held)
    nodes[1].whole.repairer.answers.steps[FETCH] = lambda question: question.refuse("has a failed disk")
    assert str(nodes.ask(0, "KEYS *")).startswith(("TRYAGAIN", "IOERR"))


@pytest.mark.parametrize("fate", ["frozen", "hanging sync"])
def test_a_fetch_goes_on_without_a_replica_that_fails_after_it_has_answered_the_inquiry(nodes, fate):
    """A link that owes an acknowledgement sends no answer while the sync hangs."""
    def is_lost(frame):
        if frame.kind == QUESTION and frame.target == 0:
            nodes[0].whole.standings.inquiries.is_unreadable = True
        return nodes[0].whole.standings.inquiries.is_unreadable and frame.source == 0 and (
            fate == "frozen" or frame.kind == ANSWER)

    fill(nodes, 0)
    nodes.restart(0)
    nodes[1].coordinator.defaults.read_timeout_ms = 5000
    nodes.lose_frames(is_lost)
    verdicts, completeness = [], nodes[1].whole.standings.completeness
    completeness.confirm(completeness.inquiries.holdings.mine, True, verdicts.append)
    nodes.wait_ms(1500)
    assert nodes.lost and verdicts == [True]


def refill(nodes, number):
    repairer = nodes[number].whole.repairer
    del repairer.schedule
    nodes.wait_until(lambda: not nodes[number].whole.replica.refilling_count)
    repairer.schedule = lambda now_ms: None


@DATABASES
@pytest.mark.parametrize("has_dropped", [False, True], ids=["no hints", "dropped hints"])
def test_what_a_refill_has_copied_is_not_fetched_again(nodes, db, has_dropped, monkeypatch):
    fill(nodes, db)
    written_hlc = nodes[1].clock.last
    nodes.wait_ms(1000)
    nodes.restart(0, wipe=True)
    if has_dropped:
        nodes[1].whole.hints.note_dropped(0, 0)
    monkeypatch.setattr(Round, "conclude", lambda round: round.note_refilled() and round.end(None))
    starts, begin = [], CatchUp.begin
    monkeypatch.setattr(CatchUp, "begin", lambda catch_up, partition, since_hlc: (
        catch_up.completeness is nodes[0].whole.standings.completeness and starts.append(since_hlc),
        begin(catch_up, partition, since_hlc)))
    refill(nodes, 0)
    confirmed = []
    nodes[0].whole.standings.completeness.confirm(1, True, confirmed.append)
    nodes.wait_until(lambda: confirmed)
    assert confirmed == [True] and (starts[0] < written_hlc) == has_dropped
    check_scans(nodes, db, 0, keys=[key.encode() for key in OLD])


@pytest.fixture
def led_by_an_empty_node(nodes, monkeypatch):
    """Node 0 has lost its disk. It leads the whole database, as it does until the others rank it last."""
    fill(nodes, 1)
    monkeypatch.setattr(Standings, "publish", lambda standings: None)
    nodes.restart(0, wipe=True)
    nodes.wait_ms(2500)
    write(nodes, 1, 1, "INCR n", "DEL n")
    assert nodes[0].whole.replica.refilling_count and nodes[0].coordinator.stats()["commit_logs_led"]
    return nodes


def test_other_replicas_list_the_keys_for_a_leader_that_is_refilled(led_by_an_empty_node):
    check_scans(led_by_an_empty_node, 1, 0, 1, 2, keys=[key.encode() for key in OLD])


@pytest.mark.parametrize("scan", ["KEYS *", "DBSIZE", "SCAN 0", "RANDOMKEY"])
def test_a_transaction_that_such_a_leader_cannot_list_for_does_nothing(led_by_an_empty_node, scan):
    nodes = led_by_an_empty_node
    script = ("EVAL", "redis.call('INCR', 'n'); return redis.pcall(unpack(ARGV))", 0, *scan.split())
    for commands in ("MULTI", "INCR n", scan, "EXEC"), (script,):
        error = str(nodes.ask(1, "SELECT 1", *commands))
        assert error.startswith("LOADING ") and error.endswith("nothing was done")
        assert nodes.ask(1, "SELECT 1", "GET n") is None
