"""What holds up a command at its own node shows in the slow log."""

import time
from contextlib import closing

import pytest

from resp_kv.node.write_quota import WriteQuota
from tests.resp_kv.rig import encode
from tests.resp_kv.shell.sockets.test_driver import Served, read


def throttle(served):
    served.store.braked = True
    return served.driver.brake.let_go


def fill_link(served):
    def release():
        served.node.traffic.slow_links = 0
        served.driver.resume_writers()

    served.node.traffic.slow_links = 1
    return release


def fill_cache(served):
    def release():
        served.node.traffic.quota = None
        served.driver.resume_writers()

    served.node.traffic.quota = WriteQuota()
    served.node.traffic.quota.use_databases(b"\1" * 256)
    return release


def pause(served):
    def release():
        served.node.unpause()
        served.driver.resume_paused()

    served.node.pause(1 << 60, "write")
    return release


@pytest.mark.parametrize(("hold", "cause"), [
    (throttle, "throttle"), (fill_link, "throttle"), (fill_cache, "eviction"), (pause, "pause")])
def test_only_the_command_that_was_held_up_has_the_wait(tmp_path, hold, cause):
    with closing(Served(tmp_path)) as served:
        sock, release = served.connect(), hold(served)
        sock.sendall(encode("SET", "first", "v") + encode("SET", "second", "v"))
        served.turn()
        time.sleep(0.02)
        release()
        assert read(sock) == b"+OK\r\n" * 2
        assert [(entry.key, wait.usec >= 20_000) for entry in served.node.slowlog.entries
                for wait in entry.waits if wait.cause.name == cause] == [(b"first", True)]
