"""A member is suspect when its file system was mounted again, and not when only its mounts are new."""

import fcntl
import os
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from resp_kv.shell.storage.own_files import SUPERBLOCK_FILE
from resp_kv.shell.superblock import superblock_id
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, accepted
from tests.e2e.server import eventually
from tests.e2e.small_disk import small_disk
from tests.e2e.test_power_cuts import EVERYSEC, KEYS, SUSPECT, has_caught_up, take_locks

SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)
PRINT_ID = "import sys; from resp_kv.shell.superblock import *; print(superblock_id(sys.argv[1]))"


def in_container(script, folder, *namespaces):
    """Return the words that run a command in a new mount namespace, after a script that gets the folder."""
    return "unshare", "--mount", *namespaces, "sh", "-c", f'{script} && exec "$@"', str(folder)


def shut_down(folder):
    """As the kernel does when a volume is lost. The call ends the file system that the folder is on."""
    assert os.path.ismount(folder)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.ioctl(descriptor, SHUTDOWN, WITHOUT_FLUSH)
    finally:
        os.close(descriptor)


def mount_again(folder):
    """Removing the mount point also ends the copies of the mount in the namespaces of other tests."""
    image = folder.with_suffix(".image")
    subprocess.run(["umount", folder], check=True)
    folder.rmdir()
    eventually(lambda: not subprocess.run(["losetup", "-j", image], capture_output=True, check=True).stdout)
    folder.mkdir()
    subprocess.run(["mount", "-o", "loop", image, folder], check=True)


@pytest.mark.parametrize("kind", ["ext4", "xfs", "btrfs"])
def test_the_evidence_lives_as_long_as_the_superblock(tmp_path, kind):
    with small_disk(tmp_path / "disk", 100, kind) as folder:
        seen = [superblock_id(folder)]
        inside = in_container('mount --bind "$0" "$0" && mount -t sysfs sysfs /sys', folder, "--net")
        printed = subprocess.check_output([*inside, sys.executable, "-c", PRINT_ID, folder], text=True)
        assert printed.strip() == repr(seen[0])
        subprocess.run(["mount", "-o", "remount,noatime", folder], check=True)
        assert superblock_id(folder) == seen[0]
        for _ in range(3):
            mount_again(folder)
            seen.append(superblock_id(folder))
    assert None not in seen and len(set(seen)) == len(seen)


def test_other_file_systems_give_no_evidence():
    assert superblock_id("/proc") is None


@pytest.mark.parametrize("kind", ["ext4", pytest.param("xfs", marks=pytest.mark.long)])
def test_only_a_new_superblock_after_an_unclean_stop_is_suspect(tmp_path, kind):
    cluster = Cluster(tmp_path, *EVERYSEC)
    node = cluster[0]
    node.data = tmp_path / "disk" / "data"
    with small_disk(tmp_path / "disk", 600, kind) as folder, cluster:
        for script, has_evidence in ('mount --bind "$0" "$0"', True), ("mount -t tmpfs none /sys/fs", False):
            node.kill()
            node.inside = in_container(script, folder)
            cluster.start(0)
            assert (node.data / SUPERBLOCK_FILE).exists() == has_evidence
        node.kill()
        node.inside = ()
        cluster.start(0)
        assert node.stop() == 0
        mount_again(folder)
        cluster.start(0)
        assert SUSPECT not in node.log

        whole = cluster.whole_database_of(0)
        assert cluster[1].stop() == 0
        cluster.wait_for_loss(1)
        assert take_locks(node, whole) == len(KEYS)
        shut_down(folder)
        node.kill()
        mount_again(folder)
        cluster.mend()
        assert f"mounted again after an unclean stop, so this node {SUSPECT}" in node.log
        assert take_locks(node, whole) == 0

        eventually(lambda: has_caught_up(node))
        eventually(lambda: (node.data / SUPERBLOCK_FILE).read_bytes() == superblock_id(folder))
        node.kill()
        cluster.start(0)
        assert node.log.count(SUSPECT) == 1


@pytest.mark.parametrize("count", [1, 3])
def test_by_default_no_acknowledged_write_is_lost_when_all_lose_their_disk_at_once(tmp_path, count):
    """The file system ends under load, and keeps only what was synced."""
    cluster = Cluster(tmp_path, *FEW_PARTITIONS, nodes=count)
    for number, node in enumerate(cluster.nodes):
        node.data = tmp_path / "disk" / f"data{number}"
    with small_disk(tmp_path / "disk", 1000, "ext4") as folder, cluster:
        acknowledged = [[] for _ in range(2 * count)]
        with ThreadPoolExecutor(len(acknowledged)) as pool:
            for number, keys in enumerate(acknowledged):
                pool.submit(write_until_refused, cluster[number % count], number, keys)
            try:
                eventually(lambda: all(len(keys) > 100 for keys in acknowledged))
                shut_down(folder)
            finally:
                for node in cluster.nodes:
                    node.kill()
        mount_again(folder)
        survivors = cluster.nodes[-2:]
        for node in survivors:
            node.start(wait=False)
        for node in survivors:
            node.wait_until_up()
        keys = [key for some in acknowledged for key in some]
        client = survivors[0].client()
        eventually(lambda: accepted(lambda: client.mget(keys)))
        assert client.mget(keys) == [b"1"] * len(keys)
        assert not any(SUSPECT in node.log for node in survivors)


def write_until_refused(node, number, acknowledged):
    """Even writers send plain commands, and odd ones logged ones."""
    client = node.client()
    while True:
        key = f"{number}:{len(acknowledged)}"
        client.execute_command("INCRBY" if number % 2 else "SET", key, 1)
        acknowledged.append(key)
