"""The directives sentinel-*."""

import pytest

from resp_kv.config.config import read
from resp_kv.config.loader import ConfigurationError
from resp_kv.config.sentinel import databases_by_name


@pytest.mark.parametrize("line, databases", [
    ("", {b"mymaster": 1}),
    ("--cluster-standalone yes", {b"mymaster": 0}),
    ("--databases 1", {b"mymaster": 0}),
    ("--sentinel-master jobs", {b"jobs": 1}),
    ("--sentinel-master mymaster --sentinel-master cache 2", {b"mymaster": 1, b"cache": 2}),
    ("--sentinel-master jobs 3 --sentinel-master jobs 0", {b"jobs": 0}),
])
def test_names_and_their_databases(line, databases, tmp_path):
    config = read(line.split())
    assert databases_by_name(config.get) == databases
    (tmp_path / "again.conf").write_text("\n".join(config.lines()))
    assert databases_by_name(read([str(tmp_path / "again.conf")]).get) == databases


@pytest.mark.parametrize("line, complaint", [
    ("--sentinel-master a,b", "letters, digits"),
    ("--sentinel-master mymaster 16", "from 0 to 15"),
    ("--sentinel-master mymaster 127.0.0.1 6379 2", "one database"),
    ("--sentinel-port 6379", "this node's port, too"),
    ("--sentinel-port 16379 --cluster-enabled yes", "this node's cluster-port, too"),
    ("--sentinel-port 26379 --sentinel-read-port 26379", "this node's sentinel-port, too"),
    ("--sentinel-read-port 8379 --port 0 --unixsocket s", "needs a TCP port"),
    ("--sentinel-port 26379 --sentinel-tls yes", "needs a tls-port"),
    ("--sentinel-port 26379 --port 0 --unixsocket s", "needs a TCP port"),
    ("--sentinel-port 26379 --sentinel-master a 4 --databases 4", "databases is 4"),
])
def test_refusal(line, complaint):
    with pytest.raises(ConfigurationError, match=complaint):
        read(line.split())


def test_the_password_is_not_shown():
    assert read(["--sentinel-requirepass", "word"]).text("sentinel-requirepass") == "(redacted)"
