"""`doctor` names a whole database that is written through several logs."""

import pytest

from resp_kv.cli.running.mixed_use import LATELY_MINUTES, Witness, of_witnesses

OLD_ROW = {"replicas": ["a:1", "a:2", "b:1"]}


def node(address, majority_ms=-1, local_ms=-1, database=1, level="QUORUM", users=""):
    row = OLD_ROW | {"majority-write-age-ms": majority_ms, "local-write-age-ms": local_ms}
    return Witness(address, address[0], {"write-consistency": level, "user-consistency": users},
                   {database: row})


@pytest.mark.parametrize("witnesses", [
    [node("a:1", 0), node("b:1", 0, users="app READ LOCAL_ONE WRITE ALL")],
    [node("a:1", local_ms=0), node("a:2", local_ms=0)],
    [node("a:1", local_ms=0), node("b:1", local_ms=0, database=2)],
    [node("a:1", 0, LATELY_MINUTES * 60_000)], []])
def test_one_log_for_each_database_is_sound(witnesses):
    assert of_witnesses(witnesses) == ([], [])


def test_local_writes_beside_those_of_a_majority_are_a_finding():
    [finding], remarks = of_witnesses([node("a:1", 0), node("b:1", local_ms=9000)])
    assert finding.startswith("database 1 is in mixed use") and "use QUORUM" in finding and not remarks
    assert "the log over all replicas (clients of a:1) and the local log of b (clients of b:1)" in finding


def test_sites_that_all_write_locally_stay_healthy():
    findings, [remark] = of_witnesses([node("a:1", local_ms=0), node("b:1", local_ms=9000)])
    assert not findings and "local log of a (clients of a:1) and the local log of b" in remark


def test_nodes_that_report_no_writes_are_judged_by_their_levels():
    old = node("b:1", users="jobs WRITE LOCAL_QUORUM")._replace(rows={1: OLD_ROW})
    findings, [levels] = of_witnesses([node("a:1", 0), old])
    assert not findings
    assert "database 1" in levels and "local log of b (user-consistency jobs WRITE LOCAL_QUORUM)" in levels
