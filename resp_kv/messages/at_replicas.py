"""What Observers need on a cluster, where keys change and expire at their replicas. The LocalMember's
protocols have the code, and the contract of each method."""

from typing import Any, Protocol

from resp_kv.messages.reports import Line

Commands = list[tuple[int, Any, list[bytes]]]      # each with its database and its row


class Changes(Protocol):
    """Tells the nodes with tracking clients which keys have changed: member/caching.py."""

    clock: Any
    voted_from_ms: int

    def on_listeners_changed(self) -> None: ...

    def announce(self, lines: list[Line], origin: int = -1, stamp: int = 0) -> int: ...

    def announce_flush(self, databases: list[int]) -> None: ...

    def apply(self, line: Line, stamp: int, writer: Any) -> None: ...

    def will_send_early(self, client: Any) -> None: ...


class Interests(Protocol):
    """Tells the replicas which changes this node wants to hear of: member/interest/registrations.py."""

    def are_confirmed(self, tracker: Any, commands: Commands) -> bool: ...

    def must_wait(self, client: Any, commands: Commands) -> bool: ...

    def note_selected(self, client: Any, database: int, keys: list[bytes]) -> None: ...


class Votes(Protocol):
    """Lets the replicas agree that a key has expired: member/expiry_votes.py."""

    @property
    def has_room(self) -> bool: ...

    def vote(self, expired: list[Any]) -> None: ...
