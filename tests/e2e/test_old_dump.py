"""No step of a backup script for Redis succeeds while an old dump.rdb lies where it would copy it from."""

import json
import os

import pytest
import redis

from tests.e2e.process_group import Group
from tests.e2e.server import eventually
from tests.e2e.tools.site import run

OLD, WRITTEN_S = b"REDIS0009\xff", 1_000_000


def leave_dump(path):
    path.write_bytes(OLD)
    os.utime(path, (WRITTEN_S, WRITTEN_S))
    return path


def check_refused(client, path):
    for command in "SAVE", "BGSAVE", "BGSAVE SCHEDULE":
        with pytest.raises(redis.ResponseError, match=f"{path} exists.*resp-kv backup"):
            client.execute_command(*command.split())
    with pytest.raises(redis.ResponseError, match=f"{path} exists"):
        client.pipeline().set("a", "1").execute_command("BGSAVE").execute()
    client.bgrewriteaof()
    eventually(lambda: not client.info("persistence")["aof_rewrite_in_progress"])
    info = client.info("persistence")
    assert (info["rdb_last_bgsave_status"], info["rdb_last_save_time"]) == ("err", WRITTEN_S)
    assert client.lastsave().timestamp() == WRITTEN_S


@pytest.mark.parametrize("options", [(), ("--cluster-enabled", "yes")])
def test_the_file_comes_and_goes(make_node, options):
    node = make_node(*options)
    client = node.client()
    assert client.save()
    path = leave_dump(node.data / "dump.rdb")
    check_refused(client, path)
    code, said = run("doctor", "--json", "--at", f"127.0.0.1:{node.port}")
    assert code == 2 and str(path) in str(json.loads(said)["findings"])
    assert node.log.count(f"{path} exists") == 1
    client.config_set("dbfilename", "other.rdb")
    assert client.save() and client.info("persistence")["rdb_last_bgsave_status"] == "ok"
    path = path.rename(node.data / "other.rdb")
    check_refused(client, path)
    client.shutdown(save=True)
    assert node.process.wait(60) == 0 and path.read_bytes() == OLD
    node.start("--dbfilename", "other.rdb")
    assert node.log.count(f"{path} exists") == 2
    path.unlink()
    assert node.client().bgsave()


def test_each_process_refuses_for_the_file_of_another(tmp_path):
    with Group(tmp_path) as group:
        for folder in group.data, group.data / "process-2":
            path = leave_dump(folder / "dump.rdb")
            for client in group.each():
                check_refused(client, path)
            path.unlink()
        assert all(client.save() for client in group.each())
