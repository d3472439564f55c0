"""What lies under deploy/ starts a server with directives that there are."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from resp_kv.config import config as configuration
from resp_kv.config import loader

ROOT = Path(__file__).parents[2]


def test_the_nodes_of_docker_compose():
    yaml = pytest.importorskip("yaml")
    text = (ROOT / "deploy" / "docker" / "compose.yaml").read_text()
    services = yaml.safe_load(re.sub(r"\$\{\w+:\?\}", "0" * 32, text))["services"]
    seeds = set()
    for name, service in services.items():
        serve, _, *words = service["command"]
        config = configuration.read([*words, "--cluster-secret", "0" * 32])
        seeds |= set(config.get("cluster-seeds"))
        assert serve == "serve" and service["hostname"] == name and config.get("cluster-enabled")
        assert service["image"] == "resp-kv" and ("build" in service or service["pull_policy"] == "never")
    [build] = [service["build"] for service in services.values() if "build" in service]
    assert (ROOT / "deploy" / "docker" / build["context"]).resolve() == ROOT
    assert (ROOT / build["dockerfile"]).exists()
    assert seeds == {f"{name}:16379" for name in services}


def test_the_unit_of_systemd(tmp_path):
    analyze = shutil.which("systemd-analyze")
    if analyze is None:
        pytest.skip("systemd is not installed")
    unit = tmp_path / "resp-kv.service"
    text = (ROOT / "deploy" / "systemd" / "resp-kv.service").read_text()
    unit.write_text(text.replace("/opt/resp-kv/.venv/bin/resp-kv", "/bin/true"))
    done = subprocess.run([analyze, "verify", "--man=no", str(unit)], capture_output=True, text=True,
                          timeout=60)
    assert "resp-kv.service" not in done.stderr, done.stderr


def test_the_unit_waits_for_a_long_start_and_never_gives_up():
    text = (ROOT / "deploy" / "systemd" / "resp-kv.service").read_text()
    unit, service = (set(section.splitlines()) for section in text.split("[Service]"))
    assert "StartLimitIntervalSec=0" in unit and {"Type=notify", "TimeoutStartSec=infinity"} <= service


def promtool(*words):
    if shutil.which("promtool") is None:
        pytest.skip("promtool is not installed")
    done = subprocess.run(["promtool", *words], cwd=ROOT, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_alerts_of_prometheus():
    promtool("check", "config", "deploy/prometheus/scrape.yml")
    promtool("test", "rules", "tests/deploy/alerts.yml")


def test_the_queries_of_the_dashboard(tmp_path):
    panels = json.loads((ROOT / "deploy" / "prometheus" / "dashboard.json").read_text())["panels"]
    rules = [{"record": f"panel:{panel['id']}", "expr": target["expr"].replace("$__rate_interval", "1m")}
             for panel in panels for target in panel["targets"]]
    (tmp_path / "rules.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "rules.yml")


@pytest.mark.parametrize("printed", ["172.18.0.2", "fd00::2 172.18.0.2", "127.0.1.1 172.18.0.2 172.19.0.2"])
def test_a_container_announces_one_address_on_which_it_listens(tmp_path, printed):
    yaml = pytest.importorskip("yaml")
    text = (ROOT / "deploy" / "docker" / "compose.yaml").read_text()
    for name, body in (("hostname", f'[ "$1" = -i ] && echo {printed} || echo node-1'),
                       ("resp-kv", 'printf "%s\\n" "$@"')):
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)
    entrypoint = yaml.safe_load(text.replace("$$", "$"))["services"]["node-1"]["entrypoint"]
    words = subprocess.check_output(entrypoint, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, text=True)
    assert words.splitlines() == [
        "--cluster-announce-ip", "172.18.0.2", "--cluster-announce-hostname", "node-1"]


@pytest.mark.parametrize("name", ["docker/compose.yaml", "kubernetes/cluster.yaml"])
def test_secrets_reach_a_node_on_no_command_line(tmp_path, name):
    yaml = pytest.importorskip("yaml")
    *_, last = yaml.safe_load_all((ROOT / "deploy" / name).read_text().replace("$$", "$"))
    if "services" in last:
        words = last["services"]["node-1"]["entrypoint"] + last["services"]["node-1"]["command"]
    else:
        [container] = last["spec"]["template"]["spec"]["containers"]
        words = container["command"] + container["args"]
    (tmp_path / "resp-kv").write_text('#!/bin/sh\n[ "$1 $2" = "serve -" ] && cat\n')
    (tmp_path / "resp-kv").chmod(0o755)
    password, secret = "a \"b\" 'c' \\n $HOME `id` \u00e9\n", "0" * 64
    environment = {"PATH": f"{tmp_path}:/usr/bin:/bin", "REDISCLI_AUTH": password, "CLUSTER_SECRET": secret}
    lines = subprocess.check_output(words, env=environment, text=True).splitlines()
    assert [(setting.name, *setting.words) for setting in loader.parse(lines, "input")] == [
        ("requirepass", password), ("cluster-secret", secret)]
    assert not {"--requirepass", "--cluster-secret"} & set(words)


def test_no_two_pods_are_put_on_one_machine():
    yaml = pytest.importorskip("yaml")
    *_, last = yaml.safe_load_all((ROOT / "deploy" / "kubernetes" / "cluster.yaml").read_text())
    pod = last["spec"]["template"]
    [term] = pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert term["topologyKey"] == "kubernetes.io/hostname"
    assert term["labelSelector"]["matchLabels"] == pod["metadata"]["labels"]


def test_a_pod_that_fails_a_probe_is_not_given_the_time_for_a_handover():
    yaml = pytest.importorskip("yaml")
    objects = yaml.safe_load_all((ROOT / "deploy" / "kubernetes" / "cluster.yaml").read_text())
    [pod] = [one["spec"]["template"]["spec"] for one in objects if one["kind"] == "StatefulSet"]
    for probe in ("livenessProbe", "startupProbe"):
        settings = pod | pod["containers"][0][probe]
        assert 0 < settings["terminationGracePeriodSeconds"] <= 60
