"""Histories of one user that random operators seldom make. The visitors and the checker are the usual ones.

A history is a function of a DirectedWorld, whose three nodes share their users and have equal clocks.
"""

from contextlib import contextmanager
from dataclasses import replace
from math import inf

from tests.sim.revoked.node import first_password
from tests.sim.revoked.world import PATIENCE_MS, RevokedWorld, revoked

USER = "dan"
STEP_MS = 50                   # enough for a command, and too short for a cut to break a connection
AROUND_LAST = [(0, 2), (2, 0), (1, 2), (2, 1)]


class DirectedWorld(RevokedWorld):
    def __init__(self, history, seed, canary=""):
        super().__init__(replace(
            revoked(seed), canary=canary, nodes=3, schedule=[], changes=(), gossip=False, delay_ms=0.3,
            offset_ms=0, extreme_clocks=False, heal_ms=500, first_ms=10 * PATIENCE_MS))
        self.history = history

    def live(self):
        super().live()
        self.wait_for(self.do_all_share, "the nodes do not share their users")
        self.history(self)

    def step(self):
        self.loop.run(self.loop.now_ms + STEP_MS)

    def log_in(self, number):
        session = self.visitors.log_in(self.machines[number].node, first_password(USER))
        self.step()
        assert session.replies[0] == b"OK"

    def send_change(self, number, kind):
        self.operators.change(self.machines[number].node, USER, (kind,))
        return self.checker.changes[-1]

    def change(self, number, kind):
        self.expect_success(self.send_change(number, kind))

    def expect_success(self, *changes):
        self.step()
        assert all(change.acknowledged_us < inf for change in changes)

    @contextmanager
    def delaying(self, pairs):
        self.network.block(pairs, 1)
        yield
        self.network.block(pairs, -1)

    def break_links(self, pairs):
        """They stay broken until the history has ended."""
        self.network.block(pairs, 1)
        self.wait_for(lambda: not any(self.network.link(*pair) for pair in pairs), "a cut breaks no link")


def relayed_revocation(world):
    """Node 0 does not wait for node 2, where a client logs in before node 1 has passed the change on."""
    world.break_links([(0, 2), (2, 0)])
    with world.delaying([(1, 2)]):
        world.change(0, "replace")
        world.log_in(2)
    world.step()


def change_after_missed_revocation(world):
    """Node 2 is asked to add a password to a login that still has the revoked one there."""
    world.break_links(AROUND_LAST)
    world.change(0, "replace")
    world.send_change(2, "add")
    world.step()


def concurrent_deletion(world):
    """Node 0 deletes the user while node 2 switches it off. The deletion loses, by node 2's clock."""
    world.log_in(2)
    world.machines[2].offset_ms = 2 * STEP_MS
    from_both = [(0, 1), (0, 2), (2, 0), (2, 1)]
    with world.delaying(from_both):
        changes = world.send_change(0, "delete"), world.send_change(2, "off")
        world.step()
    with world.delaying(from_both):        # their requests to catch up have passed, but their changes wait
        world.step()
    world.expect_success(*changes)


def missed_deletion(world):
    """Node 2 misses that a user who was switched off is deleted and created again."""
    world.log_in(2)
    world.change(0, "off")
    world.break_links(AROUND_LAST)
    world.operators.granted[USER] = [first_password(USER)]         # so the deletion is judged for it too
    world.change(0, "delete")
    world.change(0, "replace")
