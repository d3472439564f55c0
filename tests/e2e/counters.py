"""Connections that each count on a key of their own, and show whether every command ran exactly once.

After a closed connection or an error a counter sends its command again, as the usual clients do. So a key
that is ahead of its acknowledgements shows commands that ran twice, and one that is behind shows lost ones.
"""

import threading
import time

import redis

SCRIPT = "return redis.call('INCR', KEYS[1])"
RETRY_S = 0.01


def by_transaction(client, key):
    return client.pipeline(transaction=True).incr(key).execute()[0]


def in_document(client, key):
    client.execute_command("JSON.SET", key, "$", '{"n":0,"pad":"%s"}' % ("x" * 2000), "NX")
    client.execute_command("JSON.NUMINCRBY", key, "$.n", 1)
    return int(client.execute_command("JSON.GET", key, ".n"))


# Each adds one to its key and returns the result. With the step MGET, the counter then reads the key.
STEPS = {
    "INCR": lambda client, key: client.incr(key),
    "RPUSH": lambda client, key: client.rpush(key, "item"),
    "HINCRBY": lambda client, key: client.hincrby(key, "field"),
    "EVAL": lambda client, key: client.eval(SCRIPT, 1, key),
    "MULTI": by_transaction,
    "MGET": lambda client, key: client.incr(key),
}
NEWER_STEPS = {"JSON": in_document}        # which an older cluster version refuses


class Counter(threading.Thread):
    """`acknowledged_s` has the time of each reply, `closed` the connections that broke or fell silent, and
    `errors` the error replies. `repeated` and `lost` count how far the replies have jumped ahead and back."""

    def __init__(self, client, key, step, interval_s):
        super().__init__(daemon=True)
        self.client, self.key, self.step, self.interval_s = client, key, step, interval_s
        self.acknowledged_s, self.errors, self.stopping = [], [], threading.Event()
        self.closed = self.repeated = self.lost = self.value = 0

    def run(self):
        while not self.stopping.is_set():
            time.sleep(self.interval_s if self.count() else RETRY_S)

    def count(self):
        try:
            self.acknowledge((STEPS | NEWER_STEPS)[self.step](self.client, self.key))
            if self.step == "MGET" and self.client.mget(self.key, self.key) != [b"%d" % self.value] * 2:
                self.errors.append(f"MGET does not show {self.value}")
        except (redis.ConnectionError, redis.TimeoutError):
            self.closed += 1
            return False
        except redis.RedisError as error:
            self.errors.append(str(error))
            return False
        return True

    def acknowledge(self, value):
        self.acknowledged_s.append(time.monotonic())
        self.repeated += max(0, value - self.value - 1)
        self.lost += max(0, self.value + 1 - value)
        self.value = value


class Counters(list):
    """One Counter for each client, with the `steps` in turn. They run inside a `with` block."""

    def __init__(self, clients, prefix, steps=("INCR",), interval_s=0.0):
        super().__init__(Counter(client, f"{prefix}:{number}", steps[number % len(steps)], interval_s)
                         for number, client in enumerate(clients))

    def __enter__(self):
        for counter in self:
            counter.start()
        return self

    def __exit__(self, *_):
        for counter in self:
            counter.stopping.set()
        for counter in self:
            counter.join()
            counter.client.close()

    def go_on(self, replies, seconds=60):
        """Wait for so many further replies on each connection, and return whether they came in time."""
        wanted = [len(counter.acknowledged_s) + replies for counter in self]
        end_s = time.monotonic() + seconds
        while any(len(counter.acknowledged_s) < count for counter, count in zip(self, wanted, strict=True)):
            if time.monotonic() > end_s:
                return False
            time.sleep(0.02)
        return True

    def harm(self):
        """Return what the clients have noticed beside pauses. A connection counts once, however often it
        tried again."""
        return {"closed": sum(counter.closed > 0 for counter in self),
                "errors": [error for counter in self for error in counter.errors],
                "repeated": sum(counter.repeated for counter in self),
                "lost": sum(counter.lost for counter in self)}


UNHARMED = {"closed": 0, "errors": [], "repeated": 0, "lost": 0}
