"""The `processes` of a server that the real 0.4.0 has made, through a rolling upgrade and a restart."""

import os
import signal

import pytest
import redis

from resp_kv.cli.running import restart
from tests.e2e.process_group import BOB, Group
from tests.e2e.server import ROOT, eventually
from tests.upgrade.releases import BEFORE_VERSION_4, checkout_of

pytestmark = pytest.mark.slow


def restart_process(group, number):
    address = f"{group.host}:{group.port + number}"
    restart.restart_one(address, "")
    group.wait_until_up()


def test_a_change_reaches_all_processes_or_says_that_it_has_not(tmp_path):
    with Group(tmp_path, BOB, "user eve on >pw +@all", "write-request-timeout 60000",
               release=checkout_of(BEFORE_VERSION_4)) as group:
        group.install(ROOT)
        restart_process(group, 1)
        with pytest.raises(redis.ResponseError, match="process 2 of this port .* when it runs this release"):
            group.own(1).acl_deluser("eve")
        restart_process(group, 2)
        group.revoke()
        group.check_revoked("eve")

        group.password = None
        group.restart()                    # the watching process is replaced too
        assert group.sharing() == ["waiting"] * 2 and not list(group.data.glob("kv-processes*"))
        assert group.own(1).config_set("hz", 20)
        restart_process(group, 2)
        assert group.values("hz") == ["20"] * 2
        group.revoke()

        group.tool("cluster", "upgrade")
        eventually(lambda: group.sharing() == ["yes"] * 2)
        assert group.own(2).acl_deluser("eve") == 1
        killed = group.pids()[0]
        os.kill(killed, signal.SIGKILL)
        group.check_revoked("bob", "eve", but=[killed])
