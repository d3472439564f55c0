"""Moving in: everything that a real Redis holds arrives, and a second look proves it."""


import pytest
import redis

from resp_kv.cli.transfer import importing
from tests.e2e.forking import run
from tests.e2e.moving_in.sources import observed
from tests.e2e.two_servers import free_port, redis_server

LIFE_S = 100_000


@pytest.fixture
def servers(tmp_path, node):
    (tmp_path / "redis").mkdir()
    node.client().function_flush()
    with redis_server(tmp_path / "redis") as source:
        yield source, node.port


def run_import(source, target, *flags):
    return run("import", f"redis://127.0.0.1:{source}", "--to", f"redis://127.0.0.1:{target}", *flags)


def fill(client):
    pipe = client.pipeline(transaction=False)
    for number in range(1000):
        pipe.set(f"string:{number}", f"value {number}", ex=LIFE_S if number % 3 == 0 else None)
    pipe.set(b"\xff\0binary", b"\r\n\xfe")
    pipe.hset("hash", mapping={f"field {number}": number for number in range(700)})
    pipe.hset("small", mapping={"a": "1"})
    pipe.sadd("integers", *range(50))
    pipe.sadd("set", *[f"member {number}" for number in range(500)])
    pipe.zadd("zset", {f"member {number}": number / 7 for number in range(300)})
    pipe.rpush("list", *[f"element {number}" for number in range(3000)])
    for number in range(150):
        pipe.xadd("stream", {"number": number})
    pipe.xgroup_create("stream", "workers", "0")
    pipe.pfadd("sketch", *range(10_000))
    pipe.execute()


def test_everything_arrives_and_a_second_look_proves_it(servers):
    source, target = [redis.Redis(port=port) for port in servers]
    fill(source)
    redis.Redis(port=servers[0], db=3).set("elsewhere", "3")
    done = run_import(*servers)
    assert (done.returncode, done.stderr) == (0, ""), done
    assert "1010 keys copied" in done.stdout and "both hold the same" in done.stdout
    assert target.dbsize() == source.dbsize() and redis.Redis(port=servers[1], db=3).get("elsewhere") == b"3"
    assert target.hgetall("hash") == source.hgetall("hash")
    assert target.smembers("set") == source.smembers("set")
    assert target.zrange("zset", 0, -1, withscores=True) == source.zrange("zset", 0, -1, withscores=True)
    assert target.lrange("list", 0, -1) == source.lrange("list", 0, -1)
    assert target.xrange("stream") == source.xrange("stream")
    assert target.pfcount("sketch") == source.pfcount("sketch")
    assert target.get(b"\xff\0binary") == b"\r\n\xfe"
    assert (target.ttl("string:1"), 0 < target.ttl("string:3") <= LIFE_S) == (-1, True)


def test_a_source_that_does_not_answer_is_named(node):
    port = free_port()
    done = run_import(port, node.port)
    assert done.returncode == 1 and f"cannot reach redis://127.0.0.1:{port}: " in done.stderr


# -- files ----------------------------------------------------------------------------------------

def test_a_file_that_redis_has_written(servers, tmp_path):
    source, target = [redis.Redis(port=port) for port in servers]
    fill(source)
    redis.Redis(port=servers[0], db=3).set("elsewhere", "3")
    source.function_load("#!lua name=mine\nredis.register_function('f', function() return 7 end)")
    source.save()
    done = run("import", str(tmp_path / "redis" / "dump.rdb"), "--to", f"redis://127.0.0.1:{servers[1]}")
    assert (done.returncode, done.stderr) == (0, ""), done
    assert observed(servers[1]) == observed(servers[0])
    assert target.fcall("f", 0) == 7


def test_a_backup_and_a_restore(servers, tmp_path):
    """Into the same node after all was lost; and into a Redis, without streams, whose form is too new."""
    ours = redis.Redis(port=servers[1])
    url, file = f"redis://127.0.0.1:{servers[1]}", tmp_path / "backup.rdb"
    fill(ours)
    redis.Redis(port=servers[1], db=3).set("elsewhere", "3")
    before = observed(servers[1])
    done = run("export", str(file), "--from", url)
    assert (done.returncode, "1010 keys" in done.stdout) == (0, True), done
    ours.flushall()
    assert run("import", str(file), "--to", url).returncode == 0
    assert observed(servers[1]) == before and len(before) == 1010
    ours.delete("stream")
    assert run("export", str(file), "--from", f"{url}/0").returncode == 0
    older = file.read_bytes()
    (tmp_path / "again").mkdir()
    (tmp_path / "again" / "dump.rdb").write_bytes(older[:5] + b"0010" + older[9:-8] + bytes(8))
    with redis_server(tmp_path / "again") as port:
        assert observed(port) == [line for line in observed(servers[1]) if line.startswith("(0,")]


def test_what_a_file_may_have_gone_through(servers, tmp_path):
    url, file = f"redis://127.0.0.1:{servers[1]}", tmp_path / "backup.rdb"
    redis.Redis(port=servers[1]).mset({f"key:{number}": number for number in range(100)})
    done = run("export", str(file), "--from", url, "--match", "key:1*")
    assert "11 keys" in done.stdout
    text = file.read_bytes()
    for damaged, said in ((text[:-20] + b"x" + text[-19:], "its checksum is wrong"),
                          (text[:50], "is damaged"), (b"", "cannot read"),
                          (b"hello, world", "is no dump.rdb"),
                          (b"REDIS0099" + text[9:], "has version 99")):
        file.write_bytes(damaged)
        done = run("import", str(file), "--to", url)
        assert done.returncode == 1 and said in done.stderr and "Traceback" not in done.stderr, done
    done = run("export", str(file), "--from", f"redis://127.0.0.1:{servers[0]}")
    assert "redis-cli --rdb" in done.stderr


def test_databases_that_the_asked_node_does_not_list(cluster, servers, monkeypatch):
    """Its INFO leaves out those that only other nodes hold."""
    info = redis.Redis.info
    monkeypatch.setattr(redis.Redis, "info", lambda at, part: {} if part == "keyspace" else info(at, part))
    for database in 0, 7:
        cluster[0].client(db=database).set("unlisted", "1")
    cluster.catch_up()
    importing.import_from(f"redis://127.0.0.1:{cluster[0].port}", f"redis://127.0.0.1:{servers[1]}")
    assert [redis.Redis(port=servers[1], db=database).get("unlisted") for database in (0, 7)] == [b"1", b"1"]


@pytest.mark.parametrize("command", ["status", "doctor", "backup"])
def test_the_old_server_is_not_taken_for_a_node(servers, tmp_path, command):
    where = [str(tmp_path / "backups")] * (command == "backup")
    done = run(command, *where, "--at", f"127.0.0.1:{servers[0]}")
    assert done.returncode and "is a Redis" in done.stdout + done.stderr


def test_function_libraries_arrive(servers):
    source, target = [redis.Redis(port=port) for port in servers]
    for answer in (1, 2):
        source.function_load(
            f"#!lua name=shop\nredis.register_function('price', function() return {answer} end)", True)
        assert run_import(*servers, *["--merge"] * (answer == 2)).returncode == 0
        assert target.fcall("price", 0) == answer
