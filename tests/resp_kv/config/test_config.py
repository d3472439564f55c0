"""The rules of CONFIG, with Redis's texts."""

import os
import re
from pathlib import Path

import pytest

from resp_kv.config import config as configuration
from resp_kv.config.config import Config
from resp_kv.config.loader import ConfigurationError
from resp_kv.errors import CommandError
from tests.resp_kv.rig import Rig

DISTRIBUTED = Path("/etc/redis/redis.conf")


def refusal(config, changes):
    with pytest.raises(CommandError) as caught:
        config.set(changes)
    return caught.value.text


def failed(name, reason):
    return f"ERR CONFIG SET failed (possibly related to argument '{name}') - {reason}"


def test_typed_values_and_texts():
    config = Config({"port": "7000", "bind": "a b", "memtable-bytes": "64mb", "save": "60 1"})
    assert config.get("port") == 7000
    assert config.get("bind") == ("a", "b")
    assert config.get("memtable-bytes") == 64 * 2**20
    assert config.get("protected-mode") is True
    assert config.get("save") == ((60, 1),)
    assert config.text("save") == "60 1"
    assert config.text("memtable-bytes") == "67108864"
    assert config.text("unixsocketperm") == "0"


@pytest.mark.parametrize(
    ("name", "shown"),
    [("save", ""), ("appendonly", "yes"), ("databases", "16"), ("maxmemory", "0"),
     ("maxmemory-policy", "noeviction"), ("latency-tracking-info-percentiles", "50 99 99.9"),
     ("client-output-buffer-limit",
      "normal 0 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60")],
)
def test_what_clients_ask_for(name, shown):
    assert Config().match(name) == {name: shown}


def test_match():
    config = Config()
    assert config.match(b"MAXCLIENTS") == {"MAXCLIENTS": "10000"}
    assert config.match("SLOWLOG-*") == {
        "slowlog-log-slower-than": "10000", "slowlog-max-len": "128",
    }
    assert config.match("h?") == {"hz": "10"}
    assert config.match("[^a-gi-z]z") == {"hz": "10"}
    assert config.match("nothing") == {}
    assert len(config.match("*")) > 50


@pytest.mark.parametrize(
    ("name", "text", "reason"),
    [
        ("port", "1", "can't set immutable config"),
        ("databases", "3", "can't set immutable config"),
        ("maxclients", "abc", "argument couldn't be parsed into an integer"),
        ("maxclients", "010", "argument couldn't be parsed into an integer"),
        ("timeout", "-1", "argument must be between 0 and 2147483647 inclusive"),
        ("slowlog-max-len", "-1", "argument must be between 0 and 9223372036854775807 inclusive"),
        ("proto-max-bulk-len", "10",
         "argument must be between 1048576 and 1099511627776 inclusive"),
        ("proto-max-bulk-len", str(2**60),
         "argument must be between 1048576 and 1099511627776 inclusive"),
        ("max-pair-bytes", "1zz", "argument must be a memory value"),
        ("protected-mode", "maybe", "argument must be 'yes' or 'no'"),
        ("appendfsync", "foo",
         "argument(s) must be one of the following: everysec, always, no"),
        ("client-output-buffer-limit", "normal 1 2",
         "Wrong number of arguments in buffer limit configuration."),
        ("client-output-buffer-limit", "foo 1 2 3",
         "Invalid client class specified in buffer limit configuration."),
        ("client-output-buffer-limit", "normal a 2 3",
         "Error in hard, soft or soft_seconds setting in buffer limit configuration."),
        ("save", "1 2 3", "Invalid save parameters"),
        ("save", "a b", "Invalid save parameters"),
        ("appendonly", "no",
         "resp-kv always keeps its log; `appendfsync no` is the least durable choice"),
        ("read-consistency", "ANY", "argument must be one of ONE, TWO, THREE, QUORUM, ALL, "
         "LOCAL_ONE, LOCAL_QUORUM, EACH_QUORUM, SERIAL, or 1 to 16"),
        ("write-consistency", "0", "argument must be one of ONE, TWO, THREE, QUORUM, ALL, "
         "LOCAL_ONE, LOCAL_QUORUM, EACH_QUORUM, SERIAL, ANY, or 1 to 16"),
        ("write-consistency", "4",
         "write-consistency 4 can never be met with replication-factor 3"),
        ("cluster-redirect", "perhaps", "argument(s) must be one of the following: auto, yes, no"),
        ("maxmemory", "1mb",
         "maxmemory of 1048576 bytes is too small: it bounds the whole process, and a node needs at least "
         "86mb. Data that does not fit stays on disk"),
    ],
)
def test_refused(name, text, reason):
    config = Config()
    before = config.text(name)
    assert refusal(config, {name: text}) == failed(name, reason)
    assert config.text(name) == before


def test_levels_are_names_in_capitals_or_numbers():
    config = Config({"read-consistency": "local_quorum", "write-consistency": "any"})
    assert config.get("read-consistency") == "LOCAL_QUORUM"
    assert config.get("write-consistency") == "ANY"
    config.set({"read-consistency": "3"})
    assert config.get("read-consistency") == "3"
    with pytest.raises(ConfigurationError, match="read-consistency THREE can never be met with "
                                                 "replication-factor 2"):
        Config({"read-consistency": "THREE", "replication-factor": "2"})


def test_copies_in_all_or_in_each_data_centre():
    config = Config({"replication-factor": "dc1:3,dc2:2", "write-consistency": "5"})
    assert config.get("replication-factor") == {"dc1": 3, "dc2": 2}
    assert config.text("replication-factor") == "dc1:3,dc2:2"
    assert Config({"replication-factor": "5"}).get("replication-factor") == 5
    with pytest.raises(ConfigurationError, match="write-consistency 4 can never be met with "
                                                 "replication-factor a:2,b:1"):
        Config({"replication-factor": "a:2,b:1", "write-consistency": "4"})
    for text in "0 17 dc1:0 dc1:3,dc1:2 dc1:3,2 dc1:3, dc1:x :3 dc1:9,dc2:9 a=1:2".split():
        with pytest.raises(ConfigurationError, match="copies are a number from 1 to 16, or one for each data "
                                                     "centre, such as dc1:3,dc2:2, with 16 in all"):
            Config({"replication-factor": text})


def test_weights():
    assert Config({"node-weight": "0.5"}).get("node-weight") == 0.5
    assert Config({"node-weight": "2.0"}).text("node-weight") == "2"
    assert Config({"node-weight": "1000"}).text("node-weight") == "1000"
    assert Config({"node-weight": "0.000000001"}).text("node-weight") == "0.000000001"
    for text in ("0", "-1", "1001", "nan", "1e3", "", "0.0"):
        with pytest.raises(ConfigurationError, match="node-weight"):
            Config({"node-weight": text})


def test_whole_databases_are_numbers_and_ranges():
    config = Config({"cluster-whole-databases": "7 1-3 2"})
    assert config.get("cluster-whole-databases") == (1, 2, 3, 7)
    assert config.text("cluster-whole-databases") == "1-3 7"
    assert Config().get("cluster-whole-databases") == tuple(range(1, 16))
    assert Config({"cluster-whole-databases": ""}).get("cluster-whole-databases") == ()
    for text in ("16", "3-1", "-1", "1-", "a", "1,2", "1-16"):
        with pytest.raises(ConfigurationError, match="is no database, or range of them, from 0 to 15"):
            Config({"cluster-whole-databases": text})


def test_seeds_are_addresses():
    seeds = Config({"cluster-seeds": "10.0.0.1:16379  n2.example:16379 [::1]:1"}).get("cluster-seeds")
    assert seeds == ("10.0.0.1:16379", "n2.example:16379", "[::1]:1")
    assert Config().get("cluster-seeds") == ()
    for text in ("10.0.0.1", "10.0.0.1:", ":1", "::1:16379", "a:65536", "a:0", "[]:1"):
        with pytest.raises(ConfigurationError, match="is no address such as 10.0.0.1:16379"):
            Config({"cluster-seeds": text})


def test_unknown_and_doubled():
    config = Config()
    assert refusal(config, [("foo", "1")]) == (
        "ERR Unknown option or number of arguments for CONFIG SET - 'foo'"
    )
    assert refusal(config, [(b"hz", b"10"), (b"HZ", b"11")]) == failed("HZ", "duplicate parameter")


def test_all_or_nothing():
    config = Config()
    refusal(config, {"hz": "50", "timeout": "x"})
    assert config.get("hz") == 10
    config.set({"HZ": "50", "timeout": "5"})
    assert (config.get("hz"), config.get("timeout")) == (50, 5)


def test_same_value_of_a_fixed_directive_is_fine():
    Config().set({"appendonly": "yes", "maxmemory": "0", "maxmemory-policy": "noeviction"})


def test_subscribers_hear_changes_and_may_refuse():
    config = Config()
    heard = []

    def refuse(value):
        if value > 100:
            raise ValueError("too many")

    config.subscribe("hz", heard.append)
    config.subscribe("maxclients", refuse)
    config.set({"hz": "10"})
    assert heard == []
    assert refusal(config, {"hz": "20", "maxclients": "101"}) == failed("maxclients", "too many")
    assert heard == [20, 10]
    assert (config.get("hz"), config.get("maxclients")) == (10, 10000)


def test_output_limits_of_one_class():
    config = Config()
    config.set({"client-output-buffer-limit": "pubsub 1mb 1kb 2"})
    assert config.get("client-output-buffer-limit")["pubsub"] == (2**20, 2**10, 2)
    assert config.get("client-output-buffer-limit")["normal"] == (0, 0, 0)


def test_rewrite_without_a_file():
    with pytest.raises(CommandError, match="ERR The server is running without a config file"):
        Config().rewrite()


def test_rewrite_and_read_again(tmp_path):
    path = tmp_path / "node.conf"
    path.write_text("# my node\nport 7000\nsave 60 1\nsave 30 2\n")
    config = configuration.read([str(path), "--hz", "20"])
    config.set({"requirepass": 'a "b" \\', "save": "", "appendfsync": "always"})
    config.rewrite()
    assert path.read_text().startswith('# my node\nport 7000\nsave ""\n')
    again = configuration.read([str(path)])
    assert again.match("*") == config.match("*")


def test_rewrite_that_cannot_write(tmp_path):
    path = tmp_path / "node.conf"
    path.write_text("")
    config = configuration.read([str(path)])
    path.unlink()
    with pytest.raises(CommandError, match="ERR Rewriting config file: No such file or directory"):
        config.rewrite()


@pytest.mark.parametrize(
    ("line", "told"),
    [
        ("prot 7000", "line 2: unknown directive 'prot', did you mean 'port'?"),
        ("port", "line 2: 'port': wrong number of arguments"),
        ("port 1 2", "line 2: 'port 1 2': wrong number of arguments"),
        ("port x", "line 2: 'port x': argument couldn't be parsed into an integer"),
        ("port 65536", "line 2: 'port 65536': argument must be between 0 and 65535 inclusive"),
        ("unixsocketperm 9", "argument couldn't be parsed as an octal number"),
        ("maxmemory lots", "argument must be a memory value"),
        ("cluster-partitions 100", "argument must be a power of two, such as 64 or 128"),
        ("cluster-version 4", "founds no cluster below version 5. Remove the directive"),
        ("node-dc \"a\\nb\"", "argument must be printable text of at most 255 bytes"),
        ("requirepass a b", "'requirepass (redacted)': wrong number of arguments"),
        ("slaveof 10.0.0.1 6379", "cannot be kept: resp-kv copies from no Redis"),
        ("rename-command FLUSHALL \"\"", "cannot be kept: commands keep their names"),
        ("tls-replication yes", "cannot be kept: tls-cluster encrypts what nodes tell each other"),
    ],
)
def test_start_is_refused_with_the_place(tmp_path, line, told):
    path = tmp_path / "node.conf"
    path.write_text(f"hz 10\n{line}\n")
    with pytest.raises(ConfigurationError) as caught:
        configuration.read([str(path)])
    assert str(path) in str(caught.value)
    assert told in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(("settings", "told"), [
    ({"cluster-enabled": "yes", "cluster-client-port": 6379}, "6379 is this node's port, too"),
    ({"cluster-enabled": "yes", "cluster-client-port": 16379}, "16379 is this node's cluster-port, too"),
    ({"tls-port": 6380}, "tls-cert-file is missing: tls-port needs a certificate"),
    ({"tls-cluster": "yes", "tls-cert-file": "x", "tls-auth-clients": "no"}, "tls-ca-cert-file is missing"),
    ({"tls-port": 6379, "tls-cert-file": "x", "tls-ca-cert-file": "x"}, "6379 is the port without TLS, too"),
    ({"tls-port": 6380, "tls-cert-file": "x", "tls-ca-cert-file": "x", "processes": 2}, "several processes"),
])
def test_what_tls_needs(settings, told):
    with pytest.raises(ConfigurationError, match=told):
        Config(settings)


def test_small_buffers_go_with_any_pair_limit():
    config = Config({"memtable-bytes": "1mb", "block-cache-bytes": "1mb", "proto-max-bulk-len": "1mb",
                     "client-query-buffer-limit": "1mb"})
    assert config.get("max-pair-bytes") == 16 << 20
    config.set({"max-pair-bytes": "32mb"})
    assert config.get("max-pair-bytes") == 32 << 20


# What a redis.conf says that somebody has used for years.
OF_REDIS = """\
port 6379
daemonize yes
appendonly no
save 900 1
save 300 10
tls-port 0
notify-keyspace-events ""
supervised auto
min-slaves-to-write 0
slave-read-only yes
hash-max-ziplist-entries 512
activerehashing yes
activerehashing yes
"""


def test_a_redis_conf_is_taken_as_it_is(tmp_path):
    path = tmp_path / "redis.conf"
    path.write_text(OF_REDIS)
    config = configuration.read([str(path)])
    assert config.get("appendonly") and not config.get("daemonize")
    assert config.notes == [
        f"{path}, line 2: 'daemonize yes' has no effect: resp-kv stays in the foreground; let systemd or "
        "a container run it in the background",
        f"{path}, line 3: 'appendonly no' has no effect: resp-kv always keeps its log; `appendfsync no` "
        "is the least durable choice",
        "directives of Redis that have no meaning here were skipped: "
        "supervised, min-slaves-to-write, slave-read-only, activerehashing"]


@pytest.mark.skipif(not os.access(DISTRIBUTED, os.R_OK), reason=f"{DISTRIBUTED} cannot be read")
def test_the_redis_conf_of_this_machine():
    config = configuration.read([str(DISTRIBUTED)])
    assert len(config.notes) <= 3


@pytest.mark.parametrize(("settings", "told"), [
    ({"cluster-enabled": "yes", "port": "55536"}, "port 55536 leaves no bus port"),
    ({"cluster-enabled": "yes", "port": "0", "unixsocket": "/x"}, "port 0 is not possible on a cluster"),
    ({"cluster-enabled": "yes", "port": "7000", "cluster-port": "7000"}, "cluster-port 7000 is the port"),
    ({"port": "0"}, "port leaves no way in"),
    ({"bind": ""}, "bind leaves no way in"),
    ({"bind": "127.0.0.1 -127.0.0.1"}, "bind names 127.0.0.1 2 times"),
    ({"bind": "* 10.0.0.1 ::1"}, "bind names 10.0.0.1 beside *, which covers it"),
])
def test_what_could_never_serve(settings, told):
    with pytest.raises(ConfigurationError, match=re.escape(told)):
        Config(settings)


def test_all_problems_are_told_at_once():
    with pytest.raises(ConfigurationError) as caught:
        Config({"prot": "1", "hz": "x", "port": "0"})
    assert [line.partition(":")[0] for line in str(caught.value).splitlines()] == ["prot", "hz",
        "port leaves no way in"]


def test_the_secret_of_the_cluster_is_in_its_file_and_in_no_reply(tmp_path):
    path = tmp_path / "node.conf"
    path.write_text(f"cluster-secret {'s' * 40}\n")
    config = configuration.read([str(path)])
    assert config.get("cluster-secret") == "s" * 40
    assert config.match("cluster-*")["cluster-secret"] == "(redacted)"
    config.rewrite()
    assert path.read_text() == f"cluster-secret {'s' * 40}\n"
    assert Config().match("cluster-secret") == {"cluster-secret": ""}


def test_a_password_that_has_no_effect_is_hidden_too():
    config = Config({"masterauth": "from the file"})
    assert config.match("master*")["masterauth"] == "(redacted)"
    config.set({"MasterAuth": "another one"})
    assert config.match("masterauth") == {"masterauth": "(redacted)"}


def test_standalone_makes_all_databases_whole():
    assert Config({"cluster-standalone": "yes"}).text("cluster-whole-databases") == "0-15"
    with pytest.raises(ConfigurationError, match="cannot leave out a database"):
        Config({"cluster-standalone": "yes", "cluster-whole-databases": "0-3"})


def test_more_databases_than_there_can_be_give_a_warning_and_select_names_the_limit(tmp_path):
    rig = Rig(tmp_path, databases=64)
    assert rig.config.get("databases") == 16 and "at most 16 databases" in rig.config.notes[0]
    assert "databases 64" in rig.config.lines() and rig.config.match("databases") == {"databases": "16"}
    assert rig.run("SELECT", 15) == b"OK"
    for words in ("SELECT", 16), ("MOVE", "key", 63), ("SWAPDB", 0, 16):
        assert str(rig.run(*words)) == "ERR DB index is out of range: resp-kv has at most 16 databases"
    rig.close()
