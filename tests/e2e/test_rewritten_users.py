"""A node starts again with its users, with or without CONFIG REWRITE, wherever they were defined."""

import shutil

import pytest
import redis

from tests.e2e.cluster import SECRET, accepted
from tests.e2e.server import eventually
from tests.e2e.shifted_clock import Clock
from tests.e2e.test_shared_users import ADMIN, AFTER, BEFORE, USERS, ConfiguredNode, logins, revoke

ALICE = "alice on >a ~* +@all"
CLUSTER = ("--cluster-enabled", "yes", "--cluster-secret", SECRET)
STANDALONE = (*CLUSTER, "--cluster-standalone", "yes")
either_mode = pytest.mark.parametrize("mode", [(), STANDALONE], ids=["single", "standalone"])


def can_log_in(node, name, password):
    try:
        return node.client(username=name, password=password).ping()
    except redis.AuthenticationError:
        return False


@either_mode
@pytest.mark.parametrize("place", ["command line", "include"])
def test_each_user_is_found_once(tmp_path, mode, place):
    (tmp_path / "users").write_text(f"user {ALICE}\n")
    (tmp_path / "conf").write_text(f"include {tmp_path}/users\n" if place == "include" else "")
    with ConfiguredNode(tmp_path, *mode, *(("--user", ALICE) if place == "command line" else ())) as node:
        for name in ("bob", "carol"):
            node.client().execute_command("ACL SETUSER", name, "on", ">b", "+ping")
            assert node.client().config_rewrite()
            node.restart()
        assert node.client().acl_users() == ["alice", "bob", "carol", "default"]
        assert can_log_in(node, "alice", "a") and can_log_in(node, "bob", "b")


@either_mode
def test_the_command_line_wins_over_the_rewritten_file(tmp_path, mode):
    (tmp_path / "conf").write_text("")
    with ConfiguredNode(tmp_path, *mode) as node:
        node.stop()
        node.start("--user", *ALICE.split())
        assert node.client().config_rewrite()
        node.stop()
        node.start("--user", ALICE.replace(">a", ">new"))
        eventually(lambda: can_log_in(node, "alice", "new"))
        assert not can_log_in(node, "alice", "a")


@either_mode
@pytest.mark.parametrize("change", ["ACL SETUSER alice off", "ACL DELUSER alice"])
def test_a_change_that_an_included_file_would_undo_is_not_called_saved(tmp_path, mode, change):
    (tmp_path / "users").write_text(f"user {ALICE}\n")
    (tmp_path / "conf").write_text(f"include {tmp_path}/users\n")
    with ConfiguredNode(tmp_path, *mode) as node:
        node.client().execute_command(*change.split())
        with pytest.raises(redis.ResponseError, match=f"'alice' .* {tmp_path}/users, line 1"):
            node.client().config_rewrite()
        assert (tmp_path / "conf").read_text() == f"include {tmp_path}/users\n"


@either_mode
def test_a_first_password_takes_effect_or_is_refused(tmp_path, mode):
    (conf := tmp_path / "conf").write_text("")
    with ConfiguredNode(tmp_path, *mode) as node:
        node.client().execute_command("ACL SETUSER", *ALICE.split())
        assert node.client().config_rewrite() and node.stop() == 0
        conf.write_text(conf.read_text() + "requirepass new\n")
        with pytest.raises(RuntimeError, match="the user default has nopass"):
            node.start()
        conf.write_text(conf.read_text().replace("nopass", ">new"))
        node.start()
        assert logins(node) == {"default:new"}

        assert node.client(password="new").execute_command("ACL SETUSER default resetpass >old")
        assert node.client(password="old").config_rewrite()
        node.restart()
        assert logins(node) == {"default:old"}


def test_shared_users_keep_a_first_password_that_the_aclfile_lacks(tmp_path):
    (tmp_path / "conf").write_text(f"aclfile {tmp_path}/acl\n")
    (tmp_path / "acl").write_text("user default on nopass ~* &* +@all\n")
    with ConfiguredNode(tmp_path, *STANDALONE) as node:
        client = node.client()
        assert client.config_set("requirepass", "new") and client.config_rewrite()
        node.restart()
        with pytest.raises(redis.ResponseError, match="the user default has nopass"):
            node.client(password="new").acl_load()
        assert logins(node) == {"default:new"}


@either_mode
def test_another_password_in_the_aclfile_may_come_from_a_save_but_hides_no_edit(tmp_path, mode):
    (conf := tmp_path / "conf").write_text(f"requirepass old\naclfile {tmp_path}/acl\n")
    (tmp_path / "acl").write_text("")
    with ConfiguredNode(tmp_path, *mode) as node:
        client = node.client(password="old")
        assert client.config_set("requirepass", "new") and client.acl_save()
        node.restart()
        assert logins(node) == {"default:new"} and node.stop() == 0
        conf.write_text(conf.read_text().replace("pass old", "pass third"))
        with pytest.raises(RuntimeError, match="would stay valid"):
            node.start()


@either_mode
def test_the_files_of_a_replaced_password_start_an_empty_folder_or_say_how(tmp_path, mode):
    (tmp_path / "conf").write_text(f"requirepass old\naclfile {tmp_path}/acl\n")
    (tmp_path / "acl").write_text("")
    with ConfiguredNode(tmp_path, *mode) as node:
        client = node.client(password="old")
        assert client.config_set("requirepass", "new") and client.acl_save() and node.stop() == 0
        node.data.rename(tmp_path / "kept")
        with pytest.raises(RuntimeError, match="If requirepass is outdated"):
            node.start()
        shutil.rmtree(node.data, ignore_errors=True)
        (tmp_path / "kept").rename(node.data)
        node.start()
        assert node.client(password="new").config_rewrite() and node.stop() == 0
        shutil.rmtree(node.data)
        node.start()
        assert logins(node) == {"default:new"}


def test_an_edit_replaces_a_password_that_was_set_after_a_step_back(tmp_path):
    (conf := tmp_path / "conf").write_text(f"user {ALICE}\n")
    clock = Clock(tmp_path)
    with ConfiguredNode(tmp_path, *STANDALONE) as node:
        node.stop()
        node.start(env=clock.environment)
        eventually(lambda: accepted(lambda: node.client().set("key", 1)))
        clock.shift(-3_600_000)
        assert node.client().execute_command("ACL SETUSER alice >two") and node.stop() == 0
        conf.write_text(conf.read_text().replace(">a", ">new"))
        node.start(env=clock.environment)
        assert can_log_in(node, "alice", "new") and not can_log_in(node, "alice", "two")


def test_a_single_node_keeps_its_changes_and_takes_the_edits_of_its_files(tmp_path):
    (tmp_path / "conf").write_text(f"requirepass old\naclfile {tmp_path}/acl\n")
    (acl := tmp_path / "acl").write_text(USERS)

    def after_a_crash():
        node.kill()
        node.start()
        return logins(node)

    with ConfiguredNode(tmp_path) as node:
        acl.write_text(USERS.replace(">word", ">other"))           # an edit before the deletion
        revoke(node.client(**ADMIN))
        node.client(**ADMIN).execute_command("ACL SETUSER bob on >b")
        assert after_a_crash() == after_a_crash() == AFTER | {"bob:b"} and "bob" not in acl.read_text()
        acl.write_text(USERS)
        assert after_a_crash() == AFTER | {"bob:b", "app:word"}
        assert node.client(**ADMIN).acl_load() and after_a_crash() == AFTER | {"app:word"}
        node.client(**ADMIN).config_set("requirepass", "")
        assert after_a_crash() == {"default:old", "admin:root", "app:word"}

        revoke(admin := node.client(**ADMIN))
        assert admin.acl_save() and admin.config_rewrite() and after_a_crash() == AFTER
        assert not (node.data / "user-changes.json").exists()


@pytest.mark.parametrize("mode", [STANDALONE, CLUSTER, ("--processes", "2")],
                         ids=["standalone", "cluster", "processes"])
def test_the_changes_of_a_single_node_count_in_the_cluster_that_it_founds(tmp_path, mode):
    (tmp_path / "conf").write_text(BEFORE + "cluster-partitions 4\n")
    with ConfiguredNode(tmp_path) as node:
        revoke(node.client(**ADMIN))
        node.stop()
        node.options += mode
        for _ in range(2):
            node.start()
            eventually(lambda: accepted(lambda: node.client(**ADMIN).set("key", 1)))
            assert logins(node) == AFTER and node.stop() == 0
