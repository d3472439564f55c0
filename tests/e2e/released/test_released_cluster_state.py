"""The clusters of release 0.5.0 and later have expiry markers, shared users and unfinished transactions
across slots. Their folders really hold those, and today's nodes act on them."""

import json

import pytest

from cluster.placement.keys import HINTS_FIRST
from resp_kv.routing.across.parts import State
from tests.e2e.released import markers
from tests.e2e.released.across import NAMES, OUTCOMES, attempts_in, outcomes_at
from tests.e2e.released.release import ask, pairs
from tests.e2e.released.test_released_data import (
    WITH_CLUSTER_STATE,
    hints_of,
    stopped_cluster,
    unpack,
)
from tests.e2e.released.users import ACL_FILE, LEVELS
from tests.e2e.server import eventually
from tests.e2e.test_marker_copies import are_markers, expired_records, records_in

pytestmark = pytest.mark.parametrize("release", WITH_CLUSTER_STATE)
both_modes = pytest.mark.parametrize("name", ["three-nodes", "three-standalone"])
ABSENT = 2
MARK = 1 << 63                             # the least one, in the place of a deadline


@both_modes
def test_two_nodes_have_markers_where_the_third_has_older_values(release, name, tmp_path):
    unpack(release, name, tmp_path)
    *present, absent = [expired_records(tmp_path / f"node{number}/data") for number in range(3)]
    assert len(absent) == len(markers.DATABASES) * len(markers.OPTIONS)
    assert all(markers.OLDER_VALUE.encode() in record.value for record in absent)
    for records in present:
        assert [record.key for record in records] == [record.key for record in absent]
        assert are_markers(records)


@both_modes
def test_two_nodes_have_saved_users_that_the_third_has_missed(release, name, tmp_path):
    unpack(release, name, tmp_path)
    for number in range(3):
        folder = tmp_path / f"node{number}/data"
        saved = json.loads((folder / "users.json").read_text())["saved"]
        assert ({"login added", "deleted revoked", "levels app"} <= saved.keys()) == (number != ABSENT)
        assert ("user revoked" in (folder / ACL_FILE).read_text()) == (number == ABSENT)


def test_one_transaction_is_half_committed_and_one_is_only_held(release, tmp_path):
    unpack(release, "three-nodes", tmp_path)
    for number in range(ABSENT):
        records = records_in(tmp_path / f"node{number}/data", 0, HINTS_FIRST)
        assert sorted(sorted(part.state for part in parts) for parts in attempts_in(records)) == [
            [State.HELD] * len(NAMES), [State.HELD] * (len(NAMES) - 2) + [State.COMMITTED] * 2]
        assert {key for key in OUTCOMES for record in records
                if f"across:{key}:".encode() in record.key and record.deadline_ms >= MARK} == OUTCOMES.keys()


@both_modes
def test_the_absent_node_learns_of_all_that_it_has_missed(release, name, tmp_path):
    expected = unpack(release, name, tmp_path)
    with stopped_cluster(tmp_path, name) as cluster:
        cluster.mend()
        if name == "three-nodes":
            assert [outcomes_at(node.link()) for node in cluster.nodes] == [OUTCOMES] * 3
            eventually(lambda: not any(client.info("cluster")["cross_slot_open_parts"]
                                       for client in cluster.clients()))
        eventually(lambda: not hints_of(cluster, "count"))
        for node in cluster.nodes:
            check_users(node, expected["users"])
            link = node.link()
            ask(link, "KV.CONSISTENCY", "READ", "ONE")
            for database in markers.DATABASES:
                ask(link, "SELECT", database)
                assert [ask(link, "GET", key) for key in markers.OPTIONS] == [None, None]
        assert ask(cluster[ABSENT].link(), "ACL", "DELUSER", "added") == 1
        assert ask(cluster[0].link(), "ACL", "USERS") == ["app", "default"]


def check_users(node, recorded):
    link = node.link()
    assert ask(link, "ACL", "LIST") == recorded
    assert pairs(ask(link, "CONFIG", "GET", "user-consistency")) == {"user-consistency": LEVELS}
    for user in b"revoked", b"app":
        assert link.ask(b"AUTH", user, b"first").startswith(b"-WRONGPASS")
    assert ask(link, "AUTH", "app", "second") == ask(link, "SET", "app:key", "value") == "OK"
    assert link.ask(b"GET", b"counter").startswith(b"-NOPERM")
