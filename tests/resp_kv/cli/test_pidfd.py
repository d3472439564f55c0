"""It works without Python's calls, since some builds do not have them."""

import os
import select
import signal
import subprocess
import sys

import pytest

from resp_kv.cli.pidfd import pidfd_open, send_signal


def test_a_process_is_held_and_ended(monkeypatch):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)
    child = subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE)
    descriptor = pidfd_open(child.pid)
    assert not os.get_inheritable(descriptor)
    assert not select.select([descriptor], [], [], 0)[0]
    send_signal(descriptor, signal.SIGKILL)
    assert select.select([descriptor], [], [], 20)[0]
    assert child.wait() == -signal.SIGKILL
    with pytest.raises(ProcessLookupError):
        send_signal(descriptor, signal.SIGTERM)
    with pytest.raises(ProcessLookupError):
        pidfd_open(child.pid)
    os.close(descriptor)
