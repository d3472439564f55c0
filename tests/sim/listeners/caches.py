"""The scenario `tracking`: clients keep copies, and read a key again when they are told that it has changed.

They track in the default mode or with BCAST, some with NOLOOP or with REDIRECT to any node, and some read one
replica. A client whose connection breaks drops its copies, and connects again. Whatever fails:

    a copy that is out of date is dropped within TOLD_MS, if its node hears most replicas of the key, or
        else right behind the replies that its connection is owed
    when the replicas agree again, every copy that is left is right

Where nothing fails, in the whole database:

    a client with BCAST is told once of each change and each expiry, and with NOLOOP not of its own changes
"""

from collections import Counter
from functools import partial
from math import inf

from tests.resp_kv.rig import ReplyError
from tests.sim.listeners.world import ListenerWorld
from tests.sim.transactions.checker import Anomaly
from tests.sim.world import REPAIR_ROUNDS

TOLD_MS = 800                   # the manual's 0.7 s, and the way of the frames
RETRY_MS = 200
KEYS_OF_A_CACHE = 10


class TrackingWorld(ListenerWorld):
    key_count, ttl_share, settle_ms = 28, 0.4, 2500

    def __init__(self, options, keep_trace=False):
        super().__init__(options, keep_trace)
        self.listeners = [Cache(self, number) for number in range(self.drawing.choice((2, 6, 6)))]
        self.last_values = {}

    def connection_for(self, key):
        cache = self.drawing.choice(self.listeners)
        if cache.is_tracking and key in cache.keys and not cache.reads_one:
            return cache.connection
        return self.connect()

    def has_written(self, key, connection):
        if connection.hear is None:
            connection.close()
        for cache in self.listeners:
            if cache.connection is connection and cache.no_loop:
                cache.drop([key])

    def judge(self):
        for _ in range(REPAIR_ROUNDS):
            reader = self.connect()
            for key in self.written:
                reader.ask([("SELECT", key.database), key.read_command],
                           partial(self.last_values.__setitem__, key))
            self.await_replies()
            if not any(isinstance(value, ReplyError) for value in self.last_values.values()):
                return super().judge()
        raise Anomaly("a healed cluster does not answer")


class Cache:
    """`inbox` is the connection that gets its invalidations. `copies` is {key: (value, when it came)}."""

    def __init__(self, world, number):
        self.world, self.random, self.database = world, world.stream(f"cache {number}"), number % 2
        self.keys = self.random.sample(world.written[self.database::2], KEYS_OF_A_CACHE)
        self.broadcast, self.no_loop, self.redirects, self.reads_one, self.uses_scripts = (
            self.random.random() < share for share in (0.5, 0.4, 0.3, 0.15, 0.15))
        self.think_ms = self.random.choice((0.1, 2, 60))
        self.connection = self.inbox = None
        self.copies, self.told, self.since_ms = {}, Counter(), inf
        self.reading = {}                  # key -> whether the reply may be kept
        self.connect_ms = self.random.choice((500, 500, self.random.uniform(500, world.options.heal_ms)))

    def __str__(self):
        modes = [name for name in ("broadcast", "no_loop", "redirects", "reads_one") if getattr(self, name)]
        return f"call {self.connection.number} at {self.connection.machine} {modes}"

    @property
    def is_tracking(self):
        return self.since_ms < inf and None not in (self.connection.node, self.inbox.node)

    # -- the client ----------------------------------------------------------------------------

    def connect(self):
        self.connect_ms = inf
        self.connection = self.inbox = self.world.connect(self.hear)
        if self.redirects:
            self.inbox, ids = self.world.connect(self.hear), []
            self.inbox.ask([("CLIENT", "ID")], ids.append)
            self.inbox.ask([("SUBSCRIBE", "__redis__:invalidate")],
                           lambda _: self.track("REDIRECT", str(ids[0])))
        else:
            self.track()

    def track(self, *words):
        words += ("BCAST", "PREFIX", f"db{self.database}:") * self.broadcast + ("NOLOOP",) * self.no_loop
        levels = [("KV.CONSISTENCY", "READ", "ONE")] * self.reads_one
        self.connection.ask(
            [("HELLO", 3), ("SELECT", self.database), *levels, ("CLIENT", "TRACKING", "on", *words)],
            self.begin)

    def begin(self, reply):
        if reply == b"OK":
            self.since_ms = self.world.now_ms
            self.read()
        else:
            self.disconnect()

    def disconnect(self):
        self.since_ms, self.connect_ms = inf, self.world.now_ms + RETRY_MS
        self.connection.close()
        self.inbox.close()
        self.copies.clear()

    def read(self):
        for key in self.keys if self.is_tracking else ():
            if key not in self.copies and key not in self.reading:
                self.reading[key], command = True, key.read_command
                if self.uses_scripts:
                    command = "EVAL_RO", "return redis.call(unpack(ARGV))", 1, key.name, *command
                self.connection.ask([command], partial(self.keep, key))

    def keep(self, key, reply):
        may_keep = self.reading.pop(key)
        if isinstance(reply, ReplyError) or not may_keep:
            if not self.reading:
                self.world.loop.call_later(RETRY_MS, self.read)
            return
        self.copies[key] = reply, self.world.now_ms
        if not self.reads_one:
            key.note_read(reply)

    def hear(self, message):
        if message[0] == b"tracking-redir-broken":
            self.disconnect()
            return
        names = message[-1]
        self.told.update(names or [None])
        keys = [key for key in self.keys if names is None or key.name in names]
        self.world.judged["invalidated copies"] += sum(key in self.copies for key in keys if names)
        if self.redirects:                 # two connections have no order, as Redis's manual warns
            self.reading |= {key: False for key in keys if key in self.reading}
        self.drop(keys)

    def drop(self, keys):
        for key in keys:
            self.copies.pop(key, None)
        self.world.loop.call_later(self.random.uniform(0, self.think_ms), self.read)

    # -- the checker ---------------------------------------------------------------------------

    def look(self):
        if self.world.now_ms >= self.connect_ms:
            self.connect()
        elif self.since_ms < inf and not self.is_tracking:
            self.disconnect()
        elif self.copies and not self.reads_one and not self.inbox.awaited:
            self.check_told(self.world.now_ms - TOLD_MS)

    def check_told(self, since_ms):
        for key, (value, read_ms) in self.copies.items():
            if read_ms < since_ms and key.has_strict_quorums and (
                    key.outdated_ms(value, read_ms) < since_ms and self.hears_most_replicas(key, since_ms)):
                raise Anomaly(f"{self} is not told in time, and keeps {value} from {read_ms} ms of {key}")

    def hears_most_replicas(self, key, since_ms):
        is_prompt, machine = self.world.contacts.is_prompt, self.connection.machine
        heard = [is_prompt(replica, machine, since_ms) for replica in key.placed.replicas]
        return 2 * sum(heard) > len(heard) and is_prompt(machine, self.inbox.machine, since_ms)

    def judge(self):
        for key, (value, read_ms) in self.copies.items():
            self.world.judged["last copies"] += 1
            if value != (last := self.world.last_values[key]):
                raise Anomaly(f"{self} is never told, and keeps {value} from {read_ms} ms "
                              f"instead of {last} of {key}")
        if self.world.options.layout == "calm" and self.database == 1 and self.broadcast and (
                not self.reads_one):
            for key in self.world.written[1::2]:
                self.check_count(key)

    def check_count(self, key):
        writes = [change for change in key.changes if change.connection is not None]
        if self.told[None] > 1:
            raise Anomaly(f"{self} is told {self.told[None]} times that all keys have changed")
        if writes and writes[0].sent_ms > self.since_ms:
            self.world.judged["counted keys"] += 1
            told = sum(not (self.no_loop and change.connection is self.connection) for change in writes)
            least = told + sum(key.deadlines_ms(one)[1] + TOLD_MS < key.undisputed_ms(one) for one in writes)
            most = told + sum(key.deadlines_ms(one)[0] < key.replaced_ms(one) for one in writes)
            if not least <= self.told[key.name] <= most:
                raise Anomaly(f"{self} is told {self.told[key.name]} times, not {least} to {most}, of {key}")
