"""The OtherNodes of a cluster's member. node/other_nodes.py has the contract of each method."""

from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from cluster.timing.timers import Timer
from resp_kv.commands.other_nodes import propagate
from resp_kv.commands.portions import UNTIL_WOKEN
from resp_kv.member.adapters import LIBRARY_VOTE
from resp_kv.member.peer_calls import Call
from resp_kv.member.users.sharing import UserSharing
from resp_kv.messages.arrivals import Frame
from resp_kv.messages.channels import CACHED_KIND
from resp_kv.messages.tracking import Tracker
from resp_kv.node.consistency import Consistency, apply_choices, usual_flags
from resp_kv.node.other_nodes import OtherNodes

if TYPE_CHECKING:
    from resp_kv.member.member import LocalMember


class OtherMembers(OtherNodes):
    """`local` must have its router, relay and calls; the other protocols may follow."""

    is_cluster = True

    def __init__(self, local: "LocalMember") -> None:
        self.local_member = local
        self.router = local.router
        self.relay = local.relay
        self.peer_calls = local.calls
        # Every message takes one of these two, so they cost no call of their own.
        self.publish = self.relay.publish                      # type: ignore[method-assign]
        self.send_to_listeners = self.relay.outbox.send        # type: ignore[method-assign]

    @property
    def me(self) -> int:
        return int(self.local_member.coordinator.roster.me)

    @property
    def members(self) -> Sequence[int]:
        return self.relay.others

    def wait_ms(self, timer: Timer, member: int) -> int:
        return int(self.local_member.env.timers.of(timer, member))

    def note_fault(self) -> None:
        self.local_member.watchdog.note_fault()

    # -- messages -----------------------------------------------------------------------------

    def send(self, member: int, kind: int, key: bytes, body: bytes) -> bool:
        return bool(self.relay.send_one(member, kind, key, body))

    def deliver_once(self, name: bytes, frames: list[Frame]) -> None:
        self.relay.arrivals.deliver_once(self.me, name, frames)

    @property
    def kinds_wanted(self) -> Mapping[int, int]:
        return self.relay.listening

    @property
    def kinds_asked_for(self) -> int:
        return int(self.relay.told)

    # -- calls --------------------------------------------------------------------------------

    def call(self, client: Any, args: list[bytes],
             members: Iterable[int] | None = None) -> Generator[int, None, dict[int, bytes]]:
        return self.peer_calls.call(client, args, members)

    def propagate(self, client: Any) -> Generator[int, None, None]:
        self.relay.counts.tell_changes()
        yield from self.peer_calls.call(client, [b"PING"])

    def reaches_majority(self, client: Any) -> Generator[int, None, bool]:
        call = Call(partial(client.node.traffic.woken.append, client))
        others = self.local_member.counted_others()
        abstains = self.local_member.cluster_node.suspect_start.may_have_forgotten()
        self.peer_calls.send_for_majority(call, [LIBRARY_VOTE], others, abstains=abstains)
        while call.awaited:
            yield UNTIL_WOKEN
        return call.has_enough() or len(call.replies) == len(others)

    def confirm_when_propagated(self, client: Any) -> None:
        self.peer_calls.hold_replies(client)

    def end_batch(self) -> None:
        self.peer_calls.send_barrier()

    def when_handled(self, members: Sequence[int], timer: Timer, then: Callable[[], None]) -> None:
        self.peer_calls.when_handled(members, self.local_member.env.timers.among(timer, members), then)

    def member_of(self, client_id: int) -> int | None:
        return self.peer_calls.member_of(client_id)

    def begin_tracking(self, client: Any, tracker: Tracker) -> Generator[int, None, None]:
        self.relay.announce()
        self.local_member.registrations.add_tracker(tracker)
        if not self.relay.is_known(CACHED_KIND):
            yield from propagate(client)
        if client.may_wait:
            yield from self.local_member.registrations.wait(client, [])

    # -- a connection and its replicas --------------------------------------------------------

    def consistency_of(self, client: Any) -> Consistency | None:
        return getattr(client, "pipeline", None)

    def renew_consistency(self, client: Any) -> None:
        pipeline, config = client.pipeline, self.local_member.node.config
        if pipeline is not None:
            pipeline.follow_defaults()
            pipeline.flags = usual_flags(config)
            pipeline.cuts = client.choices is None and config.get("cluster-unknown-outcome") == "disconnect"
            pipeline.no_touch = client.no_touch
            apply_choices(client, pipeline)

    def count_copies(self, client: Any, wanted: int, until_ms: int | None, *,
                     synced: bool) -> Generator[int, None, int]:
        if self.consistency_of(client) is None:
            return 0
        return int((yield from self.router.durability.count(client.pipeline, wanted, until_ms, synced)))

    def certain_copies(self, client: Any) -> int:
        if self.consistency_of(client) is None:
            return 0
        return int(self.router.durability.least(client.pipeline))

    def has_unsynced_writes(self, client: Any) -> bool:
        return self.consistency_of(client) is not None and bool(client.pipeline.written_slots)

    def renew_watch(self, client: Any, watched: Mapping[Any, Any], then: Callable[[Any], None]) -> None:
        self.router.renew_watch(client, watched, then)

    def is_cluster_client(self, client: Any) -> bool:
        return self.consistency_of(client) is not None and bool(self.router.scans.is_cluster_client(client))

    def may_span_slots(self, client: Any) -> bool:
        return self.consistency_of(client) is not None and bool(
            self.router.coordinator.roster.plans
            and self.router.recorder.serves(self.router.job_of(client, None, None)))

    def sees_only_this_node(self, client: Any) -> bool:
        return self.local_member.node.cluster is None or bool(self.router.scans.gets_share(client))

    def note_map_read(self, client: Any, *, is_program: bool) -> None:
        if client.pipeline is not None:
            self.router.redirects.note_reader(client, is_program=is_program)

    # -- users --------------------------------------------------------------------------------

    @property
    def user_sharing(self) -> UserSharing:
        """For the shell, whose `processes` begin to share their users among themselves."""
        return self.local_member.user_sharing

    def share_equal_users(self, client: Any) -> Generator[int, None, None]:
        return self.local_member.user_comparison.share_equal_users(client)

    def note_users_loaded(self, text: bytes) -> None:
        self.user_sharing.saved.sources.note_load(text)

    def note_users_saved(self) -> None:
        self.user_sharing.saved.sources.note_save()

    def note_config_rewritten(self) -> None:
        self.user_sharing.saved.sources.note_rewrite()

    # -- for operators ------------------------------------------------------------------------

    def why_unformed(self) -> str:
        return self.local_member.why_unformed()

    def user_sharing_fields(self) -> dict[str, str]:
        sharing = self.user_sharing
        return {"shared_users": sharing.state, "shared_users_obstacle": sharing.why_waiting()}

    def cross_slot_fields(self) -> dict[str, int]:
        return self.router.across.stats()

    def write_age_ms(self, database: int, *, is_local: bool) -> int:
        return self.local_member.log_use.age_ms(database, is_local)
