"""A Kubernetes on this machine: a control plane, and kubelets on machines that are none.

    clients, kubectl              10.B.C.254    routes to every pod
    place 0: etcd, API server, controllers, scheduler, names.py
    place 1, 2, ...: containerd, kubelet, kube-proxy          pods 10.244.PLACE.0/24

Each place has network, mounts and processes of its own (machine.sh), so killing its first process is what a
power cut is to a machine. Everything that Kubernetes does is done by its own programs, but for three things:
names.py answers for CoreDNS, volumes are folders that exist from the start, and images are put on each
machine instead of being pulled.

Needs root, and in PATH: etcd, kubeadm, kubectl, kubelet, kube-apiserver, kube-controller-manager, kube-proxy,
kube-scheduler, containerd, runc, nft, and the plug-ins of containernetworking-plugins.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from tests.e2e.network import Network, ip, why_not

ROOT = Path(__file__).parents[2]
HERE = Path(__file__).parent
PODS = "10.244"
SERVICES = "10.96.0.0/16"
PROGRAMS = ("etcd kubeadm kubectl kubelet kube-apiserver kube-controller-manager kube-proxy kube-scheduler "
            "containerd runc nft").split()
PLUGINS = ("/opt/cni/bin", "/usr/lib/cni")
CGROUPS = Path("/sys/fs/cgroup")
BOOT_S = 600                                   # most of it for the images
VOLUMES = 4                                    # on each machine
CLASS = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: folders
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
"""
VOLUME = """
apiVersion: v1
kind: PersistentVolume
metadata: {{name: folder-{place}-{number}}}
spec:
  storageClassName: folders
  capacity: {{storage: 100Gi}}
  accessModes: [ReadWriteOnce]
  local: {{path: "{path}"}}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{{key: kubernetes.io/hostname, operator: In, values: [machine-{place}]}}]
"""


class Kubernetes:
    """In a `with` block. `images`: files of `ctr images import`."""

    def __init__(self, folder, images, machines=3):
        self.folder, self.images = Path(folder), images
        self.network = Network(machines + 1)
        self.places = range(1, machines + 1)
        self.processes = {}
        self.api = self.network.address(0)
        self.pki = self.folder / "pki"
        self.config = self.folder / "0" / "super-admin.conf"

    def __enter__(self):
        self.network.__enter__()
        try:
            self.connect()
            self.certify()
            self.start(0, sys.executable, "-m", "tests.deploy.control", self.folder, self.api, SERVICES)
            self.wait("get", "namespace", "default")
            self.kubectl("create", "clusterrolebinding", "kubeadm:cluster-admins",
                         "--clusterrole=cluster-admin", "--group=kubeadm:cluster-admins")
            for place in self.places:
                self.boot(place)
            self.apply(*volumes(self.folder, self.places))
            machines = [f"node/machine-{place}" for place in self.places]
            self.wait("wait", "--for=condition=Ready", "--timeout=60s", *machines, seconds=BOOT_S)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for place in list(self.processes):
            self.cut_power(place)
        self.network.__exit__()
        for group in CGROUPS.glob(f"**/{self.group(0)[1:-2]}*"):
            for inner in sorted(group.glob("**/"), reverse=True):
                inner.rmdir()

    # -- machines -----------------------------------------------------------------------------

    def connect(self):
        """Every place, and who is outside, finds every pod."""
        for there in (*self.places, 0, None):
            at = () if there is None else ("-n", self.network.namespace(there))
            for place in self.places:
                if place != there:
                    ip(*at, "route", "add", f"{PODS}.{place}.0/24", "via", self.network.address(place))
            if there is not None:
                ip(*at, "route", "add", "default", "via", self.network.address(-1))

    def certify(self):
        """Keys and certificates, and who everybody is to the API."""
        config = self.folder / "kubeadm.yaml"
        parts = {
            "InitConfiguration": {"localAPIEndpoint": {"advertiseAddress": self.api}},
            "ClusterConfiguration": {
                "certificatesDir": str(self.pki), "networking": {"serviceSubnet": SERVICES},
                "kubernetesVersion": run("kubeadm", "version", "-o", "short").strip()}}
        for place in (0, *self.places):
            parts["InitConfiguration"]["nodeRegistration"] = {"name": f"machine-{place}"}
            config.write_text("\n---\n".join([
                json.dumps({"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": kind, **part})
                for kind, part in parts.items()]))
            if place == 0:
                run("kubeadm", "init", "phase", "certs", "all", "--config", config)
            for one in ("kubelet",) if place else ("super-admin", "controller-manager", "scheduler"):
                run("kubeadm", "init", "phase", "kubeconfig", one, "--config", config,
                    "--kubeconfig-dir", self.folder / str(place))

    def boot(self, place):
        self.start(place, sys.executable, "-m", "tests.deploy.kubelet", self.folder, place, self.group(place),
                   self.network.address(0), *self.images)

    def start(self, place, *command):
        """The machine of a place, whose first program this is."""
        folder = self.folder / str(place)
        folder.mkdir(exist_ok=True)
        with open(folder / "log", "ab") as output:
            self.processes[place] = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.network.namespace(place)}",
                 "unshare", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child",
                 HERE / "machine.sh", folder, *[str(word) for word in command]],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=ROOT,
                env=os.environ | {"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"})

    def cut_power(self, place):
        process = self.processes.pop(place)
        process.kill()
        process.wait()

    def group(self, place):
        return f"/{self.network.bridge}-{place}"

    # -- what a user does ---------------------------------------------------------------------

    def kubectl(self, *words, **options):
        return run("kubectl", "--kubeconfig", self.config, *words, **options)

    def apply(self, *manifests):
        """Texts of manifests."""
        return self.kubectl("apply", "-f", "-", input="\n---\n".join(manifests))

    def wait(self, *words, seconds=90):
        end = time.monotonic() + seconds
        while True:
            try:
                return self.kubectl(*words)
            except RuntimeError:
                if time.monotonic() > end:
                    raise
                time.sleep(0.5)

    def get(self, *words):
        return json.loads(self.kubectl("get", "-o", "json", *words))


def volumes(folder, places):
    """A default class, and empty folders of it on each machine."""
    yield CLASS
    for place in places:
        for number in range(VOLUMES):
            path = folder / str(place) / "volumes" / str(number)
            path.mkdir(parents=True, exist_ok=True)
            yield VOLUME.format(place=place, number=number, path=path)


def run(*words, **options):
    """What it prints; RuntimeError with what it says when it fails."""
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, **options)
    if done.returncode:
        raise RuntimeError(f"{' '.join(map(str, words))}: {done.stdout}{done.stderr}")
    return done.stdout


def missing():
    """Why there can be no Kubernetes here, or None."""
    path = f"{os.environ['PATH']}:/usr/sbin"
    programs = [name for name in PROGRAMS if shutil.which(name, path=path) is None]
    if programs:
        return f"not installed: {', '.join(programs)}"
    if not any(Path(folder, "bridge").exists() for folder in PLUGINS):
        return "containernetworking-plugins is not installed"
    return why_not()
