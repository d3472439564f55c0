"""Clients of a soak run: each does one thing after the other and goes to another node when one fails."""

import random
import threading
import time

import redis

from tests.soak.history import Cart

TIMEOUT_S = 3
REGISTERS, CARTS = 60, 4
CART_ITEMS_MAX = 300               # an item is at most 12 bytes, a pair at most 10,000
COUNTERS = 5                       # of each kind
BAG_ITEMS_MAX = 3000
# How a counter is raised and read, and how an item gets into a collection and all of them out.
RAISED = {
    "n": lambda redis, key, name: redis.incr(f"{key}:{name}"),
    "nf": lambda redis, key, name: redis.incrbyfloat(f"{key}:{name}", 1),
    "nh": lambda redis, key, name: redis.hincrby(key, name, 1),
    "nz": lambda redis, key, name: redis.zincrby(key, 1, name)}
SHOWN = {
    "n": lambda redis, key, name: int(redis.get(f"{key}:{name}") or 0),
    "nf": lambda redis, key, name: int(redis.get(f"{key}:{name}") or 0),
    "nh": lambda redis, key, name: int(redis.hget(key, name) or 0),
    "nz": lambda redis, key, name: int(redis.zscore(key, name) or 0)}
ADDED = {
    "bh": lambda redis, key, item: redis.hset(key, item, 1),
    "bs": lambda redis, key, item: redis.sadd(key, item),
    "bz": lambda redis, key, item: redis.zadd(key, {item: 1}),
    "bl": lambda redis, key, item: redis.rpush(key, item)}
HELD = {
    "bh": lambda redis, key: redis.hkeys(key), "bs": lambda redis, key: redis.smembers(key),
    "bz": lambda redis, key: redis.zrange(key, 0, -1), "bl": lambda redis, key: redis.lrange(key, 0, -1)}


class Client(threading.Thread):
    """`strict`: reads are judged while faults go on, which only a strict quorum stands. It works in the
    database of its `history`."""

    def __init__(self, number, nodes, history, seed, strict, pause_s):
        super().__init__(daemon=True, name=f"client {number}")
        self.number, self.nodes, self.history = number, nodes, history
        self.random, self.strict, self.pause_s = random.Random(f"{seed} {number}"), strict, pause_s
        self.stopping = threading.Event()
        self.count, self.connections, self.node = 0, {}, number % len(nodes)
        self.crash = None

    def run(self):
        try:
            while not self.stopping.is_set():
                self.step()
                time.sleep(self.random.random() * 2 * self.pause_s)
        except Exception as error:
            self.crash = error
            raise

    def step(self):
        act = self.random.choices(
            (self.set, self.get, self.delete, self.add_to_cart, self.count_up, self.add_to_bag),
            (38, 33, 8, 8, 7, 6))[0]
        with self.history.lock:
            self.history.operations += 1
        try:
            act()
        except redis.RedisError as error:
            with self.history.lock:
                self.history.errors += 1
            if not isinstance(error, redis.ResponseError) or self.random.random() < 0.2:
                self.move()

    # -- nodes --------------------------------------------------------------------------------

    @property
    def redis(self):
        if self.node not in self.connections:
            self.connections[self.node] = self.nodes[self.node].client(
                db=self.history.database, socket_timeout=TIMEOUT_S, socket_connect_timeout=TIMEOUT_S)
        return self.connections[self.node]

    def move(self):
        self.redis.close()
        self.node = (self.node + self.random.randrange(1, len(self.nodes))) % len(self.nodes)

    # -- what it does -------------------------------------------------------------------------

    def draw_key(self):
        return f"r:{self.random.randrange(REGISTERS)}"

    def draw_value(self):
        self.count += 1
        return b"%d.%d" % (self.number, self.count)

    def set(self):
        self.write(self.draw_value(), lambda key, value: self.redis.set(key, value))

    def delete(self):
        command = "DEL" if self.history.is_one_order else "KV.DEL"
        self.write(None, lambda key, _: self.redis.execute_command(command, key))

    def write(self, value, command):
        key = self.draw_key()
        with self.history.lock:
            register = self.history.register(key)
            write = register.begin(value, time.monotonic())
        command(key, value)
        with self.history.lock:
            register.end(write, time.monotonic())
            register.forget_old_deletes()

    def get(self):
        key, began = self.draw_key(), time.monotonic()
        value = self.redis.get(key)
        if self.strict:
            with self.history.lock:
                self.history.blame(key, self.history.register(key).fault(value, began))
                if self.history.is_one_order:
                    self.history.register(key).shown(value, time.monotonic())

    def add_to_cart(self):
        place, item = self.random.randrange(CARTS), self.draw_value()
        with self.history.lock:
            full = sum(key.startswith(f"c:{place}:") and len(cart.sent) >= CART_ITEMS_MAX
                       for key, cart in self.history.carts.items())
            key = f"c:{place}:{full}"
            cart = self.history.cart(key)
            owed = set(cart.acknowledged)
        context, siblings = self.redis.execute_command("KV.GET", key)
        items = union(siblings)
        if self.strict:
            with self.history.lock:
                self.history.blame(key, cart.fault(items, owed))
        with self.history.lock:
            cart.sent.add(item)
        self.redis.execute_command("KV.SET", key, b",".join(sorted(items | {item})), "CONTEXT", context)
        with self.history.lock:
            cart.acknowledged.add(item)

    def count_up(self):
        kind, name = self.random.choice(list(RAISED)), str(self.random.randrange(COUNTERS))
        with self.history.lock:
            counter = self.history.counter((kind, name))
            counter.sent += 1
        RAISED[kind](self.redis, kind, name)
        with self.history.lock:
            counter.acknowledged += 1

    def add_to_bag(self):
        kind, item = self.random.choice(list(ADDED)), self.draw_value()
        with self.history.lock:
            bag = self.history.bags.setdefault(kind, Cart())
            if len(bag.sent) >= BAG_ITEMS_MAX:
                return
            bag.sent.add(item)
        ADDED[kind](self.redis, kind, item)
        with self.history.lock:
            bag.acknowledged.add(item)


def union(siblings):
    return {item for value in siblings if value for item in value.split(b",")}
