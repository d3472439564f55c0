"""`doctor` names each setting under which a whole database is not one Redis."""

import pytest

from resp_kv.cli.running.one_redis import DIRECTIVE, Layout, of_settings

SHIPPED = {"sloppy-quorum": "yes", DIRECTIVE: "no", "read-consistency": "QUORUM", "appendfsync": "always",
           "write-consistency": "QUORUM", "user-consistency": "", "sentinel-read-port": "0"}
FIVE = Layout(members=5, copies=3, data_centres=1, is_standalone=True)


def told(changes, layout=FIVE):
    """Return findings and recommendations where node b has these changes. None removes a directive."""
    settings = {name: value for name, value in (SHIPPED | changes).items() if value is not None}
    nodes = [{"address": "a:1", "settings": SHIPPED}, {"address": "b:1", "settings": settings}]
    return of_settings(nodes, layout)


@pytest.mark.parametrize("changes", [
    {}, {"read-consistency": "TWO", "write-consistency": "ALL"}, {"write-consistency": "LOCAL_QUORUM"},
    {"read-consistency": "SERIAL"}, {"user-consistency": "app WRITE ALL SLOPPY no TIMEOUT 50"},
    {"user-consistency": "reports READ ONE WRITE ALL"}, {"sentinel-read-port": "6380"},
    {DIRECTIVE: "yes", "sloppy-quorum": "no"}, {DIRECTIVE: None, "sloppy-quorum": "no"}])
def test_settings_that_keep_the_promise(changes):
    assert told(changes) == ([], [])


@pytest.mark.parametrize("name, value", [
    (DIRECTIVE, "yes"), ("read-consistency", "ONE"), ("read-consistency", "LOCAL_ONE"),
    ("write-consistency", "ANY"), ("write-consistency", "1"), ("user-consistency", "app WRITE ONE"),
    ("user-consistency", "sound READ ALL app SLOPPY yes")])
def test_a_setting_is_named_with_its_node(name, value):
    [finding], recommendations = told({name: value})
    assert finding.startswith(name) and "on b:1," in finding and "a:1" not in finding and not recommendations


def test_a_number_of_replicas_is_judged_by_the_copies():
    assert told({"write-consistency": "TWO"}, FIVE._replace(copies=5))[0]
    assert told({}, FIVE._replace(copies=1))[0][0].startswith("replication-factor is 1")


def test_a_low_level_beside_spread_databases_is_only_mentioned():
    findings, [remark] = told({"read-consistency": "ONE"}, FIVE._replace(is_standalone=False))
    assert not findings and remark.startswith("read-consistency is ONE")


def test_the_levels_that_the_manual_advises_for_two_data_centres_are_only_mentioned():
    findings, [remark] = told({"write-consistency": "LOCAL_QUORUM"}, FIVE._replace(data_centres=2))
    assert not findings and remark.startswith("node-dc") and "LOCAL_QUORUM" in remark


def test_one_replica_is_enough_to_read_only_if_every_node_writes_to_all():
    levels = {"read-consistency": "ONE", "write-consistency": "ALL"}
    assert of_settings([{"address": "a:1", "settings": SHIPPED | levels}], FIVE) == ([], [])
    assert told(levels)[0][0].startswith("read-consistency is ONE")


def test_a_sloppy_user_is_harmless_without_fallbacks():
    assert told({"user-consistency": "app SLOPPY yes"}, FIVE._replace(members=3)) == ([], [])


def test_a_deliberate_limit_is_mentioned():
    findings, [remark] = told({"user-consistency": "app READ ONE"})
    assert not findings and remark.startswith("user-consistency")
