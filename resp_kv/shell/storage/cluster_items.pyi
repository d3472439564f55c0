from typing import Any

class ClusterItemFilter:
    def __init__(self, probe: Any, partitions: int) -> None: ...
