"""Files that Redis and Valkey ship or write are taken, in whatever encoding an editor has saved them."""

import codecs

import pytest

from resp_kv.autoscale import policy
from resp_kv.config.config import Config, read
from resp_kv.config.loader import ConfigurationError

ENCODINGS = {
    "BOM": lambda text: text.encode("utf-8-sig"),
    "two files with a BOM": lambda text: text.replace("\n", "\n\ufeff").encode("utf-8-sig"),
    "Notepad": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "PowerShell": lambda text: codecs.BOM_UTF16_LE + text.replace("\n", "\r\n").encode("utf-16-le"),
    "UTF-16 BE": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
}


def config_of(tmp_path, content):
    path = tmp_path / "redis.conf"
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    return read([str(path)])


@pytest.mark.parametrize("line", [
    "array-slice-size 4096", "hide-user-data-from-log yes", "dual-channel-replication-enabled no",
    "rdb-version-check strict", "search-timeout 500", "ts-num-threads 3", "replicaof no one", "rdma-port 0",
    "loadmodule /usr/lib/redis/modules/rejson.so", "log-format logfmt"])
def test_lines_without_effect_are_named(tmp_path, line):
    [note] = config_of(tmp_path, line).notes
    assert line.split()[0] in note


@pytest.mark.parametrize("line", [
    "loadmodule /opt/mine.so", "rdma-port 6379", "unixsocketgroup www", "tls-auth-clients-user CN",
    "import-mode yes", "cluster-announce-client-ipv4 192.0.2.1", "ts-port 6380"])
def test_promises_that_we_would_not_keep_are_refused(tmp_path, line):
    with pytest.raises(ConfigurationError, match="cannot be kept|did you mean 'tls-port'"):
        config_of(tmp_path, line)


def test_the_names_of_valkey(tmp_path):
    config = config_of(tmp_path, "log-format legacy\ncommandlog-slow-execution-max-len 7\nprimaryauth hidden")
    assert (config.get("log-format"), config.get("slowlog-max-len")) == ("text", 7)
    assert config.match("primaryauth") == {"primaryauth": "(redacted)"}


def test_a_rewrite_replaces_a_line_with_another_name(tmp_path):
    config = config_of(tmp_path, "commandlog-slow-execution-max-len 7\n")
    config.set({"slowlog-max-len": "128"})
    config.rewrite()
    assert read([config.path]).get("slowlog-max-len") == 128


@pytest.mark.parametrize("encode", ENCODINGS.values(), ids=ENCODINGS)
def test_encodings(tmp_path, encode):
    config = config_of(tmp_path, encode("timeout 7\n# a comment\nnode-rack küche\n"))
    assert (config.get("timeout"), config.get("node-rack")) == (7, "küche")
    config.set({"timeout": "8"})
    config.rewrite()
    assert (tmp_path / "redis.conf").read_text().startswith("timeout 8\n# a comment\n")
    (tmp_path / "policy.toml").write_bytes(encode("every-seconds = 2\n[nodes]\nleast = 3\nmost = 4\n"))
    assert policy.read(tmp_path / "policy.toml").every_seconds == 2


def test_relative_paths_begin_in_dir():
    config = Config({"dir": "/srv/kv", "logfile": "kv.log", "pidfile": "/run/kv.pid"})
    assert [config.path_of(name) for name in ("logfile", "pidfile", "unixsocket")] == [
        "/srv/kv/kv.log", "/run/kv.pid", ""]
