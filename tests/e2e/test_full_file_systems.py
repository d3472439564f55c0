"""Whatever a file system lacks, and whoever runs the node: all keys can be deleted, and writes resume.

What statvfs shows differs from what can be allocated: for root on ext4, under a quota, and without inodes.
ext3 has no fallocate, like NFS 3.
"""

import contextlib
import errno
import itertools
import os
import shutil

import pytest

from tests.e2e.cluster import accepted
from tests.e2e.server import Node, eventually
from tests.e2e.small_disk import small_disk
from tests.e2e.test_full_disk import assert_writes_resume, is_full

DISK_MB = 100
KEYS, VALUE_BYTES, KEYS_AT_ONCE = 100_000, 100, 500
NOBODY = 65534
# The interpreter and the sources may lie where only root can read them.
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
             "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")


@contextlib.contextmanager
def as_user(user):
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)


def take_blocks(folder):
    """Allocate all that the file system gives to the folder's owner."""
    (folder / "ballast").touch()           # without fallocate, glibc refuses a file that is open to append
    with open(folder / "ballast", "r+b", buffering=0) as file, as_user(folder.stat().st_uid):
        for size in (1 << 24, 1 << 20, 1 << 16, 1 << 12):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)


def take_quota(folder):
    """Few kernels have quotas for images, so the node is told of more space than there is."""
    take_blocks(folder)


def take_inodes(folder):
    (folder / "ballast").mkdir(exist_ok=True)
    with pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
        for number in itertools.count():
            (folder / "ballast" / str(number)).touch()


@contextlib.contextmanager
def node_on(tmp_path, kind, user, lack):
    format_options = ("-N", "200") if lack is take_inodes else ()
    with small_disk(tmp_path / "disk", DISK_MB, kind, format_options=format_options) as folder:
        os.chown(folder, user, user)
        node = Node(folder, inside=AS_NOBODY if user else ())
        node.log_file = tmp_path / "log"
        if lack is take_quota:
            node.module = "tests.e2e.quota_server"
        with node:
            yield node
            assert "Traceback" not in node.log, node.log


def groups_of_keys():
    return [[f"key:{number}" for number in range(first, first + KEYS_AT_ONCE)]
            for first in range(0, KEYS, KEYS_AT_ONCE)]


def store_keys(client):
    for keys in groups_of_keys():
        client.mset({key: os.urandom(VALUE_BYTES) for key in keys})


def make_full(node, lack):
    """Only a write, or a new file, shows a node that a quota or the inodes are used up."""
    client = node.client()
    lack(node.folder)
    if lack is take_inodes:
        client.save()
    while not is_full(node):
        lack(node.folder)
        for _ in range(20):
            accepted(lambda: client.set("filler", os.urandom(9000)))


@pytest.mark.parametrize("kind, user, lack", [
    ("ext4", 0, take_blocks), ("ext4", 0, take_inodes), ("tmpfs", 0, take_quota), ("ext3", 0, take_blocks),
    pytest.param("xfs", 0, take_blocks, marks=pytest.mark.long),
    pytest.param("ext4", NOBODY, take_blocks, marks=pytest.mark.long),
    pytest.param("xfs", NOBODY, take_blocks, marks=pytest.mark.long)])
def test_all_keys_can_be_deleted_after_other_files_have_filled_the_disk(tmp_path, kind, user, lack):
    with node_on(tmp_path, kind, user, lack) as node:
        client = node.client()
        store_keys(client)
        make_full(node, lack)
        for number, keys in enumerate(groups_of_keys()):
            assert client.delete(*keys) == len(keys)
            if number % 10 == 0:
                lack(node.folder)
        assert client.flushall() and client.dbsize() == 0
        eventually(lambda: client.info("engine")["table_bytes"] < 1 << 20, 25)
        ballast = node.folder / "ballast"
        (shutil.rmtree if ballast.is_dir() else os.unlink)(ballast)
        assert_writes_resume([node])


@pytest.mark.long
def test_root_uses_the_blocks_that_ext4_keeps_for_it(tmp_path):
    disk = small_disk(tmp_path / "disk", 1, "ext4", format_options=("-m", "30"))
    with disk as folder, Node(folder) as node:
        assert os.statvfs(folder).f_bavail == 0
        store_keys(node.client())
        assert not is_full(node)
