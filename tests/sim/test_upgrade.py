"""Runs in which the cluster version is raised. test_sim.py runs those among faults."""

from collections import Counter

import pytest

from cluster.placement.cluster_version import NEWEST
from tests.sim.named import SCENARIOS
from tests.sim.run import command_of, run_many
from tests.sim.serving import ServingNode
from tests.sim.upgrade import OLDER_VERSIONS


@pytest.mark.parametrize("version", OLDER_VERSIONS)
def test_nodes_of_both_versions_serve_one_key_side_by_side(monkeypatch, version):
    calls, request_arrives = Counter(), ServingNode.request_arrives

    def count(node, call):
        versions = {machine.node.front.cluster_version for machine in node.world.machines if machine.running}
        calls[node.front.cluster_version] += len(versions) > 1
        request_arrives(node, call)

    monkeypatch.setattr(ServingNode, "request_arrives", count)
    assert list(run_many(0, 3, "register", 1, first_version=version)) == []
    assert calls[version] > 0 and calls[NEWEST] > 0


def test_a_failing_seed_would_be_replayed_with_its_upgrade():
    options = SCENARIOS["mixed-whole"](5)
    assert "--seed 5 --scenario whole" in command_of(options)
    assert f"--upgrade-from {options.first_version}" in command_of(options)
