"""Decides whether one Redis could have given the replies of a history.

It searches for an order that keeps real time. A command whose outcome is unknown may be left out.
Each command sees all its keys at one time between its beginning and its end, and whatever it finds
expired stays so. A transaction answers nil if, and only if, a watched key has changed or expired.
"""

import itertools
from math import inf

from tests.model.across.values import KEYS, MISSING, NIL, results_of


def has_order(history):
    history = sorted(history, key=lambda command: command.began)
    answered = sum(1 << at for at, command in enumerate(history) if command.ended < inf)
    start = (1 << len(history)) - 1, (MISSING,) * len(KEYS), frozenset()
    stack = [start]
    visited = {start}
    while stack:
        left, values, watches = stack.pop()
        if not left & answered:
            return True
        for bit, command in candidates(history, left):
            for time in times_of(command, values):
                for after in states_after(command, time, values, watches):
                    state = left ^ bit, *after
                    if state not in visited:
                        visited.add(state)
                        stack.append(state)
    return False


def candidates(history, left):
    """Yield the commands of the bit set `left` that began before any of them ended, with their bits."""
    first_end = inf
    while left:
        bit = left & -left
        command = history[bit.bit_length() - 1]
        if command.began > first_end:
            return
        yield bit, command
        first_end = min(first_end, command.ended)
        left ^= bit


def times_of(command, values):
    """Return a time for each different view that the command may have of its keys."""
    deadlines = {deadline for key in command.keys for deadline in values[key].deadlines()}
    return [command.began, *(time for time in deadlines if command.began < time < command.ended)]


def states_after(command, time, values, watches):
    """Yield the values and the intact watches after each way in which the command gives its replies."""
    live = {key: values[key].at(time) for key in command.keys}
    values, watches = write(live, values, watches)
    own = {(command.watch.number, key) for key in command.watched}
    if (command.replies == NIL) == (own <= watches):
        return
    watches -= own
    if command.replies == NIL:
        yield values, watches
        return
    if "flush" in command.verbs.values():
        watches = frozenset()
    watches |= {(command.number, key) for key, verb in command.verbs.items() if verb == "watch"}
    choices = [[value for value, reply in results_of(command, key, values[key])
                if command.replies is None or command.replies[key] == reply] for key in command.verbs]
    for choice in itertools.product(*choices):
        yield write(dict(zip(command.verbs, choice)), values, watches)


def write(writes, values, watches):
    after = tuple(writes.get(key, values[key]) for key in KEYS)
    return after, frozenset((number, key) for number, key in watches if after[key] == values[key])
