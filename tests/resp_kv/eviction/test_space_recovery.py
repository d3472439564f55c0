"""Writers wait for an urgent rewrite, so no rest may put it off for long."""

import asyncio
from types import SimpleNamespace

import pytest

from resp_kv.shell.eviction.space_recovery import URGENT_REST_S_MAX, SpaceRecovery

PASS_S = 5


class Server:
    """Its passes replace nothing, and take long, as they do behind `resp-kv reclaim`."""

    def __init__(self):
        self.now_s, self.passes = 100.0, []
        self.loop, self.reclaimer = SimpleNamespace(time=lambda: self.now_s), self
        self.background, self.start = SimpleNamespace(lacks_room=False), asyncio.run

    async def reclaim_all(self, _):
        self.passes.append(self.background.lacks_room)
        self.now_s += PASS_S
        return False


@pytest.mark.parametrize(("was_urgent", "rest_s"), [(False, 0), (True, URGENT_REST_S_MAX)])
def test_an_urgent_pass_soon_follows_a_long_one(was_urgent, rest_s):
    server = Server()
    recovery = SpaceRecovery(server, lambda: None)
    recovery.rewrite_tables(is_urgent=was_urgent)
    server.now_s += rest_s
    recovery.rewrite_tables(is_urgent=False)
    recovery.rewrite_tables(is_urgent=True)
    assert server.passes == [was_urgent, True]
