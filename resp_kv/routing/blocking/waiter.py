"""One blocking command of a spread database or at a lower level, carried out by the node of its client.

    peek    run the command on a quorum read and discard its writes. That shows which key has something, at
            the cost of a read. XREAD needs nothing more, unless several of its keys lie together
    pop     run the command, without waiting, at the coordinator of its keys
    wait    join a WaitGroup (wait_group.py) until a coordinator notifies it that a key has changed

In the terms of at_leader/leader_wait.py, a command is NEW (`is_new`) until its first peek or pop has found
nothing, and WAITING from then on. Its time-out waits for the attempt of a NEW command, and for GRACE_MS for a
later pop.

Most commands pop, wait, and pop from the key of the notification. A command with keys in several slots peeks
first, because it may take from only one of them. So does a notified consumer, because XREADGROUP writes even
when it finds nothing. A peek sees no items of a large collection, and cannot wait for a key that a
transaction holds, so it leaves those to the coordinator.

A command with many slots tries only the keys that may have something (key_filter.py). A notified reader tries
those that have changed, and looks at the others only when it has found something. XREAD does that after its
read, so that a transaction which it has waited for is seen in the other streams, too.

Nothing is popped before its client can receive it. An element is put back if the client is gone, or if the
outcome of the pop is unknown (pending_pops.py); the client then pops again with a new ticket. BLMOVE and
XREADGROUP leave what they take in a key, so they report an unknown outcome to the client, which can look
there.

The client's user may lose its permissions while it waits, so they are checked again before anything is taken,
and before a reply that can still be withheld.
"""

from collections.abc import Callable
from functools import cached_property, partial
from typing import Any

from cluster.atomic.task import Levels
from cluster.placement.keys import PREFIX_BYTES, stored_key, unit_of
from cluster.quorum.outcome import UNSETTLED
from resp_kv.commands.streams import ids
from resp_kv.commands.table import COMMANDS
from resp_kv.errors import CommandError
from resp_kv.messages.misses import missed_keys
from resp_kv.resp.encoding import elements_of
from resp_kv.resp.values import BLOCKED, OK, Encoded
from resp_kv.routing.blocking.arguments import (
    MOVING,
    NOTHING,
    READING,
    denial_of,
    divided,
    in_order_of,
    last_id_in,
    leaves_pending,
    pops,
    position_of,
    source_keys,
    turn_of,
    with_ids,
)
from resp_kv.routing.blocking.group_check import GroupCheck
from resp_kv.routing.blocking.key_filter import KeyFilter, Versions, filter_for
from resp_kv.routing.blocking.pop_job import PopJob, rules_out_receipt, ticket_of
from resp_kv.routing.execute.context import CommandContext
from resp_kv.routing.execute.job import Job
from resp_kv.routing.scatter import ScatterGather, concatenated, failure_in

RETRY_MS = 50
GRACE_MS = 10                        # for a pop that is in flight when its client times out
LIST_OR_NONE = frozenset((b"+list\r\n", b"+none\r\n"))


class BlockedClient:
    """A client in a blocking command. `blocked` is the node's BlockedClients."""

    def __init__(self, blocked: Any, client: Any, command: Any, args: list[bytes]) -> None:
        self.blocked, self.client, self.command, self.args = blocked, client, command, args
        self.group: Any = None           # its WaitGroup, once it waits
        self.since_ms = 0                # the time of day at which it joined that group
        self.timeout_ms = 0
        self.notified: Versions = {}     # the notifications that it is acting on
        self.filter: KeyFilter | None = None
        self.tried: list[bytes] = []     # the stored keys of its present attempt
        self.is_filtered = False         # the other keys need no further look
        self.has_settled_ids = False     # `args` have ids in the place of `$`
        self.is_new = True               # it is not known yet whether the command has to wait
        self.found_empty: set[bytes] = set()       # by its pops while it was new
        self.skipped_pop = False         # it has joined its group without trying the keys itself
        self.is_busy = self.is_pop_sent = self.is_gone = False
        self.answer: Any = None          # the reply value or CommandError that it has ended with
        self.served: tuple[Any, list[bytes]] | None = None         # the job that has succeeded, and its keys

    @cached_property
    def keys(self) -> list[bytes]:
        """The stored keys that it waits for, in the order of the command."""
        database = self.client.keyspace.database
        return [stored_key(database, key) for key in dict.fromkeys(source_keys(self.command, self.args))]

    @property
    def turn(self) -> bytes:
        return turn_of(self.command, self.args)

    @property
    def has_keys_together(self) -> bool:
        """Whether some of the keys that it tries may change in one transaction."""
        return len(set(map(unit_of, self.tried))) < len(self.tried)

    @property
    def moves_across(self) -> bool:
        """Whether it moves an element to another slot, so that its pop is recorded."""
        database = self.client.keyspace.database
        return self.command.name in MOVING and unit_of(self.keys[0]) != unit_of(
            stored_key(database, self.args[2]))

    @property
    def needs_group_check(self) -> bool:
        """Whether it is a new XREADGROUP that one slot could refuse while another gives entries."""
        router = self.blocked.router
        return self.command.name == "xreadgroup" and self.is_new and len(by_unit(self.tried)) > 1 and bool(
            router.recorder.serves(router.job_of(self.client, self.command, self.args)))

    @property
    def wants_new_entries(self) -> bool:
        """Whether an id of its XREAD is `$`."""
        return self.command.name == "xread" and b"$" in self.id_words

    @property
    def id_words(self) -> list[bytes]:
        return self.args[-len(source_keys(self.command, self.args)):]

    def begin(self) -> None:
        """Try all keys of the command."""
        if self.blocked.release_if_over(self.client):
            return
        self.client.time_attempt()
        if self.wants_new_entries and (memo := self.blocked.waiting.memo(self.client)):
            self.args = with_ids(self.args, list(map(ids.shown, memo)))
        self.filter = filter_for(self.blocked, self.command, self.args, self.keys)
        self.tried, self.is_filtered = [], self.command.name != "xread"
        self.add_other_keys(self.try_keys)

    def add_other_keys(self, then: Callable[[], None]) -> None:
        """Add the keys that may have something to `tried`. Call `then` unless the client is gone."""
        def filtered(key_filter: KeyFilter) -> None:
            self.end_attempt()
            if not self.is_gone:
                if self.wants_new_entries:
                    self.settle_ids(key_filter.last_ids())
                self.tried = key_filter.to_try(self.tried)
                then()

        if self.filter is None or len(self.tried) == len(self.keys):
            self.tried = self.keys
            then()
        else:
            self.is_busy = True
            levels = self.blocked.router.job_of(self.client, self.command, self.args).levels
            self.filter.read(levels, partial(filtered, self.filter))

    def try_keys(self) -> None:
        if not self.tried:
            self.wait({})
        elif self.has_keys_together and self.wants_new_entries:
            self.read_at_coordinators()
        elif self.command.name == "xread" or (pops(self.command) and len(by_unit(self.tried)) > 1):
            self.peek()
        elif self.needs_group_check:
            self.is_busy, names = True, {key[PREFIX_BYTES:] for key in self.tried}
            GroupCheck(self.blocked.router, self.client, self.args, names, self.checked_groups).ask()
        else:
            self.pop(self.tried)

    def checked_groups(self, error: CommandError | None) -> None:
        self.end_attempt()
        if self.is_gone:
            return
        if error is None:
            self.pop(self.tried)
        else:
            self.finish(error)

    def settle_ids(self, last_ids: dict[bytes, bytes], seen: Versions | None = None) -> None:
        """Replace `$` for these stored keys."""
        names, self.has_settled_ids = source_keys(self.command, self.args), True
        by_name = {key[PREFIX_BYTES:]: last_id for key, last_id in last_ids.items()}
        self.args = with_ids(self.args, [by_name.get(name, b"$") for name in names])
        if self.filter:
            self.filter.note_last_ids(last_ids, seen)

    def notify(self, changed: Versions) -> None:
        """Act on keys that have changed. A client that only pops is given one key at a time."""
        self.notified = changed
        self.client.time_attempt()
        if self.command.name in READING:
            self.tried = self.filter.with_their_slots(changed) if self.filter and changed else self.keys
            self.is_filtered = False
            self.peek()
        elif self.skipped_pop and max(changed.values()) >> 16 <= self.since_ms:
            # The write came before the command, so the order of its keys and their types count.
            self.skipped_pop, self.is_new = False, True
            self.begin()
        else:
            self.pop(list(changed))

    def wait(self, seen: Versions) -> None:
        """Wait for a notification: the keys had nothing at the versions in `seen`."""
        if self.is_new and self.has_settled_ids:
            self.blocked.waiting.remember(self.client, 0, list(map(position_of, self.id_words)))
        self.is_new = False
        self.client.note_blocked()
        if self.blocked.release_if_over(self.client):
            return
        self.client.discount_attempts()
        if self.group is None:
            self.blocked.group_for(self).add(self, self.filter.versions() | seen if self.filter else seen)
        else:
            notified, self.notified = self.notified, {}
            self.group.found_nothing(notified, seen)

    def end_attempt(self) -> None:
        self.is_busy = False
        if not self.is_gone:
            self.client.time_attempt()

    # -- peek ---------------------------------------------------------------------------------

    def peek(self, shows_any: bool = False) -> None:
        """If it `shows_any` version, its client is only shown what the leader then finds."""
        self.is_busy, router = True, self.blocked.router
        args = self.args if self.tried is self.keys else divided(
            self.command, self.args, [[key[PREFIX_BYTES:] for key in self.tried]])[0]
        dry_run = DryRun(router.job_of(self.client, self.command, args), self.found_empty)
        dry_run.shows_any = shows_any or self.command.is_write
        router.run_unlocked(dry_run, ScatterGather(1, lambda _, error: self.peeked(dry_run, error)).slot(0))

    def peeked(self, dry_run: "DryRun", error: Any) -> None:
        self.end_attempt()
        if self.is_gone:
            return
        if dry_run.missed and self.is_last_look(dry_run, error):
            self.client.node.observers.tell_misses(self.client, dry_run.missed)
        if error is None and self.command.name == "xread" and not dry_run.is_left:
            self.note_streams(dry_run)
        if error == UNSETTLED and not self.is_new:     # a vain read at the leader would repeat its misses
            self.peek(shows_any=True)
        elif error == UNSETTLED:
            self.read_at_coordinators()
        elif error is not None:
            self.failed(error, error.is_transient)
        elif dry_run.is_left and self.command.name in READING:
            self.read_at_coordinators()
        elif dry_run.reply is BLOCKED:
            is_behind = any(dry_run.seen.get(key, 0) < hlc for key, hlc in self.notified.items())
            if is_behind and not self.is_new:
                self.retry_later()       # the replicas that it has read did not have the write yet
            else:
                self.wait(dry_run.seen)
        elif pops(self.command):
            self.pop(dry_run.touched)
        elif dry_run.shows_any or self.has_keys_together:
            self.read_at_coordinators()
        else:
            self.finish_reading(dry_run.reply)

    def note_streams(self, dry_run: "DryRun") -> None:
        """Keep what an XREAD has found out: what `$` stands for, and which streams had nothing."""
        if dry_run.reply is BLOCKED and self.wants_new_entries:
            database, names = self.client.keyspace.database, source_keys(self.command, dry_run.args)
            streams = zip(names, dry_run.args[-len(names):], dry_run.memo, strict=True)
            self.settle_ids({stored_key(database, name): ids.shown(last_id)
                             for name, word, last_id in streams if word == b"$"}, dry_run.seen)
        if self.filter:
            found = {} if dry_run.reply is BLOCKED else dict(dry_run.reply.pairs)
            self.filter.note_nothing([key for key in self.tried if key[PREFIX_BYTES:] not in found],
                                     dry_run.seen)

    def finish_reading(self, reply: Any) -> None:
        """End an XREAD, or let it read once more if other streams have changed, too."""
        def filtered() -> None:
            if len(self.tried) > count:
                self.try_keys()
            else:
                self.finish(self.denial() or reply)

        count, was_filtered, self.is_filtered = len(self.tried), self.is_filtered, True
        if was_filtered:
            filtered()
        else:
            self.add_other_keys(filtered)

    def is_last_look(self, dry_run: "DryRun", error: Any) -> bool:
        """Return whether a peek stands for a run of the command: it begins the wait, or gives the reply."""
        if error is not None:
            return not error.is_transient
        return self.is_new if dry_run.reply is BLOCKED else not (dry_run.shows_any or self.has_keys_together)

    def read_at_coordinators(self) -> None:
        """Read the streams at their leaders. `$` is replaced by the id that it stands for."""
        if self.command.is_write and not self.is_filtered:
            self.add_other_keys(self.try_keys)
        elif not self.wants_new_entries:
            self.pop(self.tried)
        else:
            units = list(by_unit(self.tried).values())
            groups = [[[b"XREVRANGE", name, b"+", b"-", b"COUNT", b"1"] for name in unit] for unit in units]
            self.query(groups, partial(self.found_last_ids, [name for unit in units for name in unit]))

    def found_last_ids(self, names: list[bytes], replies: list[bytes], error: Any) -> None:
        if error is None:
            keys = [stored_key(self.client.keyspace.database, name) for name in names]
            self.settle_ids(dict(zip(keys, map(last_id_in, replies), strict=True)))
            self.pop(self.tried)
        else:
            self.failed(error, error.is_transient)

    def query(self, groups: list[list[list[bytes]]], then: Callable[[list[bytes], Any], None]) -> None:
        """Run groups of read-only commands, each group in one piece. Call `then(replies, error)` unless
        the client is gone."""
        def answered(arrays: list[bytes], error: Any) -> None:
            self.end_attempt()
            replies = [] if error is not None else [one for array in arrays for one in elements_of(array)]
            if not self.is_gone:
                then(replies, error or next(filter(None, map(failure_in, replies)), None))

        self.is_busy, router, parts = True, self.blocked.router, ScatterGather(len(groups), answered)
        for number, commands in enumerate(groups):
            job = router.job_of(self.client, None, None)
            job.queued, own = [(COMMANDS[args[0].lower()], args) for args in commands], job.levels
            # Queued commands go by the write level.
            job.levels = Levels(own.read, own.read, own.read_timeout_ms, own.write_timeout_ms, own.flags)
            router.run(job, parts.slot(number))

    # -- pop ----------------------------------------------------------------------------------

    def pop(self, keys: list[bytes], wants_receipt: bool = True) -> None:
        """Run the command for these stored keys. Only stream readers pass keys of several slots."""
        if denial := self.denial():
            self.finish(denial)
            return
        router = self.blocked.router
        jobs = [router.job_of(self.client, self.command, args)
                for args in divided(self.command, self.args, list(by_unit(keys).values()))]
        if pops(self.command):
            jobs[0] = self.blocked.pending_pops.with_ticket(jobs[0], wants_receipt)
        self.is_busy = self.is_pop_sent = True
        parts = ScatterGather(len(jobs), partial(self.popped, jobs[0], keys))
        for number, job in enumerate(jobs):
            (router.recorder.submit if self.moves_across else router.run)(job, parts.slot(number))

    def popped(self, job: Any, keys: list[bytes], replies: list[bytes | None], error: Any) -> None:
        self.end_attempt()
        self.is_pop_sent = False
        found = [reply for reply in replies
                 if reply is not None and reply[:1] != b"-" and reply not in NOTHING]
        if self.filter and self.command.name in READING:
            of_unit = dict(zip(by_unit(keys), replies, strict=True))
            self.filter.note_nothing([key for key in keys if of_unit[unit_of(key)] in NOTHING])
        if error is not None and error.is_open and leaves_pending(self.command, self.args):
            found = []                   # the entries of other slots would hide the unknown outcome
        if self.command.name == "xread" and self.is_new and error and error.code in ("ERR", "WRONGTYPE"):
            found = []                   # a bad id or key refuses the whole command
        may_withhold = found and not self.is_gone and (pops(self.command) or not self.command.is_write)
        denial = self.denial() if may_withhold else None
        if found and not self.is_gone and denial is None:
            self.served = job, keys
            finish = self.finish if self.command.is_write else self.finish_reading
            finish(Encoded(self.joined(found)))
            return
        if pops(self.command):
            self.end_undelivered(job, found, error)
        if self.is_gone:
            return
        if denial is not None:
            self.finish(denial)
        elif error is None and self.is_new and pops(self.command) and len(keys) < len(self.keys) and (
                keys[0] not in self.found_empty):
            self.found_empty.update(keys)  # another of its keys may have something
            self.tried = self.keys
            self.peek()
        elif error is None:
            self.wait({key: hlc for key, hlc in self.notified.items() if key in keys})
        elif isinstance(job, PopJob) and rules_out_receipt(error):
            self.pop(keys, wants_receipt=False)
        elif error.is_open and pops(self.command):
            self.retry_later()
        else:
            self.failed(error, error.is_transient and not (error.is_open and self.command.is_write))

    def joined(self, replies: list[bytes]) -> bytes:
        """Return the replies of several slots as one. Other streams may stand between those of one slot."""
        if len(replies) == 1:
            return replies[0]
        names = source_keys(self.command, self.args)
        reply: bytes = concatenated(replies)
        return in_order_of(names, reply) if self.has_keys_together or len(names) > len(self.keys) else reply

    def end_undelivered(self, job: Any, found: list[bytes], error: Any) -> None:
        pending_pops = self.blocked.pending_pops
        if found:
            pending_pops.abandon(job, found[0])
        elif error is None:
            pending_pops.took_nothing(ticket_of(job))
        elif error.is_open or (isinstance(job, PopJob) and not error.definite):
            pending_pops.abandon(job, None)
        else:
            pending_pops.confirm(ticket_of(job), job.stored[0])

    # -- errors -------------------------------------------------------------------------------

    def denial(self) -> CommandError | None:
        return denial_of(self.client, self.command, self.args)

    def rights_changed(self) -> None:
        """They are checked when something can be taken."""

    def failed(self, error: Any, is_transient: bool) -> None:
        """End a new command with the error, unless it merely came too early for a leader. One that waits
        already outlasts all transient errors."""
        if not self.is_new and error.startswith("WRONGTYPE") and self.command.name != "xreadgroup":
            self.met_other_type(error)
        elif is_transient and (not self.is_new or (error.definite and error.code == "TIMEOUT")):
            self.retry_later()
        else:
            self.finish(CommandError(error))

    def met_other_type(self, error: Any) -> None:
        """Keep waiting, unless there is an element to move and the destination is no list."""
        def found_types(types: list[bytes], _: Any) -> None:
            if types and types[0] == b"+list\r\n" and types[1].startswith(b"+") and (
                    types[1] not in LIST_OR_NONE):
                self.finish(CommandError(error))
            else:
                self.wait(self.notified)

        if self.command.name in MOVING:
            types = [[b"TYPE", key] for key in self.args[1:3]]
            self.query([[one] for one in types] if self.moves_across else [types], found_types)
        else:
            self.wait(self.notified)

    def retry_later(self) -> None:
        self.is_busy = True
        self.blocked.env.call_later(RETRY_MS, self.retry)

    def retry(self) -> None:
        self.is_busy = False
        if self.is_gone:
            return
        if self.is_new:
            self.begin()
        else:
            self.wait({})                # the coordinator notifies again if the key has something

    # -- the end (see Waiter in node/waiting.py) ----------------------------------------------

    @property
    def is_popping(self) -> bool:
        """Whether a reply may be on its way, which the client gets even if it times out meanwhile."""
        return self.is_new or (self.is_pop_sent and self.command.is_write)

    @property
    def is_attempting(self) -> bool:
        """Whether it waits for an attempt of its own, and not for a key."""
        return self.is_busy or self.group is None

    def time_out(self) -> None:
        """The client has timed out while `is_popping`. A late pop can be put back, so it is not awaited."""
        if not self.is_new and pops(self.command):
            self.blocked.env.call_later(GRACE_MS, self.client.wake)

    def finish(self, answer: Any) -> None:
        self.answer, self.is_busy = answer, True
        if self.client.queued:           # otherwise BlockedClients.start is still running, and returns it
            self.blocked.waiting.serve_with(self.client, answer)

    def leave(self) -> None:
        """The client has its reply, or is gone."""
        self.is_gone = True
        if self.answer is None:
            self.client.discount_attempts(self.timeout_ms)
        job, keys = self.served or (None, [])
        if self.group is not None:
            self.group.remove(self, keys)
        if job is None or not pops(self.command):
            return
        if self.client.closing:
            self.blocked.pending_pops.abandon(job, self.answer.text)
        else:
            self.blocked.pending_pops.confirm(ticket_of(job), keys[0])


def by_unit(keys: list[bytes]) -> dict[Any, list[bytes]]:
    """Return the names of stored keys by their slot or whole database."""
    units: dict[Any, list[bytes]] = {}
    for key in keys:
        units.setdefault(unit_of(key), []).append(key[PREFIX_BYTES:])
    return units


class DryRunContext(CommandContext):  # type: ignore[misc]
    """The client of a DryRun. `memo` is what the handler wants to remember while the command waits.

    A leader runs blocked commands in it, too. It `serves_other` unless the command is its job's own."""

    memo, serves_other = None, True

    def wait_for(self, keys: list[bytes], timeout_ms: int, otherwise: Any, memo: Any = None) -> Any:
        self.memo = memo
        return BLOCKED


class DryRun(Job):
    """A job that finds out what a command would do now, and writes nothing."""

    context_class, gathers = DryRunContext, True

    def __init__(self, job: Any, found_empty: set[bytes]) -> None:
        super().__init__(job.row, job.args, job.db, job.resp, job.home, job.levels)
        self.memo: Any = None            # the ids behind which an XREAD would wait
        self.found_empty = found_empty   # stored keys that count as they are, even if they are held again
        self.reply: Any = None           # the reply value, or BLOCKED
        self.touched: list[bytes] = []   # the stored keys that it would write
        self.is_left = False             # it was not run, because `touched` are large or held
        self.seen: Versions = {}
        self.missed: list[bytes] = []    # the keys that get the event `keymiss`

    def run_for(self, context: Any, view: Any) -> Any:
        view.overlay.passes_marks = True
        self.touched = self.keys_for_coordinator(context.keyspace, view)
        self.is_left = bool(self.touched)
        self.missed = []
        if not self.is_left:
            if "m" in context.node.observers.events.chosen:
                self.missed = missed_keys(context, self.row, self.args)
            self.reply = self.row.handler(context, self.args)
            self.memo, self.touched = context.memo, list(view.overlay.written)
        self.seen = {key: state.seen.hlc_max for key, state in view.reads.states.items()}
        view.begin()
        return OK

    def keys_for_coordinator(self, keyspace: Any, view: Any) -> list[bytes]:
        """Return the large or held keys that the command would open. A pop opens the first that may exist."""
        names = source_keys(self.row, self.args)
        keyspace.need(names)
        found = []
        for name in names:
            key, exists = stored_key(keyspace.database, name), keyspace.exists(name)
            state = view.state(key)
            is_held = any(sibling.lane for sibling in state.siblings)
            if exists or (is_held and key not in self.found_empty):
                if is_held or (state.head is not None and state.head.spread):
                    found.append(key)
                if pops(self.row):
                    break
        return found
