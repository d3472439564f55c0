"""Keeps the users the same on all nodes, once they are shared (sharing.py; resp_kv/users/versions.py).

Its messages are calls between nodes (member/peer_calls.py). An update is an Update in JSON:

    USERS ASK update      all that the sender knows. Sent over each new connection, and answered with ALL
    USERS ALL update      the same, also sent to a member whose connection has dropped a message
    USERS NEW update      a change that was made just now. The members follow that its reply does not wait
                          for: for them it is LATE
    USERS LATE update     a change that the sender had missed, so the receiver may have missed it too
    USERS CONFIRM         a barrier: each side has applied all that the other knew before (quorum.py)
    USERS CONFIRM SAVED   the same, and an error unless its files have all that is saved

A node passes on whatever is new to it, so a change gets around a broken link.

A node that starts or joins holds back its clients until it has caught up. It may have forgotten a change that
it once confirmed, so a majority is not enough: it waits for every member that it can connect to.
"""

import logging
from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Any

from cluster.timing import timers
from resp_kv.errors import CommandError
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.member.users.levels import SharedLevels
from resp_kv.member.users.quorum import UserQuorum
from resp_kv.member.users.saved import SavedUsers
from resp_kv.printable import printable
from resp_kv.users.levels import level_keys
from resp_kv.users.rules import RuleError, shown
from resp_kv.users.users import DEFAULT, give_password
from resp_kv.users.versions import (
    DEFAULT_LOGIN,
    DELETED,
    LOGIN,
    REQUIREPASS,
    RIGHTS,
    SAVE_REQUIREPASS,
    SAVE_USERS,
    Update,
    Values,
    as_bytes,
    decoded_update,
    differing,
    is_open,
    names_in,
    values_of,
)

log = logging.getLogger("resp_kv.users")

STORE_AGAIN_MS = 5000
NAMES_SHOWN_MAX = 10


class SharedUsers(PeerProtocol):
    """`local` is the LocalMember. `saved` has been resumed or begun."""

    def __init__(self, local: Any, saved: SavedUsers) -> None:
        self.local, self.node, self.users = local, local.node, local.node.users
        self.saved = saved
        self.user_set = self.saved.user_set
        self.heard: set[int] = set()           # members that have told all, over their present connection
        self.owed: set[int] = set()            # members that a message could not be sent to
        self.has_caught_up = False
        self.give_up_ms = self.ask_ms = self.store_ms = 0
        self.levels = SharedLevels(self)
        self.quorum = UserQuorum(self)
        self.apply_all()

    @property
    def shares_levels(self) -> bool:
        return self.node.cluster is not None

    @property
    def saves_changes(self) -> bool:
        return bool(self.node.config.get("cluster-autosave-users"))

    # -- commands -----------------------------------------------------------------------------

    def changed(self, names: Iterable[bytes]) -> None:
        """Tell all nodes how these users and requirepass are now."""
        values = values_of(self.users, names)
        self.publish({key: rules for key, rules in values.items() if rules != self.user_set.rules_of(key)})

    def configured(self, args: list[bytes]) -> None:
        """Tell all nodes what a CONFIG SET has said about users."""
        for name, text in zip(map(bytes.lower, args[2::2]), args[3::2], strict=True):
            if name == b"requirepass":
                self.changed([DEFAULT])
            elif name == b"user-consistency" and self.shares_levels:
                self.levels.configured(shown(text))

    def deleted(self, names: Iterable[bytes]) -> None:
        """Also those that this node does not know: it may have missed their creation."""
        self.publish({LOGIN + shown(name): () for name in names})

    def loaded(self) -> None:
        """ACL LOAD has replaced the users here. They count as saved, but no other node's file is written."""
        self.changed([*self.users.by_name, *map(as_bytes, names_in(self.user_set.values()))])
        self.saved.sources.note_load(self.users.loaded_text)
        self.saved.emptied.note_load()
        keys = [key for key in self.user_set.live if key.startswith((LOGIN, RIGHTS, DELETED))]
        if self.saved.sources.values()[DEFAULT_LOGIN] != self.user_set.rules_of(DEFAULT_LOGIN):
            self.save_default_without_line()
            keys.remove(DEFAULT_LOGIN)
        self.spread(b"NEW", self.user_set.save(keys))
        self.saved.note_sources()
        self.saved.store()

    def save_default_without_line(self) -> None:
        """The loaded file leaves the login of `default` to requirepass. It keeps the present one, and is
        saved with the saved one: a password that was only removed for a while must return at a restart."""
        user_set, default = self.user_set, self.users.first_default()
        present = user_set.rules_of(DEFAULT_LOGIN)
        give_password(default, "".join(user_set.saved_values().get(REQUIREPASS, ())))
        user_set.change({DEFAULT_LOGIN: tuple(map(shown, default.login_rules))}, self.node.now_ms)
        update = user_set.save([DEFAULT_LOGIN])
        update.live = user_set.change({DEFAULT_LOGIN: present}, self.node.now_ms).live
        self.spread(b"NEW", update)

    def save(self, *, users: bool, requirepass: bool) -> None:
        """Have all nodes save the users, the directive requirepass, or both. Either saves the levels."""
        marks = [SAVE_USERS] * users + [SAVE_REQUIREPASS] * requirepass
        self.user_set.change(dict.fromkeys(marks, ()), self.node.now_ms)
        live, saved = self.user_set.live, self.user_set.saved
        if users:
            keys = list(live)
        elif live.get(REQUIREPASS) != saved.get(REQUIREPASS):
            keys = [*marks, REQUIREPASS, DEFAULT_LOGIN]
        else:
            keys = marks
        self.spread(b"NEW", self.user_set.save(keys + level_keys(live)))
        self.saved.store()

    def save_changes(self) -> None:
        """Have all nodes save every change, but only in their data folders."""
        self.spread(b"NEW", self.user_set.save(self.user_set.live))
        self.saved.store()

    def save_unsaved(self) -> None:
        """Have all nodes save what they would have saved with `cluster-autosave-users` on from the start."""
        self.spread(b"NEW", self.user_set.save(self.keys_to_save(self.user_set.live)))
        self.saved.store()

    def publish(self, values: Values) -> None:
        is_alive = self.local.coordinator.roster.is_alive
        absent = [member for member in self.local.others() if not is_alive(member)]
        update = self.user_set.change(values, self.node.now_ms)
        if self.saves_changes:
            update.saved = self.user_set.save(self.keys_to_save(update.live)).saved
        self.spread(b"NEW", update, absent=absent)
        if update.saved:
            self.saved.store()

    def keys_to_save(self, changed: Iterable[str]) -> list[str]:
        """A password of `default` that the files still have returns at a restart, unless its removal is
        saved on request."""
        if is_open(self.user_set.rules_of(DEFAULT_LOGIN)) and self.saved.do_files_protect_default():
            return [key for key in changed if key not in (DEFAULT_LOGIN, REQUIREPASS)]
        return list(changed)

    # -- messages -----------------------------------------------------------------------------

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"USERS": self.receive}

    def receive(self, member: int, args: list[bytes]) -> Any:
        """Return the reply to a call USERS. Raises ValueError."""
        match args:
            case [b"ASK" | b"ALL" as kind, text]:
                self.merge(member, decoded_update(text), is_late=True)
                self.heard.add(member)
                self.local.calls.overdue.discard(member)
                if kind == b"ASK":
                    self.send_all(member, b"ALL")
                self.look_at_progress()
            case [b"NEW" | b"LATE" as kind, text, *absent]:
                update = decoded_update(text)
                oldest_ms = self.node.now_ms - self.local.env.timers.of(timers.USERS_LATE, member)
                is_old = any(entry.at_ms < oldest_ms for entry in update.live.values())
                self.merge(member, update, is_late=kind == b"LATE" or is_old, absent=list(map(int, absent)))
            case [b"CONFIRM", *words]:
                if member in self.owed:
                    self.send_all(member, b"ALL")
                if member not in self.heard:
                    return CommandError("ERR it has not caught up yet")
                if problem := self.why_unsaved(with_files=bool(words)):
                    return CommandError(f"ERR {problem}")
            case _:
                raise ValueError("an unknown message about users")
        return 1

    def why_unsaved(self, *, with_files: bool) -> str:
        """Return why a restart could undo a save, or else a change that is saved at once; or ""."""
        if with_files:
            return self.saved.problem
        return self.saved.own_problem if self.saves_changes else ""

    def merge(self, sender: int, update: Update, *, is_late: bool, absent: Sequence[int] = ()) -> None:
        was_settled, news = self.user_set.is_settled, self.user_set.merge(update)
        if news.is_settled and not was_settled:
            self.saved.add_first_password(self.user_set)
        if news.baseline is not None:
            self.apply_all()
            self.owed.update(self.local.others())
        else:
            self.disconnect_deleted(news.live)
            self.apply(news.live, is_late=is_late or self.local.membership.index in absent)
            self.spread(b"LATE" if is_late else b"NEW", news, but=sender, absent=absent)
            if is_late and (names := names_in(news.live)):
                log.warning("this node has caught up with changes of the users %s", listed(names))
        if news.saved or news.baseline is not None:
            self.saved.store()

    def spread(self, kind: bytes, update: Update, but: int = -1, absent: Sequence[int] = ()) -> None:
        text = update.encoded()
        for member in self.local.others() if update else ():
            if member != but:
                self.send(member, kind, text, *[b"%d" % each for each in absent])

    def send_all(self, member: int, kind: bytes) -> None:
        self.owed.discard(member)
        text = self.user_set.whole().encoded()
        if kind == b"ASK" and self.node.mode == "cluster":
            self.send(member, b"BEGUN", text, call=b"SHARING")
        else:
            self.send(member, kind, text)

    def send(self, member: int, *args: bytes, call: bytes = b"USERS") -> None:
        if not self.local.calls.notify(member, [call, *args]):
            self.owed.add(member)

    # -- the users of this node ---------------------------------------------------------------

    def apply_all(self) -> None:
        own, wanted = values_of(self.users), self.user_set.values()
        keys = [key for key in differing(own, wanted) if key in own or not key.startswith(RIGHTS)]
        if names := names_in(keys):
            log.warning("this node takes the users %s from the cluster, not from its files", listed(names))
        self.levels.apply()
        self.apply(keys, is_late=True)

    def disconnect_deleted(self, keys: Iterable[str]) -> None:
        """End the connections of the users that these keys mark as deleted, even if they exist again."""
        for key in keys:
            if key.startswith(DELETED) and (user := self.users.get(as_bytes(key.removeprefix(DELETED)))):
                self.users.disconnect(user)

    def apply(self, keys: Iterable[str], *, is_late: bool) -> None:
        """`is_late`: clients may have logged in here with what was revoked already, and have to leave."""
        rules_of = self.user_set.rules_of
        self.node.config.adopt(REQUIREPASS, "".join(rules_of(REQUIREPASS)))
        for text in names_in(keys):
            name, login = as_bytes(text), rules_of(LOGIN + text)
            try:
                if login or name == DEFAULT:
                    self.users.define(name, map(as_bytes, login + rules_of(RIGHTS + text)), is_late=is_late)
                else:
                    self.users.delete(name)
            except RuleError as error:
                log.error("the user %s is switched off here, because one of its rules is unknown: %s",
                          listed([text]), error)
                self.users.define(name, (), is_late=True)
        if level_keys(keys):           # it walks the entries of all users that there have ever been
            self.levels.apply()
        if self.has_caught_up:
            self.node.missing_users.report()

    # -- catching up --------------------------------------------------------------------------

    def begin(self, in_step: Iterable[int]) -> None:
        """Sharing begins at a running member. `in_step` are the members that have agreed to it with this one.
        If it serves clients already, it goes on without a pause."""
        for member in self.local.others():
            self.send_all(member, b"ASK")
        self.has_caught_up = not self.node.is_holding_clients
        if self.has_caught_up:
            self.heard.update(in_step)
        self.levels.tick()
        self.look_at_progress()

    def on_joined(self) -> None:
        """This node is a member, from its start or from now on."""
        self.node.hold_clients(not self.has_caught_up)
        self.look_at_progress()

    def on_connected(self, member: int) -> None:
        self.send_all(member, b"ASK")

    def on_member_lost(self, member: int) -> None:
        self.heard.discard(member)

    def tick(self) -> None:
        now_ms = self.local.env.monotonic_ms
        self.heard &= set(self.local.others())
        self.owed &= set(self.local.others())
        is_ask_due = now_ms >= self.ask_ms
        for member in filter(self.local.is_connected, self.local.others()):
            if is_ask_due and member not in self.heard:
                self.ask_ms = now_ms + self.local.env.timers.anywhere(timers.USERS_ASK)
                self.send_all(member, b"ASK")
            elif member in self.owed:
                self.send_all(member, b"ALL")
        if self.saved.problem and now_ms >= self.store_ms:
            self.store_ms = now_ms + STORE_AGAIN_MS
            self.saved.store()
        if self.node.is_holding_clients and not self.give_up_ms:
            self.give_up_ms = now_ms + self.local.env.timers.anywhere(timers.USERS_CATCH_UP)
        is_overdue = 0 < self.give_up_ms <= now_ms and not self.local.host.is_about_to_link()
        self.look_at_progress(is_overdue=is_overdue)

    def look_at_progress(self, *, is_overdue: bool = False) -> None:
        if self.node.cluster is None or (self.has_caught_up and self.user_set.is_settled):
            return
        others = self.local.counted_others()
        unheard = [member for member in others if member not in self.heard]
        has_majority = 2 * len(unheard) <= len(others)
        if not (self.has_caught_up or is_overdue or has_heard_enough(self.local, self.heard)):
            return
        if has_majority and not self.user_set.is_settled:
            self.user_set.settle(self.node.now_ms)
            self.saved.store()
            for member in others:
                self.send_all(member, b"ALL")
        if not self.has_caught_up:
            if not has_majority:
                log.warning("this node reaches %d of %d other nodes, and lets clients in with its last saved "
                            "users: revoked logins may work here until it reaches the others",
                            len(others) - len(unheard), len(others))
            self.has_caught_up = True
            self.levels.tick()
            self.node.missing_users.report()
            self.node.hold_clients(False)


def has_heard_enough(local: Any, heard: Container[int]) -> bool:
    """Return whether these members make a majority with this one, and include all that it can connect to."""
    others = local.counted_others()
    unheard = [member for member in others if member not in heard]
    return 2 * len(unheard) <= len(others) and not any(map(local.host.is_reachable, unheard))


def listed(names: list[str]) -> str:
    more = f" and {len(names) - NAMES_SHOWN_MAX} more" if len(names) > NAMES_SHOWN_MAX else ""
    return str(printable(", ".join(names[:NAMES_SHOWN_MAX]))) + more
