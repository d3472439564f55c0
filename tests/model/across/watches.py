"""Comparing versions at a leader, for WATCH and for the second read of a read-only transaction."""

from tests.model.across.records import CHANGED, PURGED, Seen


def look_at(partition, key):
    return Seen(partition.records[key].dot, len(partition.live(key).items), partition.world.now)


def objection(partition, watched):
    """Return CHANGED or PURGED, or None if this partition's keys are certainly as they were seen."""
    for key in partition.own(watched):
        seen = watched[key]
        if not seen.size and partition.purge_line > seen.since:
            if not partition.world.has("purges_are_ignored"):
                return PURGED
        if not is_unchanged(partition, key, seen):
            return CHANGED
    return None


def is_unchanged(partition, key, seen):
    world = partition.world
    current = look_at(partition, key)
    if current.dot in (seen.dot, 0):
        return current.size == seen.size
    alias = partition.aliases.get(key)
    if alias is None or world.has("no_alias"):
        return False
    if alias.last != current.dot and not world.has("alias_outlasts_write"):
        return False
    if current.size != seen.size and not world.has("alias_compares_only_dots"):
        return False
    is_covered = alias.first <= seen.dot <= alias.last
    world.counts["watches kept by an alias"] += is_covered
    return is_covered
