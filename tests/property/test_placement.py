"""Placement over thousands of random memberships that come, go and are shuffled.

The bound on moves is tight where members have room: no member, server, rack or data centre holds
more than ROOMY of what it may hold at most, and there are several partitions for each member (else
whole numbers that change are most of what moves). Beyond that the partitions that a leaver held are often
those of which the others hold a replica already, and the least number of moves that there is (found
by linear programming) can lie above the bound; how far and how often is bounded as well.
"""

import os
import random
from itertools import combinations

import pytest

from cluster.placement.claim import claim
from cluster.placement.placement import Member
from cluster.placement.shares import capped_shares, replica_shares
from cluster.placement.spread import Spread
from tests.sizes import long

WEIGHTS = (0.5, 1, 1, 1, 2, 4)
GRANULARITY = 2
SEEDS = int(os.environ.get("PLACEMENT_SEEDS", "200"))  # each is three memberships
ROOMY = 0.7
SIZES = pytest.mark.parametrize("count", [SEEDS // 5, long(SEEDS)])


class Draw:
    """A random membership and what is asked of it; `change` lets a member come or go."""

    def __init__(self, seed, members_max, plain):
        self.random = random.Random(seed)
        self.plain, self.changed = plain, None
        self.partitions = self.random.choice((16, 64, 256)) if members_max < 20 else 256
        self.distinct_servers = self.random.random() < 0.8
        self.dcs = "a" if plain else "abc"[:self.random.randint(1, 3)]
        self.racks = self.random.choice((1, 2, 3, 20))
        self.hosts = self.random.choice((2, 10, 1000))
        self.members = [self.member() for _ in range(self.random.randint(1, members_max))]
        self.replication = self.random.randint(1, 5)
        if self.random.random() < 0.4:
            counts = {dc: self.random.randint(0, 3) for dc in self.dcs}
            self.replication = counts if any(counts.values()) else {"a": 2}
        self.find_shares()

    def member(self):
        draw = self.random
        name = f"{draw.getrandbits(160):040x}"
        weight = draw.choice((*WEIGHTS, draw.uniform(0.5, 4)))
        if self.plain:
            return Member(name, name, "a", "r" if self.racks < 3 else name, weight)
        dc, rack = draw.choice(self.dcs), f"r{draw.randrange(self.racks)}"
        return Member(name, f"{dc}-{rack}-{draw.randrange(self.hosts)}", dc, rack, weight)

    def change(self):
        if len(self.members) > 1 and self.random.random() < 0.5:
            self.changed = self.members.pop(self.random.randrange(len(self.members)))
        else:
            self.changed = self.member()
            self.members.append(self.changed)

        self.find_shares()

    def claim(self, previous=None):
        shuffled = self.random.sample(self.members, len(self.members))
        return claim(shuffled, self.partitions, self.replication, previous,
                     distinct_servers=self.distinct_servers)

    def find_shares(self):
        """The spread, shares per partition by group, shares of all partitions by name."""
        members = sorted(self.members)
        self.spread = Spread(members, self.replication, self.distinct_servers)
        self.shares = replica_shares(self.spread, [member.weight for member in members])
        self.by_name = {m.name: x * self.partitions for m, x in zip(members, self.shares)}
        self.roomy = self.partitions >= 4 * len(members) and all(
            share <= ROOMY * most or least == most
            for share, least, most in zip(self.shares, self.spread.least, self.spread.most))


def check_spread(draw, placement):
    """Servers, data centres and racks of every partition, spelled out without the groups' bounds."""
    members = placement.members
    server = [m.server if draw.distinct_servers else m.name for m in members]
    room = {}  # how many servers there are in (), (dc,) and (dc, rack)
    for m in {server[i]: m for i, m in enumerate(members)}.values():
        for place in ((), (m.dc,), (m.dc, m.rack)):
            room[place] = room.get(place, 0) + 1
    inside = {place: [p for p in room if p[:-1] == place and p] for place in room}
    for replicas in {tuple(sorted(replicas)): None for replicas in placement.replicas}:
        assert len({server[i] for i in replicas}) == len(replicas)
        counts = dict.fromkeys(room, 0)
        for index in replicas:
            for place in ((), (members[index].dc,), (members[index].dc, members[index].rack)):
                counts[place] += 1
        if isinstance(draw.replication, dict):
            for place in inside[()]:
                assert counts[place] == min(draw.replication.get(place[0], 0), room[place])
        else:
            assert len(replicas) == min(draw.replication, room[()])
            check_even(inside[()], counts, room)
        for place in inside[()]:
            check_even(inside[place], counts, room)


def check_even(places, counts, room):
    """Nobody has two more than another who has room for one more."""
    most = max(counts[place] for place in places)
    assert all(most <= counts[place] + 1 or counts[place] == room[place] for place in places)


def check_balance(draw, placement):
    """Loads and first places within 5 % of the share by weight, or within one partition. First ones are where
    surely no data centre has more copies."""
    loads, firsts = placement.loads(), placement.firsts()
    caps = [load if leads else 0 for load, leads in zip(loads, draw.spread.leading)]
    for load, member in zip(loads, placement.members):
        share = draw.by_name[member.name]
        assert abs(load - share) <= max(1, 0.05 * share) + 1e-6
    total = draw.partitions if sum(loads) else 0
    for count, share in zip(firsts, capped_shares(total, [m.weight for m in placement.members], caps)):
        assert abs(count - share) <= max(1, 0.05 * share) + 1e-6


def moves_and_ideal(old, new, shares_before, shares_after, changed):
    """How many replicas moved, and how many had to: those of the leaver, the newcomer's share; more
    only where bounds changed, so that others must get more than they had."""
    before, after = ([{p.members[i].name for i in r} for r in p.replicas] for p in (old, new))
    moves = sum(len(now - then) for then, now in zip(before, after))
    gains = sum(max(0, share - shares_before.get(name, 0)) for name, share in shares_after.items())
    return moves, max(gains, shares_before.get(changed.name, 0), shares_after.get(changed.name, 0))


def run(seed, members_max, plain):
    """Check a membership and two changes of it; yields (roomy, moves, ideal) of those."""
    draw = Draw(seed, members_max, plain)
    placement = draw.claim()
    check_spread(draw, placement)
    check_balance(draw, placement)
    if seed % 10 == 0:
        assert placement == draw.claim()
    for _ in range(2):
        before, roomy = draw.by_name, draw.roomy
        draw.change()
        changed = draw.claim(placement)
        if seed % 10 == 0:
            assert changed == draw.claim(placement)
        check_spread(draw, changed)
        check_balance(draw, changed)
        yield roomy and draw.roomy, *moves_and_ideal(
            placement, changed, before, draw.by_name, draw.changed)
        placement = changed


def check_moves(seeds, members_max, plain):
    seen = tight = over = 0
    for seed in seeds:
        for roomy, moves, ideal in run(seed, members_max, plain):
            excess = moves - 1.1 * ideal - GRANULARITY
            if roomy:
                assert excess <= 0, (seed, moves, ideal)
            else:
                assert moves <= 1.5 * ideal + 2 * GRANULARITY, (seed, moves, ideal)
            seen, tight, over = seen + 1, tight + roomy, over + (excess > 0)
    assert tight > 0
    assert over <= 1 + 0.03 * seen, f"{over} of {seen}"
    return seen, tight, over


@pytest.mark.slow
@SIZES
def test_plain_memberships(count):
    """One data centre, each server in a rack of its own or all in one."""
    check_moves(range(count), 16, True)


@pytest.mark.slow
@SIZES
def test_racks_and_data_centres(count):
    check_moves(range(count), 16, False)


@pytest.mark.slow
def test_many_members():
    check_moves(range(SEEDS // 10), 60, True)
    check_moves(range(SEEDS // 10), 60, False)


def test_shares_are_the_fairest_there_are():
    """Nobody could get more by taking from one who has more for his weight."""
    for seed in range(300):
        draw = Draw(seed, 10, False)
        spread, shares = draw.spread, draw.shares
        members = sorted(draw.members)
        ratio = [share / m.weight for share, m in zip(shares, members)]
        for one, other in combinations(range(len(members)), 2):
            rich, poor = (one, other) if ratio[one] > ratio[other] else (other, one)
            if ratio[rich] - ratio[poor] > 1e-6:
                assert blocked(spread, shares, rich, poor), seed


def blocked(spread, shares, rich, poor):
    for inside, outside in zip(spread.paths[rich], spread.paths[poor]):
        if inside == outside:
            return False
        if shares[inside] < spread.least[inside] + 1e-6 or shares[outside] > spread.most[outside] - 1e-6:
            return True
    raise AssertionError("paths meet at the root")
