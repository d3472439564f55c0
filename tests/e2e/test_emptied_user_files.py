"""With shared users, a file that has lost all its users is no edit, and putting it back is none either."""

import json

import pytest
import redis

from tests.e2e.server import eventually
from tests.e2e.test_processes import new_pair, processes
from tests.e2e.test_shared_users import ADMIN, ALL, USERS, Standalone, logins
from tests.e2e.test_sharing_users import Default, findings

pytestmark = pytest.mark.slow

DEFAULT = f"user default on >old {ALL}\n"
EVERYBODY, REVOKED = {"default:old", "admin:root", "app:word"}, {"default:new", "admin:root"}
OPEN = {"default:anything", "default:old", "default:new"}
LOST = "has lost all its users"


def restart_with(cluster, number, name, text):
    cluster.kill(number)
    (cluster[number].folder / name).write_text(text)
    cluster.start(number)


def revoke(admin):
    assert admin.acl_deluser("app") == 1
    admin.execute_command("ACL SETUSER default resetpass >new")


def empty_files(admin):
    return admin.info("cluster")["shared_users_empty_files"]


def test_the_cluster_keeps_its_users_and_the_old_file_revives_nobody(tmp_path, capsys):
    with Default(tmp_path, "", DEFAULT + USERS) as cluster:
        path = cluster[2].folder / "acl"
        for text in "", "\ufeff# users\r\n \t\r\n":
            restart_with(cluster, 2, "acl", text)
            assert [logins(node) for node in cluster.nodes] == [EVERYBODY] * 3
        assert cluster[2].log.count(f"{path} {LOST}") == 2
        assert f"{path} {LOST}" in findings(cluster[0], capsys, "old")
        with pytest.raises(redis.ResponseError, match="has no users.*nothing was changed"):
            cluster.admin(2).acl_load()
        revoke(cluster.admin(0))
        restart_with(cluster, 2, "acl", DEFAULT + USERS + f"user bob on >b {ALL}\n")
        assert [logins(node) for node in cluster.nodes] == [REVOKED | {"bob:b"}] * 3
        assert LOST not in findings(cluster[0], capsys, "new")


def test_all_nodes_start_empty_and_a_save_fills_the_files(tmp_path):
    with Standalone(tmp_path, "", DEFAULT + USERS, nodes=2) as cluster:
        for node in cluster.nodes:
            node.kill()
            (node.folder / "acl").write_text("")
        for node in cluster.nodes:
            node.start(wait=False)
        cluster.wait_for("ok")
        assert [logins(node) for node in cluster.nodes] == [EVERYBODY] * 2
        revoke(cluster.admin(0))
        cluster.admin(0).acl_save()
        assert "user admin" in (cluster[1].folder / "acl").read_text() and not empty_files(cluster.admin(1))

        restart_with(cluster, 1, "acl", DEFAULT + USERS)
        (cluster[0].folder / "acl").write_text(DEFAULT + USERS)
        assert cluster.admin(0).acl_load()
        assert [logins(node) for node in cluster.nodes] == [REVOKED] * 2


@pytest.mark.parametrize("steps", ["load old restart", "empty old restart", "empty save old load"])
def test_the_old_file_revives_nobody_whatever_has_followed_a_save(tmp_path, steps):
    with Standalone(tmp_path, "", USERS, nodes=1) as cluster:
        actions = {"empty": lambda: restart_with(cluster, 0, "acl", ""), "restart": cluster[0].restart,
                   "old": lambda: (cluster[0].folder / "acl").write_text(USERS),
                   "save": lambda: cluster.admin(0).acl_save(), "load": lambda: cluster.admin(0).acl_load()}
        actions["empty"]()
        revoke(cluster.admin(0))
        for step in "save", *steps.split():
            actions[step]()
            assert logins(cluster[0]) == REVOKED, step


def test_an_edit_deletes_a_user_although_the_old_content_remains(tmp_path):
    with Standalone(tmp_path, "", DEFAULT + USERS, nodes=1) as cluster:
        restart_with(cluster, 0, "acl", "")
        admin = cluster.admin(0)
        admin.execute_command("ACL SETUSER bob on >b")
        assert admin.acl_save() and logins(cluster[0]) == EVERYBODY | {"bob:b"}
        (cluster[0].folder / "acl").write_text(DEFAULT + USERS)
        assert admin.acl_load() and logins(cluster[0]) == EVERYBODY


def test_acl_load_refuses_an_empty_file_and_takes_one_with_default_alone(tmp_path):
    with Standalone(tmp_path, "", DEFAULT + USERS, nodes=1) as cluster:
        node, admin = cluster[0], cluster.admin(0)
        (node.folder / "acl").write_text("# nobody\n")
        with pytest.raises(redis.ResponseError, match="has no users"):
            admin.acl_load()
        assert logins(node) == EVERYBODY and LOST in node.log and empty_files(admin)
        (node.folder / "acl").write_text(f"user default on nopass {ALL}\n")
        assert node.client(password="old").acl_load()
        node.restart()
        assert logins(node) == OPEN and not empty_files(node.client())


@pytest.mark.sampled
@pytest.mark.parametrize("name", ["conf", "included"])
@pytest.mark.parametrize("lines", ["requirepass old\n", USERS, "requirepass old\n" + USERS])
def test_a_configuration_loses_its_lines(tmp_path, name, lines):
    others = "" if name == "conf" else "".join(
        line for line in ("requirepass old\n", USERS) if line not in lines)
    cluster = Standalone(tmp_path, f"{others}include {tmp_path}/node0/included\n", nodes=1)
    node = cluster[0]
    (node.folder / "included").touch()
    (node.folder / name).write_text(lines)
    with node:
        before = logins(node)
        (node.folder / name).write_text("hz 10\n" if name == "conf" else "# hz 10\n")
        for _ in range(2):
            node.restart()
            assert logins(node) == before
        assert node.log.count(f"{node.folder / name} {LOST}") == 2
        (node.folder / name).write_text('requirepass ""\n')
        node.restart()
        assert logins(node) >= OPEN and ("app:word" in logins(node)) == (USERS in others)


def test_a_save_may_leave_a_configuration_without_users(tmp_path):
    with Standalone(tmp_path, "requirepass old\n", nodes=1).nodes[0] as node:
        client = node.client(password="old")
        assert client.config_set("requirepass", "") and client.config_rewrite()
        node.restart()
        assert logins(node) == OPEN and LOST not in node.log
        (node.folder / "conf").write_text("requirepass old\n")
        node.restart()
        assert logins(node) == {"default:old"}


@pytest.mark.parametrize(("conf", "acl", "name"), [
    ("", DEFAULT + USERS, "acl"), ("requirepass old\n", USERS, "acl"),
    ("requirepass old\n" + USERS, None, "conf")])
def test_a_folder_that_does_not_record_its_files(tmp_path, conf, acl, name):
    with Standalone(tmp_path, conf, acl, nodes=1) as cluster:
        cluster.kill(0)
        path = cluster[0].data / "users.json"
        fields = json.loads(path.read_text())
        del fields["files"], fields["emptied"]
        path.write_text(json.dumps(fields))
        (cluster[0].folder / name).write_text("")
        cluster.start(0)
        assert logins(cluster[0]) == EVERYBODY and LOST in cluster[0].log


def test_nothing_changes_at_a_first_start_or_without_sharing(tmp_path):
    with Standalone(tmp_path / "first", "", "", nodes=1).nodes[0] as node:
        assert node.client().acl_load() and logins(node) == OPEN and LOST not in node.log
    with Default(tmp_path / "separate", "cluster-shared-users no\n", DEFAULT + USERS, nodes=1) as cluster:
        (cluster[0].folder / "acl").write_text("")
        assert cluster[0].client(password="old").acl_load() and logins(cluster[0]) == OPEN


def test_several_processes(tmp_path):
    path = tmp_path / "acl"
    path.write_text(USERS)
    with new_pair(tmp_path, "--aclfile", path) as node:
        eventually(lambda: all(
            client.info("cluster")["shared_users"] == "yes" for client in processes(node).values()))
        path.write_text("")
        node.restart()
        for client in processes(node).values():
            assert client.acl_users() == ["admin", "app", "default"] and empty_files(client)
        assert node.client(**ADMIN).acl_deluser("app") == 1
        path.write_text(USERS)
        assert node.client(**ADMIN).acl_load()
        for client in processes(node).values():
            assert client.acl_users() == ["admin", "default"] and not empty_files(client)
