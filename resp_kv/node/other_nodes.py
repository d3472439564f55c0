"""The other nodes as commands and messages see them, and what this node's router knows of a connection.

This class is the form for a single node: there is nobody to tell or to ask. The LocalMember gives its node
the form for a cluster (member/other_members.py). The packages below routing/ reach the cluster's protocols in
no other way (tests/tidy/test_upward_calls.py), so a new feature that needs them adds a method here.

A `member` is the number of a node, and a `kind` one of those in messages/channels.py. A generator pauses the
client's command. Inside a transaction nothing can pause, so it then waits for nobody.
"""

from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from typing import Any

from cluster.timing.timers import Timer
from resp_kv.messages.arrivals import Frame
from resp_kv.messages.channels import PLAIN_KIND, Topic
from resp_kv.messages.tracking import Tracker
from resp_kv.node.consistency import Consistency
from resp_kv.users.sharing import UsersInCommon


class OtherNodes:
    is_cluster = False                             # also before it is formed, and with one member
    shared_users: UsersInCommon | None = None      # from the time when all nodes have the same users

    @property
    def me(self) -> int:
        return 0

    @property
    def members(self) -> Sequence[int]:
        """Those beside this one."""
        return ()

    def wait_ms(self, timer: Timer, member: int) -> int:
        """Return the length of a wait for a member."""
        return timer.near_ms

    def note_fault(self) -> None:
        """An exception has interrupted work that other clients may be waiting for."""

    # -- messages: each arrives at most once, and nobody answers it ---------------------------

    def publish(self, key: bytes, body: bytes, kind: int = PLAIN_KIND, /) -> None:
        """Send a message to all nodes that want it. Raises CommandError."""

    def send(self, member: int, kind: int, key: bytes, body: bytes) -> bool:
        """Return False if no connection takes the message."""
        return False

    def send_to_listeners(self, topics: Sequence[Topic], kind: int, key: bytes,
                          body: bytes | Callable[[int], bytes], size: int, /) -> int:
        """Send a message to the members that listen to one of the topics, and return them as bits."""
        return 0

    def deliver_once(self, name: bytes, frames: list[Frame]) -> None:
        """Deliver a bundle at this node, unless its twin has come before: see messages/arrivals.py."""

    @property
    def kinds_wanted(self) -> Mapping[int, int]:
        """The kinds of messages that each member has asked for, as bits."""
        return {}

    @property
    def kinds_asked_for(self) -> int:
        """The kinds that this node has asked the others for."""
        return 0

    # -- calls --------------------------------------------------------------------------------

    def call(self, client: Any, args: list[bytes],
             members: Iterable[int] | None = None) -> Generator[int, None, dict[int, bytes]]:
        """Call some members, or all. Return the encoded replies of those that have answered in time."""
        yield from ()
        return {}

    def propagate(self, client: Any) -> Generator[int, None, None]:
        """Wait until the others have all code, subscriptions and settings that this node has sent them."""
        yield from ()

    def reaches_majority(self, client: Any) -> Generator[int, None, bool]:
        """Return whether a majority of the nodes has handled the code that was sent to it. A node that may
        have lost data, even this one, counts only if all have answered."""
        yield from ()
        return True

    def confirm_when_propagated(self, client: Any) -> None:
        """Like `propagate`, but only the replies wait: the client's next commands take effect at once."""

    def end_batch(self) -> None:
        """All clients that were ready have been served, so one call can serve all replies that wait."""

    def when_handled(self, members: Sequence[int], timer: Timer, then: Callable[[], None]) -> None:
        """Call `then` when the members have handled what this node has sent them, or after the timer."""
        then()

    def member_of(self, client_id: int) -> int | None:
        """Return the other member that has given out a client id, if any."""
        return None

    def begin_tracking(self, client: Any, tracker: Tracker) -> Generator[int, None, None]:
        """Wait until the others tell this node of the changes that a client wants to hear of."""
        yield from ()

    # -- a connection and its replicas --------------------------------------------------------

    def consistency_of(self, client: Any) -> Consistency | None:
        """Return what a client asks of replicas. None: it sends them nothing, because there is no formed
        cluster, or because it is a script that has come from another node."""
        return None

    def renew_consistency(self, client: Any) -> None:
        """Work that out again, after a change to its choices, its user or the configuration."""

    def count_copies(self, client: Any, wanted: int, until_ms: int | None, *,
                     synced: bool) -> Generator[int, None, int]:
        """Wait until `wanted` other replicas have a client's writes, all have them, or the monotonic time is
        `until_ms`. Return how many replicas have them; on disks if `synced`."""
        yield from ()
        return 0

    def certain_copies(self, client: Any) -> int:
        """Return how many other replicas have its writes for certain, without asking."""
        return 0

    def has_unsynced_writes(self, client: Any) -> bool:
        """Return whether it has written to replicas since a WAITAOF last found all its writes on disks."""
        return False

    def renew_watch(self, client: Any, watched: Mapping[Any, Any], then: Callable[[Any], None]) -> None:
        """Have the leader look again at missing keys that it watches: see watches.py."""
        then({})

    def is_cluster_client(self, client: Any) -> bool:
        """Return whether it is known to route by the map of slots, and so to ask each master itself."""
        return False

    def may_span_slots(self, client: Any) -> bool:
        """Return whether it is a connection whose scripts and commands may use several slots of a spread
        database."""
        return False

    def sees_only_this_node(self, client: Any) -> bool:
        """Return whether its commands about keys and clients in general leave the other nodes out."""
        return True

    def note_map_read(self, client: Any, *, is_program: bool) -> None:
        """It has read the list of masters; `is_program` if it may do so for other connections."""

    # -- users that are not shared, and the operator's files of them --------------------------

    def share_equal_users(self, client: Any) -> Generator[int, None, None]:
        """Begin to share the users, unless no node wants that. Raises CommandError if they differ."""
        yield from ()

    def note_users_changed(self) -> None:
        """A command has changed users or requirepass."""

    def note_users_loaded(self, text: bytes) -> None:
        """ACL LOAD has applied this text to users that are not shared."""

    def note_users_saved(self) -> None:
        """ACL SAVE has written the file of users that are not shared."""

    def note_config_rewritten(self) -> None:
        """CONFIG REWRITE has written the file."""

    # -- for operators ------------------------------------------------------------------------

    def why_unformed(self) -> str:
        """Return why this node is no part of a cluster yet."""
        return ""

    def user_sharing_fields(self) -> dict[str, str]:
        """Return the fields of INFO that say whether the users are shared, and what stands in the way."""
        return {}

    def cross_slot_fields(self) -> dict[str, int]:
        """Return the fields of INFO on transactions across slots, which are also metrics."""
        return {}

    def write_age_ms(self, database: int, *, is_local: bool) -> int:
        """Return how long ago a client of this node wrote a whole physical database, or -1."""
        return -1
