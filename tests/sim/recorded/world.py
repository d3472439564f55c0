"""One run of the scenario `recorded`."""

from tests.sim.across.world import AcrossWorld
from tests.sim.recorded.canaries import CANARIES
from tests.sim.recorded.workload import Workload


class RecordedWorld(AcrossWorld):
    canaries, workload_class = CANARIES, Workload
