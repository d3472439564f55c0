from typing import Any

class KeyspaceView:
    """Has the methods of cluster.storage.database.Database."""

    view: Any
    local: Any
    database: int
    def __init__(self, view: Any, local: Any) -> None: ...
    def __getattr__(self, name: str) -> Any: ...
