"""How long a member that starts waits for the others to say what they have heard of it.

Any one of them may be the only one that knows of a rollback, while another one that answers sooner would make
a majority with this node. So the node makes no link until all have answered. It cannot wait for ever, because
any majority has to serve after a power cut. The time counts from the first answer: a node that is alone has
no use for links, and would use up its patience before the others come.
"""

from collections.abc import Callable

from cluster.members.seeds import Address

ABSENT_MS = 3000               # for a member that takes no connection, and may be starting too
SILENT_MS = 6000               # for one whose machine has taken the connection, so that its process exists
LINKING_MS = 1000              # after the end, for the links to open and bring their first messages


class Inquiry:
    """`members()` returns the address of each member to wait for, by node id."""

    def __init__(self, members: Callable[[], dict[str, Address]]) -> None:
        self.members = members
        self.is_open = bool(members())
        self.answered_ids: set[str] = set()
        self.answered_addresses: set[Address] = set()
        self.listening: set[Address] = set()
        self.first_answer_ms: int | None = None
        self.ended_ms = 0

    def is_about_to_link(self, now_ms: int) -> bool:
        """Return whether another node has answered, so that whatever waits for links shall not give up."""
        return self.first_answer_ms is not None and (self.is_open or now_ms < self.ended_ms + LINKING_MS)

    def wants(self, address: Address) -> bool:
        """Return whether a connection to this address is of use now."""
        return not self.is_open or address not in self.answered_addresses

    def note_connection(self, address: Address, is_accepted: bool) -> None:
        if self.is_open and is_accepted:
            self.listening.add(address)
        else:
            self.listening.discard(address)

    def note_answer(self, node_id: str, address: Address | None, now_ms: int) -> None:
        """`address` is where this node has called. Another node there answers for the member that it has
        replaced."""
        if not self.is_open:
            return
        self.answered_ids.add(node_id)
        if address is not None:
            self.answered_addresses.add(address)
        if self.first_answer_ms is None:
            self.first_answer_ms = now_ms

    def try_to_end(self, now_ms: int) -> bool:
        """Return True if the inquiry has ended with this call."""
        if not self.is_open:
            return False
        waited_ms = 0 if self.first_answer_ms is None else now_ms - self.first_answer_ms
        self.is_open = any(waited_ms < (SILENT_MS if address in self.listening else ABSENT_MS)
                           for node_id, address in self.members().items()
                           if node_id not in self.answered_ids and address not in self.answered_addresses)
        self.ended_ms = now_ms
        return not self.is_open
