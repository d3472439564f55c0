"""MIGRATE from a node that is alone and from a cluster, while others write. Sockets: tests/e2e."""

import pytest

from cluster.quorum.outcome import GIVEN_UP, NO_LEADER
from resp_kv.commands.keys.migration import CHANGES_ALWAYS, IN_USE, NOT_INSIDE, TRIES_MAX
from resp_kv.member.migration_turns import GRANT_MS
from resp_kv.node.host import Token
from resp_kv.routing.migrate import TURN_LOST
from resp_kv.shell.storage.field_purger import FieldPurger
from tests.resp_kv.replicated import Replicated, nodes, parsed
from tests.resp_kv.rig import Rig

__all__ = ["nodes"]
MIGRATE = "MIGRATE", "host", 1
MANY = " ".join(map(str, range(600)))


class Target(Rig):
    """`meanwhile` is called when it has stored something, and has not said so yet."""

    def meanwhile(self):
        pass

    def ask_server(self, address, greeting, commands, timeout_ms):
        lines = [self.send(*words).rstrip() for words in [*greeting, *commands]]
        self.meanwhile()
        return Token(done=True, value=lines[len(greeting):])


@pytest.fixture
def target(tmp_path):
    made = Target(tmp_path / "target")
    yield made
    made.close()


def on_cluster(client, target, *words):
    client.node.rig.node.host.ask_server = target.ask_server
    reply = client.send(*words)
    for _ in range(1000):
        if reply:
            return parsed(reply)[0]
        client.nodes.pass_ms(1)
        reply = client.output()
    raise AssertionError("it never ends")


@pytest.fixture(params=["alone", "cluster"])
def run(request, tmp_path, target):
    """Each command has a client of its own."""
    if request.param == "alone":
        source = Rig(tmp_path / "source")
        source.node.host.ask_server = target.ask_server
        yield lambda *words: source.new_client().run(*words)
    else:
        source = Replicated(tmp_path)
        yield lambda *words: on_cluster(source.new_client(1), target, *words)
    source.close()


def test_keys_of_every_type_move_and_one_that_is_refused_stays(run, target):
    for line in ("SET a 1 EX 100", "RPUSH b 1", f"HSET c {MANY}", "SADD d 1", "ZADD e 1 m", "XADD f 1 n 1"):
        run(*line.split())
    assert run(*MIGRATE, "b", 3, 0, "COPY") == b"OK"
    assert "with error: BUSYKEY" in str(run(*MIGRATE, "", 3, 0, "KEYS", *range(70), *"abcdef"))
    assert run("EXISTS", *"acdef") == 0 and run(*MIGRATE, "b", 3, 0, "REPLACE") == b"OK"
    assert run(*MIGRATE, "b", 3, 0) == run(*MIGRATE, "", 3, 0, "KEYS") == b"NOKEY"
    assert [target.run("TTL", key) for key in "abcdef"] == [100, *[-1] * 5] and target.run("HLEN", "c") == 300


def test_a_write_that_comes_meanwhile_moves_too(run, target):
    for before, write, read, shown in [
            ("SET a 1", "INCR a", "GET a", b"2"), ("SET b 1", "EXPIRE b 50", "TTL b", 50),
            (f"SADD c {MANY}", "SADD c x", "SCARD c", 601), (f"SADD d {MANY}", "EXPIRE d 50", "TTL d", 50),
            ("RPUSH e 1", "LPOP e", "EXISTS e", 0)]:
        key, writes = before.split()[1], [write.split()]
        run(*before.split())
        target.meanwhile = lambda writes=writes: writes and run(*writes.pop())
        assert run(*MIGRATE, key, 0, 0) == b"OK"
        assert (target.run(*read.split()), run("EXISTS", key)) == (shown, 0)


def test_a_field_that_expires_meanwhile_has_nothing_sent_again(nodes, target):
    client, sendings = nodes.clients[1], []

    def expire():
        sendings.append(target.run("HLEN", "h"))
        for node in nodes:
            node.clock.now_ms += 60_000

    client.pipeline("HSET h a 1 b 2", "HEXPIRE h 50 FIELDS 1 a")
    target.meanwhile = expire
    assert on_cluster(client, target, *MIGRATE, "h", 0, 0) == b"OK"
    assert sendings == [2] and client.run("EXISTS", "h") == 0


@pytest.mark.sampled
@pytest.mark.parametrize("size", [4, 300])
@pytest.mark.parametrize("write", ["PING", "HDEL h 2", "HINCRBY h 2 1", "HEXPIRE h 90 FIELDS 1 2"])
def test_a_purge_of_fields_is_no_change_and_hides_none(nodes, target, size, write):
    client, answer, sendings = nodes.clients[1], Token(), []

    def ask_slowly(*arguments):
        sendings.append(target.ask_server(*arguments))
        answer.value = sendings[-1].value
        return answer

    client.run("HSET", "h", *range(2 * size))
    client.pipeline("HPEXPIRE h 20 FIELDS 1 0", "HPEXPIRE h 50 FIELDS 1 4")
    client.node.rig.node.host.ask_server = ask_slowly
    client.send(*MIGRATE, "h", 0, 0)
    while not sendings:
        nodes.pass_ms(1)
    purgers = [FieldPurger(node.rig.node) for node in nodes]
    for line in write, "PING":
        nodes.pass_ms(30)
        for purger in purgers * 40:        # a large hash is first scanned, in several steps
            purger.step()
            nodes.run()
        nodes.clients[0].pipeline(line)
    assert sum(node.rig.node.stats.expired_subkeys for node in nodes) >= 2
    answer.done = True
    for _ in range(10):
        nodes.pass_ms(1)
    assert client.output() == b"+OK\r\n" and len(sendings) == (1 if write == "PING" else 2)


@pytest.mark.parametrize("head_start_ms", range(5))
@pytest.mark.parametrize("other", [1, 2])
def test_of_two_that_move_one_key_the_second_finds_none(nodes, target, other, head_start_ms):
    """It would take the key's absence for a DEL, and delete it at the target."""
    nodes.clients[1].run("SET", "a", 1)
    clients = nodes.new_client(1), nodes.new_client(other)
    replies = []
    for client, ms in zip(clients, (head_start_ms, 100), strict=True):
        client.node.rig.node.host.ask_server = target.ask_server
        replies += parsed(client.send(*MIGRATE, "a", 0, 0, "REPLACE", go=False))
        for _ in range(ms):
            nodes.pass_ms(1)
    replies += [reply for client in clients for reply in parsed(client.output())]
    assert target.run("GET", "a") == b"1" and nodes.clients[0].run("EXISTS", "a") == 0
    assert sorted(replies) == [b"NOKEY", b"OK"]


def test_a_node_that_has_lost_its_turn_deletes_nothing_at_the_target(nodes, target):
    slow, other, answer = nodes.clients[1], nodes.clients[2], Token()

    def ask_slowly(*arguments):
        answer.value = target.ask_server(*arguments).value
        return answer

    slow.run("SET", "a", 1)
    slow.node.rig.node.host.ask_server = ask_slowly
    slow.send(*MIGRATE, "a", 0, 0, "REPLACE")
    assert str(on_cluster(other, target, *MIGRATE, "a", 0, 20, "REPLACE")) == IN_USE
    nodes.pass_ms(GRANT_MS)
    assert on_cluster(other, target, *MIGRATE, "a", 0, 0, "REPLACE") == b"OK"
    answer.done = True
    for _ in range(10):
        nodes.pass_ms(1)
    assert str(*parsed(slow.output())) == TURN_LOST and target.run("GET", "a") == b"1"


def test_a_migration_needs_only_a_majority(nodes, target):
    nodes.lose(2)
    nodes.clients[1].run_patiently("SET", "a", 1)
    assert on_cluster(nodes.clients[1], target, *MIGRATE, "a", 0, 0) == b"OK"
    nodes.lose(0)
    error = str(on_cluster(nodes.clients[1], target, *MIGRATE, "a", 0, 0))
    assert error.startswith("NOQUORUM") and error.endswith("nothing was done")


def test_a_refusal_says_whether_the_target_has_got_keys(nodes, target):
    def refuse():
        nodes[1].router.run = lambda job, then: then(None, NO_LEADER)

    nodes.clients[1].run("SET", "a", 1)
    target.meanwhile = refuse
    error = str(on_cluster(nodes.clients[1], target, *MIGRATE, "a", 0, 0))
    assert target.run("GET", "a") == b"1"
    assert error.endswith("keys were sent to the target") and "nothing was done" not in error
    assert str(on_cluster(nodes.clients[1], target, *MIGRATE, "a", 0, 0)) == NO_LEADER


@pytest.mark.parametrize("has_sent", [False, True])
def test_a_definite_timeout_is_sent_and_closes_no_connection(nodes, target, has_sent):
    def refuse():
        nodes[1].router.run = lambda job, then: then(None, GIVEN_UP)

    client = nodes.clients[1]
    client.run("SET", "a", 1)
    target.meanwhile = refuse
    if not has_sent:
        refuse()
    error = str(on_cluster(client, target, *MIGRATE, "a", 0, 0))
    assert error.startswith("TIMEOUT the command could not be run in time")
    assert error.endswith("keys were sent to the target" if has_sent else "nothing was done")


def test_a_key_that_never_rests_stays(run, target):
    run("SET", "a", 0)
    target.meanwhile = lambda: run("INCR", "a")
    assert str(run(*MIGRATE, "a", 0, 0)) == CHANGES_ALWAYS
    assert int(run("GET", "a")) == TRIES_MAX


@pytest.mark.parametrize("writer", range(3))
def test_a_plain_set_between_any_two_frames(nodes, target, writer):
    """It takes no lock. At ALL no coordinator reads alone."""
    nodes.clients[1].run("KV.CONSISTENCY", "READ", "ALL")
    deliver, client = nodes.deliver, nodes.new_client(writer)

    def interrupted(*frame):
        if len(nodes.delivered) == moment:
            client.send("SET", moment, "new", go=False)
        deliver(*frame)

    for moment in range(1, 100):
        nodes.clients[0].run("SET", moment, "old")
        nodes.delivered.clear()
        nodes.deliver = interrupted
        assert on_cluster(nodes.clients[1], target, *MIGRATE, moment, 0, 0) == b"OK"
        nodes.deliver = deliver
        if client.output() != b"+OK\r\n":
            break
        assert b"new" in (client.run("GET", moment), target.run("GET", moment)), moment
    assert moment > 8


def test_keys_that_are_on_the_disk_by_then(rig, target):
    rig.node.host.ask_server, target.meanwhile = target.ask_server, rig.flush_to_tables
    for key in range(70):
        rig.run("SADD", key, *range(key * 3 + 1))
    assert rig.run(*MIGRATE, "", 0, 0, "KEYS", *range(70)) == b"OK"
    assert (rig.run("DBSIZE"), target.run("DBSIZE")) == (0, 70)


def test_not_where_others_would_wait(run):
    assert NOT_INSIDE in str(run("EVAL", "return redis.call('MIGRATE', 'host', 1, KEYS[1], 0, 0)", 1, "a"))


def test_passwords_are_not_shown(rig):
    monitor = rig.new_client()
    monitor.run("MONITOR")
    rig.run("CONFIG", "SET", "slowlog-log-slower-than", 0)
    rig.run(*MIGRATE, "a", 0, 0, "AUTH", "secret", "AUTH2", "me", "secret")
    for shown in monitor.raw(b""), rig.send("SLOWLOG", "GET"):
        assert b"secret" not in shown and shown.count(b"(redacted)") == 3


def test_a_password_does_not_hide_a_key_from_the_rules(rig):
    rig.run("ACL", "SETUSER", "default", "resetkeys", "~COPY")
    assert str(rig.run(*MIGRATE, "a", 0, 0, "AUTH", "KEYS", "COPY")).startswith("NOPERM")
    assert str(rig.run(*MIGRATE, "", 0, 0, "KEYS", "a", "KEYS", "COPY")).startswith("NOPERM")
    assert rig.run(*MIGRATE, "", 0, 0, "KEYS", "COPY") == b"NOKEY"


def test_what_only_servers_send(rig):
    rig.run("SET", "a", 1)
    assert rig.run("RESTORE-ASKING", "b", 0, rig.run("DUMP", "a")) == b"OK" and rig.run("GET", "b") == b"1"
    for line in ("PSYNC ? -1", "SYNC", "REPLCONF listening-port 1", "PFDEBUG GETREG a", "PFSELFTEST"):
        error = str(rig.run(*line.split()))
        assert error.startswith(f"ERR {line.split()[0]} ") and "is not supported" in error
