"""A node starts again after CONFIG REWRITE, wherever its users were defined."""

import pytest
import redis

from tests.e2e.cluster import SECRET
from tests.e2e.server import eventually
from tests.e2e.test_shared_users import ConfiguredNode, logins

ALICE = "alice on >a ~* +@all"
STANDALONE = ("--cluster-enabled", "yes", "--cluster-standalone", "yes", "--cluster-secret", SECRET)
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
