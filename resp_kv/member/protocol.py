"""What a protocol between nodes declares to the LocalMember, and the events that it is told of.

Each node opens one connection to each other node, and sends its messages over that one. A connection keeps
its frames in order and repeats none. When it breaks, nobody knows which of the last ones have arrived. So a
protocol tells its state again in `greet`, and forgets what it was told in `on_member_lost`.
"""

from collections.abc import Callable, Mapping

from cluster.placement.document import Document

Header = dict[str, int]
# Handlers get the sender's number first. They raise BadFrame or ValueError, which ends the connection.
FrameHandler = Callable[[int, str, Header, bytes, bytes], None]        # letter, header, key, body
MessageHandler = Callable[[int, bytes, bytes], None]                   # key, body
CallHandler = Callable[[int, list[bytes]], object]                     # the arguments; it returns the reply
Service = Callable[..., None]                                          # see Router.services


class PeerProtocol:
    """A subclass overrides what it needs. `member` is always the number of another member."""

    # -- what it receives; asked once, when it is registered ----------------------------------

    def frames(self) -> Mapping[str, FrameHandler]:
        """Return its handlers of whole frames, by their letter."""
        return {}

    def messages(self) -> Mapping[int, MessageHandler]:
        """Return its handlers of `B` frames (relay.py), by their kind."""
        return {}

    def calls(self) -> Mapping[bytes, CallHandler]:
        """Return its handlers of calls (peer_calls.py), by their first word."""
        return {}

    def services(self) -> Mapping[bytes, Service]:
        """Return its handlers of requests that come as forwarded commands, by the mark of their body."""
        return {}

    # -- time and topology --------------------------------------------------------------------

    def tick(self) -> None:
        """Do regular work: ten times a second, and less often while the node is at rest."""

    def on_joined(self) -> None:
        """This node has its first document since it started. `on_document` follows."""

    def on_document(self, document: Document) -> None:
        """This node goes by a new document."""

    def on_change(self, member: int, state: str) -> None:
        """The failure detector has a new state for a member."""

    # -- connections --------------------------------------------------------------------------

    def on_connected(self, member: int) -> None:
        """There is a new connection to a member. `greet` follows."""

    def on_disconnected(self, member: int) -> None:
        """The connection to a member has ended."""

    def greet(self, member: int) -> None:
        """Tell a member this node's state: the connection to it is new, or the document is."""

    def repeat(self, member: int) -> None:
        """Tell a member what is cheap to repeat: with each greeting, and every few seconds."""

    def on_link_lost(self, member: int) -> None:
        """A connection from a member has ended or been replaced, and frames may be lost with it."""

    def on_member_lost(self, member: int) -> None:
        """The last connection from a member has ended. `on_link_lost` follows."""

    # -- kinds of messages that a node gets only if it asks for them (`L` in relay.py) --------

    def kinds_wanted(self) -> int:
        """Return the kinds that this node asks for, as bits."""
        return 0

    def inform(self, member: int, kinds: int) -> None:
        """Bring a member up to date that has begun to ask for these kinds, or may have missed some."""

    def on_listeners_changed(self) -> None:
        """This node or another one may ask for other kinds than before."""

    def confirmation(self, new_kinds: int) -> bytes:
        """Return the body of the answer to a member that asks for new kinds. One protocol may have one."""
        return b""

    def on_confirmed(self, member: int, kinds: int, body: bytes) -> None:
        """A member has answered that it sends these kinds."""
