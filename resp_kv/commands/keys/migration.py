"""MIGRATE: keys go to another server, while all other clients go on.

    pack      the payload of a key, and the dot that it had
    send      RESTORE there
    remove    here, unless the dot is another one now: then all of it once more, over the first copy

So no write that comes here meanwhile is lost, and whatever fails a key is in one place at least. Commands for
one key take turns, also at several nodes (member/migration_turns.py), since the second would take the first
one's removal for a DEL, and send that on. The steps are generators that yield milliseconds to sleep. On a
cluster keys come from routing/migrate.py.
"""

from contextlib import suppress
from typing import NamedTuple
from weakref import WeakKeyDictionary

from cluster.errors import NeedsDisk
from cluster.versions.unix_time import unix_deadline
from resp_kv.commands import parsing
from resp_kv.commands.key_access import LOGINS
from resp_kv.commands.keys.dump import payload_of
from resp_kv.commands.portions import portions
from resp_kv.commands.table import COMMANDS, arg, command
from resp_kv.commands.whole_values import whole_value
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK, Simple

POLL_MS = 1
USUAL_TIMEOUT_MS, TIMEOUT_MS_MAX = 1000, 1 << 31
KEYS_AT_ONCE = 64
TRIES_MAX = 10
NO_KEY = Simple("NOKEY")
TWO_WAYS = "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
NOT_INSIDE = "ERR MIGRATE is not possible inside a transaction or a script: all other clients would wait"
CHANGES_ALWAYS = "ERR a key changes all the time: it stays here, and the target has an older copy"
IN_USE = "ERR another MIGRATE of this key is under way"
under_way = WeakKeyDictionary()    # host -> the keys that its commands are moving


@command(
    "migrate", arity=-6, flags="write movablekeys", keys=(3, 3, 1), group="generic", since="2.6.0",
    complexity="O(N), N the length of the values", tips=("nondeterministic_output",),
    acl_categories=("@keyspace", "@write", "@slow", "@dangerous"),
    history=(("3.0.0", "COPY and REPLACE"), ("3.0.6", "KEYS"), ("4.0.7", "AUTH"), ("6.0.0", "AUTH2")),
    summary="Moves or copies keys to another server.",
    args=[
        arg("host", "string"), arg("port", "integer"),
        arg("key-selector", "oneof", args=[
            arg("key", "key", key_spec=0), arg("empty-string", "pure-token", '""')]),
        arg("destination-db", "integer"), arg("timeout", "integer"),
        arg("copy", "pure-token", "COPY", flags=["optional"], since="3.0.0"),
        arg("replace", "pure-token", "REPLACE", flags=["optional"], since="3.0.0"),
        arg("authentication", "oneof", flags=["optional"], args=[
            arg("auth", "string", "AUTH", since="4.0.7", display="password"),
            arg("auth2", "block", "AUTH2", since="6.0.0", args=[
                arg("username", "string"), arg("password", "string")])]),
        arg("keys", "key", "KEYS", key_spec=1, flags=["optional", "multiple"], since="3.0.6", display="key"),
    ],
)
def migrate(client, args):
    migration = Migration(client.node.host, args, OwnKeys(client))
    if not client.may_wait or getattr(client, "is_guest", False):
        raise CommandError(NOT_INSIDE)
    return (yield from migration.steps())


class Parcel(NamedTuple):
    """`payload` None: there is no such key. `life_ms` 0: it does not expire."""

    key: bytes
    dot: tuple
    payload: bytes
    life_ms: int


class Migration:
    """One command. `source` is as OwnKeys. Raises CommandError for words that make no sense."""

    def __init__(self, host, args, source):
        self.host, self.source, self.address = host, source, (args[1], args[2])
        self.keys, self.options, self.login = [args[3]], set(), []
        self.read_options(args)
        timeout_ms, db = parsing.integer(args[5]), parsing.integer(args[4])
        self.timeout_ms = min(timeout_ms, TIMEOUT_MS_MAX) if timeout_ms > 0 else USUAL_TIMEOUT_MS
        self.greeting = (*self.login, (b"SELECT", b"%d" % db))
        self.error = None                # the first one about a single key; the others move all the same

    def read_options(self, args):
        at = 6
        while at < len(args):
            option, at = args[at].upper(), at + 1
            if option in (b"COPY", b"REPLACE"):
                self.options.add(option)
            elif option in LOGINS and at + LOGINS[option] <= len(args):
                self.login, at = [(b"AUTH", *args[at:at + LOGINS[option]])], at + LOGINS[option]
            elif option != b"KEYS":
                raise SyntaxFault()
            elif args[3]:
                raise CommandError(TWO_WAYS)
            else:
                self.keys, at = list(dict.fromkeys(args[at:])), len(args)

    def steps(self):
        """Returns the reply value. Raises CommandError, StoreError."""
        reply = NO_KEY
        for keys in portions(self.keys, KEYS_AT_ONCE):
            moving = yield from self.wait_for_turn(keys)
            try:
                moving.update(keys)
                yield from self.source.take_turn(keys, self.timeout_ms)
                parcels = [parcel for parcel in (yield from self.source.pack(keys)) if parcel.payload]
                if parcels:
                    reply = OK
                    yield from self.move(parcels)
            finally:
                moving.difference_update(keys)
                self.source.end_turn(keys)
        if self.error is not None:
            raise CommandError(self.error)
        return reply

    def wait_for_turn(self, keys):
        """Return the set of keys that this node is moving, once it has none of these."""
        moving = under_way.setdefault(self.host, set())
        for _ in range(self.timeout_ms // POLL_MS):
            if moving.isdisjoint(keys):
                return moving
            yield POLL_MS
        raise CommandError(IN_USE)

    def move(self, parcels):
        for tried in range(TRIES_MAX):
            arrived = yield from self.send(parcels, tried > 0 or b"REPLACE" in self.options)
            changed = [] if b"COPY" in self.options else (yield from self.source.remove(arrived))
            if not changed:
                return
            parcels = yield from self.source.pack(changed)
            yield from self.source.check_turn(changed)
        self.error = self.error or CHANGES_ALWAYS

    def send(self, parcels, replaces):
        """Returns those that the target has stored. A key that is gone here is deleted there."""
        commands = [[b"RESTORE", key, b"%d" % life_ms, payload, *[b"REPLACE"] * replaces] if payload
                    else [b"DEL", key] for key, _, payload, life_ms in parcels]
        token = self.host.ask_server(self.address, self.greeting, commands, self.timeout_ms)
        lines, arrived = (yield from value_of(token)), []
        for parcel, line in zip(parcels, lines, strict=True):
            if not line.startswith(b"+OK" if parcel.payload else b":"):
                text = line.removeprefix(b"-").decode(errors="replace")
                self.error = self.error or f"ERR Target instance replied with error: {text}"
            elif parcel.payload:
                arrived.append(parcel)
        return arrived


def value_of(token):
    """Sleeps until it is done. Raises its error as a CommandError."""
    while not token.done:
        yield POLL_MS
    if token.error is not None:
        raise CommandError(token.error)
    return token.value


class OwnKeys:
    """Those of a node that is alone."""

    def __init__(self, client):
        self.client = client

    def take_turn(self, keys, timeout_ms):
        """Wait until no other node migrates these keys. Raises CommandError."""
        yield from ()

    def check_turn(self, keys):
        """Raise CommandError if another node may have migrated them since."""
        yield from ()

    def end_turn(self, keys):
        """Other nodes may migrate them again."""

    def pack(self, keys):
        """Returns a Parcel for each."""
        parcels = []
        for key in keys:
            parcels.append((yield from self.when_read(self.parcel_of, key)))
            yield
        return parcels

    def remove(self, parcels):
        """Returns the keys that stay, since they have changed."""
        changed = []
        for parcel in parcels:
            while self.client.node.pause_mode or not self.client.may_write(COMMANDS[b"del"]):
                yield POLL_MS
            if not (yield from self.when_read(self.delete, parcel)):
                changed.append(parcel.key)
        return changed

    def when_read(self, act, argument):
        """NeedsDisk would begin the whole command again, though some of its keys have left."""
        for _ in range(TRIES_MAX):
            with suppress(NeedsDisk):
                return act(argument)
            yield
        return self.client.on_the_spot(act, argument)

    def parcel_of(self, key):
        keyspace, value = self.client.keyspace, whole_value(self.client, key)
        node = self.client.node
        deadline_ms = unix_deadline(node.clock, keyspace.deadline(key))
        life_ms = max(1, deadline_ms - node.unix_ms) if deadline_ms > 0 else 0
        payload = None if value is None else payload_of(value, node.clock)
        return Parcel(key, keyspace.dot(key), payload, life_ms)

    def delete(self, parcel):
        is_same = self.client.keyspace.dot(parcel.key) == parcel.dot
        if is_same:
            self.client.keyspace.delete(parcel.key)
        return is_same
