"""The data of one partition: its leader's view, and three replicas that get each record late.

The commit log is assumed to be linearizable and durable (docs/decisions/0041-failover.md). So a failover
loses only a plain SET that has reached nobody but the leader, and that no job has logged.
"""

from tests.model.across.records import HELD, PARTITIONS, Alias, Record
from tests.model.across.values import KEYS, MISSING, results_of


class Partition:
    def __init__(self, world, index):
        self.world = world
        self.index = index
        self.records = {key: Record() for key in KEYS if key % PARTITIONS == index}
        self.replicas = [dict(self.records) for _ in range(3)]
        self.under_lone_set = {}        # by key, the record that the next leader would have
        self.parts = {}                 # by lane
        self.aliases = {}               # by key
        self.purge_line = 0
        self.complete_at = 0            # when a majority has all entries so far
        self.away_until = 0
        self.lag = world.random.choice(world.scenario.lags)

    def own(self, keys):
        return [key for key in keys if key in self.records]

    def live(self, key):
        return self.records[key].value.at(self.world.now)

    def execute(self, commands, key, value, time):
        """Return a key's value after the commands, their replies, and whether any of them has written."""
        replies = {}
        is_written = False
        for command in commands:
            if key in command.verbs:
                before = value.at(time)
                value, reply = self.world.random.choice(results_of(command, key, before))
                replies[command.number, key] = reply
                is_written |= value != before
        return value, replies, is_written

    # -- marks

    def part_of(self, lane):
        part = self.parts.get(lane)
        return part if part and self.world.now < part.expires else None

    def mark_of(self, key):
        record = self.records[key]
        if self.world.has("fields_expire_under_mark") and record.value.items and not self.live(key).items:
            return 0
        return record.mark

    def is_held(self, key, lane):
        part = self.part_of(lane)
        return part is not None and part.state == HELD and key in part.before

    def read_marks(self, keys):
        """Read keys as every job does, and return the lanes that hold them. Orphaned marks are cleared."""
        for key in keys:
            self.log_lone_set(key)
            lane = self.mark_of(key)
            if lane and not self.is_held(key, lane) and not self.world.has("orphan_stays"):
                self.world.counts["orphans cleared"] += 1
                self.release(key, self.records[key].value, self.records[key].dot)
        return [lane for key in keys if (lane := self.mark_of(key))]

    def release(self, key, value, dot_before):
        """Take the mark from a key that has not changed."""
        self.store({key: self.records[key]._replace(value=value, mark=0)})
        first = dot_before
        alias = self.aliases.get(key)
        if alias and not self.world.has("alias_is_never_extended"):
            if alias.last == dot_before or self.world.has("alias_is_always_extended"):
                first = alias.first
        self.aliases[key] = Alias(first, self.records[key].dot)

    # -- storage

    def store(self, writes, is_awaited=False):
        """Write one entry. If it `is_awaited`, no GET shows it before a majority has it."""
        world = self.world
        lag = self.lag + world.scenario.distance
        delays = {key: [lag + world.delay() for _ in self.replicas] for key in writes}
        for three in delays.values():
            self.complete_at = max(self.complete_at, world.now + sorted(three)[1])
        for key, record in writes.items():
            self.put(key, record._replace(shown_at=self.complete_at) if is_awaited else record)
            for replica, delay in zip(self.replicas, delays[key]):
                world.schedule(delay, self.replicate, replica, key, self.records[key])

    def store_at_once(self, key, value):
        self.put(key, Record(value, self.world.now, is_blind=True))
        for replica in self.replicas:
            replica[key] = self.records[key]

    def put(self, key, record):
        self.world.counts["records written"] += 1
        self.under_lone_set.pop(key, None)
        self.records[key] = record._replace(dot=next(self.world.numbers), stored_at=self.world.now)

    def replicate(self, replica, key, record):
        if record.dot > replica[key].dot:
            replica[key] = record

    def log_lone_set(self, key):
        if key in self.under_lone_set:
            self.store({key: self.records[key]}, is_awaited=True)

    def fail_over(self):
        self.world.counts["SETs lost in a failover"] += len(self.under_lone_set)
        self.records.update(self.under_lone_set)
        self.under_lone_set.clear()
        if self.world.has("marks_are_in_memory"):
            self.store({key: record._replace(mark=0) for key, record in self.records.items() if record.mark})

    def purge(self, line):
        """Forget the dots of the keys that have been missing since before the line."""
        self.purge_line = line
        for key, record in self.records.items():
            is_kept = record.mark and not self.world.has("placeholder_is_purged")
            if record.dot and record.stored_at < line and record.value.at(line) == MISSING and not is_kept:
                self.world.counts["tombstones purged"] += 1
                self.records[key] = record._replace(value=MISSING, mark=0, dot=0)
