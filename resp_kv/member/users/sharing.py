"""Decides when a member begins to share its users (decision 0071). From then on shared.py does the work.

A standalone member shares from its start, and so does one whose users.json says that it has begun. All others
take part in these calls:

    SHARING ASK offer         the sender's Offer (offers.py). It is answered with OFFER or BEGUN
    SHARING OFFER offer       the same, also sent when it has changed
    SHARING PROPOSE baseline  from the member with the lowest number, once it sees no obstacle
    SHARING ACCEPT number     the sender has those users too, or is new. `number` is the baseline's settled_ms
    SHARING BEGUN update      the cluster shares. It stands for USERS ASK, so each new connection carries it

The proposer begins when every member has accepted. Accepting locks nothing, because revoking a user must not
wait for a proposer that may have died. A member rather notes, durably, what it had when it accepted, and adds
its later changes to the shared users. A member that has not accepted the baseline adds nothing.

Whoever hears BEGUN shares, with or without the directive. So a member that has the directive, or has joined
with an empty folder, holds back its clients until it knows whether the cluster shares.
"""

import json
import logging
from collections.abc import Mapping
from typing import Any

from cluster.timing import timers
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.member.users.offers import (
    Obstacle,
    Offer,
    carry_over,
    obstacle_among,
    offer_in,
    unequal_keys,
)
from resp_kv.member.users.saved import SavedUsers
from resp_kv.member.users.shared import SharedUsers, has_heard_enough
from resp_kv.users.versions import (
    Baseline,
    Update,
    UserSet,
    baseline_in,
    decoded,
    decoded_update,
    values_of,
)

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
        self.first_users = Baseline(values_of(self.node.users), self.saved.sources.edited_ms())
        self.offers: dict[int, Offer] = {}         # of the others, over their present connections
        self.told: dict[int, Offer] = {}           # the offer that each has got from this member
        self.proposal: Baseline | None = None
        self.accepting: set[int] = set()           # the members that have accepted it
        self.ask_ms = self.give_up_ms = self.proposed_ms = 0
        if self.is_standalone or self.saved.is_permanent:
            self.saved.resume(is_permanent=self.is_wanted or not self.is_standalone)
            self.share()
        elif self.is_wanted:
            self.hold_clients(True)                # also while it joins, since its files may be old

    @property
    def state(self) -> str:
        """What INFO shows."""
        return "yes" if self.node.others.shared_users else "waiting" if self.is_wanted else "no"

    def why_waiting(self) -> str:
        """Return "" unless the state is `waiting`. It names no user, since INFO needs fewer rights."""
        if self.state != "waiting":
            return ""
        if not self.has_joined:
            return "this node has not joined a cluster yet"
        if obstacle := self.obstacle():
            places = map(self.local.membership.place_of, obstacle.members)
            return f"{obstacle.sentence} {' and '.join(f'{place.ip}:{place.port}' for place in places)}"
        return self.saved.problem or "not all nodes have confirmed yet that their users are equal"

    @property
    def has_joined(self) -> bool:
        return self.node.cluster is not None

    @property
    def is_asking(self) -> bool:
        return not self.node.others.shared_users and (self.is_wanted or self.is_new) and self.has_joined

    # -- events -------------------------------------------------------------------------------

    def on_joined(self) -> None:
        membership = self.local.membership
        assert membership.document is not None
        has_lost_disk = membership.generation != self.first_generation
        is_founder = (self.is_new and not has_lost_disk
                      and membership.document.standings[membership.index].joined == 1)
        if self.node.others.shared_users:
            self.node.others.shared_users.levels.is_founder = is_founder
        elif self.is_wanted or (self.is_new and not is_founder):
            self.hold_clients(True)
            self.repeat_calls()
            self.advance()
        else:
            self.let_clients_in()

    def on_connected(self, member: int) -> None:
        if self.is_asking:
            self.send_offer(member, b"ASK", self.own_offer())
        elif member in self.offers and not self.node.others.shared_users:
            # It asked before there was a way back.
            self.send_offer(member, b"OFFER", self.own_offer())

    def on_member_lost(self, member: int) -> None:
        self.offers.pop(member, None)
        self.accepting.discard(member)

    def tick(self) -> None:
        if self.node.others.shared_users:
            return
        now_ms = self.local.env.monotonic_ms
        if self.is_asking and now_ms >= self.ask_ms:
            self.ask_ms = now_ms + self.local.env.timers.anywhere(timers.USERS_ASK)
            self.repeat_calls()
            self.advance()
        if self.node.is_holding_clients and not self.node.others.shared_users:
            if not self.give_up_ms:
                self.give_up_ms = now_ms + self.local.env.timers.anywhere(timers.USERS_CATCH_UP)
            if self.knows_enough():
                self.let_clients_in()
            elif now_ms >= self.give_up_ms and not self.local.host.is_about_to_link():
                log.warning("this node has not learned whether the cluster shares its users, and lets "
                            "clients in with those of its files")
                self.let_clients_in()

    # -- messages -----------------------------------------------------------------------------

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"SHARING": self.receive}

    def receive(self, member: int, args: list[bytes]) -> int:
        """Raises ValueError."""
        shared = self.node.others.shared_users
        match args:
            case [b"BEGUN", text]:
                (shared or self.begin(decoded_update(text))).receive(member, [b"ASK", text])
            case [b"ASK", _] if self.is_standalone:
                self.send_offer(member, b"OFFER", Offer(False, None))
            case _ if shared:
                shared.send_all(member, b"ASK")
            case [b"ASK" | b"OFFER" as kind, text]:
                self.offers[member] = decoded(text, offer_in)
                if kind == b"ASK":
                    self.send_offer(member, b"OFFER", self.own_offer())
                self.advance()
            case [b"PROPOSE", text]:
                baseline = decoded(text, baseline_in)
                if self.accept(baseline):
                    self.send(member, b"ACCEPT", b"%d" % baseline.settled_ms)
            case [b"ACCEPT", number]:
                if self.proposal is not None and self.proposal.settled_ms == int(number):
                    self.accepting.add(member)
                    self.advance()
            case _:
                raise ValueError("an unknown message about sharing users")
        return 1

    def repeat_calls(self) -> None:
        offer = self.own_offer()
        for member in self.local.others():
            if member not in self.offers or self.told.get(member) != offer:
                self.send_offer(member, b"ASK", offer)
        self.send_proposal()

    def send_offer(self, member: int, kind: bytes, offer: Offer) -> None:
        self.told.pop(member, None)
        if self.send(member, kind, offer.encoded()):
            self.told[member] = offer

    def send_proposal(self) -> None:
        for member in self.local.others() if self.proposal else ():
            if member not in self.accepting:
                self.send(member, b"PROPOSE", json.dumps(self.proposal).encode())

    def send(self, member: int, *args: bytes) -> bool:
        return bool(self.local.calls.notify(member, [b"SHARING", *args]))

    # -- agreeing -----------------------------------------------------------------------------

    def own_offer(self) -> Offer:
        users = self.first_users._replace(values=values_of(self.node.users)) if self.is_wanted else None
        return Offer(self.is_new, users)

    def obstacle(self) -> Obstacle | None:
        offers = {member: self.offers.get(member) for member in self.local.counted_others()}
        return obstacle_among(self.own_offer(), offers)

    def advance(self) -> None:
        """Propose, begin or let the clients in, if it is time for that."""
        is_first = all(self.local.membership.index < member for member in self.local.counted_others())
        if is_first and self.is_wanted and self.has_joined and self.obstacle() is None:
            self.propose()
            return
        self.proposal = None
        if self.node.is_holding_clients and self.knows_enough():
            self.let_clients_in()

    def propose(self) -> None:
        others = self.local.counted_others()
        offers = [self.own_offer(), *[self.offers[member] for member in others]]
        best = max((offer.users for offer in offers if offer.users), key=lambda users: users.rank)
        if self.proposal is None or self.proposal.values != best.values:
            self.proposed_ms = max(self.node.now_ms, self.proposed_ms + 1)
            self.proposal = best._replace(settled_ms=self.proposed_ms)
            self.accepting.clear()
            self.send_proposal()
        if self.accepting.issuperset(others) and self.accept(self.proposal):
            self.begin(Update(True, baseline=self.proposal))

    def accept(self, baseline: Baseline) -> bool:
        """A founder's changes count from its start, since the baseline may come from another's files."""
        values = values_of(self.node.users)
        if not self.is_wanted or (unequal_keys(values, baseline.values) and not self.is_new):
            return False
        return self.saved.accept(baseline.settled_ms, self.first_users.values if self.is_new else values)

    def begin(self, update: Update) -> SharedUsers:
        """Take the cluster's users, and tell all members. Raises ValueError."""
        if update.baseline is None or update.baseline.settled_ms <= 0:
            raise ValueError("sharing cannot begin without a settled baseline")
        user_set = UserSet(update.baseline, {})
        user_set.merge(update)
        before = self.saved.users_at_acceptance(update.baseline.settled_ms)
        if before is not None:
            carry_over(user_set, before, values_of(self.node.users), self.node.now_ms)
        self.saved.begin(user_set)
        log.info("this node shares its users with the cluster from now on")
        shared = self.share()
        shared.levels.is_founder = before is not None and self.is_among_founders()
        shared.begin(in_step=self.offers.keys() if before is not None else ())
        return shared

    def share(self) -> SharedUsers:
        if not (self.is_wanted or self.is_standalone):
            log.warning("cluster-shared-users is not set, but this node shares its users, because its "
                        "cluster has begun to (docs/internals/shared-users.md)")
        shared = self.node.others.shared_users = SharedUsers(self.local, self.saved)
        self.local.register(shared)
        self.local.register(shared.levels)
        return shared

    # -- holding clients back -----------------------------------------------------------------

    def is_among_founders(self) -> bool:
        return self.is_new and all(offer.is_new and offer.users for offer in self.offers.values())

    def knows_enough(self) -> bool:
        """Return whether the cluster neither shares nor is about to, as far as this member can find out."""
        if self.node.cluster is None:
            return False
        if not self.is_wanted:
            return Offer(False, None) in self.offers.values() or has_heard_enough(self.local, self.offers)
        return (has_heard_enough(self.local, self.offers) and not self.is_among_founders()
                and self.obstacle() is not None)

    def let_clients_in(self) -> None:
        self.is_new = self.is_new and self.node.cluster is None
        if self.node.is_holding_clients:
            self.hold_clients(False)

    def hold_clients(self, is_holding: bool) -> None:
        self.give_up_ms = 0
        self.node.hold_clients(is_holding)
