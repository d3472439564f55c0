"""Whether the commands on one key look as if they had happened one after the other, each between its call and
its answer.

Sources: Wing and Gong, "Testing and Verifying Concurrent Objects", 1993; Lowe, "Testing for Linearizability",
2017, for remembering where the search has been.
"""

from collections import defaultdict
from math import inf

from tests.sim.history import NO, OK

SEES = ("SEE", "GET")
ANY_VALUE = object()           # what a DEL has read that has counted its key, or a write that nobody has seen


def steps_of(key):
    """[(called, answered or None, what it wrote or None, what it read or None), ...]. A read without an
    answer says nothing; a write without one may have happened at any time, or never."""
    steps = []
    for one in sorted(key.reads + key.writes, key=lambda one: one.start_us):
        if one.result == NO or (one.kind in SEES and one.result != OK):
            continue
        answered = one.end_us if one.result == OK else None
        read = one.shown if one.kind == "GET" else one.reply if one.kind in ("SEE", "SWAP") else None
        if one.kind == "DROP":
            read = ANY_VALUE if one.reply == b"1" else b""
        steps.append((one.start_us, answered, None if one.kind in SEES else one.value,
                      read if answered is not None else None))
    return steps


def is_linearizable(steps):
    """`steps` in the order of their calls, on a key that begins as b"". Only that value is written twice.
    A step may have read one of a frozenset of values. Of any two such sets, one contains the other."""
    steps = without_unseen_values(steps)
    known = sum([1 << i for i, step in enumerate(steps) if step[1] is not None])
    readers = defaultdict(int)
    for i, (_, _, _, read) in enumerate(steps):
        if read not in (None, b"", ANY_VALUE) and type(read) is not frozenset:
            readers[read] |= 1 << i
    todo, seen = [(0, b"")], set()
    while todo:
        done, value = todo.pop()
        if done & known == known:
            return True
        for i in next_steps(steps, done, value):
            written = steps[i][2]
            then = done | 1 << i, value if written is None else written
            if then not in seen and (written is None or not readers[value] & ~then[0]):
                seen.add(then)
                todo.append(then)
    return False


def next_steps(steps, done, value):
    """Return the numbers of the steps that are worth trying next. A read that fits can always come first,
    and of equal steps the one that was answered first. One without an answer must be of use to another."""
    possible, first_us = [], inf
    for i, (called, answered, _, _) in enumerate(steps):
        if called > first_us:
            break
        if not done & 1 << i:
            possible.append(i)
            first_us = min(first_us, answered or inf)
    chosen = {}
    for i in sorted(possible, key=lambda i: (steps[i][1] or inf, len(choices_of(steps[i][3])))):
        _, answered, written, read = steps[i]
        if read is not None and not is_read(read, value):
            continue
        if written is None:
            return [i]
        if answered is not None or (
                written != value and any(is_read(steps[other][3], written) for other in possible)):
            is_open_set = answered is None and type(read) is frozenset
            chosen.setdefault((written, frozenset if is_open_set else read), i)
    return reversed(chosen.values())


def is_read(read, value):
    return value != b"" if read is ANY_VALUE else value in choices_of(read)


def choices_of(read):
    return read if type(read) is frozenset else (read,)


def without_unseen_values(steps):
    """The values that nobody has seen are all the same to the other steps."""
    shown = {value for step in steps for value in choices_of(step[3])} | {None, b""}
    return [(called, answered, written if written in shown else ANY_VALUE, read)
            for called, answered, written, read in steps]
