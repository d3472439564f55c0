"""Whether one sequential Redis (model.py) explains a history.

That takes an order of the operations in which

    each one gets the reply that its client got,
    one that was answered precedes all that began later, and
    those of a connection are in the order in which they were sent.

An operation with an unknown outcome is in that order once or not at all, and a refused one is not in it.

The search goes depth first, and tries the operation with the earliest reply first, which is nearly always
right. It remembers where it has been. It does not branch at a read that fits, nor at an operation that shares
no key with any that could precede it: some valid order begins with these, if there is one at all.

The last operations of a broken connection could take effect until the end, and would double the search for
that long. So the first attempt assumes that they are settled once a later operation has succeeded.

Sources: Wing and Gong, "Testing and Verifying Concurrent Objects", 1993; Lowe, "Testing for Linearizability",
2017; Godefroid, "Partial-Order Methods for the Verification of Concurrent Systems", 1996.
"""

from collections import defaultdict
from math import inf

from tests.sim.history import NO, OK
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.model import Database

STATES_MAX = 100_000
SHOWN_BEFORE = 8                # operations of the same keys that an anomaly names


def check_linearizable(operations):
    """`operations` are in the order in which they were sent. Raises Anomaly."""
    relevant = [one for one in operations
                if one.result == OK or (one.result != NO and (one.writes or one.is_watch))]
    if Search(relevant, settles=True).succeeds():
        return
    search = Search(relevant, settles=False)
    if not search.succeeds():
        raise search.anomaly()


class Search:
    """A state is a Database, and the position of the next operation in each of the `chains`."""

    def __init__(self, operations, settles):
        by_connection = defaultdict(list)
        for operation in operations:
            by_connection[operation.connection].append(operation)
        self.chains = list(by_connection.values())
        self.due_us = {}                   # operation -> all that begin after this follow it
        for chain in self.chains:
            due_us = settled_us(chain[-1], operations) if settles else inf
            for operation in reversed(chain):
                due_us = self.due_us[operation] = min(due_us, operation.done_us)
        self.seen = set()
        self.furthest = -1, None, None, None

    def succeeds(self):
        """Return False if there is no order, or none within STATES_MAX states."""
        stack = [iter([(Database(), (0,) * len(self.chains), None)])]
        while stack and len(self.seen) < STATES_MAX:
            if (state := next(stack[-1], None)) is None:
                stack.pop()
                continue
            database, positions, path = state
            heads = [(self.due_us[chain[position]], number, chain[position])
                     for number, (chain, position) in enumerate(zip(self.chains, positions))
                     if position < len(chain)]
            heads.sort()
            if not heads or heads[0][0] == inf:
                return True
            if (name := (positions, database.frozen())) not in self.seen:
                self.seen.add(name)
                ready = [(number, one) for _, number, one in heads if one.start_us <= heads[0][0]]
                if len(stack) > self.furthest[0]:
                    self.furthest = len(stack), database, ready, path
                stack.append(self.successors(state, self.worth_trying(ready, database, positions)))
        return False

    def worth_trying(self, ready, database, positions):
        for number, operation in ready if len(ready) > 1 else ():
            is_read = not operation.writes and not operation.is_watch
            if (is_read and operation.run_on(database.copy()) == operation.reply) or (
                    not self.has_rival(number, operation, positions)):
                return [(number, operation)]
        return ready

    def has_rival(self, own, operation, positions):
        """Return whether an operation of another chain could come first, and matter to this one."""
        due_us = self.due_us[operation]
        for number, (chain, position) in enumerate(zip(self.chains, positions)):
            while number != own and position < len(chain) and chain[position].start_us <= due_us:
                if operation.conflicts(chain[position]):
                    return True
                position += 1
        return False

    def successors(self, state, candidates):
        database, positions, path = state
        for number, operation in candidates:
            following = (*positions[:number], positions[number] + 1, *positions[number + 1:])
            if operation.result != OK:
                yield database, following, path
            changed = database.copy()
            if operation.run_on(changed) == operation.reply or operation.result != OK:
                yield changed, following, (operation, path)

    def anomaly(self):
        """Name the operations at which the longest valid beginning of an order ends, after the last ones of
        their keys."""
        _, database, ready, path = self.furthest
        stuck = [one for _, one in ready if one.result == OK and one.run_on(database.copy()) != one.reply]
        before = []
        while path is not None and len(before) < SHOWN_BEFORE:
            operation, path = path
            if any(operation.reads & one.reads for one in stuck):
                before.insert(0, operation)
        verdict = "no order explains" if len(self.seen) < STATES_MAX else "the search finds no order for"
        expected = ", ".join(f"#{one.number} (Redis answers {repr(one.run_on(database.copy()))[:300]})"
                             for one in stuck)
        return Anomaly(f"{verdict} {expected}", *before, *stuck)


def settled_us(last, operations):
    """Return when the first operation succeeded that began after the last one of a connection had ended."""
    if last.result == OK:
        return last.end_us
    return min([one.done_us for one in operations if one.writes and one.start_us > last.end_us], default=inf)
