"""Which of a node's transactions across slots run now, and together.

Those that arrive in one turn are joined, so that they share their rounds. One that needs a key of a running
attempt waits here, and is joined with the others that have waited. So a key that all clients use is held once
for all of them. Those with a common key run in the order of their arrival, on which a connection relies.
"""

from dataclasses import dataclass, field
from typing import Any

from cluster.bus.deadline import new_deadline
from cluster.quorum.failure import refusal
from resp_kv.routing.across.admission import levels_of_steps
from resp_kv.routing.across.attempt import Attempt, Phase
from resp_kv.routing.across.division import Divided
from resp_kv.routing.across.parts import LANE_BITS, Header
from resp_kv.routing.across.pins import Pins
from resp_kv.routing.across.reading import Reading
from resp_kv.routing.across.rounds import BROKEN, Driver, end_queueing
from resp_kv.routing.across.transaction import Group, Steps, Then, Transaction

JOINED_KEYS_MAX = 2000
JOINED_BYTES_MAX = 512 << 10
CONTENDED_KEYS_MAX = 1000
CONTENDED_USES = 100               # attempts that begin with such a key, before one tries without
NO_TURN = refusal("TIMEOUT other clients have held or overwritten keys of this transaction all the time")
ABANDONED = refusal("TIMEOUT the client has closed its side of the connection, so it is not tried again")


@dataclass(slots=True, eq=False)
class Party:
    """Transactions that are about to run together, or do."""
    transactions: list[Transaction] = field(default_factory=list)
    keys: dict[bytes, None] = field(default_factory=dict)
    size: int = 0

    def has_room(self, transaction: Transaction) -> bool:
        return (len(self.keys) + len(transaction.divided.keys) <= JOINED_KEYS_MAX
                and self.size + transaction.divided.size <= JOINED_BYTES_MAX
                and transaction.job.levels.same(self.transactions[0].job.levels))

    def add(self, transaction: Transaction) -> None:
        self.transactions.append(transaction)
        self.keys.update(transaction.divided.keys)
        self.size += transaction.divided.size


class Scheduler:
    def __init__(self, router: Any) -> None:
        self.router = router
        self.env = router.coordinator.env
        self.roster = router.coordinator.roster
        self.clock = router.coordinator.clock
        self.waiting: list[Transaction] = []
        self.used: set[bytes] = set()                      # the keys of running attempts
        self.contended: dict[bytes, int] = {}              # stored key -> its remaining uses
        self.free_lanes: list[tuple[int, int]] = []        # with the number of their last attempt
        self.running: dict[int, Group] = {}                # by lane
        self.pins = Pins(router)                           # of the partitions that this node leads
        self.is_due = False
        self.pauses: dict[bytes, int] = {}                 # who wants no new attempts -> until when
        self.unsearched: set[int] = set()                  # partitions whose open parts may be unknown
        self.counts = dict.fromkeys(
            ("transactions", "recordings", "trials", "attempts", "aborted_attempts", "resolved_attempts"), 0)

    def submit(self, job: Any, divided: Divided, then: Then, group_class: type[Group] | None = None) -> None:
        """Run the transaction of a job that has been admitted: `then(encoded reply, Failure)`. A group of the
        given class finds its commands first, and `divided` only has the keys that it is known to use."""
        deadline = new_deadline(self.roster, job.levels.write_timeout_ms, job.levels.read_timeout_ms)
        is_alone = bool(job.watched or job.home.tracked or divided.may_fail_in_part)
        age_hlc = self.clock.stamp() if self.clock.agreed else self.clock.last
        self.counts["transactions"] += 1
        self.waiting.append(Transaction(job, divided, then, deadline, age_hlc, self.counts["transactions"],
                                        is_alone, group_class=group_class))
        self.router.node.watches.add(self.waiting[-1], job.watched)
        self.depart_soon()

    def stats(self) -> dict[str, int]:
        """Return the fields of INFO, which are also the names of metrics."""
        numbers = {**self.counts, "queued_transactions": len(self.waiting),
                   "open_parts": len(self.router.coordinator.replica.open_parts),
                   "unsearched_partitions": len(self.unsearched),
                   "waiting_commands": self.router.locks.mark_waits.waiting,
                   "pinned_keys": sum(len(pin.keys) for pin in self.pins.by_part.values())}
        return {f"cross_slot_{name}": number for name, number in numbers.items()}

    def is_running(self, lane: int, number: int) -> bool:
        return lane in self.running and self.running[lane].header.number == number

    def pause(self, name: bytes, pause_ms: int) -> None:
        """Begin no attempt for so long. This replaces an earlier pause of the same name."""
        self.pauses[name] = self.env.monotonic_ms + pause_ms
        if not self.is_paused():
            self.depart_soon()

    def is_paused(self) -> bool:
        if self.pauses:
            self.pauses = {name: ms for name, ms in self.pauses.items() if ms > self.env.monotonic_ms}
        return bool(self.pauses)

    def depart_soon(self) -> None:
        """Have the router call `depart` when all clients that are ready have been served."""
        if self.waiting and not self.is_due:
            self.is_due = True
            self.router.node.traffic.departing.append(self)

    def depart(self) -> None:
        """Start all that can run. None passes an older one that waits for the same key."""
        self.router.node.traffic.departing.remove(self)
        self.is_due = False
        waiting, self.waiting = sorted(self.waiting, key=arrival_of), []
        end_queueing(self.roster, waiting)
        awaited: set[bytes] = set()
        parties: list[Party] = []
        open_parties: dict[object, Party] = {}
        for transaction in waiting:
            if transaction.was_tried and self.has_gone(transaction.job.home):
                transaction.answer(None, ABANDONED)
                continue
            if not transaction.deadline.may_begin(self.roster, None):
                if self.waits_at_a_distance(transaction, awaited):
                    awaited.update(transaction.divided.keys)
                    self.waiting.append(transaction)
                else:
                    transaction.answer(None, NO_TURN)
                continue
            if self.pauses and self.is_paused() and not may_pass_pause(transaction, awaited):
                awaited.update(transaction.divided.keys if transaction.group_class else ())
                self.renew(transaction)
                self.waiting.append(transaction)
                continue
            kind = kind_of(transaction)
            party = open_parties.get(kind)
            if party is None or not party.has_room(transaction):
                party = Party()
            if transaction.takes_keys and not self.take_keys(transaction, party, awaited):
                self.waiting.append(transaction)
                continue
            if not party.transactions:
                open_parties[kind] = party
                parties.append(party)
            party.add(transaction)
        for party in parties:
            Driver(self.run(party)).go_on()

    def has_gone(self, client: Any) -> bool:
        """A retry could replace what the application has written since it gave up."""
        return bool(client.closed or client.is_long_gone(self.env.monotonic_ms))

    def waits_at_a_distance(self, transaction: Transaction, awaited: set[bytes]) -> bool:
        """One distant attempt can outlast the deadlines of those behind it, if it stands in a moving queue
        at a leader. It has a deadline itself, and only its end shows whether they have more time."""
        keys = transaction.divided.keys
        return bool(self.roster.farthest_ms and transaction.takes_keys
                    and not self.roster.defaults.is_short(transaction.job.levels.write_timeout_ms)
                    and not (self.used.isdisjoint(keys) and awaited.isdisjoint(keys)))

    def take_keys(self, transaction: Transaction, party: Party, awaited: set[bytes]) -> bool:
        keys = transaction.divided.keys
        if not (awaited.isdisjoint(keys) and self.used.intersection(keys) <= party.keys.keys()):
            awaited.update(keys)
            return False
        self.used.update(keys)
        return True

    # -- one party ----------------------------------------------------------------------------

    def run(self, party: Party) -> Steps:
        group = self.new_group(party)
        try:
            yield from group.run()
            group.count_times()
        except BaseException:
            for transaction in party.transactions:
                if transaction.then is not None:
                    transaction.answer(None, BROKEN)
            raise
        finally:
            self.end(party, group)

    def new_group(self, party: Party) -> Group:
        first = party.transactions[0]
        header = Header()
        header.resp = first.job.resp
        if not first.takes_keys:
            return Reading(self.router, party.transactions, header, levels_of_steps(first.job), None)
        has_lane = first.holds_keys and self.free_lanes
        header.lane, last_number = self.free_lanes.pop() if has_lane else (self.new_lane(), 0)
        header.number = last_number + 1
        header.age_hlc = first.age_hlc
        header.began_ms = self.clock.now_ms
        header.origin = self.roster.me
        group = (first.group_class or (Attempt if first.holds_keys else Reading))(
            self.router, party.transactions, header, levels_of_steps(first.job), self.awaited_key(party))
        self.running[header.lane] = group
        return group

    def new_lane(self) -> int:
        return int(self.env.random.randrange(1, 1 << LANE_BITS))

    def awaited_key(self, party: Party) -> bytes | None:
        """Return the key that an attempt should begin with. All nodes choose the least of their contended
        keys, so they tend to queue for the same one."""
        key = min(self.contended.keys() & party.keys.keys(), default=None) if self.contended else None
        if key is not None:
            self.contended[key] -= 1
            if not self.contended[key]:
                del self.contended[key]
        return key

    def end(self, party: Party, group: Group) -> None:
        """A lane goes on only after an attempt that has left no held part, and can get none later."""
        unanswered = [transaction for transaction in party.transactions if transaction.then is not None]
        if self.running.pop(group.header.lane, None) is not None:
            self.used.difference_update(party.keys)
        phase = None if group.attempt is None else group.attempt.phase
        self.counts["aborted_attempts"] += phase is Phase.ABORTED
        if phase is Phase.FINISHED or (phase is None and party.transactions[0].holds_keys):
            self.free_lanes.append((group.header.lane, group.header.number))
        if phase is Phase.FINISHED or (phase is None and group.header.lane and not unanswered):
            self.note_progress(party)
        if len(self.contended) > CONTENDED_KEYS_MAX:
            self.contended.clear()
        self.contended.update(dict.fromkeys(group.contended, CONTENDED_USES))
        for transaction in unanswered:
            transaction.was_tried = True
        self.pass_turn(party)
        self.waiting += unanswered
        if unanswered and self.roster.farthest_ms:         # each turn takes many round trips
            self.note_progress(party)
        self.depart_soon()

    def pass_turn(self, party: Party) -> None:
        """The later transactions of its connections fare as if they were still input. They have their whole
        time yet, and are dropped with a closed connection."""
        clients = {transaction.job.home for transaction in party.transactions}
        for transaction in self.waiting:
            if transaction.job.home in clients and not transaction.was_tried:
                transaction.deadline.renew(self.roster)
                transaction.was_tried = transaction.job.home.closed

    def note_progress(self, party: Party) -> None:
        """Those that have waited for its keys are in a queue that moves, and so are those behind them."""
        moving = set(party.keys) if self.waiting else set()
        for transaction in sorted(self.waiting, key=arrival_of):
            if not moving.isdisjoint(transaction.divided.keys):
                moving.update(transaction.divided.keys)
                self.renew(transaction)

    def renew(self, transaction: Transaction) -> None:
        transaction.deadline.renew_in_queue(self.roster, transaction.job.levels.write_timeout_ms)


def arrival_of(transaction: Transaction) -> int:
    return transaction.arrival


def may_pass_pause(transaction: Transaction, awaited: set[bytes]) -> bool:
    """A recording that only reads may follow a paused one of its connection."""
    return not transaction.holds_keys and (
        transaction.group_class is None or awaited.isdisjoint(transaction.divided.keys))


def kind_of(transaction: Transaction) -> object:
    """Return what is equal for the transactions that may be joined."""
    if transaction.is_alone:
        return transaction
    if transaction.group_class is not None:
        return transaction.group_class, transaction.holds_keys
    return transaction.holds_keys, transaction.pins_keys, transaction.job.resp, transaction.overwritten
