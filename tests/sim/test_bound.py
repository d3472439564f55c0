"""A run that would never end is reported as a failure."""

from functools import partial

from tests.sim import clock, world
from tests.sim.bound import bounded_cpu_time
from tests.sim.run import failure_of
from tests.sim.scenario import draw_options


def test_endless_events_fail_a_seed(monkeypatch):
    def live(self):
        self.loop.call_later(0, live, self)
        self.loop.run(1000)

    monkeypatch.setattr(clock, "EVENTS_MAX", 100)
    monkeypatch.setattr(world.World, "live", live)
    assert "Hang: the run has over 100 events" in failure_of(draw_options(1))


def test_an_endless_loop_fails_a_seed(monkeypatch):
    def live(self):
        while True:
            self.random.random()

    monkeypatch.setattr(world, "bounded_cpu_time", partial(bounded_cpu_time, 0.05))
    monkeypatch.setattr(world.World, "live", live)
    assert "Hang: the run takes over 0.05 s of CPU" in failure_of(draw_options(1))
