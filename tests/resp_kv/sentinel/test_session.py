"""The Sentinel's commands, as bytes."""

import random
from hashlib import sha256

import pytest

from resp_kv import commands
from resp_kv.sentinel.directory import Instance, Master
from resp_kv.sentinel.discovery import SUBCOMMANDS, Discovery
from resp_kv.sentinel.session import COMMAND_BYTES_MAX, COMMANDS, SUBSCRIPTIONS_MAX, Session
from tests.e2e.two_servers import Link, encoded

FIRST, SECOND = Instance("a" * 40, "10.0.0.1", 6379), Instance("b" * 40, "10.0.0.2", 6379)
OTHERS = [SECOND._replace(port=26379), Instance("c" * 40, "10.0.0.3", 26379, is_up=False)]
READERS = SECOND._replace(port=8379), Instance("c" * 40, "fd00::3", 8379, is_up=False)


class Directory:
    def __init__(self, **masters):
        self.known = {name.encode(): master and Master(master, 7, 2) for name, master in masters.items()}
        self.failovers = []

    def fail_over(self, name):
        self.failovers.append(name)

    def masters(self):
        return self.known

    def sentinels(self):
        return OTHERS


def session_of(password="", local_host="10.0.0.9", **masters):
    discovery = Discovery(Directory(**masters or {"mymaster": FIRST}), "d" * 40, local_host)
    return Session(5, discovery, password and sha256(password.encode()).hexdigest(),
                   lambda: {"redis_version": "7.4.7"})


def ask(session, line):
    return Link.parse(session.feed(line.encode() + b"\r\n"))


def fields(reply):
    return dict(zip(reply[::2], reply[1::2], strict=True))


@pytest.mark.parametrize("line, reply", [
    ("PING", b"+PONG\r\n"),
    ("sentinel get-master-addr-by-name mymaster", b"*2\r\n$8\r\n10.0.0.1\r\n$4\r\n6379\r\n"),
    ("SENTINEL GET-MASTER-ADDR-BY-NAME other", b"*-1\r\n"),
    ("SENTINEL MASTER other", b"-ERR No such master with that name\r\n"),
    ("SENTINEL SLAVES mymaster", b"*0\r\n"),
    ("SENTINEL REPLICAS mymaster", b"*0\r\n"),
    ("SENTINEL MYID", b"$40\r\n" + b"d" * 40 + b"\r\n"),
    ("SENTINEL CKQUORUM mymaster", b"+OK 2 usable Sentinels."),
    ("SENTINEL FAILOVER mymaster", b"-ERR SENTINEL FAILOVER needs a login"),
    ("SENTINEL RESET mymaster", b"-ERR SENTINEL RESET is refused"),
    ("SENTINEL MASTER", b"-ERR wrong number of arguments for 'sentinel|master'"),
    ('SENTINEL "a\\r\\nb"', b"-ERR unknown subcommand 'a\\r\\nb'"),
    ("ROLE", b"*2\r\n$8\r\nsentinel\r\n*1\r\n$8\r\nmymaster\r\n"),
    ("CLIENT SETINFO LIB-NAME x", b"+OK\r\n"),
    ("CLIENT MAINT_NOTIFICATIONS ON", b"-ERR unknown subcommand"),
    ("PUBLISH +switch-master x", b"-ERR unknown command 'PUBLISH'"),
    ("GET key", b"-ERR unknown command 'GET': this is the Sentinel port"),
    ("HELLO 4", b"-NOPROTO"),
    ("AUTH word", b"-ERR AUTH <password> called without any password"),
    ("UNSUBSCRIBE", b"*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n"),
])
def test_reply(line, reply):
    assert session_of().feed(line.encode() + b"\r\n").startswith(reply)


def test_entries_begin_with_name_ip_and_port_and_hold_only_strings():
    session = session_of()
    [master] = ask(session, "SENTINEL MASTERS")
    assert master == ask(session, "SENTINEL MASTER mymaster")
    assert master[:6] == [b"name", b"mymaster", b"ip", b"10.0.0.1", b"port", b"6379"]
    assert {b"flags": b"master", b"config-epoch": b"7", b"num-other-sentinels": b"2"}.items() <= (
        fields(master).items())
    assert [(fields(entry)[b"port"], fields(entry)[b"flags"])
            for entry in ask(session, "SENTINEL SENTINELS mymaster")] == [
        (b"26379", b"sentinel"), (b"26379", b"s_down,sentinel,disconnected")]


def test_in_resp3_entries_are_maps():
    session = session_of()
    assert fields(ask(session, "HELLO 3 SETNAME me"))[b"mode"] == b"sentinel"
    assert session.feed(b"SENTINEL MASTERS\r\n").startswith(b"*1\r\n%")
    assert ask(session, "CLIENT GETNAME") == b"me"


def test_info():
    session = session_of(mymaster=FIRST, other=None)
    assert b"redis_mode:sentinel\r\n" in ask(session, "INFO")
    assert ask(session, "INFO sentinel").splitlines()[3:] == [
        b"master0:name=mymaster,status=ok,address=10.0.0.1:6379,slaves=0,sentinels=3",
        b"master1:name=other,status=sdown,address=?:0,slaves=0,sentinels=3"]


@pytest.mark.parametrize("announced, came_to, told", [
    ("", "10.0.0.9", "10.0.0.9"), ("127.0.0.1", "10.0.0.9", "10.0.0.9"), ("127.0.0.1", "::1", "127.0.0.1"),
    ("kv-0.kv", "10.0.0.9", "kv-0.kv")])
def test_a_client_is_told_an_address_that_it_can_reach(announced, came_to, told):
    session = session_of(local_host=came_to, mymaster=FIRST._replace(host=announced))
    assert ask(session, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")[0] == told.encode()


@pytest.mark.parametrize("line", ["SENTINEL MASTERS", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster",
                                  "SENTINEL SENTINELS mymaster", "SUBSCRIBE +switch-master",
                                  "PING", "HELLO", "HELLO 3", "AUTH default any"])
def test_without_a_quorum_a_question_or_handshake_closes_the_connection(line):
    session = session_of(mymaster=None)
    assert ask(session, "SENTINEL CKQUORUM mymaster").startswith(b"NOQUORUM") and not session.is_closing
    assert session.feed(b"CLIENT ID\r\n%s\r\nCLIENT ID\r\n" % line.encode()) == b":5\r\n"
    assert session.is_closing


@pytest.mark.parametrize("login", ["AUTH secret", "AUTH default secret", "HELLO 3 AUTH default secret"])
def test_without_a_quorum_a_login_closes_the_connection(login):
    session = session_of("secret", mymaster=None)
    assert session.feed(login.encode() + b"\r\n") == b"" and session.is_closing


def test_a_quorum_for_one_name_completes_the_handshake():
    assert session_of(mymaster=None, shop=FIRST).feed(b"PING\r\n") == b"+PONG\r\n"


def test_a_failover_needs_a_login_a_name_and_a_quorum():
    session = session_of("secret", mymaster=FIRST, shop=None)
    assert ask(session, "SENTINEL FAILOVER mymaster").startswith(b"NOAUTH")
    ask(session, "AUTH secret")
    assert ask(session, "SENTINEL FAILOVER other") == b"ERR No such master with that name"
    assert ask(session, "SENTINEL FAILOVER shop").startswith(b"NOQUORUM")
    assert session.feed(b"sentinel failover mymaster\r\n") == b"+OK\r\n"
    assert session.discovery.directory.failovers == [b"mymaster"]


def test_a_login_to_a_port_without_a_password_allows_no_failover():
    session = session_of()
    assert session.feed(b"AUTH default any\r\n") == b"+OK\r\n"
    assert b"sentinel-requirepass" in ask(session, "SENTINEL FAILOVER mymaster")
    assert session.discovery.directory.failovers == []


def test_a_switch_reaches_channels_and_patterns():
    session = session_of()
    session.feed(b"SUBSCRIBE +switch-master\r\nPSUBSCRIBE [-+]sdown\r\n")
    old, new = Master(FIRST, 1, 2), Master(SECOND, 2, 2)
    assert Link.parse(b"*2\r\n" + session.announce(b"mymaster", old, new)) == [
        [b"pmessage", b"[-+]sdown", b"+sdown", b"master mymaster 10.0.0.1 6379"],
        [b"message", b"+switch-master", b"mymaster 10.0.0.1 6379 10.0.0.2 6379"]]
    assert ask(session, "PING") == [b"pong", b""]
    assert ask(session, "ROLE").startswith(b"ERR Can't execute 'role'")
    session.feed(b"UNSUBSCRIBE\r\nPUNSUBSCRIBE\r\n")
    assert session.announce(b"mymaster", new, old) == b""


def test_followers_are_listed_as_replicas():
    session = session_of()
    session.discovery.directory.known[b"mymaster"] = Master(FIRST, 7, 2, READERS)
    replicas = ask(session, "SENTINEL REPLICAS mymaster")
    assert replicas == ask(session, "SENTINEL SLAVES mymaster")
    assert replicas[0][:6] == [b"name", b"10.0.0.2:8379", b"ip", b"10.0.0.2", b"port", b"8379"]
    assert [[fields(entry)[name] for name in (b"name", b"flags", b"master-link-status", b"master-host")]
            for entry in replicas] == [[b"10.0.0.2:8379", b"slave", b"ok", b"10.0.0.1"],
                                       [b"[fd00::3]:8379", b"s_down,slave,disconnected", b"err", b"10.0.0.1"]]
    assert fields(ask(session, "SENTINEL MASTER mymaster"))[b"num-slaves"] == b"2"
    assert b",slaves=2," in ask(session, "INFO sentinel")


UP, DOWN = READERS[0], READERS[0]._replace(is_up=False)


@pytest.mark.parametrize("old, new, channels", [
    ((), (UP,), [b"+slave"]), ((), (DOWN,), [b"+slave", b"+sdown"]), ((UP,), (UP,), []),
    ((UP,), (DOWN,), [b"+sdown"]), ((DOWN,), (UP,), [b"-sdown"]), ((UP,), (), [b"+sdown"]),
    ((DOWN,), (), [])])
def test_events_of_followers(old, new, channels):
    events = session_of().discovery.events(b"mymaster", Master(FIRST, 1, 2, old), Master(FIRST, 1, 2, new))
    assert list(events) == [(channel, b"slave 10.0.0.2:8379 10.0.0.2 8379 @ mymaster 10.0.0.1 6379")
                            for channel in channels]


def test_a_follower_that_becomes_the_master_is_not_announced_as_down():
    events = session_of().discovery.events(b"mymaster", Master(FIRST, 1, 2, (UP,)), Master(SECOND, 2, 2))
    assert [message.split()[0] for _, message in events] == [b"master", b"mymaster"]


@pytest.mark.parametrize("login", ["AUTH secret", "AUTH default secret", "HELLO 2 AUTH default secret"])
def test_a_password_comes_first(login):
    session = session_of("secret")
    for line in "PING", "SENTINEL MASTERS", "SUBSCRIBE a", "HELLO 3":
        assert ask(session, line).startswith(b"NOAUTH")
    for line in "AUTH wrong", "AUTH other secret":
        assert ask(session, line).startswith(b"WRONGPASS")
    assert not session.feed(login.encode() + b"\r\n").startswith(b"-")
    assert ask(session, "PING") == b"PONG"


def test_a_command_may_come_byte_by_byte():
    session, text = session_of(), b"*1\r\n$4\r\nPING\r\n\r\n*2\r\n$4\r\nPING\r\n$1\r\na\r\n"
    assert b"".join(session.feed(text[at:at + 1]) for at in range(len(text))) == b"+PONG\r\n$1\r\na\r\n"


@pytest.mark.parametrize("text", [b"*1\r\n\n", b"*1\r\n$99999999\r\n", b"a" * (COMMAND_BYTES_MAX + 1),
                                  b"*99999\r\n" + b"$0\r\n\r\n" * COMMAND_BYTES_MAX], ids=len)
def test_bad_or_endless_input_closes_the_connection(text):
    session = session_of()
    reply = session.feed(text)
    assert reply.startswith(b"-ERR Protocol error") and reply.count(b"\n") == 1 and session.is_closing


def test_subscriptions_are_limited():
    session = session_of()
    names = " ".join(map(str, range(SUBSCRIPTIONS_MAX + 1)))
    assert ask(session, f"SUBSCRIBE {names}").startswith(b"ERR a Sentinel's client may have")
    assert session.subscriptions == 0


def test_any_words_get_a_reply_whose_errors_are_one_line():
    commands.load()                        # CLIENT takes the arities from the table
    chance = random.Random(1)
    words = [*SUBCOMMANDS, b"mymaster", b"2", b"3", b"auth", b"setname", b"default", b"", b"\xff\r\n", b"[*"]
    for _ in range(300):
        session = session_of()
        for name in chance.choices(sorted(COMMANDS.keys() - {b"quit"}), k=8):
            reply = session.feed(encoded([name, *chance.choices(words, k=chance.randrange(5))]))
            assert reply.endswith(b"\r\n") and not session.is_closing
            assert not reply.startswith(b"-") or reply.count(b"\n") == 1
