"""Collections on three replicas: random histories with partitions, skewed clocks, lost, repeated and very
late messages, coordinators that change, and purging at any time.

Afterwards the replicas are equal, nothing that was removed or deleted is back, and no add is missing that
nobody removed. Each rule of cluster/versions/joining.pyx is also broken once, and must be missed here.
"""

import random
from collections import Counter

import pytest

from cluster.versions.head import EVERYBODY, Item, decode_head, head_record, shown
from cluster.versions.joining import (
    change,
    delete,
    expire,
    join,
    over_text,
    without_late,
    without_ripe,
)
from cluster.versions.successor import is_successor
from tests.sizes import long

TICKS = 1 << 16                # timestamps a millisecond
NEVER_COVERED = 1 << 62


def actor_of(node):
    return node + 1 << 32


def covers(cover, hlc, actor):
    return hlc <= max(cover.get(EVERYBODY, 0), cover.get(actor >> 32, 0))


class Text:
    """A plain SET or DEL."""

    def __init__(self, hlc, actor, value):
        self.hlc, self.actor, self.value = hlc, actor | 1, value


def merged(one, other):
    """As a replica has it: of a string and a collection the younger."""
    if one is None or other is None:
        return one or other
    if isinstance(one, Text) or isinstance(other, Text):
        first, last = sorted((one, other), key=lambda version: (version.hlc, version.actor))
        return over_text(last, first.hlc) if isinstance(first, Text) and not isinstance(last, Text) else last
    return join(one, other)


def bytes_of(head):
    hlc, actor, _, _, value = head_record(head)
    return hlc, actor, value


class Node:
    def __init__(self, number, skew, broken):
        self.id, self.skew, self.broken, self.last = number, skew, broken, 0
        self.version, self.line, self.verified = None, 0, 0

    def stamp(self, now):
        self.last = max(self.last + 1, (now + self.skew) * TICKS)
        return self.last, actor_of(self.id)

    def is_text(self):
        return isinstance(self.version, Text)

    def shown(self, now):
        """None, or (type, {subkey: value}): values are the names of their adds."""
        if self.version is None or self.is_text():
            value = self.version and self.version.value
            return None if value is None else (None, {b"": value})
        items = shown(self.version, now)
        return (self.version.tag, items) if items else None

    def take(self, version, trusted=False):
        if version is None:
            return
        if not trusted and version.hlc < self.line:
            return
        if self.is_outdone_by(version):
            self.version, self.last = version, max(self.last, version.hlc)
            return
        if not trusted and not isinstance(version, Text):
            version = without_late(version, None if self.is_text() else self.version, self.line)
        self.version = merged(self.version, version)
        self.last = max(self.last, version.hlc)

    def is_outdone_by(self, version):
        """What a replica finds out without a merge."""
        if self.is_text() or isinstance(version, Text):
            return False
        there = None if self.version is None else bytes_of(self.version)
        return is_successor(there, bytes_of(version), self.line)

    def common(self):
        """For anti-entropy: not what some may have thrown away."""
        if self.version is None or self.is_text():
            text = self.version
            return None if text is None or (text.value is None and text.hlc < self.line) else text
        return without_ripe(self.version, self.line)

    def purge(self):
        self.version = self.common()

    def write(self, version):
        """Stored here and sent, as bytes."""
        if not isinstance(version, Text):
            hlc, actor, _, _, value = head_record(version)
            version = decode_head(hlc, actor, value)
        self.take(version, trusted=True)
        return version

    def head(self):
        return None if self.is_text() else self.version

    def add(self, now, tag, subkey, value):
        before = self.shown(now)
        if before is not None and before[0] != tag:
            return None
        hlc, actor = self.stamp(now)
        head = change(self.head(), tag, [(subkey, value)], now, hlc, actor)
        if self.is_text():
            head = over_text(head, self.version.hlc)
        if before is None and "cover-at-birth" in self.broken:
            head.cover = {**head.cover, EVERYBODY: hlc - 1}
        return self.write(head)

    def remove(self, now, subkey):
        hlc, actor = self.stamp(now)
        head = change(self.version, self.version.tag, [(subkey, None)], now, hlc, actor)
        if "remove-by-time" in self.broken:
            head.parts[head.tag][subkey] = Item(hlc, actor, hlc, b"")
        return self.write(head)

    def delete(self, now):
        hlc, actor = self.stamp(now)
        if self.is_text():
            return self.write(Text(hlc, actor, None))
        head = delete(self.version, now, hlc, actor)
        if "delete-by-time" in self.broken:
            head.cover = {**head.cover, EVERYBODY: hlc}
        return self.write(head)

    def expire(self, now, after):
        hlc, actor = self.stamp(now)
        head = expire(self.version, now + after, hlc, actor)
        if "ttl-of-key" in self.broken:
            head.ttl_birth_hlc |= NEVER_COVERED
        return self.write(head)


def is_timed(head):
    """Whether what EXPIRE has seen is there still. A list covers its own birth when its first values go."""
    if not covers(head.cover, head.ttl_birth_hlc & ~NEVER_COVERED, head.ttl_birth_actor):
        return True
    return head.tag == ord("l") and (head.ttl_birth_hlc, head.ttl_birth_actor) == (
        head.birth_hlc, head.birth_actor) and any(
            not item.gone and not covers(head.cover, item.hlc, item.actor)
            for item in head.parts.get(head.tag, {}).values())


def history(seed, strings, report, broken=()):
    rng, lists = random.Random(seed), not strings and seed % 3 == 0
    nodes = [Node(i, rng.randint(-40, 40), broken) for i in range(3)]
    sides, mail, now = [0, 0, 0], [], 1000
    adds, ended, expired, deleted = {}, set(), [], []      # ended: a remove or delete has seen it

    def compact():
        for node in nodes:
            head = node.head()
            if head is not None and 0 < head.deadline_ms <= now and is_timed(head):
                expired.append(head.deadline_ms * TICKS - 1)
        rng.choice(nodes).purge()

    def verify():
        """A proved round: all three met all, so all have what any had; the line follows a round later."""
        line = max([min(node.verified for node in nodes)] + [node.line for node in nodes])
        for node in nodes:
            node.line, node.verified = line, (now - 100) * TICKS
        for a, b in [(0, 1), (0, 2), (0, 1), (1, 2)]:
            sent = nodes[a].common()
            nodes[a].take(nodes[b].common(), trusted=True)
            nodes[b].take(sent, trusted=True)

    for _ in range(rng.randint(10, 60)):
        now += rng.randint(1, 60)
        if rng.random() < 0.12:
            sides = rng.choice([[0, 0, 0], [0, 0, 0], [0, 0, 1], [0, 1, 0], [1, 0, 0], [0, 1, 2]])
        for letter in list(mail):             # in any order, some twice, some very late
            if rng.random() < 0.25 and sides[letter[0]] == sides[letter[1]]:
                nodes[letter[0]].take(letter[2])
                if rng.random() < 0.9:
                    mail.remove(letter)
        for _ in range(rng.choice((0, 0, 0, 0, 0, 1, 1, 4)) if sides == [0, 0, 0] else 0):
            verify()                          # four: nobody writes for a while, and all may be thrown away
            now += 60
            compact()
        compact()
        # The coordinator is the first of its side, or now and then another. R = W = 2, where it has a second.
        side = rng.choice(sides)
        here = [node for node in nodes if sides[node.id] == side]
        c = here[0] if rng.random() < 0.85 else rng.choice(here)
        others = [node for node in here if node is not c]
        c.take(rng.choice(others or [c]).version, trusted=True)
        before, chance, written = c.shown(now), rng.random(), None
        if strings and chance < 0.06:
            written = c.write(Text(*c.stamp(now), b"%d" % now))
        elif chance < 0.55 or before is None:
            tag, name = ord(rng.choice("hhhhs") if strings else "h"), b"%d" % now
            subkey = b"%d" % rng.randint(0, 4)
            if lists:                         # RPUSH: the position is the time
                tag, subkey = ord("l"), b"%020d" % now
                if "list-counter" in broken:
                    head = c.head()
                    known = head.parts.get(tag, {}) if head else {}
                    subkey = b"%020d" % (1 + int(max(known, default=b"0")))
            written = c.add(now, tag, subkey, name)
            if written is not None:
                adds.setdefault((tag, subkey), []).append((c.last, c.id, name))
        elif chance < 0.6 and before[0] is not None:
            written = c.expire(now, rng.randint(50, 400))
        elif chance < 0.68 or before[0] is None or len(before[1]) == 1:
            ended.update(before[1].values())
            written = c.delete(now)
            if not c.is_text():
                deleted.append(written.cover)
        else:
            subkey = min(before[1]) if lists else rng.choice(sorted(before[1]))         # LPOP, HDEL
            ended.add(before[1][subkey])
            written = c.remove(now, subkey)
        rng.choice(others or [c]).take(written)
        mail += [(node.id, c.id, written) for node in nodes if node is not c and written is not None]

    now += 1000
    for to, _, version in rng.sample(mail, len(mail)):
        nodes[to].take(version)
        compact()
    for _ in range(2):
        verify()
    ends = [node.shown(now) for node in nodes]
    report["replicas differ"] += not ends[0] == ends[1] == ends[2]
    live = set(ends[0][1].values()) if ends[0] else set()
    report["the dead return"] += bool(live & ended)
    for dots in adds.values():
        for hlc, node, name in (dots if lists else [max(dots)]) if not strings else []:
            if name not in live | ended and not any(hlc <= end for end in expired):
                unseen = any(covers(cover, hlc, actor_of(node)) for cover in deleted)
                report["deleted unseen" if unseen else "an add is missing"] += 1


def found_in(count, strings, broken=()):
    report = Counter()
    for seed in range(count):
        history(seed, strings, report, broken)
    return report


@pytest.mark.slow
@pytest.mark.parametrize("strings", [False, True], ids=["hashes and lists", "strings and two types"])
@pytest.mark.parametrize("count", [250, long(1000)])
def test_replicas_agree_and_forget_nothing(strings, count):
    report = found_in(count, strings)
    assert +report - Counter({"deleted unseen": 26 * count // 1000}) == {}


@pytest.mark.slow
@pytest.mark.parametrize("rule, count, finding", [
    ("remove-by-time", 300, "an add is missing"),
    ("cover-at-birth", 150, "an add is missing"),
    ("ttl-of-key", 150, "an add is missing"),
    ("delete-by-time", 300, "deleted unseen"),
    ("list-counter", 150, "an add is missing"),
])
def test_a_broken_rule_is_missed(rule, count, finding):
    assert found_in(count, False, (rule,))[finding] > 5 * (finding == "deleted unseen")
