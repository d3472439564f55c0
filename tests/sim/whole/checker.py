"""Whether one sequential Redis (model.py) explains a history.

That takes an order of the operations in which

    each one gets the reply that its client got,
    one that was answered precedes all that began later, and
    those of a connection are in the order in which they were sent.

An operation with an unknown outcome is in that order once or not at all, and a refused one is not in it.

The search goes depth first, and tries the operation with the earliest reply first, which is nearly always
right. It remembers where it has been. It does not branch at a read that fits, nor at an operation that shares
no key with any that could precede it: some valid order begins with these, if there is one at all.

After a stall, dozens of operations are concurrent, and a wrong step may show only much later. So a longer
search is *guided*: it takes a step only if the rest of the history still has an order for each family of
keys by itself. These searches are far smaller, and each step concerns few of them. They find an order much
sooner than they rule one out, so at first they give up early, and the step is not taken.

The first attempts also assume what is usual, which can only rule orders out: what is sent together runs
together, an operation follows the earlier replies of its connection, and the last ones of a broken connection
are settled once a later operation has succeeded, or have not run at all. A wrong assumption can take very
long to refute, so an attempt that needs many states is put off until the others have had their turn.

Sources: Wing and Gong, "Testing and Verifying Concurrent Objects", 1993; Lowe, "Testing for Linearizability",
2017; Godefroid, "Partial-Order Methods for the Verification of Concurrent Systems", 1996.
"""

import re
from collections import defaultdict
from contextlib import suppress
from copy import copy
from functools import cache
from itertools import accumulate, pairwise
from math import inf
from operator import or_

from tests.sim.history import NO, OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.model import Database
from tests.sim.whole.operation import FAMILY_BITS, Form, batched

STATES_MAX = 100_000            # of one Search
FIRST_STATES = 5000             # of one Search, before its attempt is put off
STEP_STATES = (100, 2000, 50_000)      # for which a guide looks at one step, in one attempt after the other
MANY_UNKNOWN = 10               # operations, beyond which an order without them is looked for first
UNGUIDED_STATES = 2             # for each operation
VALUE = re.compile(r"v(\d+)")   # as workload.py makes them
NO_ORDER, NOT_FOUND = "no order explains", "the search finds no order for"
SHOWN_BEFORE = 8                # operations of the same keys that an anomaly names


class GivenUp(Exception):
    """A Search has met too many states."""


def check_linearizable(operations):
    """`operations` are in the order in which they were sent. Raises Anomaly."""
    by_connection = defaultdict(list)
    for operation in operations:
        if operation.result == OK or (operation.result != NO and (operation.writes or operation.is_watch)):
            by_connection[operation.connection].append(operation)
    chains = list(by_connection.values())
    with suppress(GivenUp):
        if Search(*next(attempts_for(chains, operations))).succeeds(UNGUIDED_STATES * len(operations)):
            return
    put_off = []
    for attempt in attempts_for(chains, operations):
        search = GuidedSearch(*attempt)
        if (anomaly := search.find_anomaly(min(FIRST_STATES, STATES_MAX))) is None:
            return
        if search.has_given_up:
            put_off.append(attempt)
    if NO_ORDER in str(anomaly):           # the last attempt allows all orders
        raise anomaly
    for attempt in put_off:
        if (found := GuidedSearch(*attempt).find_anomaly(STATES_MAX)) is None:
            return
    raise found if search.has_given_up else anomaly


def attempts_for(chains, operations):
    """Yield (chains, due times) that allow more and more orders. The last allow all."""
    shown_us = first_shown(operations)
    for some in list(map(batched, chains)), chains:
        usual = [narrowed(chain, shown_us) for chain in some]
        if sum(map(len, usual)) - sum(map(len, evident := evident_parts(usual))) > MANY_UNKNOWN:
            yield evident, due_times(evident, lambda chain: settled_us(chain, operations))
        yield usual, due_times(usual, lambda chain: settled_us(chain, operations))
        if any(chain[-1].result != OK for chain in usual):
            yield usual, due_times(usual, lambda chain: inf)
    yield chains, due_times(chains, lambda chain: inf)


def evident_parts(chains):
    """Return the chains up to their last operation that is known to have taken effect."""
    ends = [max([at + 1 for at, one in enumerate(chain) if one.done_us < inf], default=0) for chain in chains]
    return [chain[:end] for chain, end in zip(chains, ends) if end]


def first_shown(operations):
    """Return {value: when the first reply with it came}."""
    shown_us = {}
    for operation in sorted(operations, key=lambda one: one.done_us, reverse=True):
        if operation.result == OK:
            shown_us.update(dict.fromkeys(VALUE.findall(repr(operation.reply)), operation.end_us))
    return shown_us


def narrowed(chain, shown_us):
    """Return copies of a connection's operations that begin with the last reply before their own, and have
    taken effect once a value of theirs is shown. So have the earlier ones that ended with them."""
    copies, answered_us = list(map(copy, chain)), 0
    for operation in copies:
        values = VALUE.findall(repr(operation.commands))
        operation.shown_us = min([shown_us.get(value, inf) for value in values], default=inf)
    for earlier, later in pairwise(copies):
        if earlier.end_us < later.end_us:
            answered_us = earlier.end_us
        later.start_us = max(later.start_us, answered_us)
    for later, earlier in pairwise(reversed(copies)):
        if earlier.end_us == later.end_us:
            earlier.shown_us = min(earlier.shown_us, later.shown_us)
    return copies


def due_times(chains, due_of_last):
    """Return for each operation the time after which all that begin follow it, in the shape of `chains`."""
    return [list(accumulate([one.done_us for one in reversed(chain)], min, initial=due_of_last(chain)))[:0:-1]
            for chain in chains]


def settled_us(chain, operations):
    """Return when the first operation succeeded that began after a connection had ended, or when its last one
    is known to have taken effect, if that is later. A frozen node may run a command very late."""
    last = chain[-1]
    if last.result == OK:
        return last.end_us
    later = [one.done_us for one in operations if one.start_us > last.end_us and one.form is not Form.TIME]
    return max([min(later, default=inf), *[one.done_us for one in chain if one.done_us < inf]])


class Search:
    """A state is a Database, and the position of the next operation in each of the `chains`."""

    def __init__(self, chains, due_us):
        self.chains, self.due_us = chains, due_us
        self.verdicts = {}                 # state -> whether the rest of the history has an order
        self.furthest = -1, None, None, None

    def succeeds(self, states_max):
        return self.can_finish(Database(), (0,) * len(self.chains), states_max)

    def can_finish(self, database, positions, states_max):
        """Raises GivenUp after so many new states."""
        stack, names = [iter([(database, positions, None)])], []
        while stack:
            if (state := next(stack[-1], None)) is None:
                stack.pop()
                del names[-1:]
                continue
            name = state[1], state[0].frozen()
            verdict = self.verdicts.get(name)
            if verdict is False:
                continue
            if verdict or (ready := self.ready_at(state[1])) is None:
                self.verdicts.update(dict.fromkeys(names, True))
                return True
            if (states_max := states_max - 1) < 0:
                for undecided in names:
                    del self.verdicts[undecided]
                raise GivenUp
            self.verdicts[name] = False
            if len(stack) > self.furthest[0]:
                self.furthest = len(stack), state[0], ready, state[2]
            names.append(name)
            stack.append(self.successors(state, self.worth_trying(ready, state[0], state[1])))
        return False

    def ready_at(self, positions):
        """Return (chain, operation) for those that may come next, or None if no more have to."""
        heads = sorted([(due_us[position], number, chain[position]) for number, (chain, due_us, position)
                        in enumerate(zip(self.chains, self.due_us, positions)) if position < len(chain)])
        if not heads or heads[0][0] == inf:
            return None
        return [(number, operation) for _, number, operation in heads if operation.start_us <= heads[0][0]]

    def worth_trying(self, ready, database, positions):
        for number, operation in ready if len(ready) > 1 else ():
            is_read = not operation.writes and not operation.is_watch
            if (is_read and operation.run_on(database.copy()) == operation.reply) or (
                    not self.has_rival(number, operation, positions)):
                return [(number, operation)]
        return ready

    def has_rival(self, own, operation, positions):
        """Return whether an operation of another chain could come first, and matter to this one."""
        due_us = self.due_us[own][positions[own]]
        for number, (chain, position) in enumerate(zip(self.chains, positions)):
            while number != own and position < len(chain) and chain[position].start_us <= due_us:
                if operation.conflicts(chain[position]):
                    return True
                position += 1
        return False

    def successors(self, state, candidates):
        """Yield (database, positions, the operations so far as a linked list)."""
        database, positions, path = state
        for number, operation in candidates:
            following = (*positions[:number], positions[number] + 1, *positions[number + 1:])
            if operation.done_us == inf and self.is_promising(operation, database, following):
                yield database, following, path
            changed = database.copy()
            fits = operation.run_on(changed) == operation.reply or operation.result != OK
            if fits and self.is_promising(operation, changed, following):
                yield changed, following, (operation, path)

    def is_promising(self, operation, database, positions):
        return True

    def anomaly(self, verdict):
        """Name the operations at which the longest valid beginning of an order ends, after the last ones of
        their keys."""
        _, database, ready, path = self.furthest
        ready = [one for _, one in ready]
        stuck = [one for one in ready if one.result == OK and one.run_on(database.copy()) != one.reply]
        before = []
        while path is not None and len(before) < SHOWN_BEFORE:
            operation, path = path
            if any(operation.reads & one.reads for one in stuck or ready):
                before.insert(0, operation)
        expected = ", ".join(f"#{one.number} (Redis answers {repr(one.run_on(database.copy()))[:300]})"
                             for one in stuck or ready)
        return Anomaly(f"{verdict} {expected}", *before, *ready)


class GuidedSearch(Search):
    def __init__(self, chains, due_us):
        super().__init__(chains, due_us)
        self.step_states, self.has_guessed, self.has_given_up = 0, False, False
        used = {family for chain in chains for one in chain for words in one.commands
                for family in FAMILY_BITS if family + "0" in words or family + "1" in words}
        self.guides = [Guide(self, family) for family in sorted(used)]

    def find_anomaly(self, states_max):
        """Return None if there is an order."""
        search = self
        try:
            for search in [guide.search for guide in self.guides]:
                if not search.succeeds(states_max):
                    return search.anomaly(NO_ORDER)
            search = self
            for self.step_states in STEP_STATES:
                self.verdicts, self.has_guessed = {}, False
                if self.succeeds(states_max):
                    return None
                if not self.has_guessed:
                    return self.anomaly(NO_ORDER)
        except GivenUp:
            self.has_given_up = True
            return search.anomaly(NOT_FOUND)
        return self.anomaly(NOT_FOUND)

    def is_promising(self, operation, database, positions):
        try:
            return all(guide.can_finish(database, positions, self.step_states) for guide in self.guides
                       if operation.reads & FAMILY_BITS[guide.family])
        except GivenUp:
            self.has_guessed = True
            return False


class PartSearch(Search):
    """It takes no step that loses a value which a later reply shows. Each value is written only once."""

    def __init__(self, chains, due_us):
        super().__init__(chains, due_us)
        self.shown = [values_from(chain, lambda one: one.result == OK and one.reply) for chain in chains]
        self.written = [values_from(chain, lambda one: one.commands) for chain in chains]
        self.values_in = cache(values_in)

    def is_promising(self, operation, database, positions):
        if not operation.writes:
            return True
        needed = available = 0
        for shown, written, position in zip(self.shown, self.written, positions):
            needed |= shown[position]
            available |= written[position]
        for entry in database.entries.values():
            available |= self.values_in(entry)
        return not needed & ~available


def values_from(chain, part_of):
    """Return the values in one part of the operations from each position of a chain on, as bits."""
    return list(accumulate([values_in(part_of(one)) for one in reversed(chain)], or_, initial=0))[::-1]


def values_in(anything):
    return sum({1 << int(number) for number in VALUE.findall(repr(anything))})


class Guide:
    """The search among the parts of a history's operations that concern one family of keys."""

    def __init__(self, whole, family):
        parts = [[operation.part_for(family) for operation in chain] for chain in whole.chains]
        self.family = family
        self.numbers = [number for number, chain in enumerate(parts) if any(chain)]
        self.positions = [list(accumulate(map(bool, chain), initial=0)) for chain in parts]
        self.search = PartSearch(
            [list(filter(None, parts[number])) for number in self.numbers],
            [[due_us for due_us, part in zip(whole.due_us[number], parts[number]) if part]
             for number in self.numbers])

    def can_finish(self, database, positions, states_max):
        """Return whether there is an order from a state of the whole search. Raises GivenUp."""
        return self.search.can_finish(database.part_for(self.family), tuple(
            [self.positions[number][positions[number]] for number in self.numbers]), states_max)
