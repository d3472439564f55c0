"""Keyspace notifications: the messages that tell of an event. changes.py and misses.py say which events a
command causes.

Each event goes to two channels, of which notify-keyspace-events chooses:

    __keyspace@DB__:KEY      the name of the event     (K)
    __keyevent@DB__:EVENT    the name of the key       (E)

Source: Redis's documentation of keyspace notifications.
"""

from contextlib import contextmanager

from resp_kv.messages.channels import KEY_EVENT_KIND


class Events:
    """`publish(channel, message, db, key)`; `chosen` is the value of notify-keyspace-events."""

    def __init__(self, publish, chosen=""):
        self.publish, self.chosen = publish, chosen
        self.collection = None

    @property
    def wanted(self):
        """Without K or E there is no channel to tell of anything."""
        return bool(self.chosen) and ("K" in self.chosen or "E" in self.chosen)

    def notify(self, letter, event, db, key, publish=None):
        if letter not in self.chosen:
            return
        if self.collection is not None:
            self.collection.append((letter, event, db, key))
            return
        event, publish = event.encode(), publish or self.publish
        if "K" in self.chosen:
            publish(b"__keyspace@%d__:%b" % (db, key), event, db, key)
        if "E" in self.chosen:
            publish(b"__keyevent@%d__:%b" % (db, event), key, db, key)

    @contextmanager
    def collected(self):
        """Publish nothing meanwhile, and give the list of (letter, event, db, key) instead."""
        self.collection = []
        try:
            yield self.collection
        finally:
            self.collection = None

    def channels_of(self, letter, event, db, key):
        channels = []
        self.notify(letter, event, db, key, lambda channel, *_: channels.append(channel))
        return channels


def misses_among(messages):
    """Return those of a job's held Messages that tell of `keymiss`. They outlast the error of a command."""
    return [one for one in messages if one.kind == KEY_EVENT_KIND and event_in(one) == b"keymiss"]


def event_in(message):
    return message.text if message.channel.startswith(b"__keyspace") else message.channel.partition(b":")[2]
