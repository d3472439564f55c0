from engine.garbage.filter import Filter
from engine.garbage.probe import Probe

class DeadItemFilter(Filter):
    def __init__(self, probe: Probe, now_ms: int) -> None: ...
