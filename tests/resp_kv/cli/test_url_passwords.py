"""A password in a URL works, or the error names percent-encoding. No part of it is shown or dialled."""

import ftplib
import itertools
import socket
import sys
from functools import cache
from types import SimpleNamespace
from urllib.parse import quote

import pytest
from typer.main import get_command

from resp_kv.cli.app import app
from resp_kv.cli.backups.target import Target
from resp_kv.cli.command_line import starred
from resp_kv.cli.connecting.by_url import options_in
from resp_kv.cli.failure import Failure, told

CACHED_COMMAND = cache(get_command)        # building it takes far longer than a run
PIECES = ("", "Qx7", "4711", *"/#?@:[]% &=")
PASSWORDS = sorted({"".join(pieces) for pieces in itertools.product(PIECES, repeat=4)} - {""})
AWKWARD = ["Qx7/Zk9", "4711/Zk9", "4711#Zk9", "4711?Zk9=1", "Qx7@Zk9/Qx7", "Qx7[Zk9]", "Qx7 Zk9",
           "'Qx7//\\Zk9\"", "Qx7,Zk9:4711,/", "Qx7\u2100Zk9", "Qx7\x1b\udcffZk9", "Qx7://Zk9"]
LINES = [
    "import URL", "import --follow URL", "import - --to URL", "import --follow redis://host:1 --to=URL",
    "export out.rdb --from URL", "export URL", "restore . --to URL", "restore URL out", "restore . URL",
    "backup URL", "backup URL --list", "backup URL --verify", "backup out --at URL", "status --at URL",
    "status URL", "status URL --json", "status -h URL", "URL", "cluster status --at=URL", "check URL",
    "bench --keys URL", "dump URL", "config --from URL", "autoscale --policy URL", "local --dir URL",
    "autoscale --policy policy --at URL",
]


@pytest.mark.parametrize(("form", "place"), [
    ("redis://:{}@host:1/2", {"host": "host", "port": 1, "db": 2}), ("redis://{}@host", {"host": "host"}),
    ("rediss://user:{}@host?db=2", {"host": "host", "db": 2}),
    ("unix://:{}@/run/socket", {"path": "/run/socket"})])
def test_a_password_works_or_is_refused(form, place):
    refused = 0
    for password in PASSWORDS:
        try:
            options = options_in(form.format(password))
        except Failure as failure:
            assert "percent-encoding" in str(failure) and set(password) & set("/#?")
            refused += 1
            continue
        assert {name: options[name] for name in ("host", "port", "db", "path") if name in options} == place
        assert ":{}" not in form or "%47" in password or options["password"] == password
    assert 0 < refused < len(PASSWORDS)


@pytest.mark.parametrize("password", AWKWARD)
def test_percent_encoding_always_works(password):
    content = password.encode("utf-8", "surrogateescape")
    assert options_in(f"redis://:{quote(content, safe='')}@host")["password"] in (password, content)


@pytest.mark.parametrize(("url", "name", "value"), [
    ("redis://host:1?password=a@b&db=1", "password", "a@b"),
    ("redis://me@home:word@host", "username", "me@home"),
    ("rediss://:word@host?ssl_ca_certs=/a@b/ca.crt", "ssl_ca_certs", "/a@b/ca.crt"),
    ("unix://:word@/run/redis@1.sock", "path", "/run/redis@1.sock"),
    ("redis://:word@[::1]:1\r", "host", "::1")])
def test_an_at_sign_elsewhere(url, name, value):
    assert options_in(url)[name] == value


@pytest.fixture
def run(monkeypatch, capsys, tmp_path):
    """Returns what a command line prints. It checks the addresses, and lets no connection through."""
    def refuse(host, port, *_, **__):
        assert host in ("host", "127.0.0.1") and port in (1, 6379)
        raise ConnectionRefusedError

    def run(words):
        monkeypatch.setattr(sys, "argv", ["resp-kv", *words])
        with pytest.raises(SystemExit) as ending, told():
            app()
        said = "".join(capsys.readouterr())
        assert ending.value.code and not any(piece in said.lower() for piece in ("qx7", "zk9", "4711")), said
        return said

    monkeypatch.setattr(socket, "getaddrinfo", refuse)
    monkeypatch.setattr("typer.main.get_command", CACHED_COMMAND)
    monkeypatch.chdir(tmp_path)
    return run


@pytest.mark.parametrize("line", LINES)
def test_no_command_shows_or_dials_it(run, line, monkeypatch):
    if "--policy policy" in line:
        monkeypatch.setattr("resp_kv.cli.autoscale.read", lambda _: SimpleNamespace(provisioner="kubernetes"))
    monkeypatch.setattr("resp_kv.cli.autoscale.stateful_sets", lambda policy: None)
    for password, start in itertools.product(AWKWARD, ("redis://", "ftp://user", "s3://key")):
        run([word.replace("URL", f"{start}:{password}@host:1") for word in line.split()])
    for url in "redis://host:1?password=Qx7&Zk9=1", "redis://host:1?password=Qx7#Zk9":
        run([word.replace("URL", url) for word in line.split()])


@pytest.mark.parametrize("line", [
    "import redis://:4711 Zk9@host:1", "import --to redis://:Qx7 Zk9@host:1", "import redis://user:Qx7",
    "export out.rdb --from redis://:Qx7 --Zk9@host:1", "import redis://host:1?password=Qx7 Zk9"])
def test_a_password_that_the_shell_has_cut(run, line):
    assert "percent-encoding" in run(line.split())


@pytest.mark.parametrize("line", [
    "status --at :Qx7@host:1", "import user:Qx7/Zk9@host:1", "import redis:/:Qx7@host"])
def test_a_login_without_a_scheme(run, line):
    assert "HOST:PORT" in run(line.split())


@pytest.fixture
def ftp(monkeypatch):
    """Stands for a server at host:1, which takes `password` and notes the `tried` ones."""
    server = SimpleNamespace(password="word", tried=[])

    def connect(_, host, port, **__):
        if (host, port) != ("host", 1):
            raise ConnectionRefusedError(f"{host}:{port} does not answer")

    def login(_, user, password, *__):
        server.tried.append(password)
        if (user, password) != ("user", server.password):
            raise ftplib.error_perm("530 Authentication failed")

    monkeypatch.setattr(ftplib.FTP, "connect", connect)
    monkeypatch.setattr(ftplib.FTP, "login", login)
    monkeypatch.setattr("fsspec.AbstractFileSystem.cachable", False)
    return server


@pytest.mark.parametrize("front", ["", "simplecache::"])
def test_a_backup_server_gets_the_password_decoded(ftp, front):
    ftp.password = "a/b@c"
    target = Target(f"{front}ftp://user:a%2Fb@c@host:1/folder")
    assert ftp.tried == ["a/b@c"] and target.url == f"{front}ftp://***@host:1/folder"


@pytest.mark.parametrize("folder", ["/me@home/shop", "/me%40home", "/a#b"])
def test_the_folder_of_a_backup_is_taken_as_written(ftp, folder):
    assert Target(f"ftp://user:word@host:1{folder}").root == folder


@pytest.mark.parametrize(("url", "cause"), [
    ("ftp://user:Qx7@host:1/folder", "530"), ("ftp://user:4711/Zk9@host/folder", "percent-encoding"),
    ("ftp://user:Qx7@Zk9/4711@host/folder", "percent-encoding"),
    ("ftp://user:Qx7/Zk9@host/folder", "percent-encoding")])
def test_a_failed_login_to_a_backup_server(ftp, run, url, cause):
    assert cause in run(["backup", url, "--list"])


def test_ps_shows_none_of_it():
    assert starred(b"redis://:a/b@h\0redis://h?password=a\0") == b"redis://****@h\0redis://h?password=*\0"
