from typing import Any

class SharedReads:
    def __init__(self, env: Any) -> None: ...
