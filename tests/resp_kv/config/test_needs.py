"""Directives that have no effect in a node's mode are named, and no others."""

import re
from pathlib import Path

import pytest
import yaml

from resp_kv.cli import processes
from resp_kv.cli.local import layout
from resp_kv.cli.local.node import PROGRAM, NodeProcess
from resp_kv.config import loader
from resp_kv.config.config import Config
from resp_kv.config.directives import DIRECTIVES

ROOT = Path(__file__).parents[3]
SECRET = "s" * 32
CLUSTER = "cluster-enabled yes; "
TLS = "tls-port 6380; tls-cert-file a; tls-ca-cert-file b; "


def config_of(text):
    return Config(list(loader.parse(re.split("[;\n]", text), "file")))


@pytest.mark.parametrize(("text", "names"), [
    ("", ""), ("replication-factor 3; cluster-enabled no", ""),
    (f"cluster-seeds a:1; cluster-secret {SECRET}", "cluster-seeds cluster-secret"),
    ("cluster-standalone yes; read-consistency ONE", "cluster-standalone read-consistency"),
    ("siblings-max 5; max-clock-drift 9; collection-packed-items 5", ""),
    (CLUSTER + "cluster-seeds a:1; collection-packed-items 5; cluster-client-port 1",
     "collection-packed-items"),
    (CLUSTER + "cluster-standalone yes; cluster-client-port 1; cluster-shared-users yes",
     "cluster-client-port"),
    (CLUSTER + "cluster-announce-client-port 1; cluster-client-tls no", "cluster-client-tls"),
    (CLUSTER + "cluster-shared-users no; cluster-autosave-users no", "cluster-autosave-users"),
    ("cluster-autosave-users no", ""),
    (CLUSTER + "sloppy-quorum no; sloppy-whole-databases yes", "sloppy-whole-databases"),
    ("tls-cert-file a; tls-key-file-pass b", "tls-cert-file tls-key-file-pass"),
    (TLS + "tls-auth-clients no; tls-client-cert-file c", "tls-client-cert-file"),
    (TLS + "tls-cluster yes; tls-client-key-file c", "tls-client-key-file"),
    (TLS + "tls-protocols TLSv1.3; tls-ciphers HIGH", "tls-ciphers"),
    ("sentinel-master shop; sentinel-requirepass a", "sentinel-master sentinel-requirepass"),
    ("sentinel-port 1; sentinel-master shop; cluster-announce-ip a; sentinel-announce-port 2",
     "sentinel-announce-port"),
    ("metrics-bind *; console-bind *; unixsocketperm 700", "unixsocketperm metrics-bind console-bind"),
    ("notify-keyspace-events x", "notify-keyspace-events"), ("notify-keyspace-events Ex", ""),
    ("port 0; unixsocket a; bind *", "bind"),
    ("compression none; compression-level 3; save 900 1", "save compression-level"),
])
def test_what_has_no_effect(text, names):
    assert list(config_of(text).without_effect()) == names.split()


def test_the_warning_says_that_nothing_is_replicated_and_shows_no_value():
    [warning] = config_of(f"cluster-seeds a:1; cluster-secret {SECRET}").warnings()
    assert warning == ("cluster-seeds, cluster-secret have no effect, since cluster-enabled is no: this is a "
                       "single node, and nothing is replicated")
    assert not any(";" in need.lack for row in DIRECTIVES.values() for need in row.needs)


def test_a_change_at_run_time_is_logged_once(caplog):
    config = Config()
    for value in "5", "6":
        config.set({"hint-window": value})
    assert caplog.messages == config.warnings() != []
    config.set({"hint-window": DIRECTIVES["hint-window"].default})
    assert config.warnings() == []


@pytest.mark.parametrize(("line", "same", "other", "shown"), [
    ("replication-factor 5", 5, 3, "has 3,"), ("replication-factor b:1,a:2", {"a": 2, "b": 1}, 2, "has 2,"),
    ("replication-factor 3", 3, 1, "has 1,"),
    ("cluster-partitions 8", 8, 256, "has 256,"), ("cluster-whole-databases 2", (2,), (1, 2, 3), "'1-3'"),
    ("cluster-version 5", 5, 6, "version 6"), ("node-weight 0.1", 0.1, 2.0, "has 2,")])
def test_a_value_that_the_cluster_does_not_have(caplog, line, same, other, shown):
    config, unset, name = config_of(CLUSTER + line), config_of(CLUSTER), line.split()[0]
    for value in same, other, other:
        config.note_cluster({name: value})
        unset.note_cluster({name: value})
    [warning] = config.warnings()
    assert caplog.messages == [warning] and warning.startswith(f"{name} has no effect") and shown in warning
    config.note_cluster({name: same})
    assert config.warnings() == unset.warnings() == []


def test_processes_are_a_cluster(tmp_path):
    config = config_of(f"dir {tmp_path}; hint-window 5; unixsocket a; unixsocketperm 700; console-port 1; "
                       "console-bind *; processes 3")
    assert config.warnings(3) == [] != config.warnings(1)
    for number in 1, 2, 3:
        lines = config.lines(processes.changes(config, tmp_path, number, 3))
        assert config_of("\n".join(lines)).warnings() == []


@pytest.mark.parametrize("path", sorted(ROOT.glob("conf/**/*.conf")), ids=lambda path: path.name)
def test_our_files_have_no_such_directive(path):
    text = re.sub(r"(?m)^#.*", "", path.read_text())
    assert config_of(re.sub(r"change-me\S*", SECRET, text)).warnings() == []


@pytest.mark.parametrize("name", ["docker/compose.yaml", "kubernetes/cluster.yaml"])
def test_our_deployments_have_no_such_directive(name):
    words = yaml.safe_load(re.search(r"\[\s+serve,[^]]*]", (ROOT / "deploy" / name).read_text())[0])
    arguments = [*map(str, words[2:]), "--cluster-secret", SECRET]
    assert Config(loader.load(arguments)[1]).warnings() == []


@pytest.mark.parametrize("standalone", [False, True])
@pytest.mark.parametrize("sentinel", [False, True])
@pytest.mark.parametrize("dev", [False, True])
@pytest.mark.parametrize("settings", [(), ("console-port 0", "cluster-shared-users no")])
def test_a_local_cluster_has_no_such_directive(tmp_path, standalone, sentinel, dev, settings):
    places = layout.settle(tmp_path, layout.Wish(None, None, None, None, settings, standalone, sentinel, dev))
    arguments = NodeProcess(1, places, tmp_path / "node-1").command()[len(PROGRAM) + 1:]
    assert Config(loader.load(arguments)[1]).warnings() == []
