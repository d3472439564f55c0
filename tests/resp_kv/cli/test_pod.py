"""`resp-kv pod` against a made-up node, and the manifests that call it."""

import contextlib
import json
import re
import socket
from pathlib import Path

import pytest
from typer.testing import CliRunner

from resp_kv.autoscale import policy
from resp_kv.cli import pod
from resp_kv.cli.departure import sent_away
from resp_kv.cli.failure import Failure
from resp_kv.config import config as configuration

yaml = pytest.importorskip("yaml")
MANIFESTS = Path(__file__).parents[3] / "deploy" / "kubernetes"


def manifest(file, kind):
    return next(each for each in yaml.safe_load_all((MANIFESTS / file).read_text()) if each["kind"] == kind)


def data_folder(folder, state):
    (folder / "node.json").write_text(json.dumps({"node_id": "ab"}))
    (folder / "cluster.json").write_text(json.dumps({"members": [{"node_id": "ab", "state": state}]}))
    (folder / "checkpoint").mkdir()
    (folder / "000001.log").touch()


def run(*words):
    result = CliRunner().invoke(pod.app, [str(word) for word in words])
    assert result.exit_code == 0, result
    return result.output


@pytest.mark.parametrize(("state", "was_sent_away", "left"), [
    ("gone", True, 0), ("gone", False, 4), ("leaving", True, 5)])
def test_only_the_volume_of_a_node_that_was_sent_away_and_has_left_is_emptied(
        tmp_path, state, was_sent_away, left):
    data_folder(tmp_path, state)
    if was_sent_away:
        (tmp_path / "sent-away").touch()
    assert ("a new one begins" in run("prepare", tmp_path)) == (left == 0)
    assert len(list(tmp_path.iterdir())) == left


class MadeUpNode:
    """Answers KV.TOPOLOGY with each of `sights` in turn, (standing of a member, obstacles); then it stops."""

    def __init__(self, sights, may_leave=True):
        self.sights, self.may_leave, self.asked = list(sights), may_leave, []

    def ask(self, name, *_):
        self.asked.append(name)
        if name == "KV.LEAVE" and self.may_leave:
            return "OK"
        if name == "KV.LEAVE" or not self.sights:
            raise Failure("refused, or stopped")
        standing, obstacles = self.sights.pop(0)
        return {"members": [{"standing": standing}], "in-the-way": obstacles}


@pytest.fixture
def stop(tmp_path, monkeypatch):
    """Runs the hook of pod kv-3. The set wants each of `counts` in turn, and then stays at the last."""
    def stop(node, *counts):
        monkeypatch.setattr(socket, "gethostname", lambda: "kv-3")
        monkeypatch.setattr(pod, "wanted", lambda _, left=list(counts): left.pop(0) if left else counts[-1])
        monkeypatch.setattr(pod, "Connection", lambda *_: contextlib.nullcontext(node))
        monkeypatch.setattr(pod, "POLL_S", 0)
        monkeypatch.setattr(pod, "wait_for_turn", lambda *_: node.asked.append("turn"))
        return CliRunner().invoke(pod.app, ["stop", str(tmp_path)])
    return stop


@pytest.mark.parametrize(("count", "leaves"), [(4, False), (3, True), (0, False)])
def test_a_pod_leaves_only_if_it_is_one_too_many_and_others_stay(stop, tmp_path, count, leaves):
    node = MadeUpNode([("leaving", [])] * 3)
    assert stop(node, count).exit_code == 0
    assert ("KV.LEAVE" in node.asked) == (tmp_path / "sent-away").exists() == (not node.sights) == leaves


@pytest.mark.parametrize(("count", "state", "waits"), [
    (4, "in", True), (3, "in", True), (3, "gone", False), (0, "in", False)])
def test_a_node_that_stays_a_member_waits_for_its_turn_unless_all_stop(stop, tmp_path, count, state, waits):
    data_folder(tmp_path, state)
    node = MadeUpNode([], may_leave=state == "gone")
    assert stop(node, count).exit_code == 0 and ("turn" in node.asked) == waits


def test_a_pod_that_may_not_leave_waits_for_those_that_do(stop, tmp_path):
    node = MadeUpNode([("leaving", []), ("leaving", []), ("in", []), ("in", [])], may_leave=False)
    assert "keeps its data" in stop(node, 2).output
    assert len(node.sights) == 1 and not (tmp_path / "sent-away").exists()


@pytest.mark.parametrize(("counts", "stalled_s"), [((3, 0), 600), ((3,), -1)])
def test_a_handover_that_cannot_go_on_is_not_waited_for(stop, monkeypatch, counts, stalled_s):
    monkeypatch.setattr(pod, "STALLED_S", stalled_s)
    node = MadeUpNode([("leaving", ["kv-0 is down"])] * 2)
    assert "keeps its data, since kv-0 is down" in str(stop(node, *counts).exception)


def test_the_manifests_start_what_there_is():
    pods = manifest("cluster.yaml", "StatefulSet")["spec"]["template"]["spec"]
    node, before = pods["containers"][0], pods["initContainers"][0]
    serve, _, *words = [re.sub(r"\$\(\w+\)", "0" * 32, word) for word in node["args"]]
    config = configuration.read([*words, "--cluster-secret", "0" * 32])
    assert serve == "serve" and config.get("cluster-enabled")
    commands = {command.callback.__name__ for command in pod.app.registered_commands}
    stop = re.search(r"resp-kv pod (\w+)", node["lifecycle"]["preStop"]["exec"]["command"][2])[1]
    assert {before["args"][1], stop} == commands
    text = manifest("autoscaler.yaml", "ConfigMap")["data"]["policy.toml"]
    assert policy.parse(text).kubernetes == {"dc1": "default/kv"}


def test_a_node_that_may_not_leave_keeps_its_data(tmp_path):
    """Should it die and be taken out later, it may have the last copy."""
    with pytest.raises(Failure), sent_away(tmp_path):
        raise Failure("fewer copies would be left")
    assert not (tmp_path / "sent-away").exists()
    with sent_away(tmp_path):
        pass
    assert (tmp_path / "sent-away").exists()
