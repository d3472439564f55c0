"""A time that cannot be restored is refused, never approximated."""

import json

import pytest

from cluster.placement.document import Member, found
from engine.log.writer import segment_header
from resp_kv.cli.backups.points import at_time, choose, parsed_ms, show, written
from resp_kv.cli.backups.taking import surplus
from resp_kv.cli.backups.target import PIECE_BYTES, Target
from resp_kv.cli.failure import Failure
from tests.resp_kv.cli.backups.manifests import SEGMENT, store

MEMBERS = [Member(f"{number}" * 40, "127.0.0.1", 7000 + number, 17000 + number) for number in range(3)]
DOCUMENT = found(MEMBERS, 2, 3, distinct_servers=False)
PATCHED = SEGMENT[:8] + b"\2" + SEGMENT[9:]


@pytest.fixture
def target(tmp_path):
    return Target(f"memory://{tmp_path}")


@pytest.fixture
def last_row(target, capsys):
    def listed():
        show(target.url, True)
        return json.loads(capsys.readouterr().out)[-1]
    return listed


def test_tables_from_before_and_log_from_after(target):
    for moment_ms in 10, 20, 30, 40:
        store(target, moment_ms, {})
    store(target, 27, {"node_id": "a restored copy"})
    point = at_time(target, 25, "10Z")
    assert (point.tables["name"], point.log["name"], point.hlc >> 16) == ("20Z", "30Z", 25)
    for time_ms, said in (5, "before the first"), (45, "backup now"):
        with pytest.raises(Failure, match=said):
            at_time(target, time_ms, "10Z")


def test_backups_of_two_clusters_need_a_name(target):
    for moment_ms in 10, 30:
        store(target, moment_ms, {})
    assert choose(target, "", "").name == "30Z"
    for moment_ms in 20, 40:
        store(target, moment_ms, {"node_id": "other", "address": "b:1"})
    for time in "", written(25):
        with pytest.raises(Failure, match=r"(?s)2 clusters.*--name 40Z  \(b:1\).*--name 30Z  \(a:1\)"):
            choose(target, "", time)
    assert choose(target, "30Z", "").name == "30Z"
    assert [choose(target, name, written(25)).log["name"] for name in ("10Z", "40Z")] == ["30Z", "40Z"]


@pytest.mark.parametrize(("changed", "said"), [
    ({"files": {"000001.log": None, "000002.log": SEGMENT}}, "log-keep-bytes"),
    ({"files": {"cluster.json": b"another"}}, "changed"), ({"disk": "e"}, "changed"),
    ({"databases": [1, 0]}, "SWAPDB"), ({"swaps": 2}, "SWAPDB"),
    ({"files": {"000001.log": SEGMENT[:-1]}}, "does not continue"),
    ({"files": {"000001.log": PATCHED[:-1] + b"? and more"}}, "does not continue")])
def test_the_list_shows_no_period_that_is_refused(target, last_row, changed, said):
    store(target, 10, {})
    store(target, 20, changed)
    with pytest.raises(Failure, match=said):
        at_time(target, 15, "10Z")
    assert last_row()["any_time_since"] is None and said in last_row()["not_covered"]


@pytest.mark.parametrize("size", [0, PIECE_BYTES])
@pytest.mark.parametrize(("first", "second"), [(SEGMENT, PATCHED), (PATCHED, PATCHED), (PATCHED, SEGMENT)],
                         ids=["first patch", "more patches", "header lost with the power"])
def test_the_format_in_a_header_may_change(target, last_row, first, second, size):
    store(target, 10, {"files": {"000001.log": first + bytes(size)}})
    store(target, 20, {"files": {"000001.log": second + bytes(size) + b"more"}})
    assert at_time(target, 15, "10Z").log["name"] == "20Z" and last_row()["any_time_since"]


@pytest.mark.parametrize(("files", "is_covered"), [
    ({"000003.log": segment_header(3, len(SEGMENT))}, True), ({"000003.log": segment_header(3, 0)}, True),
    ({"000003.log": segment_header(3, len(SEGMENT) + 1)}, False), ({"000003.log": b""}, True),
    ({"000002-7.ingested": b"a table"}, True), ({"000002-7.ingested": b""}, False)])
def test_a_log_with_a_gap_is_not_listed_but_may_be_replayed_up_to_it(target, last_row, files, is_covered):
    store(target, 10, {})
    store(target, 20, {"files": files})
    assert bool(last_row()["any_time_since"]) == is_covered
    assert at_time(target, 15, "10Z").log["name"] == "20Z"


def test_a_period_needs_its_files(target, last_row):
    store(target, 10, {})
    store(target, 20, {})
    target.remove("files", target.read("20Z")["nodes"][0]["files"][0].place)
    assert "is missing" in last_row()["not_covered"]


def store_cluster(target, moment_ms, states):
    """A member is there (+), absent (-), refills partition 1 (r), or has a new disk (n)."""
    changes = {"+": {}, "-": {"reason": "down"}, "r": {"incomplete": [1]}, "n": {"disk": "new"}}
    store(target, moment_ms, *[
        {"node_id": member.node_id, "address": f"a:{number}", "files": {"cluster.json": DOCUMENT.json},
         **changes[state]} for number, (member, state) in enumerate(zip(MEMBERS, states, strict=True))])


@pytest.mark.parametrize(("first", "second", "missing"), [
    ("+++", "++-", ["a:2"]), ("++-", "+++", ["a:2"]), ("-++", "-++", ["a:0"]), ("+++", "+n+", ["a:1"]),
    ("rr+", "+++", []), ("++r", "++-", ["a:2"]),
    ("-++", "++-", None), ("r++", "++-", None), ("++-", "r++", None), ("+++", "n+-", None)])
def test_a_period_needs_each_majority_in_both_backups(target, last_row, first, second, missing):
    store_cluster(target, 10, first)
    store_cluster(target, 20, second)
    assert bool(last_row()["any_time_since"]) == (missing is not None)
    if missing is None:
        with pytest.raises(Failure, match="lack a majority"):
            at_time(target, 15, "10Z")
    else:
        assert [node["address"] for node in at_time(target, 15, "10Z").absent] == missing
        assert last_row()["missing_in_period"] == missing


@pytest.mark.parametrize(("history", "time_ms", "pair"), [
    ("+++ ++- +-+", 25, ("10Z", "30Z")), ("++- +-+ +++", 15, ("10Z", "30Z")),
    ("+++ ++- ++-", 25, ("20Z", "30Z"))])
def test_complete_backups_stand_in_for_two_that_lack_different_members(target, history, time_ms, pair):
    for number, states in enumerate(history.split(), 1):
        store_cluster(target, 10 * number, states)
    point = at_time(target, time_ms, "10Z")
    assert (point.tables["name"], point.log["name"]) == pair


@pytest.mark.parametrize(("kinds", "keep", "gone"), [
    ("ccpp", 1, [0, 2]), ("cppc", 1, [0, 1, 2]), ("ccp", 2, [0]), ("ppp", 1, [0, 1]), ("cpc", 0, [])])
def test_the_last_complete_backup_is_kept(kinds, keep, gone):
    backups = [{"name": number, "absent": [{}] * (kind == "p")} for number, kind in enumerate(kinds)]
    assert surplus(backups, keep) == gone


def test_a_time_names_its_zone():
    assert parsed_ms("1970-01-01T01:00:01.5+01:00") == 1500
    with pytest.raises(Failure, match="zone"):
        parsed_ms("2026-12-24 18:30")
