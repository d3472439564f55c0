"""What `status` and `doctor` say about data centres, and that the manual and the manifest agree with them."""

import shlex
from pathlib import Path

import pytest

from benchmarks.distance.layouts import LAYOUTS
from benchmarks.distance.sites import copy_on_each
from resp_kv.cli.running.centres import Centre, cells_of, centres_in
from resp_kv.cli.running.layouts import for_copies, for_distance
from tests.e2e.guide import lines_of

ROOT = Path(__file__).parents[4]
DEFAULTS = {"write-consistency": "QUORUM", "sloppy-quorum": "yes", "read-request-timeout": "5000",
            "write-request-timeout": "2000"}
LOCAL = "write-consistency LOCAL_QUORUM"


def advice(nodes, *directives):
    settings = DEFAULTS | dict(line.split(" ", 1) for line in directives)
    copies = {pair[0]: int(pair[2:]) for pair in settings["replication-factor"].split(",")}
    return list(for_copies(copies, [{"dc": dc} for dc in nodes], [settings]))


@pytest.mark.parametrize("name", LAYOUTS)
def test_the_manual_the_manifest_and_doctor_agree_on_the_layout_that_is_tested(name):
    layout = LAYOUTS[name]
    lines = lines_of(ROOT / "docs/layouts.md")
    [line] = [line for line in lines if f"--dc {copy_on_each(layout.dcs)} " in line]
    words = shlex.split(line)
    assert [value for option, value in zip(words, words[1:]) if option == "--set"] == layout.directives
    manifest = (ROOT / "deploy/kubernetes/cluster.yaml").read_text()
    for directive, value in [line.split(" ", 1) for line in layout.directives]:
        assert f'--{directive}, "{value}",' in manifest or directive == "user"
    assert advice(layout.dcs, *layout.directives) == []


@pytest.mark.parametrize("nodes, directives, words", [
    ("aaabbb", ["replication-factor a:3,b:3"], ["fails without a or b"]),
    ("aabc", ["replication-factor a:2,b:1,c:1"], ["fails without a"]),
    ("aaabbb", ["replication-factor a:3,b:3", LOCAL], ["runs the same job"]),
    ("aaabb", ["replication-factor a:3,b:2", LOCAL], ["one node in b", "runs the same job"]),
    ("aaabbb", ["replication-factor a:3,b:2"], ["run most nodes in a"]),
    ("aabbc", ["replication-factor a:2,b:2,c:1"], [])])
def test_other_layouts_get_advice(nodes, directives, words):
    for sentence, expected in zip(advice(nodes, *directives), words, strict=True):
        assert expected in sentence


def test_a_time_out_must_fit_the_distance():
    assert not list(for_distance([Centre("a", 1, 1, {"b": 330}, 0, 0, 0)], [DEFAULTS]))
    [sentence] = for_distance([Centre("a", 1, 1, {"b": 450}, 0, 0, 0)], [DEFAULTS])
    assert sentence.startswith("raise write-request-timeout to 2300 ")


def test_the_backlog_is_that_of_all_nodes_or_unknown():
    def info(backlog, age_ms):
        return {"data_centre1": rf"name=x\x2cy,round_trip_ms=70.2,backlog={backlog},backlog_age_ms={age_ms}"}

    members = {"1": {"dc": "a", "state": "up"}, "2": {"dc": "a", "state": "up"},
               "3": {"dc": "x,y", "state": "down"}}
    _, centre = centres_in(members, {"1": info(1000, 200), "2": info(5, 1500)})
    assert cells_of(centre) == ("x,y", "0 of 1", "70 ms to a", "1,005 writes", "1.5 s", "0")
    assert centres_in(members, {"1": info(1000, 200), "2": {}})[1].backlog is None
