"""The processes behind one port have the same users and settings (decision 0072)."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from tests.e2e.conftest import long_cases
from tests.e2e.process_group import BOB, NOT_CONFIRMED, Group
from tests.e2e.server import eventually

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def group(tmp_path_factory):
    with Group(tmp_path_factory.mktemp("group"), "write-request-timeout 60000") as group:
        yield group


def test_a_setting_reaches_all_before_its_reply(group):
    one, other = group.each()
    for number in range(1, 20):
        assert (one, other)[number % 2].config_set("slowlog-max-len", number)
        assert group.values("slowlog-max-len") == [str(number)] * 2
    assert other.config_set("maxmemory", "2gb", "activedefrag", "yes", "hash-max-ziplist-entries", 7)
    assert group.values("maxmemory") == [str(2 << 30)] * 2
    assert len(set(group.values("block-cache-bytes"))) == 1
    assert group.values("activedefrag") == ["yes"] * 2
    assert group.values("hash-max-listpack-entries") == ["7"] * 2


def test_a_bad_value_changes_nothing_anywhere(group):
    with pytest.raises(redis.ResponseError, match="maxmemory"):
        group.own(1).config_set("timeout", 999, "maxmemory", "1mb")
    assert group.values("timeout") == ["0"] * 2


def test_a_directive_of_one_process_stays_there(group):
    assert group.own(2).config_set("cluster-announce-port", group.port + 2)
    assert group.values("cluster-announce-port") == ["0", str(group.port + 2)]


def test_a_relative_path_begins_in_the_folder_of_the_server(group):
    assert group.own(2).config_set("tls-dh-params-file", b"dh \xc3\xa9.pem")
    assert group.values("tls-dh-params-file") == [f"{group.data}/dh é.pem"] * 2


def test_concurrent_changes_have_one_order(group):
    def change(client, kind, offset):
        for number in range(offset, offset + 30):
            client.config_set("acllog-max-len", number, "zset-max-listpack-entries", number,
                              "client-output-buffer-limit", f"{kind} {number}000000 0 0")

    with ThreadPoolExecutor() as pool:
        list(pool.map(change, group.each(), ("normal", "pubsub"), (100, 200)))
    assert len({*group.values("acllog-max-len"), *group.values("zset-max-listpack-entries")}) == 1
    for limits in group.values("client-output-buffer-limit"):
        assert "normal 129000000" in limits and "pubsub 229000000" in limits


def test_a_transaction_reaches_all(group):
    assert group.own(1).pipeline().config_set("hz", 11).execute() == [True]
    assert group.values("hz") == ["11"] * 2
    assert group.own(2).pipeline().set("k", 1).config_set("hz", 12).execute() == [True, True]
    assert group.values("hz") == ["12"] * 2


def test_a_program_may_still_remove_a_password_at_each_process(group):
    assert group.own(1).execute_command("ACL SETUSER shop on >first >second >third")
    for client in group.each():
        with pytest.raises(redis.ResponseError, match="'<typo'.* does not exist"):
            client.execute_command("ACL SETUSER shop <first <typo")
        assert client.execute_command("ACL SETUSER shop <first")
        assert client.execute_command("ACL SETUSER shop <second")
    for client in group.each():
        assert len(client.acl_getuser("shop")["passwords"]) == 1
        with pytest.raises(redis.ResponseError, match="does not exist"):
            client.execute_command("ACL SETUSER shop <first")


def test_resetstat_reaches_all(group):
    one, other = group.each()
    other.echo("counted")
    assert "cmdstat_echo" in other.info("commandstats")
    one.config_resetstat()
    assert "cmdstat_echo" not in other.info("commandstats")


def test_one_copy_is_no_shortage(group):
    shown = group.tool("cluster", "status")
    assert "copies of each key: 1, because these nodes are the processes" in shown and "!" not in shown


def test_a_dead_process_does_not_fail_a_change(group):
    one, killed = group.own(1), group.pids()[1]
    os.kill(group.process.pid, signal.SIGSTOP)             # so it is not started again yet
    try:
        os.kill(killed, signal.SIGKILL)
        assert one.execute_command("ACL SETUSER meanwhile") and one.config_rewrite()
    finally:
        os.kill(group.process.pid, signal.SIGCONT)
    group.visit_both(b"", but=[killed])
    assert "meanwhile" in group.own(2).acl_users()


@pytest.mark.parametrize("sharing, has_aclfile", [
    ("yes", True), *long_cases(("yes", False), ("standalone", True))])
def test_revoked_logins_stay_revoked_and_other_settings_end_with_the_server(tmp_path, sharing, has_aclfile):
    users = [BOB, "user eve on >pw +@all"]
    (tmp_path / "users.acl").write_text("\n".join(users))
    lines = [f"aclfile {tmp_path}/users.acl"] if has_aclfile else users
    mode = "cluster-standalone yes" if sharing == "standalone" else ""
    with Group(tmp_path, "# a comment", "write-request-timeout 60000", mode, *lines) as group:
        eventually(lambda: group.sharing() == ["yes"] * 2)
        assert group.own(1).acl_deluser("eve") == 1
        assert group.own(1).config_set("hz", 20)
        assert group.own(2).config_rewrite() and (not has_aclfile or group.own(2).acl_save())
        written = set(group.file.read_text().splitlines())
        assert {"# a comment", "hz 20", "processes 2", f"port {group.port}"} <= written
        assert not [line for line in written if line.startswith(("shared-port", "cluster-se", "cluster-en"))]

        group.revoke()
        assert group.own(1).config_set("hz", 30)
        pids = group.pids()
        os.kill(pids[0], signal.SIGSTOP)       # so neither can tell the other after its start
        for pid in reversed(pids):
            os.kill(pid, signal.SIGKILL)
        group.check_revoked("bob", "eve", but=pids)
        assert group.values("hz") == ["30"] * 2

        group.restart()
        assert group.values("hz") == ["20"] * 2
        assert [client.acl_users() for client in group.each()] == [["default"]] * 2


def test_a_frozen_process_is_named_and_catches_up_before_it_serves(tmp_path):
    with Group(tmp_path, BOB, "write-request-timeout 1000") as group:
        one, frozen = group.own(1), group.pids()[1]
        os.kill(frozen, signal.SIGSTOP)
        try:
            waiting = group.link_to(2)
            waiting.sendall(b"AUTH bob pw\r\nCONFIG GET hz\r\nQUIT\r\n")
            with pytest.raises(redis.ResponseError, match=NOT_CONFIRMED):
                one.acl_deluser("bob")
            with pytest.raises(redis.ResponseError, match="process 2 of this port has not confirmed"):
                one.pipeline().config_set("hz", 33).execute()
        finally:
            os.kill(frozen, signal.SIGCONT)
        replies = waiting.makefile("rb").read()
        assert replies.startswith(b"-WRONGPASS") and b"\r\n33\r\n" in replies


@pytest.mark.long
def test_two_machines_share_users_and_encodings_only(tmp_path):
    with Group(tmp_path / "a", BOB) as first, Group(
            tmp_path / "b", BOB, f"cluster-seeds 127.0.0.1:{first.port + 10_000}", "node-server another",
            f"cluster-secret {(first.data / 'secret').read_text()}") as second:
        eventually(lambda: first.sharing() + second.sharing() == ["yes"] * 4)
        assert first.own(2).config_set("hz", 44, "set-max-intset-entries", 5)
        assert first.values("hz") + second.values("hz") == ["44", "44", "10", "10"]
        eventually(lambda: second.values("set-max-intset-entries") == ["5"] * 2)
        first.revoke()
        second.password = first.password
        second.check_revoked("bob")
        assert first.own(1).config_rewrite()
        assert "bob" not in second.file.read_text()


@pytest.mark.long
def test_a_missed_save_is_no_edit_but_that_of_an_operator_is(tmp_path):
    file = tmp_path / "users.acl"
    file.write_text(BOB)
    with Group(tmp_path, f"aclfile {file}") as group:
        one, killed = group.own(1), group.pids()[1]
        assert one.config_set("user-consistency", "bob READ ONE")
        os.kill(killed, signal.SIGSTOP)
        queued = one.pipeline()
        for line in "ACL SETUSER eve on >pw", "ACL SAVE", "ACL DELUSER eve":
            queued.execute_command(*line.split())
        assert all(NOT_CONFIRMED in str(reply) for reply in queued.execute(raise_on_error=False))
        file.write_text(file.read_text() + "user ann on >pw +@all\n")
        os.kill(killed, signal.SIGKILL)
        group.visit_both(b"", but=[killed])
        eventually(lambda: [each.acl_users() for each in group.each()] == [["ann", "bob", "default"]] * 2)
        assert group.values("user-consistency") == ["bob READ ONE"] * 2

        assert group.client(username="ann", password="pw").acl_deluser("ann") == 1
        file.write_text("user cat off")
        assert one.acl_load()
        assert group.own(2).acl_users() == ["cat", "default"]
