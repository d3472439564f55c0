from typing import Any

class Call:
    keyspace: Any
    db: int
    node: Any

class CompiledHandler:
    deferrable: bool
    def __call__(self, client: Any, args: list[bytes]) -> Any: ...
