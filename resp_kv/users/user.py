"""One user: how to log in, and selectors, of which one has to allow the whole command.

A password is there as its SHA-256 in 64 hexadecimal digits, from the moment in which it is read.
"""

import hashlib
import hmac
import re
from functools import cached_property
from typing import NamedTuple

from resp_kv.users.rights import refusal_by
from resp_kv.users.rules import RuleError, in_file
from resp_kv.users.selector import Selector, within_parentheses

HASH = re.compile(rb"[0-9a-f]{64}")
BAD_HASH = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
NO_SUCH_PASSWORD = "The password you are trying to remove from the user does not exist"


class Denial(NamedTuple):
    """Why a command may not be run. `place` counts its keys or channels, `what` is the one that is not
    allowed."""

    reason: int
    place: int = 0
    what: bytes = b""


class User:
    """`enabled`: may log in. `any_password`: with whatever password. `is_trusted`: what it gives RESTORE
    needs no check; kept and shown, and checked all the same.

    `all_channels()` says whether a new selector begins with the right to all channels.
    """

    def __init__(self, name, catalogue, all_channels):
        self.name, self.catalogue, self.all_channels = name, catalogue, all_channels
        self.enabled = self.any_password = self.is_trusted = False
        self.passwords = {}                # an ordered set
        self.selectors = [Selector(catalogue, all_channels())]

    def copy(self):
        same = User(self.name, self.catalogue, self.all_channels)
        same.take(self)
        return same

    def take(self, other):
        """Become what `other` is, but for the name."""
        self.enabled, self.any_password, self.is_trusted = other.enabled, other.any_password, other.is_trusted
        self.forget_derived()
        self.passwords = dict(other.passwords)
        self.selectors = [other.selectors[0].copy(), *other.selectors[1:]]     # rules change only the first

    def forget_derived(self):
        """The rules change, and with them what every login and every script asks for."""
        vars(self).pop("restricted", None)
        vars(self).pop("to_send", None)

    @property
    def is_open(self):
        """Whether nobody has to log in as this user."""
        return self.enabled and self.any_password

    @cached_property
    def restricted(self):
        return not any(selector.allows_all for selector in self.selectors)

    def knows(self, digest):
        """Whether the SHA-256 is that of one of its passwords. All are looked at, so that the time tells
        nothing."""
        return self.any_password | any([hmac.compare_digest(digest, one) for one in self.passwords])  # noqa: C419

    def accepts_all_of(self, other):
        """Whether everybody who can log in as `other` can log in as this user."""
        return not other.enabled or (self.enabled and (self.any_password or (
            not other.any_password and set(other.passwords) <= set(self.passwords))))

    # -- what it may do -----------------------------------------------------------------------

    def denial(self, row, words):
        """None: it may run this command. Else why not."""
        refusal = refusal_by(self.selectors, row, words)
        return None if refusal is None else Denial(*refusal)

    def reads_all(self, row, words):
        """Whether a selector allows this command and to read any key beside."""
        return refusal_by([one for one in self.selectors if one.reads_all], row, words) is None

    # -- rules --------------------------------------------------------------------------------

    def apply(self, rule):
        """Raises RuleError."""
        self.forget_derived()
        action = PLAIN.get(rule.lower())
        if action is not None:
            action(self)
        elif rule[:1] in (b">", b"#"):
            digest = digest_in(rule)
            self.any_password = False
            self.passwords[digest] = None
        elif rule[:1] in (b"<", b"!"):
            digest = digest_in(rule)
            if digest not in self.passwords:
                raise RuleError(NO_SUCH_PASSWORD)
            del self.passwords[digest]
        elif rule[:1] == b"(" and rule[-1:] == b")":
            self.selectors.append(within_parentheses(self.catalogue, self.all_channels(), rule))
        elif rule:
            self.selectors[0].apply(rule)

    def set_enabled(self, enabled):
        self.enabled = enabled

    def set_trusted(self, trusted):
        self.is_trusted = trusted

    def drop_passwords(self, any_password):
        self.any_password, self.passwords = any_password, {}

    def drop_selectors(self):
        del self.selectors[1:]

    def reset(self):
        """As a new one is."""
        self.take(User(self.name, self.catalogue, self.all_channels))

    # -- the same as text ---------------------------------------------------------------------

    @property
    def flags(self):
        return [b"on" if self.enabled else b"off", *([b"nopass"] if self.any_password else []),
                b"skip-sanitize-payload" if self.is_trusted else b"sanitize-payload"]

    @property
    def login_rules(self):
        return [*self.flags, *[b"#" + one for one in self.passwords]]

    @property
    def rights_rules(self):
        first, *others = self.selectors
        return [*first.words, *[b"(%b)" % in_file(bytes(other)) for other in others]]

    def __bytes__(self):
        """Rules that make this user out of a new one."""
        return b" ".join([*self.login_rules, *self.rights_rules])

    @cached_property
    def to_send(self):
        """Name and rights, for another node that runs a script of this user."""
        return b" ".join([self.name, *self.rights_rules])


PLAIN = {
    b"on": lambda user: user.set_enabled(True), b"off": lambda user: user.set_enabled(False),
    b"nopass": lambda user: user.drop_passwords(True), b"resetpass": lambda user: user.drop_passwords(False),
    b"skip-sanitize-payload": lambda user: user.set_trusted(True),
    b"sanitize-payload": lambda user: user.set_trusted(False),
    b"clearselectors": User.drop_selectors, b"reset": User.reset,
}


def digest_of(password):
    return hashlib.sha256(password).hexdigest().encode()


def digest_in(rule):
    """That of `>password` or `#hash`. Raises RuleError."""
    if rule[:1] in (b">", b"<"):
        return digest_of(rule[1:])
    if not HASH.fullmatch(rule[1:]):
        raise RuleError(BAD_HASH)
    return rule[1:]
