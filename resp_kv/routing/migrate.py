"""MIGRATE on a cluster: the client's node talks to the target (commands/keys/migration.py), and has each key
read and removed by its coordinator. So the keys may be of any slots.
"""

from functools import partial
from random import randint

from cluster.errors import StoreError
from cluster.quorum.failure import partly_done, refusal
from cluster.quorum.levels import QUORUM, SERIAL, text_of
from resp_kv.commands.keys.migration import IN_USE, Migration, Parcel, value_of
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.node.host import Token
from resp_kv.resp.encoding import elements_of, encoded_reply
from resp_kv.routing.execute.job import Job
from resp_kv.routing.execute.watching import watch_copied
from resp_kv.routing.scatter import ScatterGather

CHANGED = frozenset((b"*-1\r\n", b"_\r\n"))
PAUSE_MS_MAX = 100                 # between two tries to get a turn
KEYS_SENT = "keys were sent to the target"
TURN_LOST = f"ERR a key has changed, perhaps by a MIGRATE at another node; {KEYS_SENT}"


class ClusterMigration:
    """`job` is the MIGRATE. Raises CommandError for words that make no sense."""

    def __init__(self, router, job):
        self.router, self.job, self.has_sent = router, job, False
        self.turns, self.grantors = router.migration_turns, []
        self.steps = Migration(router.node.host, job.args, self).steps()

    def go_on(self, then):
        """`then(reply, error)` at the end."""
        try:
            self.router.coordinator.env.call_later(next(self.steps), lambda: self.go_on(then))
        except StopIteration as stop:
            then(encoded_reply(stop.value, False), None)
        except (CommandError, StoreError) as error:
            then(None, error.text)

    def take_turn(self, keys, timeout_ms):
        """Nodes that ask at once may all be refused, so each pauses for a random time."""
        waited_ms = 0
        while (grantors := (yield from answer_of(partial(self.turns.take, keys)))) is None:
            self.end_turn(keys)
            if waited_ms >= timeout_ms:
                raise CommandError(IN_USE)
            pause_ms = randint(1, min(waited_ms + 2, PAUSE_MS_MAX))
            waited_ms += pause_ms
            yield pause_ms
        self.grantors = grantors
        if not self.are_enough(grantors):
            error = refusal(f"NOQUORUM at write level {text_of(self.job.levels.write)}, MIGRATE needs most "
                            "nodes to answer")
            raise StoreError(partly_done(error, KEYS_SENT) if self.has_sent else error)

    def check_turn(self, keys):
        grantors = yield from answer_of(partial(self.turns.check, keys, self.grantors))
        if grantors is None or not self.are_enough(grantors):
            raise CommandError(TURN_LOST)

    def end_turn(self, keys):
        self.turns.end(keys)

    def are_enough(self, grantors):
        return self.job.levels.write not in (QUORUM, SERIAL) or self.turns.is_majority(grantors)

    def pack(self, keys):
        """Dots are read first: a write between the two readings counts as a change."""
        dots = yield from self.for_each(keys, lambda key, then: read_dot(self.router, self.job, key, then))
        replies = yield from self.for_each(
            [transaction(self.job, [b"DUMP", key], [b"PTTL", key]) for key in keys], self.router.run)
        parcels = list(map(parcel_in, keys, dots, replies))
        self.has_sent |= any(parcel.payload for parcel in parcels)
        return parcels

    def remove(self, parcels):
        replies = yield from self.for_each(
            [deletion(self.job, parcel.key, parcel.dot) for parcel in parcels], self.router.run)
        return [parcel.key for parcel, reply in zip(parcels, replies, strict=True) if reply in CHANGED]

    def for_each(self, items, start):
        """`start(item, then)` for all at once; returns their replies. Raises StoreError, which
        keeps the Failure, so that the connection knows whether anything was done."""
        token = Token(done=not items, value=([], None))

        def ended(replies, error):
            if error is not None and self.has_sent:
                error = partly_done(error, KEYS_SENT)
            token.value, token.done = (replies, error), True

        gathered = ScatterGather(len(items), ended)
        for number, item in enumerate(items):
            start(item, gathered.slot(number))
        replies, error = yield from value_of(token)
        if error is not None:
            raise StoreError(error)
        return replies


def answer_of(start):
    """Call `start(then)`, and sleep until `then` has got a value."""
    token = Token()

    def answered(value):
        token.value, token.done = value, True

    start(answered)
    return (yield from value_of(token))


def parcel_in(key, dot, reply):
    """Of the encoded replies to DUMP and PTTL. Raises CommandError."""
    dumped, life = elements_of(reply)
    if dumped.startswith(b"-"):
        raise CommandError(dumped[1:-2].decode(errors="replace"))
    life_ms = int(life[1:])
    return Parcel(key, dot, dumped.partition(b"\r\n")[2][:-2] or None, 0 if life_ms < 0 else max(1, life_ms))


class DotRead(Job):
    """Reads what `watch_copied` notes of a key, from a quorum: `dot`."""

    dot = None

    def run_for(self, context, view):
        view.overlay.passes_marks = True   # it cannot wait here; a key that was held counts as changed
        self.dot = watch_copied(context, self.db, self.args[1])


def read_dot(router, job, key, then):
    """Read the dot of a key in the database of a job: `then(dot, error)`."""
    read = DotRead(row_of([b"watch"]), [b"WATCH", key], job.db, job.resp, job.home, job.levels)
    read.shows_any = True                  # the transaction that follows compares the dot in the log
    router.run_unlocked(read, lambda _, error: then(read.dot, error))


def transaction(job, *commands):
    """A Job of the same client."""
    made = job.like(commands[0])
    made.row, made.queued = None, [(row_of(words), words) for words in commands]
    made.is_transaction = True
    return made


def deletion(job, key, dot):
    """The Job that deletes a key if it still has this dot; else its reply is one of CHANGED. It looks at the
    record first, so that it deletes just that version: a blind DEL is stamped again past a newer one."""
    made = transaction(job, [b"OBJECT", b"IDLETIME", key], [b"DEL", key])
    made.watched = {(job.db, key): dot}
    return made
