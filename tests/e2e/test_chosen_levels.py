"""Levels of users, connections and nodes on real nodes, and the connect hooks of docs/levels.md."""

import re
import shutil
import subprocess
from itertools import product
from pathlib import Path

import pytest
import redis

from resp_kv.commands import load
from resp_kv.commands.routes import Route
from tests.e2e.cluster import Cluster
from tests.e2e.server import ROOT, Node

pytestmark = pytest.mark.slow
NODE_FOLDER = Path(__file__).parent / "node"
needs_ioredis = pytest.mark.skipif(not shutil.which("node") or not (NODE_FOLDER / "node_modules").is_dir(),
                                   reason="needs node, and npm install --prefix tests/e2e/node")
AFTER_A_RECONNECT = """
let connects = 0
client.on('ready', async () => {
    console.log(...(await client.call('KV.CONSISTENCY')).slice(0, 4))
    client.disconnect(++connects < 2)
})"""


class ConfiguredNode(Node):
    def command(self, *options):
        words = super().command(*options)
        words.insert(words.index("serve") + 1, self.folder / "resp-kv.conf")
        return words


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("levels"), "--cluster-partitions", "16") as cluster:
        for node in cluster:
            node.client().execute_command("ACL SETUSER reports on >secret ~* +@all")
        yield cluster


@pytest.fixture
def admin(three):
    client = three[0].client()
    yield client
    client.config_set("user-consistency", "", "read-consistency", "QUORUM", "write-consistency", "QUORUM")


def connect(node, user="reports:secret@"):
    return redis.Redis.from_url(f"redis://{user}127.0.0.1:{node.port}", single_connection_client=True,
                                protocol=2)


def levels(client):
    reply = client.execute_command("KV.CONSISTENCY")
    words = list(reply.values()) if isinstance(reply, dict) else reply[1::2]
    return words[0].decode(), words[1].decode()


def example(language, port):
    page = (ROOT / "docs/levels.md").read_text()
    return re.search(rf"```{language}\n(.*?)```", page, re.DOTALL)[1].replace("7001", str(port))


def test_a_connection_beats_its_user_and_that_the_node(three, admin):
    client, other = connect(three[0]), connect(three[0], "")
    admin.config_set("user-consistency", "reports READ ONE")
    assert (levels(client), levels(other)) == (("ONE", "QUORUM"), ("QUORUM", "QUORUM"))
    admin.config_set("read-consistency", "ALL", "write-consistency", "TWO")
    assert (levels(client), levels(other)) == (("ONE", "TWO"), ("ALL", "TWO"))
    client.execute_command("KV.CONSISTENCY READ SERIAL")
    admin.config_set("user-consistency", "reports READ TWO WRITE ALL")
    assert levels(client) == ("SERIAL", "ALL")
    [listed] = [row for row in admin.client_list() if int(row["id"]) == client.client_id()]
    assert (listed["user"], listed["read-level"], listed["write-level"]) == ("reports", "SERIAL", "ALL")
    admin.config_set("user-consistency", "reports")
    assert levels(client) == ("SERIAL", "TWO")


def test_the_levels_follow_a_change_of_user(three, admin):
    admin.config_set("user-consistency", "reports READ ONE WRITE ALL")
    client = connect(three[0], "")
    client.auth("secret", "reports")
    assert levels(client) == ("ONE", "ALL")
    client.execute_command("RESET")
    assert levels(client) == ("QUORUM", "QUORUM")
    client.execute_command("HELLO 2 AUTH reports secret")
    assert levels(client) == ("ONE", "ALL")


def test_a_connection_that_chose_only_a_time_out_follows_the_configuration(three, admin):
    client = connect(three[0], "")
    client.execute_command("KV.CONSISTENCY TIMEOUT 30000")
    admin.config_set("write-consistency", "ALL")
    assert levels(client) == ("QUORUM", "ALL")
    assert client.execute_command("KV.CONSISTENCY")[-1] == 30000


@pytest.mark.parametrize("value", [
    "reports READ", "reports READ ANY", "reports WRITE MOST", "reports READ ONE READ ONE",
    "reports TIMEOUT 0", "reports SLOPPY perhaps", "reports ONE", '"reports READ ONE'])
def test_a_bad_value_is_refused_and_changes_nothing(admin, value):
    admin.config_set("user-consistency", "reports WRITE ALL")
    with pytest.raises(redis.ResponseError, match="user-consistency"):
        admin.config_set("user-consistency", value)
    assert admin.config_get("user-consistency") == {"user-consistency": "reports WRITE ALL"}


def test_a_user_may_be_named_like_a_word_of_the_directive(admin):
    value = "reports READ ONE read READ TWO timeout TIMEOUT 5"
    admin.config_set("user-consistency", value)
    assert admin.config_get("user-consistency") == {"user-consistency": value}


def test_the_hook_of_redis_py_runs_at_each_connect(three):
    names = {}
    exec(example("python", three[0].port), names)
    for _ in range(2):
        assert levels(names["client"]) == ("ONE", "ALL")
        names["client"].connection_pool.disconnect()


@needs_ioredis
def test_the_hook_of_ioredis_runs_at_each_connect(three):
    printed = subprocess.check_output(["node", "-e", example("js", three[0].port) + AFTER_A_RECONNECT],
                                      cwd=NODE_FOLDER, text=True, timeout=120)
    assert printed == "READ ONE WRITE ALL\n" * 2


@pytest.mark.parametrize("database", [0, 1])
def test_no_command_without_keys_meets_an_internal_error_in_a_script(three, database):
    rows = [each for row in load().values() for each in (row.subcommands.values() or [row])
            if each.route in (Route.NO_KEYS, Route.LISTENERS) and "admin" not in each.flags]
    faults, clients = set(), three.clients(db=database)
    for client, row in product(clients, rows):
        name = row.name.split("|")
        try:
            client.eval("return redis.call(unpack(ARGV))", 1, "key", *name,
                        *["0"] * (abs(row.arity) - len(name)))
        except redis.ResponseError as error:
            if "internal error" in str(error):
                faults.add(row.name)
    assert rows and not faults


def test_the_levels_of_users_survive_a_rewrite_and_leave_the_acl_file_alone(tmp_path):
    configuration, users = tmp_path / "resp-kv.conf", tmp_path / "users.acl"
    users.write_text("user reports on >secret ~* +@all\n")
    configuration.write_text(f"aclfile {users}\nuser-consistency reports READ ONE\n"
                             "user-consistency jobs WRITE ALL TIMEOUT 500\n")
    with ConfiguredNode(tmp_path) as node:
        admin = node.client()
        admin.config_set("user-consistency", "reports READ ONE WRITE ANY")
        assert admin.config_rewrite() and admin.acl_save()
        assert "ANY" not in users.read_text()
        node.stop()
        node.start()
        assert levels(connect(node)) == ("ONE", "ANY")
        assert node.client().config_get("user-consistency") == {
            "user-consistency": "reports READ ONE WRITE ANY jobs WRITE ALL TIMEOUT 500"}


def test_only_its_url_lets_an_application_go_on_with_one_node(tmp_path):
    options = "--cluster-partitions", "16", "--user-consistency", "reports READ ONE WRITE ONE"
    with Cluster(tmp_path, *options) as cluster:
        admin = cluster[0].client()
        admin.execute_command("ACL SETUSER reports on >secret ~* +@all")
        admin.set("before", "the nodes have agreed on the time")
        for number in 1, 2:
            cluster.kill(number)
        cluster.wait_for_loss(1, 2)
        for database in 0, 1:
            client = connect(cluster[0])
            client.select(database)
            assert client.set("n", 1) and client.incr("n") == 2 and client.keys("n") == [b"n"]
            with pytest.raises(redis.ResponseError, match="NOQUORUM .*write level ALL"):
                client.execute_command("KV.SET n 3 LEVEL ALL")
        with pytest.raises(redis.ResponseError, match="NOQUORUM .*read level QUORUM"):
            admin.get("n")
        assert admin.execute_command("KV.SET n 4 LEVEL ONE")
