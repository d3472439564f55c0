"""Each invariant of an election fires when a bug breaks it, and late frames break none. Node 0 leads."""

from contextlib import closing
from random import Random

import pytest

from cluster.commits.election import Ballot
from cluster.commits.voter import Voter
from cluster.commits.votes import MEMBER_BITS
from cluster.errors import BrokenInvariant
from tests.cluster.commits.test_invariants import leader_at
from tests.resp_kv.faulty import FaultyNodes


@pytest.fixture
def nodes(tmp_path):
    with closing(FaultyNodes(tmp_path)) as made:
        assert made.ask(0, "INCR n") == 1
        yield made


def vote(node, candidate, terms_ahead=1):
    """Grant a vote, whatever speaks against that."""
    election = leader_at(node).election
    term = (election.log.promised >> MEMBER_BITS) + terms_ahead << MEMBER_BITS | candidate
    Voter(election, candidate, candidate, term, election.plan.since, (0, 0)).grant(False)


def win(node, voters=(0,), counts=True, **changes):
    """Take office with the ballots of these members, after some changes to the Election."""
    election = leader_at(node).election
    election.begin_term(election.log.promised)
    election.ballots = dict.fromkeys(voters, election.own_ballot()._replace(counts=counts))
    vars(election).update(changes)
    election.take_office(election.plan)


def restarted(nodes):
    nodes.restart(1)
    return nodes.run()[1]


BUGS = {
    "but has promised term": lambda nodes: vote(nodes[1], 0, -1),
    "while this node leads it": lambda nodes: vote(nodes[0], 1),
    "votes during the lease of member 0": lambda nodes: vote(nodes[1], 2),
    "votes while a lease from before the start": lambda nodes: vote(restarted(nodes), 2),
    "was promised": lambda nodes: win(nodes[1], term=leader_at(nodes[1]).log.promised),
    "with votes of epoch 7": lambda nodes: win(nodes[1], since=7),
    "without a majority": lambda nodes: win(nodes[1], ()),
    "by the votes of members [1]": lambda nodes: win(nodes[1], counts=False),
    "but a voter has more": lambda nodes: win(nodes[1], best_ballot=lambda _: Ballot(0, 0, True, b"")),
    "is won during the lease of member 0": lambda nodes: win(nodes[1], (2,)),
    "is won while a lease from before the start": lambda nodes: win(restarted(nodes)),
}


@pytest.mark.parametrize("invariant", BUGS)
def test_a_bug_halts_its_node_before_anything_is_sent(nodes, invariant, broken_invariants):
    with pytest.raises(BrokenInvariant):
        BUGS[invariant](nodes)
    broken_invariants.clear()
    broken, = [node.broken_invariant for node in nodes if node.broken_invariant]
    assert invariant in broken and not nodes.queue


def test_the_same_steps_pass_without_a_bug(nodes):
    vote(nodes[2], 0)
    win(nodes[1])
    assert leader_at(nodes[1]).term


def test_old_votes_and_grants_break_none_after_restarts_and_restores(nodes):
    random, frames, backup = Random(1), [], nodes.back_up(1)

    def arrive(source, target, frame):
        if frame[8:9] in b"vwclg":
            frames.append((source, target, None, frame))
        FaultyNodes.arrive(nodes, source, target, frame)

    nodes.arrive = arrive
    for turn in range(9):
        away, asked, other = turn % 3, (turn + 1) % 3, (turn + 2) % 3
        nodes.split([away], [asked, other])
        assert isinstance(nodes.ask(asked, "INCR n"), int)
        nodes.restart(away, backup=backup if away == 1 else None)
        nodes[away].clock.now_ms += random.choice((-100, 100))
        nodes.heal()
        for _ in range(6):
            nodes.deliver_late(random.choices(frames, k=10))
            nodes.wait_ms(100)
    assert {frame[8:9] for *_, frame in frames} >= {b"v", b"w", b"l", b"g"}
    assert not any(node.broken_invariant for node in nodes)
