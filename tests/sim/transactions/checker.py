"""Strict serializability of a history, checked in linear time.

Every account is an append-only journal of operation numbers. Its final content is therefore the order of its
writers, and shows which operations with an unknown outcome took effect. A read is a prefix of that journal,
which places it between two writers. The history is strictly serializable if these orders and the order of
real time have no cycle.

A counter is a journal without numbers, in which the reply of INCR is the position. A lock is checked by the
intervals in which each token must have been its holder.

Sources: Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020;
Gibbons and Korach, "Testing Shared Memories", 1997.
"""

from bisect import bisect_left
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from itertools import combinations, pairwise
from math import inf

from tests.sim.history import NO, OK, UNKNOWN


class Anomaly(AssertionError):
    def __init__(self, what, *operations):
        super().__init__(what)
        self.what, self.operations = what, list(operations)


@dataclass(eq=False, repr=False)
class Operation:
    """One command, transaction or script. What it has read is the state before its own writes."""

    number: int
    start_us: int
    end_us: int | None = None
    result: str = UNKNOWN
    postings: dict = field(default_factory=dict)       # account -> the amount that it adds
    reads: dict = field(default_factory=dict)          # account -> its journal as a tuple, or only its length
    balances: dict = field(default_factory=dict)       # account -> its balance, read with its journal
    is_leaderless: bool = False            # a plain read that is promised only what was acknowledged
    token: int | None = None               # of a lock: its own number to acquire, another one to release
    holder: int | None = None              # the token that it found in the lock
    is_cut_off: bool = False               # its outcome is unknown, but no later logged command precedes it
    is_plain_read: bool = False            # it is linearizable, but no command of the log
    text: str = ""

    @property
    def done_us(self):
        """An operation with an unknown outcome may become visible at any later time."""
        return self.end_us if self.result == OK else inf

    @property
    def ordered_us(self):
        """When its place among the logged operations is fixed."""
        return self.end_us if self.is_cut_off else self.done_us

    def __repr__(self):
        return f"#{self.number} {self.text} [{self.result}]"


def check_serializable(operations, journals):
    """`journals` has the final content of each account, or the value of a counter. Raises Anomaly."""
    by_number = {operation.number: operation for operation in operations}
    writers = {account: writers_of_counter(account, journal, operations) if isinstance(journal, int)
               else writers_of(account, journal, by_number) for account, journal in journals.items()}
    written = {(account, writer) for account, order in writers.items() for writer in order}
    effective = [operation for operation in operations if has_taken_effect(operation, written)]
    order = TopologicalSorter()
    for account_writers in writers.values():
        for earlier, later in pairwise(account_writers):
            order.add(later, earlier)
    for operation in effective:
        for account in operation.reads:
            place_read(order, operation, account, writers[account])
    ordered = [operation for operation in effective if not operation.is_leaderless]
    add_real_time(order, ordered, "done_us")
    add_real_time(order, [operation for operation in ordered if not operation.is_plain_read], "ordered_us")
    try:
        order.prepare()
    except CycleError as error:
        cycle = [step for step in error.args[1][1:] if isinstance(step, Operation)]
        raise Anomaly("no serial order explains these operations", *cycle) from None
    return None


def writers_of(account, journal, by_number):
    for number in journal:
        if number not in by_number or account not in by_number[number].postings:
            raise Anomaly(f"{account} has the entry {number}, which nobody wrote")
    if len(set(journal)) < len(journal):
        raise Anomaly("an operation took effect twice", by_number[max(journal, key=journal.count)])
    return [by_number[number] for number in journal]


def writers_of_counter(counter, value, operations):
    """Positions that no reply names go to the earliest increments with an unknown outcome."""
    increments = sorted((one for one in operations if counter in one.postings), key=lambda one: one.start_us)
    unknown, known = [one for one in increments if one.result == UNKNOWN], {}
    for one in increments:
        if one.result == OK and known.setdefault(one.reads[counter], one) is not one:
            raise Anomaly("two increments got the same reply", known[one.reads[counter]], one)
    if sum(position not in known for position in range(value)) > len(unknown):
        raise Anomaly(f"{counter} is {value}, which is more than was added")
    for one in unknown:                    # this is a guess, which must not make a cycle
        one.is_cut_off = False
    return [known.get(position) or unknown.pop(0) for position in range(value)]


def has_taken_effect(operation, written):
    found = [(account, operation) in written for account in operation.postings]
    if any(found) and operation.result == NO:
        raise Anomaly("an operation that was refused took effect", operation)
    if any(found) and not all(found):
        raise Anomaly("half of a transaction took effect", operation)
    if operation.result == OK and not all(found):
        raise Anomaly("an acknowledged operation is lost", operation)
    return operation.result == OK or any(found)


def place_read(order, operation, account, writers):
    """Put an operation behind the writers of an account that it has seen, and before the others."""
    read = operation.reads[account]
    length = read if isinstance(read, int) else len(read)
    seen, unseen = writers[:length], writers[length:]
    if length > len(writers) or read not in (length, tuple(writer.number for writer in seen)):
        raise Anomaly(f"a read of {account} shows a state that was never committed", operation)
    if account in operation.postings and unseen[:1] != [operation]:
        raise Anomaly(f"a write of {account} is not based on the one before it", operation, *unseen[:1])
    balance = sum(writer.postings[account] for writer in seen)
    if operation.balances.get(account, balance) != balance:
        raise Anomaly(f"the balance of {account} does not match its journal", operation)
    for writer in unseen:
        if writer.done_us < operation.start_us:
            raise Anomaly(f"a read of {account} misses an acknowledged write", writer, operation)
    if not operation.is_leaderless:
        order.add(operation, *seen[-1:])
        if unseen and unseen[0] is not operation:
            order.add(unseen[0], operation)


def add_real_time(order, operations, end):
    """Put each operation behind those whose attribute `end` lies before its start. A chain of these moments
    keeps the number of edges linear."""
    moments = sorted({getattr(operation, end) for operation in operations})
    for earlier, later in pairwise(moments):
        order.add((end, later), (end, earlier))
    for operation in operations:
        order.add((end, getattr(operation, end)), operation)
        if count := bisect_left(moments, operation.start_us):
            order.add(operation, (end, moments[count - 1]))


def check_lock(operations):
    """The lock never expires, so a token holds it until its first release begins. Raises Anomaly."""
    witnesses = {}
    for operation in operations:
        if operation.result == OK and operation.token is not None:
            has_acquired = operation.holder is None and operation.token == operation.number
            witnesses.setdefault(operation.token if has_acquired else operation.holder, []).append(operation)
    witnesses.pop(None, None)
    tenures = [tenure_of(token, shown_by, operations) for token, shown_by in witnesses.items()]
    for (from_us, to_us, one), (other_from_us, other_to_us, other) in combinations(tenures, 2):
        if from_us < other_to_us and other_from_us < to_us:
            raise Anomaly("a lock has two holders", one, other)


def tenure_of(token, witnesses, operations):
    """Return (a time by which a token held the lock, a time until which it did, the first witness)."""
    acquire, *releases = [one for one in operations if one.token == token]
    releases = [one for one in releases if one.result != NO]
    first = min(witnesses, key=lambda one: one.end_us)
    if acquire.result == NO or acquire.holder is not None:
        raise Anomaly("an operation that was refused took effect", acquire, first)
    if len(successes := [one for one in releases if one.holder == token]) > 1:
        raise Anomaly("a lock was released twice", *successes)
    for one in witnesses:
        if successes and successes[0].end_us < one.start_us:
            raise Anomaly("a released lock has come back", successes[0], one)
    possible_us = min([one.start_us for one in releases if one.result != OK or one in successes], default=inf)
    to_us = max(possible_us, *[one.start_us for one in witnesses])
    for one in releases:
        if one.result == OK and one.holder != token and first.end_us < one.start_us and one.end_us < to_us:
            raise Anomaly("a held lock was not found", first, one)
    return first.end_us, to_us, first
