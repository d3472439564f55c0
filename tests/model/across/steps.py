"""The steps of an attempt. Each is one job of a partition's commit log, and may come late or twice."""

from math import inf

from tests.model.across.records import (
    ABORTED,
    BUSY,
    COMMITTED,
    DIE,
    HELD,
    REFUSED,
    VOID,
    Part,
    Record,
    Trial,
)
from tests.model.across.values import MISSING, Value
from tests.model.across.watches import look_at, objection


def hold(partition, attempt, waits_for_anybody=False):
    """Mark the keys or note their versions, and return a Trial. Or do nothing and return the reason."""
    world = partition.world
    if is_late(partition, attempt):
        world.counts["holds refused"] += 1
        return REFUSED
    keys = partition.own(attempt.keys)
    if lanes := partition.read_marks(keys_to_wait_for(partition, attempt)):
        ages = [part.attempt.age for lane in lanes if (part := partition.part_of(lane))]
        return DIE if min(ages, default=inf) < attempt.age and not waits_for_anybody else BUSY
    for command in attempt.commands:
        if reason := objection(partition, command.watched):
            return reason
    trial = run_on_trial(partition, attempt, keys)
    before = {key: (partition.live(key).deadline, partition.records[key].dot)
              for key in keys if needs_mark(partition, attempt, key)}
    partition.store({key: marked(partition, key, attempt.lane) for key in before})
    world.counts["parts overwritten"] += attempt.lane in partition.parts
    seen = {key: look_at(partition, key) for key in partition.own(attempt.compared)}
    partition.parts[attempt.lane] = Part(attempt, HELD, before, seen)
    return trial


def check(partition, attempt):
    part = own_part(partition, attempt)
    if part is None or part.state != HELD:
        return False
    if not all(keeps_version(partition, attempt, key, seen) for key, seen in part.seen.items()):
        partition.world.counts["comparisons failed"] += 1
        return False
    return all(partition.mark_of(key) == attempt.lane for key in part.before)


def decide(partition, attempt, time):
    """Commit at the home, unless it fails a check that counts. To decide an abort is to finish the home."""
    is_intact = check(partition, attempt)
    if attempt.is_home_last and not partition.world.has("last_home_is_checked"):
        is_intact = True
    is_intact |= partition.world.has("home_is_not_checked")
    return finish(partition, attempt, COMMITTED if is_intact else ABORTED, time)


def finish(partition, attempt, outcome, time=None):
    """End the attempt's part if it is held, and return it."""
    world = partition.world
    part = own_part(partition, attempt)
    if part is None:
        return leave_void_part(partition, attempt)
    if part.state != HELD:
        return part
    part.state = outcome
    part.time = time
    for key in partition.own(part.attempt.keys):
        finish_key(partition, part, key)
    world.outcomes[part.attempt.number].add(outcome)
    if outcome == COMMITTED:
        world.effective.update(part.attempt.commands)
    if outcome == ABORTED or partition.index != attempt.home or world.has("decision_expires"):
        close(partition, attempt)
    return part


def close(partition, attempt):
    world = partition.world
    part = own_part(partition, attempt)
    if part and part.is_open:
        part.expires = world.now + (0 if world.has("finished_part_is_deleted") else world.scenario.retention)
    return True


# -- parts

def own_part(partition, attempt):
    part = partition.part_of(attempt.lane)
    if part and part.attempt.number > attempt.number and partition.world.has("step_ignores_number"):
        return part
    return part if part and part.attempt.number == attempt.number else None


def is_late(partition, attempt):
    world = partition.world
    if world.now > attempt.began + world.scenario.retention / 2 and not world.has("old_hold_is_accepted"):
        return True
    part = partition.part_of(attempt.lane)
    if part and world.has("hold_overwrites_later_part"):
        return part.attempt.number == attempt.number
    return part is not None and part.attempt.number >= attempt.number


def leave_void_part(partition, attempt):
    """Stop a hold that is still on its way. The attempt may also have committed long ago."""
    world = partition.world
    void = Part(attempt, VOID, expires=world.now + world.scenario.retention)
    part = partition.part_of(attempt.lane)
    if (part is None or part.attempt.number < attempt.number) and not world.has("abort_leaves_no_part"):
        is_aborted = world.has("void_part_says_aborted")
        partition.parts[attempt.lane] = Part(attempt, ABORTED, expires=void.expires) if is_aborted else void
    return void


# -- holding keys

def keys_to_wait_for(partition, attempt):
    ignored = attempt.compared if partition.world.has("compared_key_may_be_held") else ()
    return [key for key in partition.own(attempt.keys) if key not in ignored]


def run_on_trial(partition, attempt, keys):
    world = partition.world
    replies = {}
    deadlines = [inf]
    for key in keys:
        value = partition.live(key)
        replies |= partition.execute(attempt.commands, key, value, world.now)[1]
        deadlines += [value.deadline] if world.has("field_deadlines_are_not_reported") else value.deadlines()
        if not world.has("given_deadlines_are_not_reported"):
            deadlines += [command.deadline for command in attempt.commands
                          if command.verbs.get(key) in ("expire", "lend") and command.deadline > world.now]
    return Trial(replies, world.now, min(deadlines))


def needs_mark(partition, attempt, key):
    if key in attempt.compared:
        return False
    if partition.world.has("missing_key_gets_no_mark"):
        return partition.live(key) != MISSING
    if partition.world.has("watched_key_gets_no_mark"):
        return any(key in command.verbs for command in attempt.commands)
    return True


def marked(partition, key, lane):
    """Return a key's record with the mark in the place of its deadline, or a placeholder with a new stamp."""
    world = partition.world
    record = partition.records[key]._replace(value=Value(partition.live(key).items), mark=lane)
    if record.value == MISSING:
        return record._replace(stamp=world.now, is_blind=world.has("set_yields_to_placeholder"))
    return record


# -- comparing keys

def keeps_version(partition, attempt, key, seen):
    """No alias counts here. An expiry does, since GETs may show it before they show the marks."""
    world = partition.world
    if skips_comparison(partition, attempt, key):
        return True
    if partition.read_marks([key]) and not world.has("compared_key_may_be_held"):
        return world.has("comparison_passes_mark") and partition.records[key].stamp < seen.since
    if partition.live(key) == MISSING:
        if world.has("missing_key_has_one_version"):
            return not seen.size
        if partition.purge_line > seen.since and not world.has("comparison_ignores_purges"):
            return False
    current = look_at(partition, key)
    return current.dot == seen.dot and (current.size == seen.size or world.has("comparison_ignores_expiry"))


def skips_comparison(partition, attempt, key):
    world = partition.world
    if world.has("watched_key_is_compared_once"):
        return not any(key in command.verbs for command in attempt.commands)
    if world.has("part_without_marks_is_not_checked"):
        return not own_part(partition, attempt).before
    return world.has("home_does_not_compare" if partition.index == attempt.home else "check_does_not_compare")


# -- finishing keys

def finish_key(partition, part, key):
    world = partition.world
    record = partition.records[key]
    mark = partition.mark_of(key)
    if key not in part.before:          # only a flaw leaves a written key without a mark
        run_commands(partition, part, key, record.value)
    elif mark == part.attempt.lane or (mark and world.has("finish_takes_any_mark")):
        deadline, dot_before = part.before[key]
        value = Value(record.value.items, inf if world.has("deadline_is_not_restored") else deadline)
        if not run_commands(partition, part, key, value):
            partition.release(key, value, dot_before)
    else:
        leave_overwritten(partition, part, key)


def leave_overwritten(partition, part, key):
    """A blind write has replaced the mark. It comes after the attempt, so it must not be lost."""
    world = partition.world
    world.counts["keys overwritten after the instant"] += part.state == COMMITTED
    if not world.has("replacement_is_not_logged"):
        partition.log_lone_set(key)
    if world.has("finish_overwrites_set"):
        run_commands(partition, part, key, partition.live(key))
    if world.has("no_trial_replies"):
        part.replies |= partition.execute(part.attempt.commands, key, partition.live(key), world.now)[1]


def run_commands(partition, part, key, value):
    """Run one key's commands if the part has committed. Return whether they have written."""
    world = partition.world
    verbs = {command.verbs.get(key, "get") for command in part.attempt.commands}
    if part.state != COMMITTED or verbs == {"get"}:
        return False
    time = world.now if world.has("finish_runs_at_own_time") else part.time
    after, replies, is_written = partition.execute(part.attempt.commands, key, value, time)
    part.replies |= replies
    world.counts["deadlines passed under a mark"] += min(value.deadlines()) <= world.now
    if after.deadline <= world.now and world.has("new_items_outlive_deadline"):
        after = Value(tuple(item for item in after.items if item not in value.items))
    if is_written:
        is_blind = world.has("finish_is_blind") and verbs <= {"set", "del"}
        partition.store({key: Record(after, world.now, is_blind)})
    return is_written
