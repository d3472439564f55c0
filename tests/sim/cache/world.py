"""`python -m tests.sim --scenario cache --seeds 1000`: all nodes evict from one database, all the time.

The layouts and faults are those of `transactions`. Its banks are in the other database, and their checker
finds any key that they lose. In every third run one node's directives give up that database as well.

Each key of the cache is a register: a string, or a hash whose fields all have one value. Clients write and
read them, also several in one transaction, which in database 0 spans slots. An eviction is a step that
deletes only a value that was sent before its walk. Each key's history must be linearizable, up to the last
reads after repair and compaction. So no newer write goes, no part of a hash stays, and no evicted value
returns.

The canaries:

    blind       KV.EVICT deletes whatever it finds
    outvoted    one node's directives are enough to evict from a database
"""

from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from unittest.mock import patch

from resp_kv.commands.keys import eviction as command
from resp_kv.member import eviction as protocol
from tests.sim.cache.client import CacheClient, Register
from tests.sim.cache.node import CacheNode
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.connection import WithConnections
from tests.sim.transactions.scenario import transactions
from tests.sim.transactions.world import BankWorld
from tests.sim.world import REPAIR_ROUNDS

STRINGS, HASHES, CLIENTS = 6, 3, 3
CANARIES = {
    "": nullcontext,
    "blind": partial(patch.object, command, "is_unchanged", lambda *_: True),
    "outvoted": partial(patch.object, protocol, "by_majority",
                        lambda votes: bytes(map(max, bytes(256), *votes)))}


def cache(seed, layout=None):
    options = transactions(seed, layout)
    database = 0 if options.layout == "centres" else options.banks[0][1]
    banks = tuple((tag, database, *rest) for tag, _, *rest in options.banks)
    return replace(options, scenario="cache", banks=banks, sloppy=options.sloppy and database == 0, clients=2)


class CacheWorld(WithConnections, BankWorld):
    node_class = CacheNode

    def __init__(self, options, keep_trace=False):
        self.database = 1 - options.banks[0][1]
        self.misconfigured = options.seed // 3 % options.nodes if options.seed % 3 == 0 else None
        self.registers = {one.key: one for one in (
            *[Register(b"s%d" % number, 0) for number in range(STRINGS)],
            *[Register(b"h%d" % number, 2 + 5 * number) for number in range(HASHES)])}
        self.evicted = 0
        super().__init__(replace(options, canary=""), keep_trace)
        self.watching = CANARIES[options.canary]

    def live(self):
        for number in range(CLIENTS):
            self.loop.call_later(self.options.first_ms, CacheClient(self, number).step)
        super().live()

    def judge(self):
        super().judge()
        self.read_all()
        self.agreement.bury()
        self.read_all()
        for register in self.registers.values():
            register.check()

    def read_all(self):
        reader = CacheClient(self, CLIENTS)
        for register in self.registers.values():
            for _ in range(REPAIR_ROUNDS):
                step = reader.read(register)
                self.wait_until(lambda: not reader.connection.is_waiting())
                if step.answered_us is not None:
                    break
            else:
                raise Anomaly(f"a healed cluster does not answer a read of {register.key}")
