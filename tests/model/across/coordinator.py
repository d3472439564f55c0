"""The attempts of one transaction, or of several joined ones, at their clients' node.

    hold all -> check all but the home -> decide at the home -> finish the others

A committed attempt had all its marks at one instant, that of its last hold. That is its place in the order.
Keys that it only reads or watches get no mark until a check has failed. They had their versions then.
"""

from tests.model.across import steps
from tests.model.across.records import (
    ABORTED,
    BUSY,
    CHANGED,
    COMMITTED,
    DIE,
    PURGED,
    VOID,
    Attempt,
    Trial,
    partitions_of,
)

RETRY, SPLIT = "retry", "split"
JOINED_FAILURES_MAX = 2


class Coordinator:
    def __init__(self, node, commands):
        self.world = node.world
        self.node = node
        self.commands = tuple(commands)
        self.keys = sorted({key for command in commands for key in command.keys})
        self.contended = None           # the partition in which the last attempt met an older one
        self.restless = None            # the partition whose keys last changed under their marks
        self.failed_checks = 0

    def run(self):
        """Return the replies, None if the outcome is unknown, or the reason why nothing was done."""
        world = self.world
        while world.now < min(command.due for command in self.commands):
            if len(self.commands) > 1 and self.failed_checks >= JOINED_FAILURES_MAX:
                if not world.has("joined_attempt_never_splits"):
                    return SPLIT
            attempt = self.new_attempt()
            self.node.running.add(attempt.number)
            result = yield from self.try_once(attempt)
            self.node.running.remove(attempt.number)
            if result != RETRY:
                return result
        return ABORTED

    def new_attempt(self):
        world = self.world
        is_home_last = self.restless is not None and not world.has("home_is_never_last")
        home = self.restless if is_home_last else world.random.choice(partitions_of(self.keys))
        return Attempt(self.node, self.node.take_lane(), next(world.numbers), world.now,
                       self.commands, self.keys, home, is_home_last, self.keys_to_compare())

    def keys_to_compare(self):
        """A transaction that only reads comes here after its comparisons have failed."""
        world = self.world
        has_failed = self.failed_checks or any(command.is_read_only for command in self.commands)
        if has_failed and not world.has("read_keys_are_never_marked"):
            return []
        return [key for key in self.keys
                if all(command.verbs.get(key, "get") == "get" for command in self.commands)]

    def try_once(self, attempt):
        answers = yield from self.hold_all(attempt)
        if not are_held(answers):
            self.abort(attempt)
            return next((reason for reason in (CHANGED, PURGED) if reason in answers.values()), RETRY)
        choose = min if self.world.has("time_is_first_hold") else max
        time = choose(trial.time for trial in answers.values())
        if failed := self.expired(answers, time) or (yield from self.check_others(attempt)):
            return self.retry_with_last_home(attempt, failed[0])
        if self.world.fails():          # the node dies
            return None
        return (yield from self.commit(attempt, time, answers.values()))

    # -- holding

    def hold_all(self, attempt):
        """Return the answers by partition, up to the first round that has failed."""
        world = self.world
        last = [attempt.home] if attempt.is_home_last and not world.has("last_home_is_held_early") else []
        first = [index for index in attempt.partitions if index == self.contended and index not in last]
        middle = [index for index in attempt.partitions if index not in first + last]
        answers = yield from world.ask_all(first, attempt.due, steps.hold, attempt, True)
        for indexes in (middle, last):
            if are_held(answers):
                answers |= yield from self.wait_or_die(attempt, indexes)
        self.contended = next((index for index, answer in answers.items() if answer == DIE), None)
        world.counts["attempts that met an older one"] += self.contended is not None
        return answers

    def wait_or_die(self, attempt, indexes):
        world = self.world
        answers = yield {index: self.first_hold(attempt, index) for index in indexes}
        busy = [index for index in indexes if answers[index] == BUSY]
        if busy and are_held({index: answers[index] for index in indexes if index not in busy}):
            world.counts["attempts that waited"] += 1
            for_anybody = world.has("younger_waits") or world.has("ages_are_compared_once")
            answers |= yield from world.ask_all(busy, attempt.due, steps.hold, attempt, for_anybody)
        return answers

    def first_hold(self, attempt, index):
        world = self.world
        for_anybody = world.has("younger_waits")
        answer = yield from world.ask(index, attempt.due, steps.hold, attempt, for_anybody, waits=False)
        if world.has("check_follows_own_hold") and isinstance(answer, Trial):
            return answer if (yield from world.ask(index, attempt.due, steps.check, attempt)) else None
        return answer

    # -- checking; both methods return the partitions that fail

    def expired(self, trials, time):
        if self.world.has("deadline_before_time_is_ignored"):
            return []
        return [index for index, trial in trials.items() if trial.earliest_deadline <= time]

    def check_others(self, attempt):
        if self.world.has("no_check") or self.world.has("check_follows_own_hold"):
            return []
        answers = yield from self.world.ask_all(attempt.others, attempt.due, steps.check, attempt)
        return [index for index, is_intact in answers.items() if not is_intact]

    # -- ending

    def commit(self, attempt, time, trials):
        world = self.world
        home = yield from world.ask(attempt.home, attempt.due, steps.decide, attempt, time)
        if world.has("abort_after_decide") and world.fails():          # the answer was lost
            return self.retry_with_last_home(attempt, attempt.home)
        if home is None or (home.state == VOID and not world.has("missing_home_means_abort")):
            return None
        if home.state != COMMITTED:
            return self.retry_with_last_home(attempt, attempt.home)
        if world.fails():               # the node dies
            return None
        world.counts["attempts committed"] += 1
        world.counts["commits with the home last"] += attempt.is_home_last
        world.counts["commits with compared keys"] += bool(attempt.compared)
        world.counts["commits of joined transactions"] += len(self.commands) > 1
        return (yield from self.finish_others(attempt, home, trials))

    def finish_others(self, attempt, home, trials):
        world = self.world
        if world.has("lane_is_free_at_decision"):
            self.node.free_lanes.append(attempt.lane)
        parts = yield from world.ask_all(
            attempt.others, attempt.due, steps.finish, attempt, COMMITTED, home.time)
        if any(part is None or part.state != COMMITTED for part in parts.values()):
            return None
        if not world.has("lane_is_free_at_decision"):
            self.node.free_lanes.append(attempt.lane)
        sources = trials if world.has("only_trial_replies") else (*trials, home, *parts.values())
        return {place: reply for source in sources for place, reply in source.replies.items()}

    def retry_with_last_home(self, attempt, index):
        self.failed_checks += 1
        self.restless = index
        self.abort(attempt)
        return RETRY

    def abort(self, attempt):
        """Release all keys without asking the home, and without waiting. The lane is not used again."""
        world = self.world
        world.spawn(world.ask_all(attempt.partitions, attempt.due, steps.finish, attempt, ABORTED))
        if world.has("lane_is_free_after_abort"):
            self.node.free_lanes.append(attempt.lane)


def are_held(answers):
    return all(isinstance(answer, Trial) for answer in answers.values())
