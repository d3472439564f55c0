"""The keyspace notifications of a step: how they are heard, and what must be equal about them.

A Listener hears all classes on both kinds of channel. Each node publishes a mark before a step and after it,
and the events of the step lie between the marks. The commands with which the comparison itself looks at keys
lie outside them.
"""

import contextlib
import itertools
from typing import NamedTuple

from tests.e2e.differential.episodes import keys_of, name_of
from tests.e2e.server import eventually
from tests.e2e.two_servers import Link

CLASSES = b"KEAnm"
MARKS = b"__key marks"
FUTURE_DIGITS = 10                     # of the earliest absolute deadline that has not passed


class Event(NamedTuple):
    """`channel` is `keyspace` or `keyevent`."""

    database: int
    key: bytes
    name: bytes
    channel: bytes


def event_in(channel, message):
    kind, _, rest = channel[2:].partition(b"@")
    database, _, subject = rest.partition(b"__:")
    key, name = (subject, message) if kind == b"keyspace" else (message, subject)
    return Event(int(database), key, name, kind)


class Listener:
    """A subscriber at one of the `ports` of a server."""

    def __init__(self, ports, port):
        self.link, self.markers = Link(port), [Link(one) for one in ports]
        self.link.ask(b"PSUBSCRIBE", b"__key*")

    def close(self):
        for link in (self.link, *self.markers):
            link.close()

    def heard(self):
        """Return the events since the last call."""
        for link in self.markers:
            link.send([[b"PUBLISH", MARKS, b""]])
        for link in self.markers:
            link.reply()
        events, marks = [], 0
        while marks < len(self.markers):
            *_, channel, message = Link.parse(self.link.reply())
            if channel == MARKS:
                marks += 1
            else:
                events.append(event_in(channel, message))
        return events

    def heard_after_expiry(self, count):
        """Return the events since the last call, once there are so many, or the server has had its time.
        Misses are left out, since the comparison has polled the key."""
        events = without_misses(self.heard())
        with contextlib.suppress(AssertionError):
            eventually(lambda: events.extend(without_misses(self.heard())) or len(events) >= count)
        return events


def without_misses(events):
    return [event for event in events if event.name != b"keymiss"]


def as_if_purged(events):
    """Return the events of a field's expiry as Redis gives them when its own purge removes the field. If a
    lookup comes first and finds the last field of a hash expired, Redis leaves out `hexpired`."""
    if any(event.name == b"hexpired" for event in events):
        return events
    deletions = [event for event in events if event.name == b"del"]
    others = [event for event in events if event.name != b"del"]
    return [*others, *[event._replace(name=b"hexpired") for event in deletions], *deletions]


def first_difference(expected, found, server, has_open_order):
    """Return the two sequences of events that differ first, or None. A single node keeps the order of all its
    events, a whole database that of its own, and a spread database that of each key. Only the last is
    demanded where Redis itself `has_open_order`."""
    def sequence_of(event):
        if has_open_order:
            return event.database, event.key
        if len(server.ports) == 1:
            return ()
        return (event.database,) if event.database else (event.database, event.key)

    for sequence in dict.fromkeys(map(sequence_of, [*expected, *found])):
        right, own = ([event for event in events if sequence_of(event) == sequence]
                      for events in (expected, found))
        if right != own:
            return right, own
    return None


def sorts_by_pattern(words):
    """Redis looks up the keys of a pattern in the order of its hash table, and of equal weights."""
    return name_of(words) in ("sort", "sort_ro") and any(b"*" in word for word in words[2:])


def keys_born_expired(words):
    """Return the keys of an MSETEX whose deadline may have passed. Redis stores them, and expires them at
    their next lookup or in its own time."""
    has_past = any(option.upper() in (b"EXAT", b"PXAT") and len(time) < FUTURE_DIGITS
                   for option, time in itertools.pairwise(words))
    return keys_of(words) if name_of(words) == "msetex" and has_past else []


def first_differing_event(expected, found):
    return next(one or other for one, other in itertools.zip_longest(expected, found) if one != other)
