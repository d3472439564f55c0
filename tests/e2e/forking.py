"""Starts `resp-kv` by forking a process that has imported it already.

The tests start it hundreds of times, and imports are most of what a start costs. A forked one is a process of
its own that runs the program's `main`, with its own arguments, environment and output. Only its parent can
collect its exit status, so `ForkedProcess.poll` asks that parent.

A library in LD_PRELOAD cannot be added to a running process, so it gets a parent of its own. Each child calls
the library's `begin_process`, which reads that child's environment.
"""

import atexit
import ctypes
import gc
import json
import os
import pkgutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from functools import cache
from importlib import import_module
from pathlib import Path

ROOT = Path(__file__).parents[2]
PROGRAM = [sys.executable, "-m", "resp_kv"]
PRELOADED = {"server": ("resp_kv.cli.serving", "resp_kv.shell.server", "resp_kv.shell.cluster.cluster_shell",
                        "resp_kv.documents.jsonpath_dialect", "orjson", "pydantic_core"),
             "tools": ("resp_kv.cli.app", "resp_kv.cli.backups.merging", "resp_kv.cli.backups.restoring",
                       "resp_kv.cli.running.doctor", "resp_kv.cli.inspection", "resp_kv.cli.from_redis",
                       "resp_kv.cli.backups.taking", "resp_kv.cli.transfer.exporting",
                       "resp_kv.cli.transfer.follow.command", "resp_kv.cli.transfer.importing",
                       "rich.console", "rich.progress", "rich.table")}
READ_AT_START = ("LD_PRELOAD", "PYTHONMALLOC", "PYTHONIOENCODING")
LOCK = threading.Lock()
CLONE_NEWNET = 0x40000000


def run(*words, timeout=120, **how):
    """Return the CompletedProcess of `resp-kv WORDS`, with its output as text. `how`: see ForkedProcess."""
    words = [os.fsdecode(word) if isinstance(word, bytes) else str(word) for word in words]
    with (tempfile.NamedTemporaryFile("r", newline="") as output,
          tempfile.NamedTemporaryFile("r", newline="") as errors):
        process = ForkedProcess([*PROGRAM, *words], output.name, errors.name, **how)
        try:
            return subprocess.CompletedProcess(
                process.args, process.wait(timeout), output.read(), errors.read())
        finally:
            process.kill()


class ForkedProcess:
    """What the tests use of a subprocess.Popen. `command` begins with PROGRAM. What it prints is appended to
    the files `output` and `errors`. It runs in the network `namespace` of this name, if one is given.
    A node that `is_new` has never been a member, and may hurry with its founding. `first` is
    ("module:function", arguments...), which the process calls before the program."""

    def __init__(self, command, output, errors, namespace=None, *, env=None, cwd=ROOT, is_new=False,
                 first=()):
        self.args, self.returncode = command, None
        environment = dict(env or os.environ)
        kind = "server" if command[len(PROGRAM)] == "serve" else "tools"
        self.kind = kind, *[environment.get(name, "") for name in READ_AT_START]
        self.pid = ask(self.kind, {"command": command, "environment": environment, "folder": str(cwd),
                                   "output": os.path.abspath(output), "errors": os.path.abspath(errors),
                                   "namespace": namespace, "is_new": is_new, "first": first})

    def poll(self):
        if self.returncode is None:
            status = ask(self.kind, {"pid": self.pid})
            self.returncode = self.returncode if status is None else status
        return self.returncode

    def wait(self, timeout):
        end = time.monotonic() + timeout
        while self.poll() is None:
            if time.monotonic() > end:
                raise subprocess.TimeoutExpired(self.args, timeout)
            time.sleep(0.02)
        return self.returncode

    def send_signal(self, number):
        if self.poll() is None:
            os.kill(self.pid, number)

    def kill(self):
        self.send_signal(signal.SIGKILL)


@cache
def parent(kind, *values):
    process = subprocess.Popen([sys.executable, "-m", __spec__.name, kind], cwd=ROOT, text=True,
                               env=os.environ | dict(zip(READ_AT_START, values)),
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    atexit.register(process.communicate)
    return process


def ask(kind, question):
    with LOCK:
        print(json.dumps(question), file=parent(*kind).stdin, flush=True)
        return json.loads(parent(*kind).stdout.readline())


def answer_questions():
    """Return the question that a new child was forked for, in that child; None when the tests have ended."""
    statuses = {}
    for line in sys.stdin:
        question = json.loads(line)
        if "command" in question:
            answer = os.fork()
            if answer == 0:
                return question
            statuses[answer] = None
        else:
            pid = question["pid"]
            if statuses[pid] is None and (ended := os.waitpid(pid, os.WNOHANG))[0]:
                statuses[pid] = os.waitstatus_to_exitcode(ended[1])
            answer = statuses[pid]
        print(json.dumps(answer), flush=True)
    return None


def enter_namespace(name):
    """Do what `ip netns exec` does for sockets."""
    with open(f"/run/netns/{name}", "rb") as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"cannot enter the network namespace {name}")


def hurry_founding():
    """A node listens for members that know its address before it founds, and founders meet once a second.
    Without that listening, and with a meeting at each tick, a founding takes less than half the time."""
    def tick(self, now):
        if self.document is None:
            self.next_period = now
        usual_tick(self, now)

    import_module("resp_kv.shell.cluster.callers").LISTEN_S = 0
    membership = import_module("cluster.members.membership").Membership
    usual_tick, membership.tick = membership.tick, tick


def become_program(command, environment, folder, namespace, output, errors, is_new, first):
    for number, (path, mode) in enumerate([(os.devnull, "rb"), (output, "ab"), (errors, "ab")]):
        with open(path, mode) as file:
            os.dup2(file.fileno(), number)
    if namespace is not None:
        enter_namespace(namespace)
    os.environ.clear()
    os.environ.update(environment)
    os.chdir(folder)
    if begin_process := getattr(ctypes.CDLL(None), "begin_process", None):
        begin_process()
    if is_new:
        hurry_founding()
    if first:
        pkgutil.resolve_name(first[0])(*first[1:])
    sys.orig_argv, sys.argv = command, command[len(PROGRAM) - 1:]
    try:
        import_module("resp_kv.__main__").main()
    except SystemExit as ending:
        if sys.argv[1] != "serve" and isinstance(ending.code, int) and threading.active_count() == 1:
            exit_quickly(ending.code)
        raise


def exit_quickly(code):
    """Freeing all objects would copy the parent's pages, which costs more than most tools do."""
    atexit._run_exitfuncs()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(code)


def preload(kind):
    for name in PRELOADED[kind]:
        import_module(name)
    import_module("resp_kv.commands").load()
    if kind == "tools":                    # Typer imports its validators when it first parses a command line
        command = import_module("typer.main").get_command(import_module("resp_kv.cli.app").app)
        command.make_context("resp-kv", ["status"])
        import_module("typer.main").get_command = lambda _: command
    gc.freeze()


if __name__ == "__main__":
    preload(sys.argv[1])
    if (start := answer_questions()) is not None:
        become_program(**start)
