from typing import Any

class CompiledHandler:
    def __call__(self, client: Any, args: list[bytes]) -> Any: ...
