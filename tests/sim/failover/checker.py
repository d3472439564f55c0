"""Linearizability of one key that gets plain SETs and logged commands, checked in polynomial time.

A SET begins a new list with its own number, an append adds its number, and both appends and reads show the
whole list. So the operations that rest on one SET form a *run*, whose inner order their replies give. The
history is linearizable if that order agrees with real time, and no two runs must each precede the other.

Sources: Gibbons and Korach, "Testing Shared Memories", 1997.
"""

from collections import Counter
from dataclasses import dataclass
from itertools import combinations

from tests.sim.history import NO, OK
from tests.sim.transactions.checker import Anomaly, Operation


@dataclass(eq=False, repr=False)
class RegisterOperation(Operation):
    kind: str = ""                         # set, append or read
    value: tuple | None = None             # of the key after it, once it is acknowledged


def check_register(operations):
    """The key is empty at first, which counts as the value of a SET with the number 0. Raises Anomaly."""
    operations = [RegisterOperation(0, -1, -1, OK, kind="set", value=(0,)), *operations]
    answered = [one for one in operations if one.result == OK]
    by_number = {one.number: one for one in operations}
    longest = {one.value[0]: one for one in sorted(answered, key=lambda one: len(one.value))}
    for number, count in Counter(number for one in longest.values() for number in one.value).items():
        if count > 1:
            raise Anomaly("a command was applied twice", by_number[number])
    for one in answered:
        if longest[one.value[0]].value[:len(one.value)] != one.value:
            raise Anomaly("two commands were built on the same value", one, longest[one.value[0]])
    spans = [span_of(one.value, answered, by_number) for one in longest.values()]
    for (first, last), (other_first, other_last) in combinations(spans, 2):
        if first.done_us < other_last.start_us and other_first.done_us < last.start_us:
            raise Anomaly("a SET was lost, or an older value came back", first, last, other_first, other_last)


def span_of(value, answered, by_number):
    """Check the inner order of a run. Return its operation that ended first and the one that began last."""
    run, last = [], None
    for length, number in enumerate(value, 1):
        writer = by_number[number]
        if writer.result == NO:
            raise Anomaly("an operation that was refused took effect", writer)
        if writer.result == OK and writer.value != value[:length]:
            raise Anomaly("a command took effect in another place than its reply says", writer)
        readers = [one for one in answered if one.kind == "read" and one.value == value[:length]]
        for step in ([writer], readers):
            for one in step:
                if last is not None and one.done_us < last.start_us:
                    raise Anomaly("a reply misses a write that was acknowledged or shown before", one, last)
            run += step
            last = max(run, key=lambda one: one.start_us)
    return min(run, key=lambda one: one.done_us), last
