"""What a LocalMember needs of the outside world, beside the Environment of its ClusterNode.

The Environment has the clocks, the timers and the sending of frames. The server's host is in
shell/cluster/member_host.py.
"""

from collections.abc import Callable
from typing import Protocol

from resp_kv.node.cluster_view import Refusals
from resp_kv.node.node import Node
from resp_kv.users.origins import ByFile
from resp_kv.users.versions import Values


class DurableFile(Protocol):
    """A small file that is replaced as a whole. Both methods raise OSError."""

    path: str

    def read(self) -> bytes | None:
        """Return its content, or None if it does not exist."""

    def write(self, content: bytes) -> None:
        """Replace it, and return when the new content would survive a crash."""


class Sources(Protocol):
    """Where an operator defines users. shell/users/sources.py has the contract of each method."""

    def values(self) -> Values: ...

    def by_file(self, acl_text: bytes | None = None) -> ByFile: ...

    def name_of(self, file: str) -> str: ...

    def is_acl_file_filled(self) -> bool: ...

    def edited_ms(self, key: str = "") -> int: ...

    def is_edited_since_record(self, key: str) -> bool: ...

    def record_times(self) -> dict[str, tuple[int, int]]: ...

    def resume_times(self, fields: object) -> None: ...

    def note_load(self, text: bytes) -> None: ...

    def note_save(self) -> None: ...

    def note_rewrite(self) -> None: ...

    def write(self, values: Values, *, users: bool, requirepass: bool) -> None: ...


class MemberHost(Protocol):
    @property
    def peers(self) -> Refusals | None:
        """What the LiveView asks why connections were refused, or None."""

    def is_reachable(self, member: int) -> bool:
        """Return False once a connection to a member has been tried, unless one is open or being opened."""

    def is_about_to_link(self) -> bool:
        """Return whether a member that starts has reached another, and has had no time yet to link to it."""

    def is_stopping(self) -> bool:
        """Return whether the process has been told to stop."""

    def until_next_ms(self, period_ms: int) -> float:
        """Return the delay, of at most one period, with which a periodic timer fires together with others."""

    def report_pressure_to(self, report: Callable[[float], None]) -> None:
        """From now on, call `report(microseconds for each KiB)` while the engine asks writes to slow down."""

    def delay_writes(self, usec_per_kib: float) -> None:
        """Slow down the writes of this node's clients by so much, for the sake of other nodes."""

    def users_file(self) -> DurableFile:
        """Return the file of the saved users."""

    def user_sources(self, node: Node) -> Sources:
        """Return the operator's files. Call it before any command has changed the users."""
