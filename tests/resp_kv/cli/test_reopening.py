"""SIGHUP for the process that watches several nodes, whose handler may run between any two statements."""

import os
import subprocess

from resp_kv.cli import processes
from resp_kv.cli.pidfd import pidfd_open
from resp_kv.config.config import Config
from resp_kv.shell.processes.record import Record


def test_it_may_come_while_a_node_that_has_ended_is_reaped(tmp_path, monkeypatch):
    monkeypatch.setattr(processes, "open_again", lambda: "opened again")
    process = processes.Process(Config(), tmp_path, 1, 2, Record(-1))
    child = process.child = subprocess.Popen(["sh", "-c", "exit 3"])
    process.pidfd = pidfd_open(child.pid)

    def wait():
        child.returncode = os.waitstatus_to_exitcode(os.waitpid(child.pid, 0)[1])
        processes.reopen([process])
        return child.returncode

    child.wait = wait
    assert process.end() == 3 and process.pidfd is None
