"""Clients that stay with one node each, note every error, and can tell afterwards whether anything is lost.

After an error a client goes on with its next step, so that one's outcome stays unknown.
"""

import threading
import time
from collections import Counter

import redis

from tests.e2e.released.patches import TEXT

PAUSE_S, LIGHT_PAUSE_S = 0.05, 0.4
STEPS, LIGHT_STEPS = 10, 2
ACCOUNTS = [f"{{bank}}:{number}" for number in range(8)]
TRANSFER = """redis.call('DECRBY', KEYS[1], ARGV[1]); redis.call('INCRBY', KEYS[2], ARGV[1])
return redis.call('SADD', KEYS[3], ARGV[1])"""


class Load(threading.Thread):
    """`away` has the nodes that are being restarted: only their clients may see an error."""

    def __init__(self, node, database, away, pause_s):
        super().__init__(daemon=True, name=f"{type(self).__name__}:{node.port}:{database}")
        self.node, self.database, self.away = node, database, away
        self.pause_s = pause_s
        self.client = node.client(db=database, decode_responses=True)
        self.acknowledged, self.tried, self.errors = [], 0, []
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(self.pause_s):
            self.tried += 1
            was_away = self.node in self.away
            try:
                self.step(self.tried)
                self.acknowledged.append(self.tried)
            except redis.RedisError as error:
                if not was_away and self.node not in self.away:
                    self.errors.append(f"{time.strftime('%T')} {self.name}: {error!r} {error}")
                self.client.connection_pool.disconnect()
            except AssertionError as error:
                self.errors.append(f"{time.strftime('%T')} {self.name} has read a wrong result: {error}")

    def check_once(self, found):
        """`found` has the number of each step that has taken effect, as often as it has."""
        counts = Counter(map(int, found))
        assert not set(self.acknowledged) - counts.keys(), f"{self.name} has lost acknowledged writes"
        assert set(counts.values()) == {1}, f"{self.name} has writes that were applied twice"


class Bank(Load):
    """Transfers by transactions and scripts. The accounts add up to 0 at all times."""

    def step(self, number):
        source, target = ACCOUNTS[number % 8], ACCOUNTS[number * 3 % 7]
        if number % 2:
            self.client.eval(TRANSFER, 3, source, target, self.journal, number)
        else:
            transaction = self.client.pipeline(transaction=True)
            transaction.decrby(source, number).incrby(target, number).sadd(self.journal, number).execute()
        balances = self.client.pipeline(transaction=True).mget(ACCOUNTS).execute()[0]
        assert sum(int(balance or 0) for balance in balances) == 0, balances

    @property
    def journal(self):
        return f"{{bank}}:journal:{self.name}"

    def check(self, client):
        self.check_once(client.smembers(self.journal))
        expected = Counter()
        for key in client.scan_iter("{bank}:journal:*", count=1000):
            for number in map(int, client.smembers(key)):
                expected[ACCOUNTS[number % 8]] -= number
                expected[ACCOUNTS[number * 3 % 7]] += number
        assert [int(client.get(key) or 0) for key in ACCOUNTS] == [expected[key] for key in ACCOUNTS]


class AcrossSlots(Load):
    """Transactions on keys of three slots. Each counts once in all of them."""

    def step(self, number):
        transaction = self.client.pipeline(transaction=True).incr(f"{self.name}:up").decr(f"{self.name}:down")
        up, down, length = transaction.rpush(self.name, number).execute()
        assert up == -down == length, (up, down, length)

    def check(self, client):
        numbers = client.lrange(self.name, 0, -1)
        self.check_once(numbers)
        assert int(client.get(f"{self.name}:up")) == -int(client.get(f"{self.name}:down")) == len(numbers)


class Producer(Load):
    def step(self, number):
        self.client.rpush("{queue}:waiting", f"{self.name} {number}")

    def check(self, client):
        jobs = client.lrange("{queue}:waiting", 0, -1) + client.lrange("{queue}:done", 0, -1)
        self.check_once([job.split()[1] for job in jobs if job.split()[0] == self.name])


class Worker(Load):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.taken = []

    def step(self, number):
        if job := self.client.blmove("{queue}:waiting", "{queue}:done", 0.2):
            self.taken.append(job)

    def check(self, client):
        assert self.taken and set(self.taken) <= set(client.lrange("{queue}:done", 0, -1))


class PlainWrites(Load):
    """Each step sets a key, and deletes that of the step before if its own number is even."""

    def step(self, number):
        self.client.set(f"{self.name}:{number}", self.value(number))
        assert self.client.get(f"{self.name}:{number}") == self.value(number)
        if number % 2 == 0:
            self.client.delete(f"{self.name}:{number - 1}")

    def value(self, number):
        return f"{number} " * (number % 100 + 1)

    def check(self, client):
        for number in self.acknowledged:
            if number % 2 == 0:
                found = [client.get(f"{self.name}:{each}") for each in (number - 1, number)]
                assert found == [None, self.value(number)], (self.name, number)


class LongDocument(Load):
    """Small changes of a long JSON document, which are sent and logged as patches."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.client.json().set(self.name, "$", [TEXT])

    def step(self, number):
        self.client.json().arrappend(self.name, "$", number)

    def check(self, client):
        text, *numbers = client.json().get(self.name)
        assert text == TEXT
        self.check_once(numbers)


class Loads(list):
    """Each kind of load at each node, in each of the databases. They run inside a `with` block."""

    def __init__(self, nodes, databases, is_light=False):
        self.away = set()
        self.steps, pause_s = (LIGHT_STEPS, LIGHT_PAUSE_S) if is_light else (STEPS, PAUSE_S)
        super().__init__(kind(node, database, self.away, pause_s) for node in nodes for database in databases
                         for kind in (Bank, Producer, Worker, PlainWrites, LongDocument, AcrossSlots))

    def __enter__(self):
        for load in self:
            load.start()
        return self

    def __exit__(self, *_):
        for load in self:
            load.stopping.set()
        for load in self:
            load.join()

    def go_on(self, seconds=120):
        """Wait until each load whose node is there has had some more steps acknowledged."""
        wanted = [(load, len(load.acknowledged) + self.steps) for load in self if load.node not in self.away]
        end_s = time.monotonic() + seconds
        while stuck := [load.name for load, count in wanted if len(load.acknowledged) < count]:
            assert time.monotonic() < end_s, (stuck, self.errors())
            time.sleep(0.05)

    def errors(self):
        return [error for load in self for error in load.errors]

    def check(self, node):
        for load in self:
            with node.client(db=load.database, decode_responses=True) as client:
                load.check(client)
