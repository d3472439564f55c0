"""Decides whether a member shares its users (decision 0072). If it does, shared.py does the work.

    it has shared before, or is standalone      it shares from its start
    cluster version 6, and no record of users   it shares with a provisional baseline, as a founder does
    an older version, or cluster-shared-users   it keeps its own users, until it hears that the cluster has
    is no                                       begun (comparison.py)

These are its calls:

    SHARING BEGUN update    the sender shares. It stands for USERS ASK, so each new connection carries it
    SHARING ASK offer       the sender does not know whether the cluster shares. BEGUN or OFFER is the answer
    SHARING OFFER offer     the sender does not share

An offer is [is_new, null]. A new member has started without a topology document, and has served no client as
a member. Any other that makes an offer has users of its own, which a provisional baseline must not replace:
whoever has only such a baseline then stops sharing.

Whoever hears of a settled baseline shares, whatever its directive says. So a member that may have missed the
beginning holds back its clients until it knows.
"""

import json
import logging
from collections.abc import Mapping
from typing import Any

from cluster.placement.cluster_version import SHARED_USERS
from cluster.timing import timers
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.member.users.comparison import carry_over
from resp_kv.member.users.saved import SavedUsers
from resp_kv.member.users.shared import SharedUsers, has_heard_enough
from resp_kv.users.versions import Update, UserSet, decoded, decoded_update, values_of

log = logging.getLogger("resp_kv.users")


class UserSharing(PeerProtocol):
    """Sets `node.others.shared_users` when sharing begins. `local` is the LocalMember. Raises OSError."""

    def __init__(self, local: Any) -> None:
        self.local, self.node = local, local.node
        config = self.node.config
        self.saved = SavedUsers(self.node, local.host.users_file(), local.host.user_sources(self.node))
        self.is_standalone = bool(config.get("cluster-standalone"))
        self.is_wanted = bool(config.get("cluster-shared-users") or config.get("shared-port"))
        self.is_new = local.membership.document is None
        self.first_generation = local.membership.generation
        self.offers: dict[int, bool] = {}          # member -> whether it is new, over its present connection
        self.ask_ms = self.give_up_ms = 0
        if self.is_standalone or self.saved.is_permanent:
            self.saved.resume(is_permanent=self.is_wanted or not self.is_standalone)
            self.share()

    @property
    def state(self) -> str:
        """What INFO shows."""
        return "yes" if self.node.others.shared_users else "waiting" if self.is_wanted else "no"

    def why_waiting(self) -> str:
        """Return "" unless the state is `waiting`."""
        if self.state != "waiting":
            return ""
        if self.node.cluster is None:
            return "this node has not joined a cluster yet"
        return "an existing cluster begins that with `resp-kv cluster upgrade`"

    @property
    def is_asking(self) -> bool:
        return self.node.is_holding_clients and not self.node.others.shared_users

    # -- events -------------------------------------------------------------------------------

    def on_joined(self) -> None:
        membership = self.local.membership
        document = membership.document
        has_lost_disk = membership.generation != self.first_generation
        is_founder = self.is_new and not has_lost_disk and document.standings[membership.index].joined == 1
        if self.node.others.shared_users:
            self.node.others.shared_users.levels.is_founder = is_founder
        elif self.is_wanted and document.cluster_version >= SHARED_USERS and self.saved.accepted is None:
            self.share_provisionally(is_founder=is_founder)
        elif self.is_wanted or (self.is_new and not is_founder):
            self.node.hold_clients(True)
            self.ask()
        else:
            self.let_clients_in()

    def on_connected(self, member: int) -> None:
        if self.is_asking:
            self.send_offer(member, b"ASK")
        elif member in self.offers and not self.node.others.shared_users:
            self.send_offer(member, b"OFFER")      # it asked before there was a way back

    def on_member_lost(self, member: int) -> None:
        self.offers.pop(member, None)

    def tick(self) -> None:
        now_ms, lengths = self.local.env.monotonic_ms, self.local.env.timers
        if self.is_asking and now_ms >= self.ask_ms:
            self.ask_ms = now_ms + lengths.anywhere(timers.USERS_ASK)
            self.ask()
        if not self.is_asking:
            return
        self.give_up_ms = self.give_up_ms or now_ms + lengths.anywhere(timers.USERS_CATCH_UP)
        if self.knows_enough():
            self.let_clients_in()
        elif now_ms >= self.give_up_ms and not self.local.host.is_about_to_link():
            log.warning("this node has not learned whether the cluster shares its users, and lets clients in "
                        "with those of its files")
            self.let_clients_in()

    # -- messages -----------------------------------------------------------------------------

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"SHARING": self.receive}

    def receive(self, member: int, args: list[bytes]) -> int:
        """Raises ValueError."""
        shared = self.node.others.shared_users
        match args:
            case [b"BEGUN", text]:
                update = decoded_update(text)
                if shared or update.is_settled:
                    (shared or self.begin(update)).receive(member, [b"ASK", text])
                else:
                    self.send_offer(member, b"OFFER")
            case [b"ASK" | b"OFFER" as kind, text]:
                self.take_offer(member, is_new=decoded(text, is_new_in))
                if kind == b"ASK":
                    self.answer(member)
                self.look_at_offers()
            case _:
                raise ValueError("an unknown message about sharing users")
        return 1

    def take_offer(self, member: int, *, is_new: bool) -> None:
        self.offers[member] = is_new
        shared = self.node.others.shared_users
        if shared and not (is_new or shared.user_set.is_settled or self.is_standalone):
            self.stop_sharing(shared)

    def answer(self, member: int) -> None:
        if self.node.others.shared_users and not self.is_standalone:
            self.node.others.shared_users.send_all(member, b"ASK")
        else:
            self.send_offer(member, b"OFFER")

    def ask(self) -> None:
        for member in self.local.others():
            if member not in self.offers:
                self.send_offer(member, b"ASK")
        self.look_at_offers()

    def send_offer(self, member: int, kind: bytes) -> None:
        offer = [self.is_new and not self.is_standalone, None]
        self.local.calls.notify(member, [b"SHARING", kind, json.dumps(offer).encode()])

    # -- beginning ----------------------------------------------------------------------------

    def share_provisionally(self, *, is_founder: bool) -> None:
        """Begin with this node's users, until a majority has chosen a baseline or one is heard of."""
        self.saved.resume_provisionally()
        self.node.hold_clients(True)
        shared = self.share()
        shared.levels.is_founder = is_founder
        shared.begin(in_step=())

    def begin(self, update: Update) -> SharedUsers:
        """Take the cluster's users, and tell all members. Raises ValueError."""
        if update.baseline is None or update.baseline.settled_ms <= 0:
            raise ValueError("sharing cannot begin without a settled baseline")
        user_set = UserSet(update.baseline, {})
        user_set.merge(update)
        before = self.saved.users_at_acceptance(update.baseline.settled_ms)
        if before is None:
            self.saved.add_first_password(user_set)
        else:
            carry_over(user_set, before, values_of(self.node.users), self.node.now_ms)
        self.saved.begin(user_set)
        log.info("this node shares its users with the cluster from now on")
        shared = self.share()
        shared.begin(in_step=self.local.others() if before is not None else ())
        return shared

    def share(self) -> SharedUsers:
        if not (self.is_wanted or self.is_standalone):
            log.warning("cluster-shared-users is no, but this node shares its users, because its cluster has "
                        "begun to (docs/reference/shared-users.md)")
        shared = self.node.others.shared_users = SharedUsers(self.local, self.saved)
        self.local.register(shared)
        self.local.register(shared.levels)
        return shared

    def stop_sharing(self, shared: SharedUsers) -> None:
        log.warning("this node keeps its own users, as other members do. `resp-kv cluster upgrade` begins "
                    "to share them")
        self.node.others.shared_users = None
        self.is_new = False
        self.local.unregister(shared)
        self.local.unregister(shared.levels)

    # -- holding clients back -----------------------------------------------------------------

    def look_at_offers(self) -> None:
        if self.is_asking and self.knows_enough():
            self.let_clients_in()

    def knows_enough(self) -> bool:
        """Return whether the cluster does not share, as far as this member can find out. One that wants no
        sharing takes the word of any older member."""
        return has_heard_enough(self.local, self.offers) or not (self.is_wanted or all(self.offers.values()))

    def let_clients_in(self) -> None:
        self.is_new = False
        if self.node.is_holding_clients:
            self.node.hold_clients(False)


def is_new_in(offer: Any) -> bool:
    """Release 0.6.0 may send its users in the second place."""
    is_new, _ = offer
    return bool(is_new)
