"""With cluster-standalone, a revoked login stays revoked on every node, whatever fails or restarts."""

import contextlib
import shutil

import pytest
import redis

from resp_kv.cli.failure import Failure
from resp_kv.cli.running.doctor import doctor
from resp_kv.cli.running.restart import restart_one
from tests.e2e.cluster import FEW_PARTITIONS, Cluster, reached_by
from tests.e2e.conftest import PATIENT
from tests.e2e.network import Network, why_not
from tests.e2e.server import Node, eventually

pytestmark = pytest.mark.slow

ALL = "~* &* +@all"
USERS = f"user admin on >root {ALL}\nuser app on >word {ALL}\n"
ADMIN, APP = {"username": "admin", "password": "root"}, {"username": "app", "password": "word"}
BEFORE, AFTER = ("requirepass old\n" + USERS), {"default:new", "admin:root"}
LOGINS = ("default:anything", "default:old", "default:new", "admin:root", "app:word", "app:other", "bob:b")


class ConfiguredNode(Node):
    def command(self, *options):
        words = super().command(*options)
        at = words.index("serve") + 1
        return [*words[:at], str(self.folder / "conf"), *words[at:]]


class Standalone(Cluster):
    """Each node has a configuration file `conf`, and with `acl` a file of users."""

    mode = ("--cluster-standalone", "yes")

    def __init__(self, folder, conf=BEFORE, acl=None, **options):
        self.conf, self.acl = conf, acl
        super().__init__(folder, *PATIENT, *FEW_PARTITIONS, *self.mode, **options)

    def make_node(self, place, number, options):
        node = super().make_node(place, number, options)
        node.__class__ = ConfiguredNode
        (place / "conf").write_text(self.conf + ("" if self.acl is None else f"aclfile {place}/acl\n"))
        if self.acl is not None:
            (place / "acl").write_text(self.acl)
        return node

    def wait_for(self, state):
        for node in self.running():
            eventually(lambda node=node: self.sees_all(node))

    def sees_all(self, node):
        with node.client(**ADMIN) as client, contextlib.suppress(redis.RedisError):
            return reached_by(client) == {one.port for one in self.running()}

    def lose(self, *numbers):
        for number in numbers:
            self.kill(number)
        self.wait_for("ok")

    def admin(self, number):
        return self[number].client(**ADMIN)


def logins(node):
    """Those of LOGINS that the node accepts."""
    link = node.link()
    return {one for one in LOGINS if link.ask(b"AUTH", *one.encode().split(b":")) == b"+OK\r\n"}


def revoke(client):
    assert client.acl_deluser("app") == 1 and client.config_set("requirepass", "new")


def test_saving_saves_on_all_nodes_and_on_one_that_was_down(tmp_path):
    with Standalone(tmp_path) as cluster:
        cluster.admin(1).config_set("slowlog-max-len", 7)
        cluster.lose(2)
        replies = cluster.admin(0).pipeline().acl_deluser("app").config_set(
            "requirepass", "new").config_rewrite().execute()
        assert replies[0] == 1 and logins(cluster[1]) == AFTER
        cluster.lose(0, 1)
        for number in 2, 1:              # the node with the old files is first, and the origin stays down
            cluster[number].start(wait=False)
        cluster.wait_for("ok")
        assert logins(cluster[2]) == logins(cluster[1]) == AFTER
        for node in cluster.nodes:
            text = (node.folder / "conf").read_text()
            assert "user app" not in text and "old" not in text and "slowlog-max-len" not in text


def test_a_returning_node_catches_up_before_its_first_reply(tmp_path):
    with Standalone(tmp_path) as cluster:
        cluster.lose(2)
        revoke(cluster.admin(0))
        cluster[2].start()
        assert logins(cluster[2]) == AFTER
        cluster.wait_for("ok")

        # A lost disk and a new node bring the old files, and one more user.
        cluster.lose(1)
        shutil.rmtree(cluster[1].data)
        cluster.conf += f"user bob on >b {ALL}\n"
        cluster.nodes.append(cluster.newcomer("node3"))
        (cluster[1].folder / "conf").write_text(cluster.conf)
        for number in 1, 3:
            cluster[number].start()
            client = cluster[number].client(**APP)
            eventually(lambda client=client: is_refused(client))
        cluster.wait_for("ok")
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 4


@pytest.mark.long
def test_the_wait_for_a_frozen_node_does_not_use_up_the_time_to_catch_up(tmp_path):
    with Standalone(tmp_path) as cluster:
        cluster.lose(2)
        revoke(cluster.admin(0))
        cluster.freeze(1)
        cluster[2].start()
        assert logins(cluster[2]) == AFTER and "revoked logins may work" not in cluster[2].log


def is_refused(client):
    """False while the node is no member; it must never serve data."""
    try:
        client.get("key")
    except redis.AuthenticationError:
        return True
    except (redis.ConnectionError, redis.exceptions.ClusterDownError):
        return False
    raise AssertionError("a revoked user has read data")


def test_a_node_without_peers_uses_its_saved_users_and_sheds_revoked_clients_later(tmp_path):
    with Standalone(tmp_path, "cluster-autosave-users no\n", USERS) as cluster:
        cluster.lose(2)
        admin = cluster.admin(0)
        revoke(admin)
        admin.acl_save()
        admin.execute_command(f"ACL SETUSER bob on >b {ALL}")          # not saved
        cluster.lose(0, 1)
        cluster[2].start()
        assert "last saved users" in cluster[2].log and "app:word" in logins(cluster[2])
        with pytest.raises(redis.ResponseError, match="^NOQUORUM .* nothing was changed"):
            cluster[2].client(**APP).execute_command(f"ACL SETUSER bob on >b {ALL}")
        stranger = cluster[2].socket()
        stranger.sendall(b"PING\r\n")
        assert stranger.recv(100) == b"+PONG\r\n"
        cluster.start(1)
        assert stranger.recv(100) == b""
        assert logins(cluster[2]) == logins(cluster[1]) == AFTER
        assert "user app" not in (cluster[2].folder / "acl").read_text()


@pytest.mark.long
def test_editing_the_files_changes_users_and_revives_none(tmp_path):
    with Standalone(tmp_path) as cluster:
        cluster.lose(2)
        cluster.admin(0).acl_deluser("app")
        for node in cluster.nodes:
            (node.folder / "conf").write_text(f"requirepass new\n{USERS}user bob on >b {ALL}\n")
        cluster.start(2)
        for node in cluster.nodes[:2]:
            node.restart()
            cluster.wait_for("ok")
        assert [logins(node) for node in cluster.nodes] == [AFTER | {"bob:b"}] * 3


@pytest.mark.long
def test_a_rolling_restart_says_when_an_edit_has_removed_its_password(tmp_path):
    with Standalone(tmp_path, nodes=1) as cluster:
        (cluster[0].folder / "conf").write_text("requirepass new\n")
        with pytest.raises(Failure, match="is back, but no longer accepts this login"):
            restart_one(f"127.0.0.1:{cluster[0].port}", "old")
        assert logins(cluster[0]) == {"default:new"}


@pytest.mark.long
def test_a_login_at_a_frozen_node_does_not_outlast_its_password(tmp_path):
    with Standalone(tmp_path) as cluster:
        admin, late = cluster.admin(0), cluster[2].link()
        assert late.ask(b"PING").startswith(b"-NOAUTH")
        cluster.freeze(2)
        late.socket.sendall(b"AUTH old\r\n")
        admin.config_set("write-request-timeout", 1500)
        replies = admin.pipeline().config_set("requirepass", "new").acl_deluser("app").ping().execute(False)
        assert [str(reply)[:29] for reply in replies] == ["done on this node, but 1 of 2"] * 2 + ["True"]
        cluster.thaw(2)
        eventually(lambda: logins(cluster[2]) == AFTER)
        with contextlib.suppress(ConnectionError):
            late.reply()
            assert late.ask(b"PING").startswith(b"-NOAUTH")


def test_acl_load_gives_all_nodes_the_users_of_one_file(tmp_path):
    with Standalone(tmp_path, "requirepass new\n", USERS) as cluster:
        app = cluster[1].link()
        app.ask(b"AUTH", b"app", b"word")
        (cluster[0].folder / "acl").write_text(f"user admin on >root {ALL}\n")
        assert cluster.admin(0).acl_load()
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 3
        assert not any(client["user"] == "app" for client in cluster.admin(1).client_list())
        cluster.lose(0)
        cluster[1].restart()
        assert logins(cluster[1]) == AFTER and (cluster[1].folder / "acl").read_text() == USERS

        (cluster[2].folder / "acl.new").mkdir()
        cluster.wait_for("ok")
        with pytest.raises(redis.ResponseError, match="not confirmed it .*error trying to save the ACLs"):
            cluster.admin(1).pipeline().acl_save().execute()


def test_founders_with_different_files_agree_on_those_with_a_password(tmp_path):
    cluster = Standalone(tmp_path, USERS)
    (cluster[1].folder / "conf").write_text(f"requirepass new\nuser admin on >root {ALL}\n")
    (cluster[2].folder / "conf").touch()
    with cluster:
        assert [logins(node) for node in cluster.nodes] == [AFTER] * 3
        assert cluster.admin(0).acl_deluser("admin") == 1                 # its own user
        assert [logins(node) for node in cluster.nodes] == [{"default:new"}] * 3


@pytest.mark.long
def test_a_node_that_was_cut_off_catches_up(tmp_path):
    if reason := why_not():
        pytest.skip(reason)
    with Network(3) as network, Standalone(tmp_path, network=network) as cluster:
        cluster.admin(0).execute_command(f"ACL SETUSER bob on >b {ALL}")
        network.isolate(2, clients=False)
        first, third = cluster.admin(0), cluster.admin(2)
        eventually(lambda: len(reached_by(first)) == 2 and len(reached_by(third)) == 1)
        with contextlib.suppress(redis.ResponseError):                    # the third may still be a suspect
            first.acl_deluser("app")
        with contextlib.suppress(redis.ResponseError):
            first.config_set("requirepass", "new")
        with pytest.raises(redis.ResponseError, match="^done on this node"):
            third.acl_deluser("bob")
        network.heal()
        eventually(lambda: [logins(node) for node in cluster.nodes] == [AFTER] * 3)

        network.cut([0], [2])
        with contextlib.suppress(redis.ResponseError):
            first.execute_command(f"ACL SETUSER bob on >b {ALL}")
        eventually(lambda: "bob:b" in logins(cluster[2]))


def test_the_doctor_reports_differing_users(tmp_path, capsys):
    with Cluster(tmp_path, *PATIENT, *FEW_PARTITIONS, "--cluster-shared-users", "no") as cluster:
        first, second, third = [f"127.0.0.1:{node.port}" for node in cluster.nodes]
        doctor(first, "", as_json=True)
        assert "users differ" not in capsys.readouterr().out
        cluster[1].client().execute_command("ACL SETUSER lonely on >word")
        cluster[2].client().config_set("requirepass", "word")
        assert doctor(first, "", as_json=True) == 2
        said = capsys.readouterr().out
        assert f"({second})" in said and "): lonely. " in said and f"{third} refuses the login" in said
