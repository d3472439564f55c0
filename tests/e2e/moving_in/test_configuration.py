"""A node starts with the files of a Redis or Valkey exactly when `config --from` says that it does."""

import contextlib
import json
import os
import socket
import subprocess
import sys

import pytest
import redis

from resp_kv.cli import serving
from resp_kv.cli.failure import Failure
from resp_kv.cli.from_redis import explain
from resp_kv.config.config import Config
from tests.e2e.moving_in.sources import SERVERS, program
from tests.e2e.server import ROOT, eventually
from tests.e2e.two_servers import free_port, redis_server, resp_kv_server


def predicted(path, capsys):
    code = explain(path, as_json=True)
    facts = json.loads(capsys.readouterr().out)
    assert (code == 0) == facts["starts"]
    return facts


@pytest.mark.parametrize("server", SERVERS)
def test_all_that_a_real_server_has_and_writes(server, tmp_path, capsys):
    if not program(server).exists():
        pytest.skip("run tests/e2e/moving_in/install_servers first")
    with (redis_server(tmp_path, "--bind", "127.0.0.1", program=program(server)) as port,
          redis.Redis(port=port, protocol=2, decode_responses=True) as client):
        client.execute_command("ACL", "SETUSER", "app", "on", ">x", "~app:*", "+@read", "-keys")
        users, settings = client.acl_list(), client.config_get("*")
    assert Config(settings).get("port") == port
    stock = program(server).parents[1] / "etc" / "redis.conf"
    lines = [f"include {stock}"] * stock.exists() + [f"dir {tmp_path}", 'logfile ""', *users]
    (tmp_path / "redis.conf").write_text("\n".join(lines))
    assert predicted(tmp_path / "redis.conf", capsys)["problems"] == []


@pytest.mark.parametrize(("lines", "reason"), [
    ("user app on +nonsense", "Unknown command"), ("user app on db=1", "limited to some databases"),
    ("aclfile missing.acl", "No such file"), ("aclfile ../wrong.acl", "wrong.acl:2"),
    ("aclfile ../wrong.acl\nuser app", "decide on one"), ("logfile /", "(logfile): Is a directory"),
    ("logfile logs/redis.log", "(logfile): No such file"),
    ("dir {folder}/wrong.acl/data", "(dir): Not a directory"),
    ("tls-cluster yes\ntls-cert-file none.pem\ntls-ca-cert-file none.pem", "No such file"),
    ("port 0\nunixsocket kv.sock\nprocesses 2", "need a port")])
def test_what_keeps_a_node_from_starting_is_predicted(tmp_path, capsys, monkeypatch, lines, reason):
    (tmp_path / "wrong.acl").write_text("# fine\nuser app on +nonsense\n")
    (tmp_path / "data").mkdir()
    path = tmp_path / "redis.conf"
    path.write_text(f"port {free_port()}\ndir {tmp_path}/data\n" + lines.format(folder=tmp_path))
    [problem] = predicted(path, capsys)["problems"]
    assert reason in problem
    if not lines.startswith("logfile"):
        monkeypatch.setattr(serving, "start_logging", lambda config: None)    # it replaces pytest's handlers
    monkeypatch.setattr(serving, "_server", lambda: pytest.fail)
    with pytest.raises(Failure) as failure:
        serving.serve([str(path)])
    assert str(failure.value) == problem


def test_a_socket_in_a_missing_folder_is_predicted(tmp_path, capsys):
    (path := tmp_path / "redis.conf").write_text(f"port 0\ndir {tmp_path}/data\nunixsocket run/kv.sock")
    [problem] = predicted(path, capsys)["problems"]
    assert not (tmp_path / "data").exists()
    done = subprocess.run([sys.executable, "-m", "resp_kv", "serve", path], capture_output=True, text=True,
                          cwd=ROOT, timeout=120)
    assert done.stderr == f"resp-kv: {problem}\n"


def test_a_port_in_use_is_no_fault_of_the_file(node, tmp_path, capsys):
    (path := tmp_path / "redis.conf").write_text(f"port {node.port}\ndir {tmp_path}")
    facts = predicted(path, capsys)
    assert facts["starts"] and f"port {node.port} is already in use" in facts["ports_in_use"][0]


@pytest.mark.parametrize("processes", [1, pytest.param(2, marks=pytest.mark.long)])
def test_relative_files_and_an_acl_file_from_windows(tmp_path, processes):
    folder = tmp_path / ("deep" * 25)
    (tmp_path / "users.acl").write_text(
        "# users\nuser app on >x ~* alldbs +@all -@array -json.set -get\n  # the end\n", "utf-8-sig",
        newline="\r\n")
    options = ["--dir", str(folder), "--logfile", "kv.log", "--pidfile", "kv.pid", "--unixsocket", "kv.sock",
               "--aclfile", str(tmp_path / "users.acl"), "--processes", str(processes)]
    with resp_kv_server(tmp_path, *options) as port:
        app = redis.Redis(port=port, username="app", password="x")
        with app, pytest.raises(redis.exceptions.NoPermissionError):
            app.get("k")
        eventually(lambda: {"kv.log", "kv.pid", "kv.sock"} <= set(os.listdir(folder)))
        with contextlib.chdir(folder), socket.socket(socket.AF_UNIX) as sock:
            sock.connect("kv.sock")
    assert not {"kv.pid", "kv.sock"} & set(os.listdir(folder))
