"""A read-only transaction reads all its keys, and then finds their versions unchanged. It writes nothing."""

from typing import NamedTuple

from tests.model.across.records import BUSY, CHANGED, PURGED, partitions_of
from tests.model.across.watches import look_at, objection


class Reading(NamedTuple):
    replies: dict
    seen: dict


def read_twice(world, command):
    """Return the replies, the reason why a watch has ended, or None if this try has failed."""
    indexes = partitions_of(command.keys)
    readings = yield {index: first_read(world, index, command) for index in indexes}
    if not all(isinstance(reading, Reading) for reading in readings.values()):
        return next((reason for reason in (CHANGED, PURGED) if reason in readings.values()), None)
    if not world.has("one_read_only") and not world.has("validation_follows_own_read"):
        answers = yield {index: world.ask(index, command.due, validate, command, readings[index])
                         for index in indexes}
        if not all(answers.values()):
            return None
    world.counts["transactions that read twice"] += 1
    return {place: reply for reading in readings.values() for place, reply in reading.replies.items()}


def first_read(world, index, command):
    reading = yield from world.ask(index, command.due, read, command)
    if world.has("validation_follows_own_read") and isinstance(reading, Reading):
        return reading if (yield from world.ask(index, command.due, validate, command, reading)) else None
    return reading


def read(partition, command):
    """The first step at a leader, and also all of a WATCH."""
    world = partition.world
    flaw = "watch_ignores_mark" if "watch" in command.verbs.values() else "reader_ignores_marks"
    if partition.read_marks(partition.own(command.keys)) and not world.has(flaw):
        return BUSY
    if not world.has("reader_ignores_watches") and (reason := objection(partition, command.watched)):
        return reason
    return reading_of(partition, command)


def validate(partition, command, reading):
    world = partition.world
    if partition.read_marks(reading.seen) and not world.has("reader_ignores_marks"):
        return False
    if world.has("validation_compares_values"):
        return reading_of(partition, command).replies == reading.replies
    if world.has("validation_ignores_expiry"):
        if all(partition.records[key].dot == seen.dot != 0 for key, seen in reading.seen.items()):
            return True
    return objection(partition, reading.seen) is None


def reading_of(partition, command):
    keys = partition.own(command.keys)
    replies = {}
    for key in keys:
        replies |= partition.execute([command], key, partition.live(key), partition.world.now)[1]
    return Reading(replies, {key: look_at(partition, key) for key in keys})
