from typing import Any

from resp_kv.config.budgets import Cap

KEYS: Cap
BYTES: Cap

OF_TWO_DATABASES: str

def check_keys(router: Any, job: Any, stored: list[bytes]) -> None: ...
def check_commands(router: Any, job: Any, commands: list[tuple[Any, list[bytes]]],
                   named: list[list[bytes]]) -> None: ...
def check_size(job: Any, named: list[list[bytes]]) -> None: ...
def levels_of_steps(job: Any) -> Any: ...
