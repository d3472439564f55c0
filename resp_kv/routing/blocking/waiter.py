"""A blocking command on a cluster: its client's own node looks for what it waits for, and takes it.

    look    the command is run on what a quorum of replicas has, and all that it writes is forgotten. So it is
            known what there is, and an empty key costs no more than a read; XREAD is done then
    take    the same command at the coordinator of its keys, which runs it as one that does not wait
    stand   in the queue of each key (key_queues.py), until something is there and its coordinator calls

Most take at once, stand, and take from the key for which they are called. Who waits for keys of several slots
looks first, since only one of them may be taken from; so do consumers that are called, since their taking
writes even where it finds nothing. A look stops at a large collection, which it would have to read in full:
the coordinator has that in memory, so the command goes there.

So nothing is popped before its client can have it, and what was popped is given back if that client is gone,
or if nobody knows what became of it (pending_pops.py). BLMOVE and XREADGROUP leave what they take in a key,
so these end with the error: its client can look there.
"""

from functools import partial

from cluster.placement.keys import PREFIX_BYTES, stored_key, unit_of
from cluster.quorum.outcome import is_open, may_pass
from resp_kv.commands.streams import ids
from resp_kv.commands.table import COMMANDS
from resp_kv.errors import CommandError
from resp_kv.resp.values import BLOCKED, OK, Encoded
from resp_kv.routing.blocking.arguments import (
    MOVING,
    READING,
    joined,
    last_id_in,
    pops,
    source_keys,
    turn_of,
    with_keys,
)
from resp_kv.routing.blocking.key_queues import LEAVES, SERVED, STANDS
from resp_kv.routing.blocking.pending_pops import DELIVERED, RETURNED
from resp_kv.routing.execute.context import CommandContext
from resp_kv.routing.execute.job import Job
from resp_kv.routing.scatter import ScatterGather

AGAIN_MS = 50
LAST_MS = 10                         # that a pop under way may take when the time of its client is over
NOTHING = frozenset((b"*-1\r\n", b"$-1\r\n", b"_\r\n"))
NO_LISTS = frozenset(b"+%b\r\n" % name for name in (b"string", b"hash", b"set", b"zset", b"stream"))


class Looker(CommandContext):
    """The client of a look. `memo`: what its command has found out, once that would have to wait."""

    memo = None

    def wait_for(self, keys, timeout_ms, otherwise, memo=None):
        self.memo = memo
        return BLOCKED


class Look(Job):
    """What a command would do now. `found`: its reply value or BLOCKED; `touched`: the stored keys that it
    would write; `seen`: {stored key: how new it is}; `is_large`: it was not run, and `touched` is why."""

    guest_class, gathers = Looker, True

    def __init__(self, usual, memo):
        super().__init__(usual.row, usual.args, usual.db, usual.resp, usual.home, usual.levels)
        self.memo = memo
        self.found, self.touched, self.seen, self.is_large = None, [], {}, False

    def run_for(self, guest, view):
        self.touched = self.large_keys(guest.keyspace, view)
        self.is_large = bool(self.touched)
        if not self.is_large:
            guest.waits_with = self.memo
            self.found = self.row.handler(guest, self.args)
            self.memo, self.touched = guest.memo, list(view.written)
        self.seen = {key: state.seen.hlc_max for key, state in view.states.items()}
        view.begin()
        return OK

    def large_keys(self, keyspace, view):
        """The stored keys with leaves that the command would open. A pop opens the first key that exists."""
        keys = source_keys(self.row, self.args)
        keyspace.need(keys)
        opened = [stored_key(keyspace.database, key) for key in keys if keyspace.exists(key)]
        return [key for key in opened[:1 if pops(self.row) else None]
                if (head := view.state(key).head) is not None and head.spread]


class BlockedClient:
    """That of one client. `asked`: {stored key: member in whose queue it stands}; `seen`: {stored key: how
    new it was when there was nothing}; `answer`: how it ended, a reply value or a CommandError."""

    def __init__(self, blocked, client, row, args, number):
        self.blocked, self.client, self.row, self.args = blocked, client, row, args
        self.number, self.turn = number, turn_of(row, args)
        self.keys = [stored_key(client.keyspace.database, key)
                     for key in dict.fromkeys(source_keys(row, args))]
        self.asked, self.seen = {}, {}
        self.news = {}                   # stored key -> how new it is: called for, and not looked at yet
        self.is_new = True               # nobody knows yet whether it has to wait
        self.busy = self.is_taking = self.gone = False
        self.answer = self.taken = None  # `taken`: (number, stored keys) of the pop that was the last
        self.due_ms = 0                  # when it renews itself

    def begin(self):
        """Or begin again, while it is new."""
        if self.blocked.is_over(self):
            return
        units = {unit_of(key) for key in self.keys}
        if self.row.name == "xread" or (pops(self.row) and len(units) > 1):
            self.look()
        else:
            self.take(self.keys)

    def call(self, key, newest_hlc):
        """A key has changed, or has something."""
        if key in self.asked:
            self.news[key] = newest_hlc
            if not self.busy:
                self.go_on()

    def go_on(self):
        if self.row.name in READING:
            self.look()
        else:
            self.take([next(iter(self.news))])

    def renew(self):
        """Now and then, and when other nodes are there than before. What it has seen counts no more then:
        elements that repair brings need not make a key newer."""
        if self.busy or self.is_new:
            return
        if self.row.name in READING:
            self.look()
        else:
            self.seen.clear()
            self.stand(self.keys)

    # -- look ---------------------------------------------------------------------------------

    def look(self):
        self.busy, news, self.news = True, self.news, {}
        router, waiting = self.blocked.router, self.blocked.waiting
        look = Look(router.job_of(self.client, self.row, self.args), waiting.memo(self.client))
        ended = ScatterGather(1, lambda _, error: self.looked(look, news, error))
        router.look(look, ended.slot(0))

    def looked(self, look, news, error):
        self.busy = False
        if self.gone:
            return
        seen = {key: max(seen_hlc, news.get(key, 0)) for key, seen_hlc in look.seen.items()}
        if error is not None:
            self.failed(error, news, may_pass(error))
        elif look.found is BLOCKED or (look.is_large and self.row.name in READING):
            if look.is_large:
                self.read_large(seen, look.memo)
            else:
                self.blocked.waiting.remember(self.client, 0, look.memo)
                self.found_nothing(seen)
            if any(look.seen.get(key, 0) < newest_hlc for key, newest_hlc in news.items()):
                self.later(self.renew)               # the replicas that it has read did not have that yet
        elif self.row.is_write:
            self.take(look.touched if pops(self.row) else self.keys)
        else:
            self.finish(look.found)

    def read_large(self, seen, known_ids):
        """Let the coordinators read. They cannot know what $ stood for, so ids are put in its place."""
        self.seen.update(seen)
        keys = source_keys(self.row, self.args)
        if self.row.name != "xread" or b"$" not in self.args[-len(keys):]:
            self.take(self.keys)
        elif known_ids is not None:
            self.read_behind(list(map(ids.shown, known_ids)))
        else:
            self.ask([[b"XREVRANGE", key, b"+", b"-", b"COUNT", b"1"] for key in keys], self.found_ends)

    def found_ends(self, replies, error):
        if error is None:
            self.read_behind(list(map(last_id_in, replies)))
        else:
            self.finish(CommandError(error))

    def read_behind(self, last_ids):
        at = len(self.args) - len(last_ids)
        self.args = [*self.args[:at], *[
            last if word == b"$" else word for word, last in zip(self.args[at:], last_ids, strict=True)]]
        self.take(self.keys)

    def ask(self, commands, then):
        """Run commands that only read: `then(replies, first error)`, unless the client is gone."""
        def answered(replies, error):
            self.busy = False
            if not self.gone:
                then(replies, error)

        self.busy, router, gathered = True, self.blocked.router, ScatterGather(len(commands), answered)
        for number, words in enumerate(commands):
            job = router.job_of(self.client, COMMANDS[words[0].lower()], words)
            router.run(job, gathered.slot(number))

    def found_nothing(self, seen):
        """There was nothing while keys were as new as `seen` says."""
        self.is_new = False
        self.seen.update(seen)
        self.stand(self.keys if not self.asked else [key for key in self.keys if key in seen])

    # -- take ---------------------------------------------------------------------------------

    def take(self, keys):
        """Have the command done for these stored keys. Those of several slots only consumers touch at
        once."""
        units = {}
        for key in keys:
            units.setdefault(unit_of(key), []).append(key[PREFIX_BYTES:])
        blocked, router = self.blocked, self.blocked.router
        taker = blocked.coordinator.roster.me, blocked.next_number()
        seen = {key: self.news.pop(key, self.seen.get(key, 0)) for key in keys}
        self.busy = self.is_taking = True
        gathered = ScatterGather(len(units), partial(self.took, taker, seen))
        for number, some in enumerate(units.values()):
            job = router.job_of(self.client, self.row, with_keys(self.row, self.args, some))
            if pops(self.row):
                job.taker = taker
            router.run(job, gathered.slot(number))

    def took(self, taker, seen, replies, error):
        self.busy = self.is_taking = False
        found = [reply for reply in replies
                 if reply is not None and reply[:1] != b"-" and reply not in NOTHING]
        if found and not self.gone:
            self.taken = taker, list(seen)
            self.finish(Encoded(found[0] if len(found) == 1 else joined(found)))
            return
        if pops(self.row) and (found or error is not None):
            is_lost = found or is_open(error)
            self.blocked.pending_pops.settle(taker, next(iter(seen)), RETURNED if is_lost else DELIVERED)
        if self.gone:
            return
        if error is None:
            self.found_nothing(seen)
        elif is_open(error) and pops(self.row):
            self.later(self.begin if self.is_new else self.renew)
        else:
            self.failed(error, seen, may_pass(error) and not (is_open(error) and self.row.is_write))

    def failed(self, error, seen, may_pass):
        """`may_pass`: it has changed nothing, and may do better in a while."""
        if not self.is_new and error.startswith("WRONGTYPE") and self.row.name != "xreadgroup":
            self.met_other_type(error, seen)
        elif not self.is_new and may_pass:
            self.later(self.renew)
        else:
            self.finish(CommandError(error))

    def met_other_type(self, error, seen):
        """It goes on waiting, unless it has something to move and no list to put it in."""
        def told(types, _):
            if types[0] == b"+list\r\n" and types[1] in NO_LISTS:
                self.finish(CommandError(error))
            else:
                self.found_nothing(seen)

        if self.row.name not in MOVING:
            self.found_nothing(seen)
            return
        self.ask([[b"TYPE", key] for key in self.args[1:3]], told)

    def later(self, act):
        self.blocked.env.call_later(AGAIN_MS, lambda: self.gone or self.busy or act())

    # -- stand --------------------------------------------------------------------------------

    def stand(self, keys):
        """Wait to be called, at the node that runs the commands of each key."""
        blocked = self.blocked
        if blocked.is_over(self):
            return
        self.busy = True
        for key in keys:
            member, before = blocked.coordinator_of(self, key), self.asked.get(key, -1)
            if before not in (-1, member):
                blocked.tell(before, LEAVES, self, key)
            self.asked[key] = member
            blocked.tell(member, STANDS, self, key)
        self.busy = False
        if self.news:
            self.go_on()

    # -- the end ------------------------------------------------------------------------------

    @property
    def taking(self):
        """Whether it may have something in a moment, which counts though the time is over."""
        return self.is_new or (self.is_taking and self.row.is_write)

    def hurry(self):
        """The time of its client is over while it is taking."""
        if not self.is_new and pops(self.row):
            self.blocked.env.call_later(LAST_MS, self.client.wake)

    def finish(self, answer):
        self.answer = answer
        if self.client.queued:           # (else this is still the first call of the command)
            self.blocked.waiting.serve_with(self.client, answer)

    def leave(self):
        """The client has its reply, or is gone."""
        self.gone = True
        self.blocked.forget(self)
        taker, served = self.taken or (None, [])
        for key, member in self.asked.items():
            self.blocked.tell(member, SERVED if served == [key] else LEAVES, self, key)
        if taker is not None and pops(self.row):
            self.blocked.pending_pops.settle(
                taker, next(iter(served)), RETURNED if self.client.closing else DELIVERED)
