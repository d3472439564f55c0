"""Users, and what each may do. What rules mean is held against a real Redis in tests/resp_kv/users."""

import hashlib

import pytest

from resp_kv.errors import CommandError
from resp_kv.users.files import UsersError
from tests.resp_kv.commands.replies import is_error, run_all
from tests.resp_kv.rig import ReplyError, Rig

WRONG = "WRONGPASS invalid username-password pair or user is disabled."


def sha256(text):
    return hashlib.sha256(text.encode()).hexdigest()


def client_as(rig, user, password="p"):
    client = rig.new_client()
    assert client.run("AUTH", user, password) == b"OK"
    return client


@pytest.fixture
def bob(rig):
    """May read and write keys that begin with b, and read those that begin with r."""
    rig.run("ACL", "SETUSER", "bob", "on", ">p", "~b*", "%R~r*", "&news", "+@all", "-@dangerous", "-@admin")
    return client_as(rig, "bob")


# -- users ----------------------------------------------------------------------------------------

def test_the_first_user(rig):
    assert rig.run("ACL", "WHOAMI") == b"default"
    assert rig.run("ACL", "USERS") == [b"default"]
    assert rig.run("ACL", "LIST") == [b"user default on nopass sanitize-payload ~* &* +@all"]
    assert rig.run("ACL", "GETUSER", "nosuch") is None


def test_getuser(rig):
    rig.run("HELLO", "3")
    user = rig.run("ACL", "GETUSER", "default")
    assert sorted(user.pop(b"flags")) == [b"nopass", b"on", b"sanitize-payload"]
    assert user == {b"passwords": [], b"commands": b"+@all", b"keys": b"~*", b"channels": b"&*",
                    b"selectors": []}
    rig.run("ACL", "SETUSER", "bob", "~a", "(+get ~b)")
    assert rig.run("ACL", "GETUSER", "bob")[b"selectors"] == [
        {b"commands": b"-@all +get", b"keys": b"~b", b"channels": b""}]


def test_a_password_is_kept_as_its_hash(rig):
    rig.run("CONFIG", "SET", "requirepass", "secret")
    hashed = sha256("secret").encode()
    assert rig.run("ACL", "LIST") == [b"user default on sanitize-payload #" + hashed + b" ~* &* +@all"]
    assert rig.node.config.get("requirepass") == hashed.decode()
    newcomer = rig.new_client()
    assert is_error(newcomer.run("GET", "a"), "NOAUTH Authentication required.")
    assert is_error(newcomer.run("AUTH", "wrong"), WRONG)
    assert newcomer.run("AUTH", "secret") == b"OK" and newcomer.run("GET", "a") is None
    rig.run("CONFIG", "SET", "requirepass", "")
    assert rig.new_client().run("PING") == b"PONG"


def test_log_in_by_name(rig):
    rig.run("ACL", "SETUSER", "bob", ">one", ">two", "+@all", "~*")
    client = rig.new_client()
    assert is_error(client.run("AUTH", "bob", "one"), WRONG)              # still off
    rig.run("ACL", "SETUSER", "bob", "on")
    assert client.run("AUTH", "bob", "two") == b"OK" and client.run("ACL", "WHOAMI") == b"bob"
    assert rig.new_client().run("HELLO", "2", "AUTH", "bob", "one")[1] == b"redis"
    assert client.run("RESET") == b"RESET" and client.run("ACL", "WHOAMI") == b"default"
    rig.run("ACL", "SETUSER", "bob", "<one", "nopass")
    assert rig.new_client().run("AUTH", "bob", "whatever") == b"OK"


def test_a_wrong_rule_changes_nothing(rig):
    rig.run("ACL", "SETUSER", "bob", "on", "+get")
    assert is_error(rig.run("ACL", "SETUSER", "bob", "off", "+nosuch"),
                    "ERR Error in ACL SETUSER modifier '+nosuch': Unknown command or category name in ACL")
    assert is_error(rig.run("ACL", "SETUSER", "new", "~a b"),
                    "ERR Error in ACL SETUSER modifier '~a b': Syntax error")
    assert rig.run("ACL", "USERS") == [b"bob", b"default"]
    assert b"user bob on " in rig.run("ACL", "LIST")[0]
    assert is_error(rig.run("ACL", "SETUSER", "a b"),
                    "ERR Usernames can't contain spaces or null characters")


def test_who_is_deleted_is_disconnected(rig, bob):
    assert is_error(rig.run("ACL", "DELUSER", "default"), "ERR The 'default' user cannot be removed")
    assert rig.run("ACL", "DELUSER", "bob", "nosuch") == 1
    assert bob.connection.closing or bob.connection.closed
    assert rig.run("ACL", "USERS") == [b"default"]


def test_cat(rig):
    assert b"keyspace" in rig.run("ACL", "CAT")
    assert {b"multi", b"exec", b"watch"} <= set(rig.run("ACL", "CAT", "Transaction"))
    assert is_error(rig.run("ACL", "CAT", "foo"), "ERR Unknown category 'foo'")


def test_genpass(rig):
    assert len(rig.run("ACL", "GENPASS")) == 64
    assert len(rig.run("ACL", "GENPASS", "5")) == 2
    assert rig.run("ACL", "GENPASS") != rig.run("ACL", "GENPASS")
    for wrong in ("0", "4097"):
        assert is_error(rig.run("ACL", "GENPASS", wrong),
                        "ERR ACL GENPASS argument must be the number of bits for the output "
                        "password, a positive number up to 4096")


# -- what they may do -----------------------------------------------------------------------------

def test_commands_and_keys(bob):
    """Also on the plain paths, which no handler sees."""
    assert run_all(bob, "SET b1 1", "GET b1", "INCR b1", "GET r", "MGET b1 r", "DEL b1", "EXISTS b1 r") == [
        b"OK", b"1", 2, None, [b"2", None], 1, 0]
    refused = "GET a", "SET a 1", "SET r 1", "MGET b1 a", "COPY b1 r", "DEL r", "EXISTS a", "SET r 1 EX 9"
    for line in refused:
        assert is_error(bob.run(*line.split()), "NOPERM No permissions to access a key"), line
    assert is_error(bob.run("KEYS", "*"), "NOPERM User bob has no permissions to run the 'keys' command")
    assert is_error(bob.run("CONFIG", "GET", "*"),
                    "NOPERM User bob has no permissions to run the 'config|get' command")
    assert bob.run("SET", "b1", "1", "GET") is None and bob.run("PING") == b"PONG"


def test_rules_hold_for_those_who_are_connected(rig, bob):
    rig.run("ACL", "SETUSER", "bob", "resetkeys", "~x")
    assert isinstance(bob.run("GET", "b1"), ReplyError) and bob.run("GET", "x") is None
    rig.run("ACL", "SETUSER", "bob", "allkeys", "allchannels", "allcommands")
    assert bob.run("GET", "b1") is None and isinstance(bob.run("CONFIG", "GET", "hz"), list)


def test_transactions(rig, bob):
    assert run_all(bob, "MULTI", "SET b1 1", "GET r", "EXEC")[-1] == [b"OK", None]
    assert isinstance(run_all(bob, "MULTI", "SET a 1")[-1], ReplyError)
    assert str(bob.run("EXEC")).startswith("EXECABORT")
    run_all(bob, "MULTI", "SET b1 2", "GET b1")
    rig.run("ACL", "SETUSER", "bob", "-set")
    refused, value = bob.run("EXEC")
    assert str(refused).startswith("NOPERM ACLs rules changed between") and value == b"1"


def test_scripts(rig, bob):
    assert bob.run("EVAL", "return redis.call('set', KEYS[1], 'x')", "1", "b1") == b"OK"
    assert "ACL failure in script: No permissions to access a key" in str(
        bob.run("EVAL", "return redis.call('get', 'a')", "0"))
    assert bob.run("EVAL", "return {tostring(redis.acl_check_cmd('get', 'b1')), "
                   "tostring(redis.acl_check_cmd('get', 'a'))}", "0") == [b"true", b"false"]
    assert isinstance(bob.run("EVAL", "return 1", "1", "a"), ReplyError)


def test_keys_that_sort_makes_up(rig, bob):
    rig.run("ACL", "SETUSER", "bob", "+sort")
    bob.run("RPUSH", "b1", "1")
    assert is_error(bob.run("SORT", "b1", "BY", "x*"),
                    "ERR BY option of SORT denied due to insufficient ACL permissions.")
    rig.run("ACL", "SETUSER", "bob", "%R~*")
    assert bob.run("SORT", "b1", "BY", "x*", "GET", "#") == [b"1"]


def test_channels(rig, bob):
    assert bob.run("PUBLISH", "news", "x") == 0
    for line in "PUBLISH other x", "SUBSCRIBE news other", "PSUBSCRIBE n*":
        assert is_error(bob.run(*line.split()), "NOPERM No permissions to access a channel"), line
    bob.run("SUBSCRIBE", "news")
    rig.run("ACL", "SETUSER", "bob", "&more")
    assert not bob.connection.closing
    rig.run("ACL", "SETUSER", "bob", "resetchannels")
    assert bob.connection.closing or bob.connection.closed


def test_what_a_new_user_may_do_with_channels(rig):
    rig.run("CONFIG", "SET", "acl-pubsub-default", "allchannels")
    rig.run("ACL", "SETUSER", "eve", "on", ">p", "+@all")
    assert client_as(rig, "eve").run("PUBLISH", "a", "x") == 0


# -- the log --------------------------------------------------------------------------------------

def test_dryrun(rig):
    assert rig.run("ACL", "DRYRUN", "default", "get", "x") == b"OK"
    assert is_error(rig.run("ACL", "DRYRUN", "x", "get", "x"), "ERR User 'x' not found")
    assert is_error(rig.run("ACL", "DRYRUN", "default", "nope"), "ERR Command 'nope' not found")
    rig.run("ACL", "SETUSER", "bob", "+get")
    assert rig.run("ACL", "DRYRUN", "bob", "get", "x") == b"User bob has no permissions to access the 'x' key"


def test_what_was_refused_is_in_the_log(rig, bob):
    for line in "GET a", "GET a", "KEYS *", "PUBLISH x y":
        bob.run(*line.split())
    rig.new_client().run("AUTH", "bob", "wrong")
    run_all(bob, "MULTI", "GET a", "DISCARD")
    bob.run("EVAL", "redis.call('keys', '*')", "0")
    entries = [dict(zip(entry[::2], entry[1::2])) for entry in rig.run("ACL", "LOG")]
    assert [(entry[b"reason"], entry[b"context"], entry[b"object"], entry[b"username"], entry[b"count"])
            for entry in entries] == [
        (b"command", b"lua", b"keys", b"bob", 1), (b"key", b"multi", b"a", b"bob", 1),
        (b"auth", b"toplevel", b"AUTH", b"bob", 1), (b"channel", b"toplevel", b"x", b"bob", 1),
        (b"command", b"toplevel", b"keys", b"bob", 1), (b"key", b"toplevel", b"a", b"bob", 2)]
    assert b"cmd=get" in entries[-1][b"client-info"] and b"user=bob" in entries[-1][b"client-info"]
    assert len(rig.run("ACL", "LOG", "2")) == 2
    assert b"acl_access_denied_auth:1" in rig.run("INFO", "stats")
    assert rig.run("ACL", "LOG", "RESET") == b"OK" and rig.run("ACL", "LOG") == []


def test_the_log_has_an_end(rig, bob):
    rig.run("CONFIG", "SET", "acllog-max-len", "3")
    for number in range(9):
        bob.run("GET", f"a{number}")
    assert [entry[7] for entry in rig.run("ACL", "LOG", "100")] == [b"a8", b"a7", b"a6"]


# -- files ----------------------------------------------------------------------------------------

class Files:
    """The file that aclfile names."""

    text = b""

    def read(self):
        return self.text

    def save(self, text):
        self.text = text


@pytest.fixture
def with_file(tmp_path, monkeypatch):
    from resp_kv.node.host import Host
    files = Files()
    monkeypatch.setattr(Host, "read_users", lambda host: files.read())
    monkeypatch.setattr(Host, "save_users", lambda host, text: files.save(text))
    files.text = b"user bob on >p ~b* +@all\n\nuser default on >d ~* &* +@all\n"
    made = Rig(tmp_path, aclfile="users.acl")
    yield made, files
    made.close()


def test_users_of_a_file(with_file):
    rig, files = with_file
    assert rig.run("AUTH", "d") == b"OK" and rig.run("ACL", "USERS") == [b"bob", b"default"]
    bob = client_as(rig, "bob")
    rig.run("ACL", "SETUSER", "eve", "on", "nopass")
    eve = client_as(rig, "eve")
    assert rig.run("ACL", "SAVE") == b"OK" and files.text.count(b"\n") == 3 and b">" not in files.text
    files.text = files.text.replace(b"user eve", b"user ann").replace(b"~b*", b"~c*")
    assert rig.run("ACL", "LOAD") == b"OK" and rig.run("ACL", "USERS") == [b"ann", b"bob", b"default"]
    assert eve.connection.closing and not bob.connection.closing
    assert bob.run("GET", "c") is None and str(bob.run("GET", "b")).startswith("NOPERM")
    files.text = b"user bob on +nosuch\nnobody\n"
    told = str(rig.run("ACL", "LOAD"))
    assert "users.acl:1: Error in applying operation '+nosuch'" in told and "users.acl:2 should start" in told
    assert "no change" in told and rig.run("ACL", "USERS") == [b"ann", b"bob", b"default"]


def test_without_a_file(rig):
    for name in "LOAD", "SAVE":
        assert "is not configured to use an ACL file" in str(rig.run("ACL", name))


def test_users_of_the_configuration(tmp_path):
    from resp_kv.commands import load
    from resp_kv.config.config import Config
    from resp_kv.config.loader import Setting
    from resp_kv.users.users import Users

    def users(*lines):
        config = Config([Setting("user", tuple(line.split()), f"node.conf, line {number}")
                         for number, line in enumerate(lines, 1)])
        return Users(config, load(), {}, None)

    made = users("bob on >p ~b* +@all", "default on >d ~* &* +@all")
    assert [user.name for user in made] == [b"bob", b"default"]
    assert made.for_configuration[0].startswith(f"bob on sanitize-payload #{sha256('p')} ~b* resetchannels")
    assert users().for_configuration == []
    for line, told in (("bob on +nosuch", "node.conf, line 1: Error in user declaration 'bob'"),
                       ("bob on >secret nosense", "Syntax error")):
        with pytest.raises(UsersError, match=told) as caught:
            users(line)
        assert "secret" not in str(caught.value)


def test_rewrite_keeps_users(rig, tmp_path):
    path = tmp_path / "node.conf"
    path.write_text("hz 10\n")
    rig.node.config.path = str(path)
    rig.run("ACL", "SETUSER", "bob", "on", ">p", "~it's", "+get")
    try:
        assert rig.run("CONFIG", "REWRITE") == b"OK"
    except CommandError as error:
        raise AssertionError(error.text) from None
    line = next(line for line in path.read_text().splitlines() if line.startswith("user bob "))
    assert sha256("p") in line and '"~it\'s"' in line and line.endswith("+get")
