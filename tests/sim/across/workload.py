"""What the clients of the scenario `across` send.

A *dialogue* is a generator for one connection. It yields the Requests that are sent together, and goes on
when all have succeeded. Keys and templates are written as in whole/workload.py, and `names` has what the
server calls each key. The families `n` and `k` are accounts.
"""

from functools import cache
from itertools import count

from cluster.placement.keys import slot_of
from tests.sim.across.request import Request
from tests.sim.whole import workload
from tests.sim.whole.operation import Form

ACCOUNT = ("GET K",), ("INCRBY K N", "DECRBY K N", "SET K N GET", "SET K N NX")
FAMILIES = {                               # (reads, of which the first shows all; writes that read)
    "s": (("GET K",), ("APPEND K V", "APPEND K V", "APPEND K V", "APPEND K V", "SET K V NX", "SET K V XX",
                       "SET K V GET", "SET K V KEEPTTL", "GETDEL K")),
    "n": ACCOUNT,
    "k": ACCOUNT,
    "h": (("HGETALL K", "HGET K M", "HLEN K"),
          ("HSET K M V", "HSET K MANY", "HSETNX K M V", "HINCRBY K sum N", "HDEL K M M")),
    "e": (("SMEMBERS K", "SISMEMBER K M", "SCARD K"),
          ("SADD K M V", "SADD K M", "SADD K MANY", "SREM K M M")),
    "l": (("LRANGE K 0 -1", "LLEN K"),
          ("RPUSH K V", "LPUSH K V V", "RPUSH K MANY", "LPOP K 3", "RPOP K", "LSET K 1 V")),
    "z": (("ZRANGE K 0 -1 WITHSCORES", "ZSCORE K M"),
          ("ZADD K N V", "ZADD K MANY", "ZINCRBY K N M", "ZREM K M M", "ZPOPMIN K 2")),
}
OF_ANY_KEY = ("EXISTS K", "TYPE K", "PEXPIRETIME K"), ("PEXPIREAT K D", "PEXPIREAT K D", "PERSIST K")
OF_ONE_SLOT = "RENAME K L", "COPY K L REPLACE"
STRINGS, ACCOUNTS = "snk", "nk"
DIALOGUES = "overwrite", "look", "update", "transfer", "blend", "watch", "inspect", "pipeline"
MIXES = {                                  # the weights of these; a narrow race needs a run that is about it
    "even": (3, 3, 2, 2, 2, 2, 1, 1),
    "transfers": (2, 2, 1, 6, 1, 3, 2, 1),
    "overwrites": (8, 1, 1, 1, 5, 0, 1, 0),
    "reads": (2, 6, 1, 3, 1, 0, 3, 0),
    "watches": (2, 1, 1, 1, 1, 7, 2, 0),
    "deadlines": (4, 2, 1, 2, 4, 1, 2, 0),
}
LOOKUPS = (1, 1, 1, 2, 1, 0, 20, 0)        # keys are often settled, so that read leases suffice


class Workload(workload.Workload):
    """The two keys of the family `paired`, if there is one, share a slot."""

    crowd = None

    def __init__(self, random, options, deadline_ms):
        super().__init__(random, options, deadline_ms)
        self.strings = [key for key in self.keys if key[0] in STRINGS]
        self.accounts = [key for key in self.keys if key[0] in ACCOUNTS]
        self.paired = options.families[1:2] if random.random() < 0.3 else ""
        tag = "{t}" * options.has_one_slot
        self.names = {key: f"{tag}{key}:{random.randrange(20)}" for key in self.keys}
        if self.paired:
            self.names[self.paired + "1"] = name_beside(self.names[self.paired + "0"], f"{tag}{self.paired}1")

    def dialogue(self):
        random = self.random
        if random.random() < self.options.flushing:
            return iter([[self.alone(("FLUSHDB",))]])
        weights = LOOKUPS if self.options.mix == "lookups" else MIXES[self.options.mix]
        return getattr(self, random.choices(DIALOGUES, weights)[0])()

    def audit(self):
        """Return requests that read everything, in both ways."""
        reads = [self.read_all(key) for key in self.keys]
        deadlines = [("PEXPIRETIME", key) for key in self.keys]
        return [self.transaction(reads + deadlines), *map(self.alone, reads)]

    # -- dialogues without a transaction across slots -------------------------------------------

    def overwrite(self):
        for key in self.some(self.keys):
            yield [self.alone(self.read_all(key) if self.random.random() < 0.15 else self.blind_write(key))]

    def look(self):
        if self.strings and self.random.random() < 0.2:
            yield [self.alone(("MGET", *self.some(self.strings)))]
        for key in self.some(self.keys):
            yield [self.alone(self.read(key))]

    def update(self):
        key, chance = self.random.choice(self.keys), self.random.random()
        if key[0] == self.paired and chance < 0.4:
            yield [self.alone(self.fill(OF_ONE_SLOT, key))]
        elif chance < 0.7:
            yield [self.alone(self.write(key))]
        else:
            form = Form.SCRIPT if chance > 0.95 else Form.TRANSACTION
            yield [self.operation(form, [self.write(key), self.read_all(key)])]

    # -- dialogues with one ---------------------------------------------------------------------

    def transfer(self):
        if self.accounts:
            (source, target), amount = self.random.sample(self.accounts, 2), str(next(self.values))
            yield [self.transaction([("DECRBY", source, amount), ("INCRBY", target, amount)])]
        else:
            keys = self.some(self.keys)
            yield [self.transaction([*map(self.write, keys), *map(self.read_all, keys)])]

    def blend(self):
        yield [self.transaction(self.commands_of(self.some(self.keys)))]

    def inspect(self):
        if self.strings and self.random.random() < 0.4:
            yield [self.transaction([("MGET", *self.strings)])]
        else:
            yield [self.transaction([self.read(key) for key in self.keys])]

    def watch(self):
        is_transfer = self.accounts and self.random.random() < 0.6
        keys = self.random.sample(self.accounts, 2) if is_transfer else self.some(self.keys, 1)
        watch = self.alone(("WATCH", *keys))
        yield [watch]
        if is_transfer:
            reads, amount = [self.alone(("GET", key)) for key in keys], next(self.values)
            yield reads
            commands = [("SET", key, str(int(read.reply or 0) + change))
                        for key, read, change in zip(keys, reads, (-amount, amount))]
        elif self.random.random() < 0.3:
            commands = [self.read(key) for key in self.some(self.keys)]
        else:
            commands = self.commands_of(self.some(self.keys, 1))
        yield [self.transaction(commands, watch=watch)]

    def pipeline(self):
        """A connection's commands keep their order for each key."""
        keys = self.some(self.keys)
        before, after = (self.random.choice((self.read, self.write, self.blind_write)) for _ in range(2))
        yield [self.alone(before(keys[0])), self.transaction(self.commands_of(keys)),
               self.alone(after(keys[0]))]

    # -- commands -------------------------------------------------------------------------------

    def commands_of(self, keys):
        kinds = (self.write,) * 5 + (self.read_all,) * 2 + (self.read, self.blind_write, self.divisible)
        return [self.random.choice(kinds)(key) for key in keys + keys[:self.random.randrange(3)]]

    def read_all(self, key):
        return self.fill(FAMILIES[key[0]][0][:1], key)

    def read(self, key):
        return self.fill(self.templates_of(key)[0], key)

    def write(self, key):
        return self.fill(self.templates_of(key)[1], key)

    def blind_write(self, key):
        """A collection is seldom replaced by a string, after which most of its commands fail."""
        if self.random.random() < (0.25 if key[0] in STRINGS else 0.85):
            return "DEL", key
        template = "SET K N" if key[0] in ACCOUNTS else "SET K V"
        return self.fill([template + " PXAT D" * (self.random.random() < self.options.expiring)], key)

    def divisible(self, key):
        writes = ("MSET K N L N" if key[0] in ACCOUNTS else "MSET K V L V",) * 2 * (key[0] in STRINGS)
        return self.fill(("DEL K L", "EXISTS K L", "MGET K L", *writes), key)

    def templates_of(self, key):
        return OF_ANY_KEY if self.random.random() < self.options.annotating else FAMILIES[key[0]]

    def fill(self, templates, key):
        return self.filled(self.random.choice(templates), key, key[0] + "10"[int(key[1])])

    def some(self, keys, count_min=2):
        return self.random.sample(keys, min(len(keys), self.random.choice((count_min, 2, 3))))

    def alone(self, words):
        return self.operation(Form.COMMAND, [words])

    def transaction(self, commands, **fields):
        request = self.operation(Form.TRANSACTION, commands, **fields)
        if self.crowd is not None:
            self.crowd.pad(request)
        return request

    def operation(self, form, commands, **fields):
        return Request(next(self.numbers), form, commands, names=self.names, **fields)


@cache
def name_beside(other, key):
    """Return a name for a key in the slot of another name."""
    slot = slot_of(other.encode())
    return next(name for number in count() if slot_of((name := f"{key}:{number}").encode()) == slot)
