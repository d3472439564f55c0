from typing import Any

from cluster.members.certain_time import Reading

class MarkerFilter:
    def __init__(self, inner: Any, probe: Any, reading: Reading) -> None: ...
