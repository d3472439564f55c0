"""What a seed writes, and the copies that are taken of it.

    commands without keys, and half of the rest    in tables by the time of the first backup
    the first backup
    the other half, and patches                    only in the log: a restore to a time replays them
    `time`
    an accident
    the second backup
"""

import random

from resp_kv.cli.backups.points import written
from tests.e2e.differential.episodes import LIBRARY, SCRIPT
from tests.e2e.differential.servers import as_dict
from tests.e2e.round_trips import thresholds
from tests.e2e.round_trips.observing import DATABASES, LIBRARIES, ask, ask_all
from tests.e2e.round_trips.writes import KEYED, KEYLESS, Writer
from tests.e2e.server import eventually

ACCIDENT_DATABASE = DATABASES[-1]


class History:
    """`expected` is the snapshot at the end, and `expected_at_time` the one before the accident."""

    def __init__(self, deployment, seed, spare_port, is_brief):
        deployment.run_on("original")
        self.deployment, self.random = deployment, random.Random(seed)
        self.link, self.writer = deployment.link(), Writer(deployment, seed, spare_port, is_brief)
        self.backups = deployment.folder / "backups"
        self.write(is_brief)
        self.expected_at_time = deployment.snapshot()
        self.time = self.pass_time()
        self.expected = self.have_accident()
        self.back_up()
        self.exported = deployment.export()
        self.synced = deployment.sync()
        self.payloads = self.dump_all()

    def write(self, is_brief):
        for row in self.shuffled(KEYLESS):                 # no period of a backup can span SWAPDB
            self.writer.run(row)
        ask(self.link, "FUNCTION", "LOAD", LIBRARY)
        ask(self.link, "SCRIPT", "LOAD", SCRIPT)
        forms = {row: self.shuffled(self.writer.sizes) for row in self.shuffled(KEYED)}
        values = [(self.random.randrange(2), key, commands)
                  for key, commands in self.shuffled(thresholds.values(self.link, self.random, is_brief))]
        for half in 0, 1:
            for row in forms:
                self.writer.run(row, forms[row][half])
            for database, _, commands in values[half::2]:
                ask_all(self.link, [("SELECT", database), *commands])
            if half == 0:
                self.take_first_backup()
        for database, key, _ in self.random.sample(values, len(values) // 2):
            ask_all(self.link, [("SELECT", database), ("PEXPIREAT", key, thresholds.FAR_MS + len(key))])
        held = [key for database, key, _ in values[::3] if database == 0]      # and released unchanged
        ask_all(self.link, [("SELECT", 0), ("MULTI",), ("EXISTS", *held), ("INCR", "holder"), ("EXEC",)])

    def shuffled(self, items):
        items = list(items)
        self.random.shuffle(items)
        return items

    def take_first_backup(self):
        """It ends within a segment of the log that has no patch yet. The next write is one."""
        for node in self.deployment.nodes:
            ask(node.link(), "SAVE")
        ask(self.link, "SELECT", ACCIDENT_DATABASE)
        ask(self.link, "SET", "lost", "before the backup")
        self.back_up()
        ask(self.link, "SET", "patched", self.random.randbytes(2 * thresholds.patched_bytes_min()))
        ask(self.link, "PEXPIREAT", "patched", thresholds.FAR_MS)

    def back_up(self):
        self.deployment.tool("backup", self.backups, "--at", self.deployment.address)

    def pass_time(self):
        """Return a time that lies after all writes so far, and before all that follow."""
        links = [node.link() for node in self.deployment.nodes]

        def clocks_ms():
            return [as_dict(ask(link, "KV.CLOCK"))[b"time-ms"] for link in links]

        between_ms = max(clocks_ms()) + 1
        eventually(lambda: min(clocks_ms()) > between_ms)
        return written(between_ms)

    def have_accident(self):
        ask_all(self.link, [("SELECT", ACCIDENT_DATABASE), ("FLUSHDB",), ("SET", "too late", 1)])
        spared = {place: held for place, held in self.expected_at_time.items()
                  if place[0] != ACCIDENT_DATABASE}
        return spared | self.deployment.snapshot([ACCIDENT_DATABASE])

    def dump_all(self):
        payloads = {(database, key): ask_all(self.link, [("SELECT", database), ("DUMP", key)])[1]
                    for database, key in self.expected if (database, key) != LIBRARIES}
        return payloads | {LIBRARIES: ask(self.link, "FUNCTION", "DUMP")}
