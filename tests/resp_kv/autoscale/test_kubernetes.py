"""The provisioner against what an API server of Kubernetes 1.31 answers, over HTTP."""

import http.server
import json
import socket
import threading

import pytest

kubernetes = pytest.importorskip("kubernetes")

from resp_kv.autoscale import kubernetes as provisioner  # noqa: E402
from resp_kv.autoscale.kubernetes import StatefulSets  # noqa: E402
from resp_kv.autoscale.scaler import CannotChange  # noqa: E402
from resp_kv.cli import pod  # noqa: E402

PATH = "/apis/apps/v1/namespaces/store/statefulsets/kv-a/scale"
PATCHES = ("application/merge-patch+json", "application/strategic-merge-patch+json")     # of a part of it


class Api(http.server.BaseHTTPRequestHandler):
    """Keeps one `scale`, and refuses a patch of another version of it, as the real one does."""

    def do_GET(self):
        self.answer(self.path)

    def do_PATCH(self):
        patch = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        kept = self.server.scale
        if patch["metadata"]["resourceVersion"] != kept["metadata"]["resourceVersion"]:
            self.reply(409, {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "Conflict",
                             "message": "the object has been modified", "code": 409})
            return
        kept["spec"]["replicas"] = patch["spec"]["replicas"]
        kept["metadata"]["resourceVersion"] = str(int(kept["metadata"]["resourceVersion"]) + 1)
        self.server.patches.append((self.path, self.headers["Content-Type"], patch))
        self.answer(self.path)

    def answer(self, path):
        if self.server.refusal:
            self.reply(self.server.refusal, {"kind": "Status", "apiVersion": "v1", "status": "Failure"})
        elif path != PATH:
            self.reply(404, {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound",
                             "code": 404})
        else:
            self.reply(200, self.server.scale)

    def reply(self, status, value):
        text = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


@pytest.fixture
def server():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        server.refusal = 0
        server.patches, server.scale = [], {
            "kind": "Scale", "apiVersion": "autoscaling/v1",
            "metadata": {"name": "kv-a", "namespace": "store", "uid": "0b0b8f2e-5d0c-4d59-9d3a-3b5c9f2f7a11",
                         "resourceVersion": "4711", "creationTimestamp": "2026-12-17T10:00:00Z"},
            "spec": {"replicas": 3}, "status": {"replicas": 3, "selector": "app=resp-kv"}}
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.shutdown()


def sets(server, name="store/kv-a"):
    settings = kubernetes.client.Configuration(host=f"http://127.0.0.1:{server.server_address[1]}")
    settings.retries = False
    return StatefulSets({"a": name}, kubernetes.client.AppsV1Api(kubernetes.client.ApiClient(settings)))


@pytest.mark.slow
def test_the_scale_of_the_data_centre_is_changed(server):
    nodes = sets(server)
    assert nodes.asked_for() == {"a": 3}
    nodes.change("a", 3, 4)
    (path, kind, patch), = server.patches
    assert path == PATH and kind in PATCHES
    assert patch == {"metadata": {"resourceVersion": "4711"}, "spec": {"replicas": 4}}
    assert nodes.asked_for() == {"a": 4}


@pytest.mark.slow
def test_of_two_that_act_on_the_same_sight_one_is_refused(server):
    one, other = sets(server), sets(server)
    one.asked_for(), other.asked_for()
    one.change("a", 3, 4)
    with pytest.raises(CannotChange, match="store/kv-a: somebody else has changed it"):
        other.change("a", 3, 4)
    assert server.scale["spec"]["replicas"] == 4


def test_what_is_wrong_is_told_in_a_sentence(server):
    with pytest.raises(CannotChange, match="store/none: the API answers 404"):
        sets(server, "store/none").asked_for()
    with pytest.raises(CannotChange, match="names no StatefulSet for b"):
        sets(server).change("b", 3, 4)
    nodes = sets(server)
    server.shutdown()
    server.server_close()
    with pytest.raises(CannotChange, match="does not answer"):
        nodes.asked_for()


@pytest.mark.parametrize(("refusal", "is_shut_down"), [
    (0, False), (404, True), (401, True), (403, False), (503, False)])
def test_a_pod_knows_when_its_set_or_its_account_is_deleted(server, tmp_path, monkeypatch, refusal,
                                                            is_shut_down):
    server.refusal = refusal
    (tmp_path / "namespace").write_text("store\n")
    monkeypatch.setattr(pod, "NAMESPACE", tmp_path / "namespace")
    monkeypatch.setattr(provisioner, "api_client", lambda: sets(server).api.api_client)
    assert pod.is_shut_down("kv-a") == is_shut_down


@pytest.mark.timeout(30)
def test_an_api_that_never_answers_is_given_up(monkeypatch):
    """Older clients ignore a time-out that is a float, so the shorter one here keeps the type of ours."""
    monkeypatch.setattr(provisioner, "ASK_S", type(provisioner.ASK_S)(1))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        settings = kubernetes.client.Configuration(host=f"http://127.0.0.1:{silent.getsockname()[1]}")
        settings.retries = 0
        api = kubernetes.client.AppsV1Api(kubernetes.client.ApiClient(settings))
        with pytest.raises(CannotChange, match="does not answer"):
            StatefulSets({"a": "store/kv-a"}, api).asked_for()
