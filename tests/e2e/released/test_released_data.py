"""Data folders and backups that released versions have written open whole (make_fixtures.py)."""

import json
import tarfile

import pytest

from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.keys import HINTS_FIRST
from engine import Engine
from resp_kv.cli.backups.target import Target
from resp_kv.shell.cluster.unsynced import boot_id
from resp_kv.shell.storage.own_files import SUPERBLOCK_FILE, UNSYNCED_FILE
from resp_kv.shell.superblock import superblock_id
from tests.e2e.cluster import FEW_PARTITIONS, SMALL
from tests.e2e.damage.rig import await_refill
from tests.e2e.released.contents import differences, live_keys
from tests.e2e.released.patches import DOCUMENTS, PATCHED_KEYS, format_of, has_patch_of
from tests.e2e.released.release import (
    RECORDED,
    RELEASES,
    STANDALONE,
    Program,
    ReleaseCluster,
    ReleaseNode,
    ask,
    maps,
)
from tests.e2e.released.users import ACL_FILE, SHARING
from tests.e2e.server import eventually
from tests.e2e.test_marker_copies import records_in
from tests.e2e.two_servers import free_port

TODAY = Program()
WITH_BACKUPS = RELEASES[1:]
WITH_ARCHIVED_LOGS = RELEASES[3:]
WITH_PATCHES = RELEASES[5:]
WITH_CLUSTER_STATE = RELEASES[6:]          # test_released_cluster_state.py
WITH_CACHES = RELEASES[7:]                 # test_released_caches.py and test_released_mishaps.py
CLUSTERS = [*((release, "three-nodes") for release in RELEASES),
            *((release, "three-standalone") for release in RELEASES[2:])]
PATCHED = [(release, name) for release in WITH_PATCHES
           for name in ("one-node", "three-nodes", "three-standalone")]
LOG_SLOTS = b"\x40\x06"      # what the stored keys of commit log entries begin with
OPTIONS = (*SMALL, "--hint-window", str(2**31 - 1))        # the hints of a fixture are years old


def unpack(release, name, folder):
    """Return the fixture's expected replies. Its killed nodes count as killed since this machine's boot,
    and since the folder's file system was mounted."""
    with tarfile.open(RECORDED / release / f"{name}.tar.xz") as tar:
        tar.extraction_filter = getattr(tarfile, "data_filter", None)        # from Python 3.11.4 on
        tar.extractall(folder)
    note_boot(folder, boot_id())
    for path in folder.glob(f"node*/data/{SUPERBLOCK_FILE}"):
        path.write_bytes(superblock_id(str(path.parent)) or b"")
    return json.loads((folder / "expected.json").read_text())


def note_boot(folder, boot):
    for path in folder.glob(f"node*/data/{UNSYNCED_FILE}"):
        path.write_bytes(boot)


def stopped_cluster(folder, name):
    """Return the three nodes in a folder, with free ports in place of those that they once had."""
    mode = STANDALONE if name == "three-standalone" else ()
    sharing = SHARING if (folder / "node0/data" / ACL_FILE).exists() else ()
    cluster = ReleaseCluster(TODAY, folder, *OPTIONS, *mode, *sharing, start=False)
    use_ports(cluster)
    return cluster


def use_ports(cluster):
    ports = {json.loads((node.data / "node.json").read_text())["node_id"]: node.port
             for node in cluster.nodes}
    for node in cluster.nodes:
        document = json.loads((node.data / "cluster.json").read_text())
        for member in document["members"]:
            member |= {"port": ports[member["node_id"]], "bus_port": ports[member["node_id"]] + 10_000}
        (node.data / "cluster.json").write_text(json.dumps(document))


def absent(cluster, *numbers):
    """Return the options with which a node raises its folder without these members."""
    return "--cluster-absent-members", " ".join(f"127.0.0.1:{cluster[number].port}" for number in numbers)


def sample(cases, *kept):
    """Return the cases of a test. Only the `kept` ones run in CI, and all of them before a release."""
    cases = [case if isinstance(case, tuple) else (case,) for case in cases]
    names = ["-".join(case) for case in cases]
    assert set(kept) <= set(names)
    return [pytest.param(*case, marks=() if name in kept else pytest.mark.long)
            for case, name in zip(cases, names)]


def assert_whole(node, recorded):
    link = node.link()
    assert differences(link, recorded) == []
    for database, keys in live_keys(recorded).items():
        ask(link, "SELECT", database)
        assert sorted(ask(link, "KEYS", "*")) == keys


def wait_for_unfinished(node, expected):
    """Wait until a new leader has finished the entries that the fixture's commit logs hold."""
    link = node.link()
    eventually(lambda: not differences(link, expected.get("unfinished", [])))


def assert_takes_writes(node):
    """Writes build on the old values, also in a database other than 0."""
    link = node.link()
    for database in (0, 1):
        ask(link, "SELECT", database)
        assert ask(link, "INCR", "counter") == 102
        context, values = ask(link, "KV.GET", "siblings")
        ask(link, "KV.SET", "siblings", "+".join(values), "CONTEXT", context)
        assert ask(link, "KV.GET", "siblings")[1] == ["right+left"]


def hints_of(cluster, field):
    return sum(row[field] for node in cluster.nodes[:2] for row in maps(node.link(), "KV.HINTS"))


def stored_hints(release, name, folder):
    """Return how many hints a fixture has, counted in a copy of it."""
    unpack(release, name, folder)
    return sum(len(records_in(data, HINTS_FIRST, HINTS_FIRST + 1)) for data in folder.glob("node*/data"))


@pytest.mark.parametrize("release", RELEASES)
def test_a_single_node_opens_whole(release, tmp_path):
    expected = unpack(release, "one-node", tmp_path)
    TODAY.tool("check", tmp_path / "node0/data")
    with ReleaseNode(TODAY, tmp_path / "node0", *OPTIONS) as node:
        assert_whole(node, expected["end"])
        node.restart()
        assert_whole(node, expected["end"])
        assert_takes_writes(node)


@pytest.mark.parametrize("release", sample(RELEASES, "c2faaff0"))
def test_a_single_node_becomes_a_cluster(release, tmp_path):
    """The files of a single node know no partitions, so one release is enough for the default number."""
    partitions = () if release == RELEASES[-1] else FEW_PARTITIONS
    expected = unpack(release, "one-node", tmp_path)
    with ReleaseCluster(TODAY, tmp_path, *OPTIONS, *partitions) as cluster:
        assert_whole(cluster[1], expected["end"])
        assert_takes_writes(cluster[2])


@pytest.mark.parametrize("release", sample(RELEASES, "aec4b5b"))
def test_a_single_node_becomes_a_standalone_cluster(release, tmp_path):
    expected = unpack(release, "one-node", tmp_path)
    with ReleaseCluster(TODAY, tmp_path, *OPTIONS, *STANDALONE) as cluster:
        assert {row["whole"] for row in maps(cluster[1].link(), "KV.LEADERS")} == {"yes"}
        assert_whole(cluster[1], expected["end"])
        assert_takes_writes(cluster[2])


@pytest.mark.long
def test_a_killed_cluster_opens_whole_after_a_reboot(tmp_path):
    expected = unpack(RELEASES[-1], "three-nodes", tmp_path)
    note_boot(tmp_path, b"another boot")
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        cluster.mend()
        assert "the machine went down" in cluster[0].log
        for node in cluster.nodes:
            await_refill(node)
        wait_for_unfinished(cluster[0], expected)
        assert_whole(cluster[0], expected["end"])
        assert_takes_writes(cluster[1])


@pytest.mark.parametrize(("release", "name"), sample(
    CLUSTERS, "aec4b5b-three-nodes", "ae7cf418-three-nodes", "b671f77f-three-standalone",
    "c2faaff0-three-nodes"))
def test_a_cluster_opens_whole_and_delivers_its_hints(release, name, tmp_path):
    expected = unpack(release, name, tmp_path)
    with stopped_cluster(tmp_path, name) as cluster:
        cluster[0].start(*absent(cluster, 1, 2))
        cluster.kill(0)                    # what its first start has written must open, too
        cluster[0].start(wait=False)
        cluster.start(1)
        wait_for_unfinished(cluster[0], expected)
        eventually(lambda: hints_of(cluster, "count"))
        # A node counts a hint again when a finished entry or a resolver replaces it.
        kept = stored_hints(release, name, tmp_path / "copy")
        assert all(row["purged-below-ms"] > 0 for row in maps(cluster[0].link(), "KV.PARTITIONS"))
        cluster.start(2)
        eventually(lambda: not hints_of(cluster, "count"))
        assert hints_of(cluster, "replayed") >= kept and hints_of(cluster, "dropped") == 0

        cluster.kill(0)
        cluster.kill(1)
        alone = cluster[2].link()          # the node that had missed the last writes
        ask(alone, "KV.CONSISTENCY", "READ", "ONE")
        assert differences(alone, expected["end"]) == []

        cluster.mend()
        assert_whole(cluster[0], expected["end"])
        assert_takes_writes(cluster[1])
        assert "Traceback" not in "".join(node.log for node in cluster.nodes)


@pytest.mark.parametrize("release", sample(RELEASES, "aec4b5b", "db749e9d"))
def test_a_majority_can_change_the_topology_while_a_node_has_not_come_back(release, tmp_path):
    expected = unpack(release, "three-nodes", tmp_path)
    with stopped_cluster(tmp_path, "three-nodes") as cluster:
        cluster[0].start(wait=False)
        cluster.start(1, *absent(cluster, 2))
        wait_for_unfinished(cluster[1], expected)
        assert_whole(cluster[1], expected["end"])
        assert ask(cluster[0].link(), "KV.WEIGHT", f"127.0.0.1:{cluster[0].port}", 2) == "OK"


@pytest.mark.parametrize(("release", "name"), sample(
    [each for each in CLUSTERS if each[0] in RELEASES[2:]], "9b1d401b-three-nodes"))
def test_the_unfinished_transactions_of_a_fixture_are_only_in_one_commit_log(release, name, tmp_path):
    unfinished = unpack(release, name, tmp_path)["unfinished"]
    values = [reply.encode() for command, reply in unfinished if command[0] == "GET" and reply]
    holders = []
    for folder in tmp_path.glob("node*/data"):
        with Engine.open(folder) as engine:
            holders += [(folder, record.key[:2]) for record in engine.scan()
                        if any(value in record.value for value in values)]
    assert [prefix for _, prefix in set(holders)] == [LOG_SLOTS]


@pytest.mark.parametrize(("release", "name"), sample(
    [each for each in CLUSTERS if each[0] in RELEASES[3:]], "ae7cf418-three-standalone"))
def test_a_cluster_has_the_oldest_version_until_an_operator_raises_that(release, name, tmp_path):
    expected = unpack(release, name, tmp_path)
    with stopped_cluster(tmp_path, name) as cluster:
        cluster[0].start(wait=False)       # a majority without their holder may drop the unfinished entries
        cluster.start(1, *absent(cluster, 2))
        wait_for_unfinished(cluster[0], expected)
        cluster.mend()
        clients = cluster.clients()
        assert {each.info("cluster")["cluster_version"] for each in clients} == {OLDEST}
        assert ask(cluster[0].link(), "KV.TOPOLOGY", "UPGRADE") == NEWEST
        eventually(lambda: {each.info("cluster")["cluster_version"] for each in clients} == {NEWEST})
        cluster[1].restart()
        cluster.wait_for("ok")
        assert_whole(cluster[1], expected["end"])
        assert_takes_writes(cluster[2])


def segments_in(backups):
    """Return for each backup in a folder its log files, as {(node, name): path}."""
    return [{(node["node_id"], file.name): backups / "files" / file.place
             for node in backup["nodes"] for file in node["files"] if file.name.endswith(".log")}
            for backup in Target(str(backups)).backups()]


@pytest.mark.parametrize(("release", "name"), sample(PATCHED, "c2faaff0-one-node"))
def test_a_fixture_has_documents_and_its_logs_have_patches(release, name, tmp_path):
    replies = unpack(release, name, tmp_path)["end"]
    assert {command[1] for command, _ in replies if command[0] == "JSON.GET"} == set(DOCUMENTS)
    for key in PATCHED_KEYS:
        assert has_patch_of(key, [max(tmp_path.glob("node0/data/*.log"))]), key
        assert has_patch_of(key, segments_in(tmp_path / "backups")[-1].values()), key


@pytest.mark.parametrize(("release", "name"), sample(PATCHED, "c2faaff0-one-node"))
def test_a_first_patch_has_changed_a_header_between_the_backups_around_the_flush(release, name, tmp_path):
    """Release 0.4.0 therefore took the second log for another history, and refused the time between them."""
    unpack(release, name, tmp_path)
    first, second = segments_in(tmp_path / "flushed/backups")
    changed = [second[each] for each in first if (format_of(first[each]), format_of(second[each])) == (1, 2)]
    assert has_patch_of("patched:text", changed)


def restore(folder, expected, moment, *options):
    """Restore the last "backup", the "point" in time before it, or the point before the "flush" from the
    other pair of backups. Return the replies of that moment."""
    if moment == "flush":
        folder /= "flushed"
        return restore(folder, json.loads((folder / "expected.json").read_text()), "point", *options)
    when = ("--time", expected["point"]["time"]) if moment == "point" else ()
    TODAY.tool("restore", folder / "backups", *options, *when)
    return expected["point"]["replies"] if moment == "point" else expected["backup"]


def moments_of(release):
    recorded = {"backup": WITH_BACKUPS, "point": WITH_ARCHIVED_LOGS, "flush": WITH_PATCHES}
    return [moment for moment, releases in recorded.items() if release in releases]


@pytest.mark.parametrize(("release", "moment"), sample(
    [(release, moment) for release in RELEASES for moment in moments_of(release)],
    "4d75ed3-backup", "db749e9d-backup", "ae7cf418-backup", "b671f77f-point", "c2faaff0-flush",
    "9b1d401b-point", "d6d78603-point"))
def test_the_backup_of_a_single_node_is_restored(release, moment, tmp_path):
    expected = unpack(release, "one-node", tmp_path)
    replies = restore(tmp_path, expected, moment, tmp_path / "restored/data")
    with ReleaseNode(TODAY, tmp_path / "restored", *OPTIONS) as node:
        assert_whole(node, replies)


@pytest.mark.parametrize(("release", "name", "moment"), sample(
    [(release, name, moment) for release, name in CLUSTERS for moment in moments_of(release)],
    "db749e9d-three-standalone-backup", "ae7cf418-three-nodes-point", "c2faaff0-three-nodes-flush",
    "9b1d401b-three-nodes-backup"))
def test_the_backup_of_a_cluster_is_restored(release, name, moment, tmp_path):
    expected = unpack(release, name, tmp_path)
    replies = restore(tmp_path, expected, moment, tmp_path / "restored", "--port", free_port(3))
    layout = json.loads((tmp_path / "restored/cluster.json").read_text())
    assert layout["standalone"] == (name == "three-standalone")
    for number in range(3):
        (tmp_path / f"restored/node{number}").mkdir()
        (tmp_path / f"restored/node-{number + 1}").rename(tmp_path / f"restored/node{number}/data")
    with stopped_cluster(tmp_path / "restored", name) as cluster:
        cluster.mend()
        assert_whole(cluster[0], replies)
