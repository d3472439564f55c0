"""The parts that only some Hosts have. The shell has their code, and the contract of each method."""

from collections.abc import Generator, Iterable
from contextlib import AbstractContextManager
from typing import Any, Protocol

from resp_kv.errors import CommandError
from resp_kv.users.versions import Values


class Processes(Protocol):
    """The other processes behind this node's port: shell/processes/group.py."""

    def members(self) -> list[int]: ...

    def changing(self) -> AbstractContextManager[None]: ...

    def set(self, client: Any, args: list[bytes]) -> None: ...

    def note_reset(self) -> None: ...

    def wait(self, client: Any) -> Generator[int, None, list[int]]: ...

    def error_of(self, client: Any, args: list[bytes], late: list[int]) -> CommandError | None: ...

    def server_lines(self) -> dict[str, list[str]]: ...

    def user_edits_among(self, keys: list[str], values: Values) -> list[str]: ...


class ScriptReports(Protocol):
    """Tells the other nodes of a long script that runs here: shell/busy/scripts.py."""

    def goes_on(self, run: Any, is_overdue: bool) -> None: ...

    def ended(self, run: Any) -> None: ...


class ScriptsElsewhere(Protocol):
    """The long scripts of the other nodes: shell/busy/scripts.py."""

    def refusal(self, client: Any, row: Any) -> CommandError | None: ...

    def running_function(self, names: Iterable[str]) -> tuple[str, int] | None: ...

    def kill(self, client: Any, killer: str) -> Generator[int, None, None]: ...
