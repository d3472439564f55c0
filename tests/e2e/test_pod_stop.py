"""The preStop hook of deploy/kubernetes/cluster.yaml on real nodes, with a password and TLS.

The command is the manifest's, with each node's folder, port and log. A launcher stands in for the pod's host
name and for the API of Kubernetes.
"""

import os
import shlex
import subprocess
import sys

import pytest

from tests.e2e.certificates import needs_openssl
from tests.e2e.cluster import SECRET, accepted
from tests.e2e.server import ROOT, Node, eventually
from tests.e2e.tools.site import PASSWORD, USERS_PASSWORD, Site, tls_variables
from tests.e2e.two_servers import free_port
from tests.resp_kv.cli.test_pod import manifest

POD = manifest("cluster.yaml", "StatefulSet")["spec"]["template"]["spec"]
[CONTAINER] = POD["containers"]
VARIABLES = {each["name"]: each["value"] for each in CONTAINER["env"] if "value" in each}
LAUNCHER = """import os, pathlib, runpy, socket
from resp_kv.cli import pod
from resp_kv.cli.failure import Failure

def wanted(name):
    if not (count := pathlib.Path(os.environ["SCALE"]).read_text()):
        raise Failure("the API does not answer")
    return int(count)

pod.wanted, socket.gethostname = wanted, lambda: os.environ["POD_NAME"]
runpy.run_module("resp_kv", run_name="__main__")
"""


class Hook:
    def __init__(self, node, folder, variables):
        self.output = node.folder / "hook"
        self.output.write_text("")
        *shell, command = CONTAINER["lifecycle"]["preStop"]["exec"]["command"]
        for in_pod, here in ((" /data ", f" {shlex.quote(str(node.data))} --at 127.0.0.1:{node.port} "),
                             ("/proc/1/fd/1", shlex.quote(str(self.output)))):
            assert in_pod in command
            command = command.replace(in_pod, here)
        self.process = subprocess.Popen([*shell, command], cwd=ROOT, env=os.environ | VARIABLES | {
            "PATH": f"{folder}:{os.environ['PATH']}", "SCALE": str(folder / "scale")} | variables)

    def waits_for(self, text):
        """Return whether the hook comes to wait for this reason, and does not end."""
        def last_reason():
            return self.output.read_text().partition("waiting: ")[2].rpartition("waiting: ")[2]

        eventually(lambda: self.has_ended() or text in last_reason())
        return not self.has_ended()

    def has_ended(self):
        return self.process.poll() is not None

    def end(self):
        eventually(self.has_ended)
        return self.process.returncode, self.output.read_text()


@pytest.fixture
def stop(tmp_path):
    """Give a function that runs the hook for a node, as the pod with a number in a set of three."""
    def stop(node, number=0, **variables):
        hooks.append(Hook(node, tmp_path, {"POD_NAME": f"kv-{number}"} | variables))
        return hooks[-1]

    hooks, program = [], tmp_path / "resp-kv"
    program.write_text(f'#!/bin/sh\nexec {shlex.join([sys.executable, "-uc", LAUNCHER])} "$@"\n')
    program.chmod(0o755)
    (tmp_path / "scale").write_text("3")
    yield stop
    for hook in hooks:
        hook.process.kill()
        hook.process.wait()


def test_the_grace_period_covers_the_wait_and_the_shutdown():
    assert POD["terminationGracePeriodSeconds"] >= int(VARIABLES["RESP_KV_STOP_WAIT"]) + 600


@needs_openssl
def test_two_pods_wait_for_one_that_is_down_and_then_for_each_other(tmp_path, stop):
    with Site(tmp_path, "tls") as site:
        login = tls_variables(site.certificates) | {"RESP_KV_USER": "scaler", "REDISCLI_AUTH": USERS_PASSWORD}
        site.kill(0)
        hooks = {number: stop(site[number], number, **login) for number in (1, 2)}
        assert all(hook.waits_for(site[0].address) for hook in hooks.values())
        site.wait_for_loss(0)
        for key in range(100):
            site[1].client().set(key, "missed")

        site.start(0)
        [first] = eventually(lambda: [number for number, hook in hooks.items() if hook.has_ended()])
        assert hooks.pop(first).end()[0] == 0
        assert site[0].client().info("cluster")["partitions_behind"] == 0
        [second] = hooks.values()
        assert second.waits_for(f"{site[first].address} stops first")
        assert site[first].stop() == 0
        assert second.waits_for(f"cannot connect to {site[first].address}")
        assert all(site[0].client().get(key) == b"missed" for key in range(100))

        site.start(first)
        assert second.end()[0] == 0


@pytest.mark.long
@needs_openssl
def test_each_way_in_which_the_wait_ends_although_a_node_is_down(tmp_path, stop, monkeypatch):
    monkeypatch.setenv("REDISCLI_AUTH", PASSWORD)
    with Site(tmp_path, "plain") as site:
        site.kill(0)
        code, said = stop(site[0]).end()
        assert code == 0 and "serves nobody" in said
        code, said = stop(site[2], 2, RESP_KV_STOP_WAIT="1").end()
        assert code == 1 and f"after waiting 1 s, although cannot connect to {site[0].address}" in said
        code, said = stop(site[2], 2, REDISCLI_AUTH="wrong").end()
        assert code == 1 and "without waiting" in said and "wrong password" in said

        (tmp_path / "scale").write_text("2")
        surplus = stop(site[2], 2)
        assert surplus.waits_for(site[0].address)
        (tmp_path / "scale").write_text("")
        uninformed = stop(site[1], 1)
        assert uninformed.waits_for(site[0].address)
        (tmp_path / "scale").write_text("0")
        assert surplus.end()[0] == 0 and "the API does not answer" in uninformed.end()[1]


@pytest.mark.parametrize("seeds", ["", "127.0.0.1:{bus}", "127.0.0.1:{bus} 127.0.0.1:{absent}"],
                         ids=["no cluster", "the only member", "no member yet"])
def test_a_node_without_others_does_not_wait(tmp_path, stop, seeds):
    node = Node(tmp_path)
    if seeds:
        node.options = ("--cluster-enabled", "yes", "--cluster-secret", SECRET, "--cluster-seeds",
                        seeds.format(bus=node.port + 10_000, absent=free_port()))
    with node:
        if "absent" not in seeds:
            eventually(lambda: accepted(lambda: node.client().set("key", "value")))
        assert stop(node).end() == (0, "this pod comes back: its node stops and keeps its data\n")
