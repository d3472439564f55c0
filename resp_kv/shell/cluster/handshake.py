"""How two nodes prove to each other that they know the cluster's secret, before either believes a word.

    opener    H  {"protocol": 15, "newest": 15, "nonce": a, ...}   ->
              <- I  nonce b                                            acceptor: that, and no more
              C  proof of the opener, then who it is               ->
              <- J  proof of the acceptor, then who it is      from here on both send other frames
              <- E  {"error": why not}    instead of I or J; then the connection closes

    nonce  := 32 hexadecimal digits, drawn anew for each connection by each side
    proof  := HMAC-SHA256 under the secret, as 64 hexadecimal digits, over
              role | nonce a | nonce b | the proof before it, if there is one | who it is
    who    := {"cluster", "node", "generation", "clock_ms", "expects", "oldest", "newest", "system_ms",
              "clock_flags"} as JSON, without the last two if they are 0. A node whose folder is not raised
              yet adds "waiting_epoch" (roll_call.py). From 0.7.0 on there are also "run", "heard" and
              "only_asks" (shell/rollback/guard.py), and "shared_port" (cluster/placement/machines.py)

So nobody who does not know the secret learns more than a random number and the version of the protocol, and
of what he says nothing but that version is read. A proof is good for one connection (both nonces are in it),
for one side of it (the role) and for one node (who it is), so it can be neither sent back nor used again.

`protocol` is the version of this handshake. What follows it depends on the cluster version
(cluster/placement/cluster_version.py): each side proves the oldest and the newest that it can speak, and the
link has the newest that both have. A member's oldest is the version of its cluster, so one below OLDEST is
refused even if it knows newer ones. Fields that a later release adds to `who` are proved, and ignored.

While the secret is being replaced, a node has two. As an opener it sends a proof under each, and the acceptor
goes on with the newer one that fits. A cluster that gains its first secret has the empty one as the older.

An opener whose hello has `"channel": true` wants a channel (shell/busy/channels.py) instead of a link. The
roles in both proofs then say so, and each side derives the keys of the channel like a proof. With
`"transfer": true` beside it, the channel is one for tables (shell/shipping/connection.py).

Left out: the frames that follow are neither signed nor encrypted. Whoever can change packets between two
nodes can take over their connection; docs/internals/threat-model.md says what to do.
An opener proves itself to whoever answers at the address, who may then try secrets at home: hence their
length.
"""

import hmac
import json
import re
import secrets
import time
from enum import Enum
from typing import NamedTuple

from cluster.members.clock_report import ClockReport
from cluster.members.gossip_format import GENERATION_MAX
from cluster.placement.cluster_version import NEWEST, OLDEST
from cluster.placement.document import is_id
from cluster.placement.member import is_number
from resp_kv.config.secrets import NO_SECRET
from resp_kv.shell.rollback.runs import RUN_ID_MAX, Position

PROTOCOL, PROTOCOL_MIN = 15, 15
NONCE = re.compile(rb"[0-9a-f]{32}")
VERSION_MAX = 999
PROOF_BYTES = 64
OPENER, ACCEPTOR = b"opener", b"acceptor"
CHANNEL_KEY_BYTES = 16
# Of an Identity; they are left out if empty.
OPTIONAL_FIELDS = ("system_ms", "clock_flags", "waiting_epoch", "run", "heard", "only_asks", "shared_port")
TWO_WAYS = ("Either run `resp-kv cluster upgrade` on release 0.6.0 and then upgrade node by node, or stop "
            "all nodes and start them with the new release (docs/upgrading.md)")


class BadGreeting(ValueError):
    """Not what this side of the handshake expects now."""


class Refusal(Exception):
    """The other side is not one of us; the text says why, and may be told to it."""


class OtherCluster(Refusal):
    """The other side has proved who it is, and belongs to another cluster."""

    def __init__(self, me, other):
        super().__init__(f"this node belongs to cluster {me.cluster}, the other one to {other.cluster}")
        self.other = other


class OlderCluster(Refusal):
    """The other side is a member that runs a cluster version below OLDEST. `other` is None if it has not
    proved who it is."""

    def __init__(self, sentence, other=None):
        super().__init__(sentence)
        self.other = other


class SameId(Refusal):
    """The other side has proved that it has this node's id: it is this process, or one with a copy of its
    directory. Only this process has an open connection with the opener's nonce."""


class Purpose(Enum):
    """What a connection is for. The value is what the roles in its proofs end with."""

    LINK = b""
    CHANNEL = b" of a channel"
    TRANSFER = b" of a transfer"


WISHES = {Purpose.LINK: {}, Purpose.CHANNEL: {"channel": True},
          Purpose.TRANSFER: {"channel": True, "transfer": True}}


class Identity(NamedTuple):
    """Who a node says it is."""

    cluster: str           # its id, empty: a member of none yet
    node: str
    generation: int
    clock_ms: int
    expects: str = ""      # of an opener: the id of the member that it knows at this address, if any
    oldest: int = OLDEST   # of the cluster versions that it can speak
    newest: int = NEWEST
    system_ms: int = 0
    clock_flags: int = 0
    waiting_epoch: int = 0
    run: int = 0           # the id of its process
    heard: Position | None = None      # the latest that it has heard of the other side, or of whom it expects
    only_asks: bool = False            # it makes no link yet, so the connection ends with the handshake
    shared_port: int = 0               # if it is one of the `processes` of a server

    @property
    def clock_report(self):
        return ClockReport(self.clock_ms, self.system_ms, self.clock_flags)

    def encoded(self):
        return json.dumps({name: value for name, value in self._asdict().items()
                           if value or name not in OPTIONAL_FIELDS}).encode()


class Greeting:
    """One side of one connection: how far its handshake is. `other` is who is there, once that is proved,
    and `version` the one of the link. `secret` is the one that both sides have by then. `heard` has the
    Positions of other nodes by their ids."""

    def __init__(self, secret, opens, purpose=Purpose.LINK, old_secret=b"", heard=None):
        self.heard = {} if heard is None else heard
        self.only_asks = False                # either side has said so
        self.secrets = accepted_secrets(secret, old_secret)
        self.secret, self.opens, self.purpose = secret, opens, purpose
        self.nonce, self.other_nonce = secrets.token_hex(16).encode(), b""
        self.expected = "I" if opens else "H"
        self.proof = b""                      # the opener's
        self.other, self.version = None, 0
        self.began_ms = self.ready_ms = time.monotonic_ns() // 1_000_000
        self.sent_ms = None                   # of this side's last frame
        self.round_trips_ms = []              # from each of its frames to the other side's next one

    def hello(self):
        words = {"protocol": PROTOCOL_MIN, "newest": PROTOCOL, "nonce": self.nonce.decode()}
        return "H", json.dumps(words | WISHES[self.purpose]).encode()

    def take(self, kind, body, me):
        """What to answer to a frame, (kind, body) or None. Raises BadGreeting, Refusal."""
        if kind != self.expected:
            raise BadGreeting(f"greeting {kind} out of turn")
        if kind == "H":
            self.other_nonce, self.expected = nonce_of(read_hello(body)), "C"
            self.purpose = purpose_in(json.loads(body))
            return "I", self.nonce
        if kind == "I":
            self.other_nonce, self.expected = nonce_of(body), "J"
            text = self.introduce(me, me.expects)
            self.proof = b"".join([self.prove(OPENER, text, secret) for secret in self.secrets])
            return "C", self.proof + text
        self.expected = ""
        if kind == "C":
            text = self.believe(OPENER, body)
            self.proof = body.removesuffix(text)
            self.meet(identity_of(text, me), me)
            text = self.introduce(me, self.other.node)
            return "J", self.prove(ACCEPTOR, text) + text
        self.meet(identity_of(self.believe(ACCEPTOR, body), me), me)
        return None

    def introduce(self, me, other_id):
        self.only_asks |= me.only_asks
        return me._replace(heard=self.heard.get(other_id)).encoded()

    def meet(self, other, me):
        """Raise a Refusal that says which side to update, unless both speak one cluster version."""
        if other.cluster and other.oldest < OLDEST and not other.waiting_epoch:
            advice = "Install the new release there" if me.cluster and not me.waiting_epoch else TWO_WAYS
            raise OlderCluster(f"cluster version {OLDEST} is needed, and node {other.node[:8]} runs version "
                               f"{other.oldest}. {advice}", other)
        if me.waiting_epoch and other.waiting_epoch and me.newest != other.newest:
            raise Refusal("the two nodes would raise their folders with different releases")
        version, needed = min(me.newest, other.newest), max(me.oldest, other.oldest)
        if version < needed:
            older = me if me.newest < other.newest else other
            raise Refusal(f"cluster version {needed} is needed, and node {older.node[:8]} knows up to "
                          f"{version}: install the newer release there")
        self.other, self.version = other, version
        self.only_asks |= other.only_asks

    def believe(self, role, body):
        """Who the other side says it is, proved."""
        count = 2 if role == OPENER and body[PROOF_BYTES:PROOF_BYTES + 1].isalnum() else 1
        text = body[count * PROOF_BYTES:]
        proofs = [body[number * PROOF_BYTES:][:PROOF_BYTES] for number in range(count)]
        for secret in self.secrets:
            if any(hmac.compare_digest(proof, self.prove(role, text, secret)) for proof in proofs):
                self.secret = secret
                return text
        raise Refusal("the cluster-secret differs")

    def channel_keys(self):
        """Return this side's keys for sending and for receiving, once the handshake is done."""
        keys = [bytes.fromhex(self.prove(b"key of the " + role, b"").decode())[:CHANNEL_KEY_BYTES]
                for role in (OPENER, ACCEPTOR)]
        return tuple(keys if self.opens else reversed(keys))

    def prove(self, role, text, secret=None):
        secret = self.secret if secret is None else secret
        role += self.purpose.value
        nonces = (self.nonce, self.other_nonce) if self.opens else (self.other_nonce, self.nonce)
        return hmac.digest(secret, b"|".join((role, *nonces, self.proof, text)), "sha256").hex().encode()


def accepted_secrets(secret: bytes, old_secret: bytes) -> tuple[bytes, ...]:
    """Return the secrets with which a node lets others in, the newer one first."""
    if old_secret == NO_SECRET.encode():
        return secret, b""
    return (secret, old_secret) if old_secret else (secret,)


def purpose_in(hello: dict[str, object]) -> Purpose:
    if hello.get("channel") is not True:
        return Purpose.LINK
    return Purpose.TRANSFER if hello.get("transfer") is True else Purpose.CHANNEL


def read_hello(body):
    """The opener's nonce. Raises BadGreeting, Refusal."""
    try:
        words = json.loads(body)
        oldest, nonce = words["protocol"], words.get("nonce")
        newest = words.get("newest", oldest)
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError):
        raise BadGreeting("a damaged greeting") from None
    check_versions(oldest, newest)
    return nonce.encode() if isinstance(nonce, str) else b""


def check_versions(oldest, newest):
    """Raise a Refusal that names both sides' versions, unless this node speaks one of that range."""
    is_range = type(oldest) is type(newest) is int and 0 <= oldest <= newest < 1000
    if is_range and oldest <= PROTOCOL and newest >= PROTOCOL_MIN:
        return
    raise Refusal(f"bus protocol {newest if is_range else 'unknown'} is spoken there, {PROTOCOL} here: "
                  "these versions of resp-kv cannot run in one cluster. Stop all nodes, update them, and "
                  "start them again")


def nonce_of(text):
    if not NONCE.fullmatch(text):
        raise BadGreeting("a damaged greeting")
    return text


def is_possible(position: Position) -> bool:
    return bool(is_number(position.generation, 0, GENERATION_MAX) and is_number(position.run, 1, RUN_ID_MAX)
                and is_number(position.sequence, 0, 1 << 64))


def identity_of(text, me):
    """The node that has proved itself, if it may talk to this one."""
    try:
        words = dict.fromkeys(OPTIONAL_FIELDS, 0) | json.loads(text)
        other = Identity(*[words[name] for name in Identity._fields])
        other = other._replace(heard=Position(*other.heard) if other.heard else None,
                               only_asks=bool(other.only_asks))
    except (ValueError, KeyError, TypeError, RecursionError):
        raise BadGreeting("a damaged greeting") from None
    if not (type(other.generation) is type(other.clock_ms) is int and is_id(other.node)
            and is_number(other.oldest, 1, VERSION_MAX) and is_number(other.newest, other.oldest, VERSION_MAX)
            and 0 <= other.generation < 1 << 32 and 0 <= other.clock_ms < 1 << 47
            and is_number(other.system_ms, 0, 1 << 47) and is_number(other.clock_flags, 0, 1 << 32)
            and is_number(other.waiting_epoch, 0, 1 << 32) and is_number(other.run, 0, RUN_ID_MAX)
            and is_number(other.shared_port, 0, 65535) and (other.heard is None or is_possible(other.heard))
            and all(name == "" or is_id(name) for name in (other.cluster, other.expects))):
        raise BadGreeting("a greeting of nobody")
    if me.cluster and other.cluster and me.cluster != other.cluster:
        raise OtherCluster(me, other)
    if other.node == me.node:
        raise SameId(f"both nodes have the id {me.node}: was a data directory copied? Keep the data "
                     "on one of them, and restart the other with an empty directory")
    return other
