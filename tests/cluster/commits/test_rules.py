"""One scripted history for each rule of the commit log. It passes, and fails with the rule's canary.

Three accounts have 100 each. TEN moves 10 from a to b, and ONE moves 1 from b to c. Node 0 leads at first.
"""

from contextlib import closing, suppress

import pytest

from cluster import node as cluster_node
from tests.resp_kv import faulty
from tests.resp_kv.faulty import FaultyNodes, transfer
from tests.resp_kv.rig import ReplyError
from tests.sim.transactions.canaries import CANARIES, versions_in

TEN, ONE = transfer("a", "b", 10), transfer("b", "c", 1)
NEITHER, ONLY_TEN, ONLY_ONE, BOTH = (100, 100, 100), (90, 110, 100), (100, 99, 101), (90, 109, 101)
APPEND, APPLY = "a", "dT"                  # kinds of frames
ELECTION = "abvw"


class Node(faulty.Node):
    @property
    def leaders(self):
        return self.logs.leaders.values()

    def send_frame(self, member, frame):
        self.nodes.canary.sends(self, member, frame)
        return super().send_frame(member, frame)

    def deliver(self, action, *arguments):
        self.call_later(0, lambda: action(*arguments))


class Nodes(FaultyNodes):
    node_class = Node

    def __init__(self, folder, canary, *layout):
        self.canary = canary(self)
        super().__init__(folder, *layout)
        for node in self.nodes:
            self.canary.started(node)
        self.open_accounts()

    def stream(self, purpose):
        """These canaries draw no random numbers."""

    def arrive(self, source, target, frame):
        if not self.canary.tampers(self.nodes[target], source, source, frame):
            super().arrive(source, target, frame)

    def wait_for_empty_logs(self):
        """After this, a new leader has no entry to finish."""
        self.wait_until(lambda: not any(one.log.count for node in self for one in node.leaders))

    def log_only_at(self, followers, leader, command):
        """Begin a command whose entry reaches only these followers, none of which is told to apply it."""
        self.lose_frames(lambda frame: frame.source == leader and (frame.kind in APPLY or (
            frame.kind == APPEND and versions_in(frame.body) and frame.target not in followers)))
        pending = self.begin(leader, command)
        self.wait_until(lambda: any(one.log.count and one.queue for one in self[leader].leaders))
        return pending


def an_entry_that_is_not_chosen_is_not_applied(nodes):
    nodes.log_only_at([], 0, TEN)
    nodes.split([1, 2])
    assert nodes.ask(1, ONE) == b"OK"
    assert nodes.balances() == ONLY_ONE


def a_coordinator_that_is_cut_off_stores_nothing(nodes):
    nodes.lose_frames(lambda frame: b"110" in frame.body)
    nodes.begin(0, TEN)
    nodes.split([1, 2])
    assert nodes.ask(1, ONE) == b"OK"
    assert nodes.balances() == ONLY_ONE


def a_new_leader_finishes_a_chosen_entry_that_it_never_got(nodes):
    nodes.log_only_at([2, 3], 0, TEN)
    nodes.split([1, 2, 3, 4])
    assert nodes.ask(1, ONE) == b"OK"
    assert nodes.balances() == BOTH


def a_late_entry_of_a_deposed_leader_is_refused(nodes):
    pending, late = nodes.log_only_at([], 0, TEN), nodes.lost[:]
    nodes.down(0, seen_by=[1, 2])
    assert nodes.ask(1, ONE) == b"OK"
    nodes.heal()
    nodes.deliver_late(late)
    assert (nodes.finish(pending), nodes.balances()) == (b"OK", BOTH)


def an_entry_is_not_logged_without_the_one_that_it_builds_on(nodes):
    nodes.lose_frames(lambda frame: frame.kind == APPEND and b"110" in frame.body)
    nodes.begin(0, TEN)
    nodes.begin(0, ONE)
    nodes.split([1, 2])
    assert nodes.ask(1, transfer("c", "a", 0)) == b"OK"
    assert nodes.balances() == NEITHER


def a_cut_link_makes_no_second_leader(nodes):
    nodes.split([0, 2], [1, 2])
    pending = nodes.begin(1, ONE)
    assert [number for number in range(3) if any(one.term for one in nodes[number].leaders)] == [0]
    assert (nodes.finish(pending), nodes.balances()) == (b"OK", ONLY_ONE)


def a_replica_that_has_forgotten_its_promise_does_not_count(nodes):
    pending, late = nodes.log_only_at([], 0, TEN), [frame for frame in nodes.lost if frame[1] == 2]
    nodes.down(0, seen_by=[1, 2])
    assert nodes.ask(1, ONE) == b"OK"
    nodes.restart(2, wipe=True)
    nodes.cut.clear()
    nodes.lose_frames(lambda frame: 1 in (frame.source, frame.target))
    nodes.deliver_late(late)
    assert isinstance(nodes.finish(pending), ReplyError)
    assert nodes.balances() == ONLY_ONE


def a_new_replica_knows_the_term_before_an_old_one_leaves(nodes):
    """Otherwise the newcomer and the deposed leader are a majority that has never heard of ONE's term."""
    nodes.log_only_at([], 0, TEN)
    nodes.split([1, 2, 3])
    nodes.lose_frames()
    assert nodes.ask(1, ONE) == b"OK"
    nodes.move([0, 1, 3])
    nodes.split([0, 3])
    nodes.wait_ms(4000)
    assert nodes.balances() == ONLY_ONE


def a_move_settles_the_log_of_another_data_centre(nodes):
    """Node 0 takes the steps. Otherwise node 1 is left as the only replica of its data centre, and commits
    TEN, which the other two have dropped."""
    local = "KV.CONSISTENCY READ LOCAL_QUORUM WRITE LOCAL_QUORUM"
    assert nodes.ask(1, local, transfer("a", "b", 0)) == b"OK"
    nodes.lose_frames(lambda frame: frame.source == 1 and frame.kind == APPEND)
    nodes.begin(1, local, TEN)
    nodes.split([0, 2, 3])
    nodes.lose_frames()
    assert nodes.ask(2, local, ONE) == b"OK"
    nodes.lose_frames(lambda frame: frame.kind in ELECTION and 1 in (frame.source, frame.target) and (
        0 not in (frame.source, frame.target)))
    nodes.split(range(4))
    with suppress(TimeoutError):
        nodes.move([0, 1])
    nodes.heal()
    nodes.wait_until(lambda: nodes.document.is_at_rest and not nodes.document.unsettled)
    assert nodes.balances() == ONLY_ONE


def the_log_of_the_latest_term_wins(nodes):
    """Figure 8 of the Raft paper: TEN is chosen in a later term than its own, while the leader of a term
    between the two still holds ONE, which was built without it."""
    nodes.log_only_at([1], 0, TEN)
    nodes.split([2, 3, 4])
    nodes.log_only_at([], 2, ONE)
    nodes.split([0, 1, 3])
    nodes.lose_frames(lambda frame: frame.kind in APPLY)
    nodes.begin(0, "MGET {t}a {t}b")
    nodes.wait_until(lambda: nodes.value(0, b"{t}a") == b"90")
    nodes.split([2, 3, 4])
    nodes.lose_frames()
    assert nodes.ask(2, "MGET {t}a {t}b {t}c") == [b"90", b"110", b"100"]
    assert nodes.balances() == ONLY_TEN


def entries_and_promises_outlast_a_restart(nodes):
    nodes.log_only_at([2, 3], 0, TEN)
    for number in (2, 3):
        nodes.restart(number)
    nodes.split([1, 2, 3])
    assert nodes.ask(1, ONE) == b"OK"
    assert nodes.balances() == BOTH


def a_quorum_read_finds_what_was_acknowledged(nodes):
    """TEN is chosen, but only the leader has applied it."""
    nodes.wait_ms(300)                     # until the balances are known to be settled
    nodes.lose_frames(lambda frame: frame.kind in APPLY)
    pending = nodes.begin(0, TEN)
    nodes.split([1, 2, 3, 4])
    reply = nodes.finish(pending)
    assert (reply, nodes.ask(2, "GET {t}a")) != (b"OK", b"100")
    assert nodes.balances() == ONLY_TEN


def a_read_does_not_show_staged_records_that_are_dropped_later(nodes):
    nodes.mute_leader()
    nodes.log_only_at([], 0, TEN)
    reading = nodes.begin(1, "MGET {t}a {t}b")
    nodes.split([1, 2])
    assert nodes.ask(1, ONE) == b"OK"
    assert nodes.balances() == ONLY_ONE
    assert nodes.finish(reading) != [b"90", b"110"]


def a_command_builds_on_the_entries_in_flight(nodes):
    pending = [nodes.log_only_at([], 0, command) for command in (TEN, ONE)]
    nodes.lose_frames()
    nodes.deliver_late(nodes.lost)
    assert [nodes.finish(one) for one in pending] == [b"OK", b"OK"]
    assert nodes.balances() == BOTH


def an_entry_is_applied_whole(nodes):
    assert nodes.ask(0, TEN) == b"OK"
    nodes.wait_for_empty_logs()
    nodes.split([1, 2, 3, 4])
    assert nodes.ask(1, "MGET {t}a {t}b") == [b"90", b"110"]


def only_the_entry_that_is_named_is_applied(nodes):
    """Node 4 has logged ONE, which is never chosen, when it is told to apply TEN."""
    nodes.lose_frames(lambda frame: frame.kind in APPLY and frame.target == 4)
    assert nodes.ask(0, TEN) == b"OK"
    late = nodes.lost[:]
    nodes.log_only_at([4], 0, ONE)
    nodes.deliver_late(late)
    assert [nodes.value(4, key) for key in (b"{t}a", b"{t}c")] == [b"90", b"100"]


def followers_that_no_longer_keep_an_entry_get_its_body(nodes):
    pending = nodes.log_only_at([1, 2], 0, TEN)
    for number in (1, 2):
        nodes.restart(number)
    nodes.lose_frames(lambda frame: frame.kind in "Mv" or frame.target > 2)    # nothing else brings it
    nodes.deliver_late([frame for frame in nodes.lost if frame[1] <= 2])
    assert [nodes.value(number, b"{t}a") for number in range(3)] == [b"90"] * 3
    assert nodes.finish(pending) == b"OK"


def a_promise_outlasts_a_restart_before_the_first_entry_of_its_term(nodes):
    """Node 2 votes for node 1 and restarts. Then it gets TEN, and after that ONE, which was built without
    TEN."""
    nodes.wait_for_empty_logs()
    nodes.log_only_at([], 0, TEN)
    nodes.down(0, seen_by=[1, 2])
    pending = nodes.log_only_at([], 1, ONE)
    nodes.restart(2)
    nodes.lose_frames()
    nodes.deliver_late([frame for frame in nodes.lost if frame[1] == 2])
    assert nodes.finish(pending) == b"OK"
    assert nodes.balances() == ONLY_ONE


def a_new_leader_whose_clock_is_behind_overwrites_earlier_terms(nodes):
    """The clock of node 1 is behind by more than an election takes, and by less than the permitted drift."""
    for node in nodes:
        node.clock.drift_ms_max = 10_000
        node.clock.now_ms += 0 if node.number == 1 else 5000
    assert nodes.ask(0, "MSET {t}a 90 {t}b 110") == b"OK"
    nodes.wait_for_empty_logs()
    nodes.split([1, 2])
    nodes.lose_frames(lambda frame: frame.kind == "M")     # repair would bring the leader's own stamp along
    assert nodes.ask(1, "MSET {t}b 109 {t}c 101") == b"OK"
    nodes.wait_for_empty_logs()
    nodes.split([0, 2])
    assert nodes.ask(2, "MGET {t}a {t}b {t}c") == [b"90", b"109", b"101"]
    assert nodes.balances() == BOTH


HISTORIES = [
    (a_coordinator_that_is_cut_off_stores_nothing, "no-log", (3,)),
    (an_entry_that_is_not_chosen_is_not_applied, "early-apply", (3,)),
    (a_new_leader_finishes_a_chosen_entry_that_it_never_got, "hidden-entries", (5,)),
    (entries_and_promises_outlast_a_restart, "hidden-entries", (5,)),
    (a_late_entry_of_a_deposed_leader_is_refused, "lower-term", (3,)),
    (an_entry_is_not_logged_without_the_one_that_it_builds_on, "gap", (3,)),
    (a_cut_link_makes_no_second_leader, "no-lease", (3,)),
    (a_replica_that_has_forgotten_its_promise_does_not_count, "lost-disk", (3,)),
    (a_new_replica_knows_the_term_before_an_old_one_leaves, "unsettled-move", (4, [0, 1, 2])),
    (a_move_settles_the_log_of_another_data_centre, "one-centre", (4, None, ["dc1", "dc2", "dc2", "dc2"])),
    (the_log_of_the_latest_term_wins, "own-log", (5,)),
    (a_quorum_read_finds_what_was_acknowledged, "early-reply", (5,)),
    (a_read_does_not_show_staged_records_that_are_dropped_later, "early-read", (3,)),
    (a_command_builds_on_the_entries_in_flight, "unstaged", (3,)),
    (an_entry_is_applied_whole, "partial-apply", (5,)),
    (only_the_entry_that_is_named_is_applied, "other-entry", (5,)),
    (followers_that_no_longer_keep_an_entry_get_its_body, "lost-body", (5,)),
    (a_promise_outlasts_a_restart_before_the_first_entry_of_its_term, "lost-promise", (3,)),
    (a_new_leader_whose_clock_is_behind_overwrites_earlier_terms, "wall-clock", (3,)),
]
each_history = pytest.mark.parametrize("history, canary, layout", HISTORIES,
                                       ids=[history.__name__ for history, _, _ in HISTORIES])


@each_history
def test_the_rule_holds(tmp_path, history, canary, layout):
    with closing(Nodes(tmp_path, CANARIES[""], *layout)) as nodes:
        history(nodes)


@each_history
def test_the_history_fails_without_the_rule(tmp_path, monkeypatch, history, canary, layout):
    monkeypatch.setattr(cluster_node, "CommitLogs", CANARIES[canary].logs_class)
    with closing(Nodes(tmp_path, CANARIES[canary], *layout)) as nodes, pytest.raises(AssertionError):
        history(nodes)


def test_a_first_replica_that_is_being_refilled_deletes_keys(tmp_path):
    with closing(Nodes(tmp_path, CANARIES[""], 3)) as nodes:
        nodes.restart(0, wipe=True)
        nodes.lose_frames(lambda frame: frame.kind == "M")         # those of repair
        assert [nodes.ask(1, "DEL {t}a"), nodes.ask(0, "DEL {t}b"), nodes.ask(2, "GET {t}a")] == [1, 1, None]
        assert nodes[0].coordinator.replica.is_refilling(0)
