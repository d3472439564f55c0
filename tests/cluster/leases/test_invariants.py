"""Each invariant of the read leases fires when a bug breaks it. Node 0 holds the lease, and node 1 shares it.

No method leaves a replica's grants in disorder, so some of the bugs write to its memory.
"""

from contextlib import closing
from ctypes import Structure, c_int, c_size_t, c_uint32, c_uint64, sizeof

import pytest

from cluster.errors import BrokenInvariant
from cluster.node import plans_of
from tests.cluster.leases.test_leases import read_much, sharing
from tests.cluster.nodes import Nodes
from tests.cluster.topology import changed


class Given(Structure):
    """As in grantor.pxd."""

    _fields_ = (("holder", c_int), ("number", c_uint32), ("since", c_uint32), ("until_ms", c_uint64),
                ("unused", c_uint64 * 9), ("shared_ms", c_uint64))


@pytest.fixture
def nodes(tmp_path):
    with closing(Nodes(tmp_path, 3)) as made:
        yield sharing(made, b"a")


def given_by(node):
    """Return `Grantor.given[0]`, whose address is the field before `Grantor.limit`."""
    grantor = node.coordinator.leases.grantor
    words = list((c_size_t * (type(grantor).__basicsize__ // sizeof(c_size_t))).from_address(id(grantor)))
    given = Given.from_address(words[words.index(id(grantor.limit)) - 1])
    assert (given.holder, given.since) == (0, 1) and 0 < given.shared_ms - node.monotonic_ms <= 400
    return given


def grant_after_ending_too_soon(nodes):
    given_by(nodes[2]).holder = -1
    read_much(nodes, 0, 200)


def acknowledge_after_ending_too_soon(nodes):
    given_by(nodes[2]).holder = -1
    nodes.cut.add((1, 0))
    nodes.write(1, b"a", b"w")


def overlook_a_share(nodes):
    given_by(nodes[2]).shared_ms = 0
    nodes.write(0, b"a", b"w")


def grant_right_after_the_start(nodes):
    nodes[2].coordinator.leases.grantor.free_ms = nodes[2].monotonic_ms + 1
    read_much(nodes, 0, 200)


def keep_promises_of_other_replicas(nodes):
    document = changed(nodes.document, assignments=(nodes.document.assignments[0]._replace(since=2),))
    roster = nodes[0].coordinator.roster
    roster.use_members(list(document.members), 0, roster.actor, plans_of(document, 0))
    nodes.read(0, b"a")


BUGS = {
    grant_after_ending_too_soon: "before the last is over",
    acknowledge_after_ending_too_soon: "leaves out the lease holder",
    overlook_a_share: "leaves out who shares the lease",
    grant_right_after_the_start: "too soon after the start",
    keep_promises_of_other_replicas: "in epoch 2, by promises of epoch 1",
}


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_a_bug_halts_its_node(nodes, bug, broken_invariants):
    with pytest.raises(BrokenInvariant):
        bug(nodes)
    broken_invariants.clear()
    broken, = [node.broken_invariant for node in nodes if node.broken_invariant]
    assert BUGS[bug] in broken


def test_a_lease_that_was_returned_goes_to_the_next_holder_at_once(nodes):
    given = given_by(nodes[2])
    for number in 1, 2:
        nodes[number].coordinator.leases.grantor.returned(0)
    nodes.down(0)
    read_much(nodes, 1, 150)
    assert given.holder == 1
