"""Choosing the receivers of a message, and keeping it: the part of outbox.py that each message pays for."""

cimport cython
from libc.stdint cimport int64_t

from collections import deque

from cluster.bus.wire import frame_of
from resp_kv.messages.audience import members_in
from resp_kv.messages.channels import KEY_EVENT_KIND, PATTERN, PLAIN, PLAIN_KIND, SHARD_KIND

cdef enum:
    KEPT_BYTES_MAX = 4 << 20           # the last message is kept, whatever its size
    OVERHEAD_BYTES = 400               # of a kept message
    PAUSE_MS = 100                     # after which a channel's messages count as a new series


@cython.final
cdef class Outgoing:
    """A `B` frame for those who listen to any of its `topics`, which are plain or shard channels."""

    cdef readonly object topics, kind
    cdef object key
    cdef object body                   # bytes, or a function that makes them for a member
    cdef Py_ssize_t size
    cdef bint is_in_series
    cdef public object receivers
    cdef public object unsent          # those of them to which there has been no connection
    cdef readonly int64_t at_ms, number


@cython.final
cdef class Series:
    """The last messages of a channel that went to no node. The times and `number` are those of the first."""

    cdef readonly int64_t at_us, at_ms, number
    cdef Outgoing last


cdef class Sender:
    """The base of Outbox, which has `send_late`. `local` is the LocalMember."""

    cdef readonly object local, env, kept
    cdef object audience, holders
    cdef public int64_t caught_up_ms   # until then news from a stall may be unread
    cdef public int64_t stalled_ms     # without a tick by then, this node has stalled
    cdef readonly int64_t number       # of the last message
    cdef readonly Py_ssize_t kept_bytes
    cdef dict gaps                     # after a stall: topic -> the members that lack a kept message of it
    cdef public dict late              # member -> {topic: after which time and number it is owed messages}
    cdef readonly dict unwanted        # topic -> Series

    def __init__(self, local):
        self.local = local
        self.env = local.env
        self.audience = local.node.channels.elsewhere
        self.holders = self.audience.holders
        self.kept = deque()
        self.late = {}
        self.unwanted = {}

    def send(self, topics, kind, key, body, Py_ssize_t size):
        """Send a frame where clients listen to any of these channels, and return those members."""
        if self.late:
            self.send_late()
        cdef int64_t now_ms = self.env.steady_ms()
        cdef Outgoing message = self.keep(topics, kind, key, body, size, now_ms,
                                          self.receivers_of(topics, now_ms))
        if message.receivers:
            self.send_to(members_in(message.receivers), message)
        elif kind != KEY_EVENT_KIND:
            self.note_unwanted(message)
        return message.receivers

    cdef note_unwanted(self, Outgoing message):
        cdef Series series
        for topic in message.topics:
            series = self.unwanted.get(topic)
            if series is None or message.at_ms - series.last.at_ms > PAUSE_MS:
                series = Series.__new__(Series)
                series.at_us = self.env.hardware_us()
                series.at_ms = message.at_ms
                series.number = message.number
                self.unwanted[topic] = series
            series.last = message
            message.is_in_series = True

    cpdef object receivers_of(self, topics, int64_t now_ms):
        cdef object receivers = 0, wanted = 0
        for kind, channel in topics:
            wanted |= PLAIN_KIND if kind == PLAIN else SHARD_KIND
            receivers |= (<dict>self.holders[kind]).get(channel, 0)
            if kind == PLAIN and self.holders[PATTERN]:
                receivers |= self.audience.fitting(PATTERN, channel)[1]
        if self.caught_up_ms <= now_ms < self.stalled_ms:
            self.gaps = None
        else:
            by_kind = ~self.lacking(topics)
            for member, kinds in self.local.relay.listening.items():
                if kinds & wanted:
                    receivers |= by_kind & 1 << member
        return receivers

    cdef object lacking(self, topics):
        """Return the members that may yet be sent an earlier message of these, which must come first."""
        cdef Outgoing message
        cdef object members = 0
        if self.gaps is None:
            self.gaps = {}
            for message in self.kept:
                for topic in message.topics:
                    self.gaps[topic] = self.gaps.get(topic, 0) | ~message.receivers
        for topic in topics:
            members |= self.gaps.get(topic, 0)
        return members

    cpdef send_to(self, members, Outgoing message):
        frame = None
        for member in members:
            if member not in self.local.outgoing:
                message.unsent |= 1 << member
                continue
            if type(message.body) is not bytes:
                frame = frame_of("B", message.key, message.body(member), flags=message.kind)
            elif frame is None:
                frame = frame_of("B", message.key, message.body, flags=message.kind)
            self.local.relay.send(member, frame)

    cpdef Outgoing keep(self, topics, kind, key, body, Py_ssize_t size, int64_t now_ms, receivers):
        """Keep a message for the members that are not among its receivers, and may turn out to want it."""
        cdef Outgoing message = Outgoing.__new__(Outgoing)
        message.topics = topics
        message.kind = kind
        message.key = key
        message.body = body
        message.size = size + OVERHEAD_BYTES
        message.receivers = receivers
        message.unsent = 0
        self.number += 1
        message.number = self.number
        message.at_ms = now_ms
        self.kept_bytes += message.size
        while self.kept_bytes > KEPT_BYTES_MAX and self.kept:
            self.forget_first()
        self.kept.append(message)
        return message

    def forget_before(self, int64_t at_ms):
        while self.kept and (<Outgoing>self.kept[0]).at_ms < at_ms:
            self.forget_first()

    cdef forget_first(self):
        cdef Outgoing message = self.kept.popleft()
        cdef Series series
        self.kept_bytes -= message.size
        for topic in message.topics if message.is_in_series else ():
            series = self.unwanted.get(topic)
            if series is not None and series.last is message:
                del self.unwanted[topic]
