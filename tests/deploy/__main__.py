"""deploy/kubernetes on a Kubernetes that this machine plays (kubernetes.py), with what pods go through.

    docker build -f deploy/docker/Dockerfile -t resp-kv .
    docker save resp-kv registry.k8s.io/pause:3.10 > images.tar
    python -m tests.deploy images.tar

It takes some minutes, needs root and the programs that kubernetes.py names, and ends with an error when a key
is lost, a pod does not come back or one that leaves stays.
"""

import json
import secrets
import sys
import tempfile
import time

import redis

from tests.deploy.kubernetes import ROOT, Kubernetes, missing

MANIFEST = ROOT / "deploy" / "kubernetes" / "cluster.yaml"
KEYS = 2000
PODS_MAX = 4                   # each needs a machine
READY_S = 600
PASSWORD = secrets.token_hex(16)


def main(*images):
    reason = missing() if images else __doc__
    if reason:
        sys.exit(reason)
    with tempfile.TemporaryDirectory() as folder, Kubernetes(folder, images, PODS_MAX) as kubernetes:
        kubernetes.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
        kubernetes.kubectl("create", "secret", "generic", "resp-kv", f"--from-literal=password={PASSWORD}",
                           f"--from-literal=cluster-secret={secrets.token_hex(32)}")
        kubernetes.apply(MANIFEST.read_text())
        settle(kubernetes, "a cluster of three", 3)
        with client(kubernetes, "kv-0") as kv:
            for number in range(KEYS):
                kv.set(f"key:{number}", number)
        kubernetes.kubectl("delete", "pod", "kv-0", "kv-1", "kv-2", "--now")      # else they would take turns
        check(kubernetes, "all pods deleted at once: new ones with other addresses", 3)
        for pods in (PODS_MAX, 3, PODS_MAX):
            kubernetes.kubectl("scale", "statefulset", "kv", f"--replicas={pods}")
            check(kubernetes, f"scaled to {pods}", pods)
        kubernetes.kubectl("rollout", "restart", "statefulset", "kv")
        kubernetes.kubectl("rollout", "status", "statefulset", "kv", f"--timeout={READY_S}s")
        check(kubernetes, "each pod restarted", PODS_MAX)


def check(kubernetes, title, pods):
    """It settles, and each node finds every key."""
    settle(kubernetes, title, pods)
    for number in range(pods):
        with client(kubernetes, f"kv-{number}") as kv:
            if kv.mget([f"key:{key}" for key in range(KEYS)]) != [b"%d" % key for key in range(KEYS)]:
                sys.exit(f"{title}: kv-{number} does not find every key")


def settle(kubernetes, title, pods):
    """Until so many pods are ready, and all is well with so many nodes."""
    began = time.monotonic()
    while not is_well(kubernetes, pods):
        if time.monotonic() > began + READY_S:
            sys.exit(f"{title}: no end\n{kubernetes.kubectl('describe', 'pods')}")
        time.sleep(1)
    print(f"{title}: well after {time.monotonic() - began:.0f} s", flush=True)


def is_well(kubernetes, pods):
    there = kubernetes.get("pods", "-l", "app=resp-kv")["items"]
    ready = [condition["status"] for pod in there for condition in pod["status"].get("conditions", ())
             if condition["type"] == "Ready"]
    if ready != ["True"] * pods:
        return False
    try:
        status = kubernetes.kubectl("exec", "kv-0", "-c", "node", "--", "resp-kv", "status", "--json")
    except RuntimeError:                               # it says what is not well
        return False
    return len(json.loads(status)["nodes"]) == pods


def client(kubernetes, pod):
    address = kubernetes.get("pod", pod)["status"]["podIP"]
    return redis.Redis(address, password=PASSWORD, socket_timeout=30)


if __name__ == "__main__":
    main(*sys.argv[1:])
