"""What an operator can get wrong: one line on standard error, exit code 1, no traceback."""

import json
import logging
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

import resp_kv
from resp_kv.cli import serving
from resp_kv.cli.failure import Failure
from resp_kv.config.config import Config
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.sizing.limits import PROCESSES_VARIABLE
from tests.e2e.two_servers import free_port

ROOT = Path(__file__).parents[3]


@pytest.fixture(autouse=True)
def _log_as_before():
    root = logging.getLogger()
    handlers, level = root.handlers[:], root.level
    yield
    root.handlers[:] = handlers
    root.setLevel(level)


@pytest.fixture
def started(monkeypatch):
    """Configurations that would have been run."""
    configs = []
    monkeypatch.setattr(serving, "_server", lambda: lambda config, **_: configs.append(config))
    return configs


def serve(*arguments):
    with pytest.raises(SystemExit) as left:
        serving.serve([str(argument) for argument in arguments])
    return left.value.code


def refusal(*arguments):
    with pytest.raises(Failure) as caught:
        serving.serve([str(argument) for argument in arguments])
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_arguments_reach_the_server(started, tmp_path):
    port = free_port()
    assert serve("--port", port, "--dir", tmp_path, "--bind", "127.0.0.1", "-::1") == 0
    assert started[0].get("port") == port
    assert started[0].get("bind") == ("127.0.0.1", "-::1")


@pytest.mark.parametrize("trial", [(), ("--test-config",)])
def test_a_process_is_refused_if_its_watching_process_has_no_record(tmp_path, monkeypatch, trial):
    monkeypatch.setenv(PROCESSES_VARIABLE, "2")
    port = free_port(2)
    assert "stop and start the server as a whole" in refusal(
        "--dir", tmp_path, "--shared-port", port, "--port", port + 1, *trial)


def test_missing_folder_is_made_and_said(started, tmp_path, capfd):
    folder = tmp_path / "a" / "b"
    assert serve("--port", free_port(), "--dir", folder) == 0
    assert folder.is_dir()
    assert capfd.readouterr().out.endswith(f"* created the data folder {folder}\n")


@pytest.fixture
def taken_port():
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        yield taken.getsockname()[1]


def test_taken_port_names_the_way_out(started, tmp_path, taken_port):
    told = refusal("--port", taken_port, "--dir", tmp_path / "d")
    assert told == (f"port {taken_port} is already in use; take another one: --port 6380, or make serve "
                    "PORT=6380")
    assert not (tmp_path / "d").exists()


def test_a_taken_bus_port_is_told_as_such(started, tmp_path, taken_port):
    told = refusal("--port", free_port(), "--dir", tmp_path / "d", "--cluster-enabled", "yes",
                   "--cluster-port", taken_port)
    assert told.startswith(f"bus port {taken_port} is already in use; take another one with --cluster-port")


def test_what_prevents_the_start_is_in_the_log_file_too(started, tmp_path, taken_port):
    told = refusal("--port", taken_port, "--logfile", tmp_path / "log")
    assert (tmp_path / "log").read_text().endswith(f" # cannot start: {told}\n")


def test_a_log_file_that_cannot_be_written(started, tmp_path):
    told = refusal("--port", free_port(), "--logfile", tmp_path / "none" / "log")
    assert told == f"cannot write the log {tmp_path}/none/log (logfile): No such file or directory"


@pytest.mark.parametrize("name", ["dump.rdb", "6379.rdb", "snapshot", "appendonly.aof",
                                  "appendonlydir/a.1.incr.aof", "logs/appendonly.aof.manifest"])
def test_a_first_start_beside_the_data_of_a_redis_is_refused(started, tmp_path, name):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_bytes(b"REDIS0011")
    arguments = "--port", free_port(), "--dir", tmp_path, "--dbfilename", "snapshot"
    for more in (), ("--test-config",), ("--processes", 2):
        told = refusal(*arguments, *more)
        assert f"holds {name} of a Redis" in told and "resp-kv import" in told
    assert len(os.listdir(tmp_path)) == 1
    (tmp_path / "node.json").touch()
    assert serve(*arguments) == 0


def test_address_of_another_machine(started, tmp_path):
    told = refusal("--port", free_port(), "--dir", tmp_path, "--bind", "192.0.2.1")
    assert told.startswith("cannot listen on 192.0.2.1 port ")


def test_optional_address_may_be_missing(started, tmp_path):
    assert serve("--port", free_port(), "--dir", tmp_path, "--bind", "-192.0.2.1") == 0


def test_folder_that_is_a_file(started, tmp_path):
    (tmp_path / "f").write_text("")
    told = refusal("--port", free_port(), "--dir", tmp_path / "f")
    assert told == f"cannot write in the data folder {tmp_path}/f (dir): File exists"


@pytest.mark.skipif(os.getuid() == 0, reason="root may write everywhere")
def test_folder_without_permission(started, tmp_path):
    tmp_path.chmod(0o500)
    assert "Permission denied" in refusal("--port", free_port(), "--dir", tmp_path)


def test_a_trial_reads_the_files_and_starts_nothing(started, tmp_path, capsys):
    serving.serve(["--dir", str(tmp_path / "new"), "--test-config"])
    assert "is valid" in capsys.readouterr().out and started == [] and not (tmp_path / "new").exists()
    assert "users.acl" in refusal("--dir", tmp_path, "--aclfile", "users.acl", "--test-config")


def test_unknown_directive(started):
    assert refusal("--prot", 1) == (
        "command line, --prot: unknown directive 'prot', did you mean 'port'?"
    )


def test_a_refusal_of_the_server_is_one_line(monkeypatch, tmp_path):
    def run(config, **_):
        raise CannotStart("another process uses it")

    monkeypatch.setattr(serving, "_server", lambda: run)
    assert refusal("--port", free_port(), "--dir", tmp_path) == "another process uses it"


def test_a_configuration_is_told_all_its_faults(started, tmp_path):
    path = tmp_path / "redis.conf"
    path.write_text("prot 1\nhz x\nrequirepass my secret\nreplicaof 10.0.0.1 6379\nactiverehashing yes\n")
    with pytest.raises(Failure) as caught:
        serving.serve([str(path)])
    assert str(caught.value).splitlines() == [
        f"{path}, line 1: unknown directive 'prot', did you mean 'port'?",
        f"{path}, line 2: 'hz x': argument couldn't be parsed into an integer",
        f"{path}, line 3: 'requirepass (redacted)': wrong number of arguments",
        f"{path}, line 4: 'replicaof 10.0.0.1 6379' cannot be kept: resp-kv copies from no Redis; "
        "cluster-seeds names nodes that copy each other's data"]


def run(*arguments):
    return subprocess.run(
        [sys.executable, "-m", "resp_kv", *arguments],
        cwd=ROOT, capture_output=True, text=True, timeout=60, check=False,
    )


def test_process_ends_with_one_line():
    done = run("serve", "/nowhere.conf", "--port", "-1")
    assert done.returncode == 1
    assert done.stdout == ""
    assert done.stderr == (
        "resp-kv: cannot read the configuration file /nowhere.conf: No such file or directory\n"
    )


def test_version():
    done = run("--version")
    assert done.returncode == 0
    assert done.stdout == f"resp-kv {resp_kv.__version__} (as Redis {resp_kv.REDIS_VERSION})\n"


def test_a_node_without_others_does_not_load_the_cluster():
    """Which would be megabytes of memory."""
    program = ("import sys, resp_kv.cli.serving, resp_kv.shell.server; resp_kv.commands.load(); "
               "print(*sys.modules)")
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert not {"cluster.node", "resp_kv.routing.router", "zstandard"} & set(loaded)


@pytest.mark.parametrize("more", [(), ("--cluster-secret", "s" * 32), ("--processes", "auto"),
                                  ("--test-config",)])
def test_seeds_without_a_cluster_are_refused(started, tmp_path, monkeypatch, more):
    monkeypatch.setattr(serving.processes, "cores", lambda: 1)
    told = refusal("--port", free_port(), "--dir", tmp_path / "d", "--cluster-seeds", "127.0.0.1:1", *more)
    assert "set cluster-enabled yes" in told and not (tmp_path / "d").exists()


def test_several_processes_are_a_cluster_by_themselves():
    assert serving.processes.wanted(Config({"cluster-seeds": "127.0.0.1:1", "processes": 2})) == 2


def test_directives_without_effect_are_warned_of(started, tmp_path, capfd):
    arguments = ["--port", str(free_port()), "--dir", str(tmp_path), "--hint-window", "5"]
    serving.serve([*arguments, "--test-config"])
    assert "nothing is replicated\nthe configuration is valid" in capfd.readouterr().out
    assert serve(*arguments) == 0 and "nothing is replicated" in capfd.readouterr().out


@pytest.mark.parametrize("arguments", ["--prot 1", "--prot", "--port x", "-p 1", "--sentinel"])
def test_a_mistake_on_the_command_line_has_the_exit_code_for_usage(started, arguments):
    with pytest.raises(Failure) as caught:
        serving.serve(arguments.split())
    assert caught.value.exit_code == os.EX_USAGE


@pytest.mark.parametrize(("conf", "acl", "more", "words"), [
    ("requirepass new\nuser default on nopass ~* +@all", "", (), "has nopass in {folder}/conf, line 2"),
    ("user default on nopass ~* +@all", "", ("--requirepass", "new"), "has nopass in"),
    ("requirepass new\naclfile acl", "user default on nopass +@all", (), "has nopass in {folder}/acl"),
    ("requirepass new\nuser default on >old ~* +@all", "", (), "would stay valid"),
    ("requirepass new\nuser default on >old >new ~* +@all", "", (), None),
    ("requirepass new\nuser default off nopass", "", (), None),
    ("requirepass old\naclfile acl", "user default on >new +@all", (), "in {folder}/acl, whose own")])
def test_a_line_for_default_must_not_undo_requirepass(started, tmp_path, conf, acl, more, words):
    (tmp_path / "conf").write_text(conf)
    (tmp_path / "acl").write_text(acl)
    arguments = tmp_path / "conf", "--port", free_port(), "--dir", tmp_path, *more
    if words is None:
        assert serve(*arguments) == 0
    else:
        assert words.format(folder=tmp_path) in refusal(*arguments) == refusal(*arguments, "--test-config")


@pytest.mark.parametrize("login", [
    ("--requirepass", "word"), ("--user", "default off"), ("--user", "default on >word +@all"),
    ("--user", "default on nopass ~* +@read", "--user", "writer on >word ~* +@all")])
def test_where_clients_log_in_nodes_need_a_secret(started, tmp_path, login):
    arguments = ("--port", free_port(), "--cluster-port", free_port(), "--dir", tmp_path,
                 "--cluster-enabled", "yes", *login)
    for more in (), ("--test-config",):
        assert refusal(*arguments, *more).startswith("cluster-secret is missing: where clients must log in")
    serving.serve([*map(str, arguments), "--processes", "2", "--test-config"])
    assert serve(*arguments, "--cluster-secret", "s" * 32) == 0


def test_a_password_that_only_the_shared_users_have_needs_a_secret_too(started, tmp_path):
    (tmp_path / "cluster.json").touch()
    (tmp_path / "users.json").write_text(json.dumps(
        {"baseline": [{}, 1, 1], "saved": {"login default": [2, ["on", "#" + "0" * 64]]}, "sources": {}}))
    told = refusal("--port", free_port(), "--dir", tmp_path, "--cluster-enabled", "yes")
    assert told.startswith("cluster-secret is missing")
