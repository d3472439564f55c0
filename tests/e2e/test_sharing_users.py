"""Shared users on a default cluster, and the levels of shared users."""

import json
import shutil

import pytest
import redis

from cluster.placement.cluster_version import OLDEST
from resp_kv.cli.running.doctor import doctor
from tests.e2e.server import Node, eventually
from tests.e2e.test_shared_users import (
    AFTER,
    ALL,
    APP,
    BEFORE,
    USERS,
    Standalone,
    logins,
    revoke,
)
from tests.e2e.tools.site import run

pytestmark = pytest.mark.slow

BOB = f"user bob on >b {ALL}\n"


class Default(Standalone):
    mode = ()


class Older(Standalone):
    mode = ("--cluster-version", str(OLDEST))


def states(cluster):
    return [cluster.admin(number).info("cluster")["shared_users"] for number in range(len(cluster))]


def levels(client):
    return client.config_get("user-consistency")["user-consistency"]


def findings(node, capsys, password=""):
    doctor(f"127.0.0.1:{node.port}", password, as_json=True)
    return "\n".join(json.loads(capsys.readouterr().out)["findings"])


def restart(cluster, number, conf):
    cluster.kill(number)
    (cluster[number].folder / "conf").write_text(conf)
    cluster.start(number)


def test_a_deleted_user_stays_gone_everywhere_and_a_restored_cluster_shares_again(tmp_path):
    with Default(tmp_path) as cluster:
        revoke(cluster.admin(0))
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 3
        for node in cluster.nodes:
            node.kill()
        cluster.mend()
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 3

        at = f"127.0.0.1:{cluster[0].port}"
        assert run("backup", tmp_path / "backups", "--at", at, "--password", "new")[0] == 0
        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.data)
            assert run("restore", tmp_path / "backups", node.data, "--node", f"127.0.0.1:{node.port}")[0] == 0
        cluster.mend()
        revoke(cluster.admin(1))
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 3


def test_an_existing_cluster_begins_with_the_upgrade_if_its_users_are_equal(tmp_path, capsys):
    with Older(tmp_path, nodes=2) as cluster:
        first, second = [f"127.0.0.1:{node.port}" for node in cluster.nodes]
        restart(cluster, 1, BEFORE + BOB)
        code, said = run("cluster", "upgrade", "--at", first, "--password", "old")
        assert code == 1 and f"between this node and {second}: bob. " in said
        assert "): bob. " in findings(cluster[0], capsys, "old")
        assert states(cluster) == ["waiting"] * 2 and "bob:b" not in logins(cluster[0])
        assert cluster.admin(0).info("cluster")["cluster_version_promised"] == OLDEST

        # The file keeps two users that are revoked: one from the start, and one from a save.
        admin = cluster.admin(1)
        admin.execute_command("ACL SETUSER eve on nopass")
        admin.config_rewrite()
        assert admin.acl_deluser("bob", "eve") == 2
        assert run("cluster", "upgrade", "--at", first, "--password", "old")[0] == 0
        assert "users" not in findings(cluster[0], capsys, "old")
        revoke(cluster.admin(0))
        cluster[1].restart()
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 2
        assert cluster.admin(1).acl_users() == ["admin", "default"] and states(cluster) == ["yes"] * 2


def test_a_first_password_in_one_file_takes_effect_and_outlasts_an_unsaved_removal(tmp_path):
    with Default(tmp_path, USERS, nodes=2) as cluster:
        cluster.admin(0).acl_deluser("app")
        restart(cluster, 1, USERS + "requirepass new\n")
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 2
        cluster.admin(1).config_set("requirepass", "")
        assert "default:anything" in logins(cluster[0])
        for node in cluster.nodes:
            node.kill()
        cluster.mend()
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 2


def test_levels_outlast_their_node_and_are_saved_with_the_users(tmp_path):
    with Standalone(tmp_path, "", USERS) as cluster:
        app, conf = cluster[1].client(**APP), cluster[2].folder / "conf"
        assert app.set("key", 1)
        cluster.admin(0).config_set("user-consistency", "app WRITE ALL")
        cluster.admin(0).acl_save()
        cluster.lose(0)
        with pytest.raises(redis.ResponseError, match="ALL"):
            app.set("key", 2)

        cluster.lose(1, 2)
        cluster.mend()
        assert [levels(client) for client in cluster.clients()] == ["app WRITE ALL"] * 3
        assert "user-consistency" not in conf.read_text()
        cluster.admin(1).config_rewrite()
        restart(cluster, 2, conf.read_text().replace("app WRITE", "app READ"))
        eventually(lambda: [levels(client) for client in cluster.clients()] == ["app READ ALL"] * 3)
        cluster.admin(0).acl_deluser("app")
        eventually(lambda: all("names the user app, which" in node.log for node in cluster.nodes))


def test_levels_of_a_user_that_does_not_exist_are_reported(tmp_path, capsys):
    with Node(tmp_path, "--user-consistency", "typo READ ONE") as node:
        client = node.client()
        assert client.ping()
        eventually(lambda: "user-consistency names the user typo, which does not exist" in node.log)
        client.execute_command("ACL SETUSER app")
        client.config_set("user-consistency", b"app READ ONE \x1b\xff READ ONE")
        assert "user app" not in node.log + findings(node, capsys)
        client.acl_deluser("app")
        eventually(lambda: "user app" in node.log)
        said = findings(node, capsys)
        for name in "typo", "app", r"\x1b\xff":
            assert node.log.count(f"names the user {name},") == said.count(f"names the user {name},") == 1
        client.config_set("user-consistency", "")
        assert "user-consistency" not in findings(node, capsys)


def test_acl_load_saves_neither_requirepass_nor_levels(tmp_path):
    with Default(tmp_path, "requirepass old\ncluster-autosave-users no\n", USERS, nodes=1) as cluster:
        admin, before = cluster.admin(0), logins(cluster[0])
        admin.config_set("requirepass", "", "user-consistency", "app READ ONE")
        admin.acl_load()
        assert "default:anything" in logins(cluster[0])
        admin.config_set("requirepass", "old")
        cluster[0].restart()
        assert logins(cluster[0]) == before and not levels(cluster.admin(0))


def test_a_rewrite_does_not_hide_the_edit_of_an_included_file(tmp_path):
    included = tmp_path / "included"
    included.write_text(BOB)
    with Default(tmp_path, f"{BEFORE}include {included}\n", nodes=1) as cluster:
        included.write_text("user-consistency app READ ONE\n")
        cluster.admin(0).config_rewrite()
        assert "bob:b" in logins(cluster[0])
        cluster[0].restart()
        assert "bob:b" not in logins(cluster[0]) and levels(cluster.admin(0)) == "app READ ONE"
