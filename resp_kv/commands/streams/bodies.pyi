from typing import Any

def __getattr__(name: str) -> Any: ...  # the body of each command
