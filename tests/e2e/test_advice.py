"""What the tools say is true, and each command that they print works in the state that prints it."""

import json
import re
import shlex
import signal
import ssl
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from typer.testing import CliRunner

from cluster.placement.cluster_version import OLDEST
from resp_kv.cli import departure, pod
from resp_kv.cli.app import app
from tests.e2e import forking
from tests.e2e.certificates import make_certificates, needs_openssl, tls_options
from tests.e2e.cluster import Cluster
from tests.e2e.network import Network, why_not
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port

QUICK = ("--cluster-partitions", "8", "--cluster-node-timeout", "1000")


def at(node):
    return f"{node.host}:{node.port}"


def run(*words):
    """Return the exit code and all that was said."""
    done = CliRunner().invoke(app, list(map(str, words)))
    failure = "" if isinstance(done.exception, SystemExit | None) else str(done.exception)
    return done.exit_code, done.output + failure


def says(text, *words):
    """Wait until the command says this, and return the line."""
    def line():
        time.sleep(0.1)
        return next((line for line in run(*words)[1].splitlines() if text in line), None)
    return eventually(line)


def paste(text):
    """Run the command that ends the text, and return what it says."""
    code, said = run(*shlex.split(re.search(r"resp-kv (.*)$", text)[1]))
    assert code == 0, said
    return said


def topology(node):
    return json.loads(run("cluster", "status", "--json", "--at", at(node))[1])


def settle(node, members):
    def is_settled():
        time.sleep(0.1)
        shown = topology(node)
        return (len(shown["members"]), shown["moving"], shown["waiting"]) == (members, 0, 0)
    eventually(is_settled)


def test_a_node_of_three_gets_a_wrong_secret_and_then_dies(tmp_path):
    with Cluster(tmp_path, *QUICK) as cluster:
        first, last = at(cluster[0]), at(cluster[2])
        cluster[0].client().set("a", "1")
        assert "--force" in says("To go on", "cluster", "leave", last, "--at", first)
        cluster[2].kill()
        cluster[2].start("--cluster-secret", "another secret, as long as it must be")
        for tool, asked in ("status", first), ("doctor", last):
            says("the cluster-secret differs", tool, "--at", asked)
            assert not re.search("cluster (remove|recover)", run(tool, "--at", asked)[1])
        cluster[2].kill()
        advice = says("last resort", "status", "--at", first)
        code, refusal = run("cluster", "remove", last, "--at", first)
        assert code == 1 and refusal.endswith(advice.rpartition(": ")[2])
        assert "can lose acknowledged writes" in advice and "can lose acknowledged writes" in refusal
        cluster[0].client().set("a", "1")
        assert last in paste(says("hints waiting", "status", "--at", first))
        assert "all partitions are in place" in paste(paste(advice))
        assert "keys have 2 of 3 copies" in run("doctor", "--at", first)[1]
        assert cluster[1].client().get("a") == b"1"


@pytest.mark.long
def test_a_dead_node_of_three_is_replaced_and_a_fourth_brings_fallbacks(tmp_path):
    def doctor():
        return json.loads(run("doctor", "--json", "--at", first)[1])

    with Cluster(tmp_path, *QUICK) as cluster:
        first = at(cluster[0])
        cluster[0].client().set("a", "1")
        assert "sloppy-quorum" not in str(doctor())
        with cluster.newcomer("fourth") as fourth:
            settle(cluster[0], 4)
            assert "sloppy-quorum" not in str(doctor())
            for node in (*cluster.nodes, fourth):
                node.client().config_set("sloppy-quorum", "always")
            assert "sloppy-quorum is always" in str(doctor()["recommendations"])
            assert "sloppy-quorum" not in str(doctor()["findings"])
            paste(f"resp-kv cluster leave {at(fourth)} --at {first}")
            settle(cluster[0], 3)
        cluster[2].kill()
        advice = says("gone for good", "status", "--at", first)
        for tool in "status", "doctor":
            said = run(tool, "--at", first)[1]
            assert said.index("cluster replace") < said.index("can lose") < said.index("--force")
        with cluster.newcomer("new") as new:
            says(at(new), "cluster", "status", "--at", first)
            paste(advice.replace("NEW_HOST:PORT", at(new)))
            says("healthy", "status", "--at", first)
            assert topology(cluster[0])["copies"] == 3 and new.client().get("a") == b"1"


@pytest.mark.long
def test_older_nodes_on_one_address_keep_one_copy_until_each_names_its_machine(tmp_path):
    metrics = free_port()
    with Cluster(tmp_path, *QUICK, "--node-server", "", "--cluster-version", str(OLDEST)) as cluster:
        first = at(cluster[0])
        cluster[0].client().set("a", "1")
        assert "copies of each key: 1 " in run("cluster", "status", "--at", first)[1]
        for code, said in run("status", "--at", first), run("doctor", "--at", first), (2, cluster[0].log):
            assert code == 2 and "keys have 1 of 3 copies" in said
        for number, node in enumerate(cluster.nodes):
            node.stop()
            cluster.start(number, f"--node-server=m{number}", f"--metrics-port={0 if number else metrics}")
        says("copies of each key: 3", "cluster", "status", "--at", first)
        with urllib.request.urlopen(f"http://127.0.0.1:{metrics}/metrics") as page:
            assert b"\nresp_kv_copies 3.0" in page.read()
        assert cluster[0].client().execute_command("KV.GET", "a", "LEVEL", "ALL")[1] == [b"1"]


@pytest.mark.long
def test_a_new_port_and_machine_reach_the_topology(tmp_path):
    with Cluster(tmp_path, *QUICK, nodes=4) as cluster:
        moved = cluster[3]
        moved.stop()
        moved.options += ("--cluster-port", str(moved.port + 10_000), "--node-server", "server-0")
        moved.port = free_port()
        cluster.start(3)
        eventually(lambda: f"{at(moved)} is now on machine server-0" in cluster[0].log)
        settle(cluster[0], 4)
        assert topology(cluster[0])["copies"] == 3
        assert moved.port in [member["port"] for member in json.loads(
            (cluster[0].data / "cluster.json").read_text())["members"]]
        moved.stop()
        with pytest.raises(RuntimeError, match="start it with --node-dc dc1"):
            moved.start("--node-dc", "elsewhere")
        advice = moved.log.splitlines()[-1].removeprefix("resp-kv: ")
        cluster.start(3, "--node-dc", "dc1")
        assert "all partitions are in place" in paste(paste(advice))
        assert moved.process.wait(60) == 0


@pytest.mark.long
def test_wrong_seeds_and_secrets_of_a_new_node_are_named(tmp_path):
    with Cluster(tmp_path, *QUICK, nodes=1) as cluster:
        node = cluster.newcomer("new")
        options = node.options
        node.options = (*options, "--cluster-seeds", at(cluster[0]))
        with node:
            for tool in "status", "doctor":
                assert f"by default {cluster[0].port + 10_000}" in says("client port", tool, "--at", at(node))
        node.options = (*options, "--cluster-secret", "another secret, as long as it must be")
        with node:
            for asked in node, cluster[0]:
                says("the cluster-secret differs", "status", "--at", at(asked))
        node.options = (*options, "--cluster-seeds", f"{cluster[0].seed} {at(cluster[0])}")
        with node:
            says(f"has the client port {at(cluster[0])} in its cluster-seeds", "doctor", "--at", at(node))


@pytest.mark.long
def test_recovery_from_two_dead_nodes_of_three(tmp_path):
    with Cluster(tmp_path, *QUICK) as cluster:
        cluster[0].client().set("a", "1")
        cluster.catch_up()
        cluster.kill(1)
        cluster.kill(2)
        advice = says("cluster recover", "status", "--at", at(cluster[0]))
        assert "cluster remove" not in run("status", "--at", at(cluster[0]))[1]
        cluster[0].stop()
        assert "may lose acknowledged writes" in advice and "half a transaction may remain" in paste(advice)
        cluster[0].start()
        settle(cluster[0], 1)
        assert cluster[0].client().get("a") == b"1"
        code, said = run("status", "--at", at(cluster[0]))
        assert code == 2 and "healthy" not in said
        paste(says("keys have 1 of 3 copies", "status", "--at", at(cluster[0])))
        says("healthy", "status", "--at", at(cluster[0]))


@pytest.mark.long
@pytest.mark.parametrize("how", ["leave", "remove"])
def test_a_node_that_is_taken_out_while_it_joins_stops(tmp_path, how):
    with Cluster(tmp_path, *QUICK, "--cluster-partitions", "64") as cluster, cluster.newcomer("new") as node:
        eventually(lambda: len(topology(cluster[0])["members"]) == 4)
        if how == "leave":
            paste(f"resp-kv cluster leave {at(node)} --at {at(cluster[0])}")
        else:
            node.process.send_signal(signal.SIGSTOP)
            paste(says("gone for good", "status", "--at", at(cluster[0])))
            node.process.send_signal(signal.SIGCONT)
        settle(cluster[0], 3)
        assert node.process.wait(60) == 0


@pytest.mark.long
def test_a_data_centre_is_given_up_as_the_manual_says(tmp_path):
    with Cluster(tmp_path, *QUICK, "--replication-factor", "a:3,b:2", nodes=5, dcs="aaabb") as cluster:
        first = at(cluster[0])
        cluster[0].client().set("a", "1")
        cluster.kill(3)
        cluster.kill(4)
        paste(f"resp-kv cluster replication a:3 --at {first}")
        for node in cluster.nodes[3:]:
            advice = says(f"{at(node)} is down", "status", "--at", first)
            assert "--force" not in advice
            paste(advice)
        settle(cluster[0], 3)
        assert topology(cluster[0])["copies"] == 3 and cluster[1].client().get("a") == b"1"


@pytest.mark.long
def test_advice_about_unlike_settings_and_moves_that_wait(tmp_path):
    with Cluster(tmp_path, *QUICK, nodes=4) as cluster:
        first = at(cluster[0])
        cluster[1].client().config_set("siblings-max", 7)
        assert "4 of 4" in paste(says("siblings-max differs", "doctor", "--at", first))
        cluster.kill(3)
        paste(f"resp-kv cluster weight {at(cluster[3])} 9 --at {first}")
        paste(says("partitions wait for it", "cluster", "status", "--at", first))
        settle(cluster[0], 3)
        paste(re.findall("partitions have to move.*", cluster[0].log)[0])


@pytest.mark.long
@pytest.mark.parametrize(("count", "members"), [(0, 4), (2, 3), (3, 3)])
def test_the_hooks_of_a_stateful_set_of_four_end(tmp_path, monkeypatch, count, members):
    def stop(number):
        own.name = f"kv-{number}"
        pod.stop(cluster[number].data, at(cluster[number]), "", pod.WAIT_S)
        cluster[number].stop()             # as the kubelet does after the hook

    own = threading.local()
    monkeypatch.setattr(pod.socket, "gethostname", lambda: own.name)
    monkeypatch.setattr(pod, "wanted", lambda _: count)
    with Cluster(tmp_path, *QUICK, nodes=4) as cluster, ThreadPoolExecutor(4) as hooks:
        cluster[0].client().set("a", "1")
        list(hooks.map(stop, range(count, 4), timeout=120))
        kept = [node for node in cluster.nodes if not departure.has_left(node.data)]
        for node in set(kept) - set(cluster.running()):
            node.start(wait=False)
        for node in kept:
            node.wait_until_up()
        cluster.wait_for("ok")
        assert len(kept) == members and cluster[0].client().get("a") == b"1"


@needs_openssl
def test_a_url_with_tls_and_a_client_certificate(make_node, tmp_path, monkeypatch):
    def as_in_python_3_13(*words, usual=ssl.create_default_context, **options):
        context = usual(*words, **options)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", as_in_python_3_13)
    port, folder = free_port(), make_certificates(tmp_path)
    make_node(f"--tls-port={port}", *tls_options(folder))
    url, file = f"rediss://127.0.0.1:{port}?ssl_ca_certs={folder}/ca.crt", tmp_path / "dump.rdb"
    code, said = run("export", file, "--from", url)
    assert code == 1 and "ssl_certfile=FILE&ssl_keyfile=FILE" in said
    whole = f"{url}&ssl_certfile={folder}/client.crt&ssl_keyfile={folder}/client.key"
    assert run("export", file, "--from", whole)[0] == 0
    for name, value in {"CACERT": "ca.crt", "CERT": "client.crt", "KEY": "client.key"}.items():
        monkeypatch.setenv(f"RESP_KV_{name}", str(folder / value))
    assert run("import", file, "--to", f"rediss://127.0.0.1:{port}")[0] == 0
    assert run("status", "--at", f"127.0.0.1:{port}")[0] in (0, 2)


@pytest.mark.long
@pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
def test_a_node_on_another_machine_announces_an_address_that_leads_to_it(tmp_path):
    with Network(2) as network, Cluster(tmp_path, *QUICK, nodes=1, network=network) as cluster:
        node = cluster.newcomer("new")
        bind = node.options.index("--bind")
        node.options = node.options[:bind] + node.options[bind + 2:]
        with pytest.raises(RuntimeError, match=r"would announce 127\.0\.0\.1.*set bind"):
            node.start()
        node.options += ("--bind", "*")
        with node:
            says(at(node), "cluster", "status", "--at", at(cluster[0]))


@pytest.mark.long
def test_two_data_centres_work_alone_after_the_advice_of_the_doctor(tmp_path):
    def advice():
        shown = forking.run("doctor", "--at", f"127.0.0.1:{cluster[0].port}", "--json")
        return [line for line in json.loads(shown.stdout)["findings"] if "names no data centres" in line]

    with Cluster(tmp_path, "--cluster-partitions", "8", nodes=4, dcs="aabb") as cluster:
        [finding] = advice()
        assert forking.run(*finding.rpartition(": resp-kv ")[2].split()).returncode == 0
        for node in cluster.nodes[:2]:
            watched = forking.run("cluster", "status", "--watch", "--at", f"127.0.0.1:{node.port}")
            assert watched.returncode == 0
        assert advice() == []
        cluster.kill(2)
        cluster.kill(3)
        cluster.wait_for_loss(2, 3)
        client = cluster[0].client(single_connection_client=True)
        for number in range(30):                   # the connection still reads at QUORUM
            client.execute_command("KV.SET", f"key:{number}", number, "LEVEL", "LOCAL_QUORUM")
        client.execute_command("KV.CONSISTENCY", "READ", "LOCAL_QUORUM", "WRITE", "LOCAL_QUORUM")
        assert [client.incr(f"key:{number}") for number in range(30)] == list(range(1, 31))
