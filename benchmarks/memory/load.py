"""A mixed load that writes a given amount of data, and checks the strings that it reads back.

Each client has its own keys and sends pipelines of some hundred commands. Three quarters of the bytes are
strings of 100 bytes to 10 KB; the rest are small collections and large ones, which outgrow their cache.
Keys that expire during the run come on top. Reads go to random places in all that was written. Half of each
value is random, so it compresses by half. Every other client uses database 1, which a cluster keeps whole.
"""

import random
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import hiredis

CLIENTS = 16
STRING_SIZES = (100, 300, 1000, 3000, 10_000, 10_000, 10_000, 10_000)
STRINGS, STRING_READS, ITEMS = 64, 24, 8         # of a pipeline
ITEM_BYTES = 3000
NOISE = random.Random(1).randbytes(1 << 20)
OLD_KEY = b"old:%d"
REPLY_S_MAX = 300
SCRIPT = b"""local sizes = {}
for i = 1, 100 do sizes[i] = #redis.call('GETRANGE', KEYS[1], 0, i * 50) end
redis.call('SET', KEYS[1], ARGV[1], 'EX', 5)
return #cjson.encode(sizes)"""

Command = tuple[bytes | int, ...]
pack: Callable[..., bytes] = hiredis.pack_command          # its stub allows only one word


def run(ports: list[int], data_bytes: int, old_strings: int = 0, first_client: int = 0) -> None:
    """`old_strings` are there already. Clients with other numbers write other keys. Raises
    RuntimeError at the first error or wrong value."""
    with ThreadPoolExecutor(CLIENTS) as pool:
        for done in [pool.submit(Client(number, old_strings).run, ports[number % len(ports)],
                                 data_bytes // CLIENTS)
                     for number in range(first_client, first_client + CLIENTS)]:
            done.result()


def size_of(number: int) -> int:
    return STRING_SIZES[number % len(STRING_SIZES)]


def value(number: int, size: int) -> bytes:
    start = number * 10_007 % (len(NOISE) - size)
    return NOISE[start:start + size // 2].ljust(size, b" ")


class Client:
    """`stored_bytes` counts the values that stay."""

    def __init__(self, number: int, old_strings: int) -> None:
        self.number, self.old_strings, self.draw = number, old_strings, random.Random(number)
        self.rounds = self.stored_bytes = 0
        self.reader = hiredis.Reader()

    def run(self, port: int, data_bytes: int) -> None:
        with socket.create_connection(("127.0.0.1", port), REPLY_S_MAX) as sock:
            self.ask(sock, [(b"SELECT", self.number % 2)])
            cursor = b"0"
            while self.stored_bytes < data_bytes:
                self.ask(sock, [*self.strings(), *self.expiring(), *self.small_collections(),
                                *self.large_collections()])
                self.rounds += 1
                self.check_strings(sock)
                replies = self.ask(sock, [(b"SCAN", cursor, b"COUNT", 50), *self.other_reads()])
                cursor = replies[0][0]

    def ask(self, sock: socket.socket, commands: list[Command]) -> list[list[bytes]]:
        sock.sendall(b"".join(map(pack, commands)))
        replies = []
        for command in commands:
            while (reply := self.reader.gets()) is False:
                if not (received := sock.recv(1 << 18)):
                    raise RuntimeError(f"the connection ended at {command[:2]}")
                self.reader.feed(received)
            if isinstance(reply, Exception):
                raise RuntimeError(f"{command[:2]}: {reply}")
            replies.append(reply)
        return replies

    def key(self, kind: bytes, number: int = 0) -> bytes:
        return b"%s:%d:%d" % (kind, self.number, number)

    def kept(self, number: int, size: int) -> bytes:
        self.stored_bytes += size
        return value(number, size)

    def strings(self) -> Iterator[Command]:
        for number in range(self.rounds * STRINGS, (self.rounds + 1) * STRINGS):
            lifetime = () if number % 5 else (b"EX", 86_400)
            yield b"SET", self.key(b"string", number), self.kept(number, size_of(number)), *lifetime

    def expiring(self) -> Iterator[Command]:
        for number in range(self.rounds * ITEMS, (self.rounds + 1) * ITEMS):
            yield b"SET", self.key(b"session", number), value(number, 200), b"EX", 1 + number % 25

    def small_collections(self) -> Iterator[Command]:
        number = self.rounds
        yield b"HSET", self.key(b"user", number), b"name", self.kept(number, 100), b"age", number
        yield b"HEXPIRE", self.key(b"user", number), 10, b"FIELDS", 1, b"age"
        yield b"SADD", self.key(b"tags", number), self.kept(number, 30), self.kept(number + 1, 30)
        yield b"ZADD", self.key(b"scores", number), number, self.kept(number, 30)
        yield b"RPUSH", self.key(b"inbox", number), self.kept(number, 100), self.kept(number + 1, 100)

    def large_collections(self) -> Iterator[Command]:
        numbers = range(self.rounds * ITEMS, (self.rounds + 1) * ITEMS)
        yield b"HSET", self.key(b"hash"), *[word for n in numbers for word in (n, self.kept(n, ITEM_BYTES))]
        yield b"RPUSH", self.key(b"list"), *[self.kept(n, 2 * ITEM_BYTES) for n in numbers]
        yield b"ZADD", self.key(b"zset"), *[word for n in numbers for word in (n, b"member:%d" % n)]
        yield b"SADD", self.key(b"set"), *[b"member:%d" % n for n in numbers]
        for number in numbers[:ITEMS // 2]:
            yield b"XADD", self.key(b"stream"), b"%d-1" % (number + 1), b"body", self.kept(number, ITEM_BYTES)

    def check_strings(self, sock: socket.socket) -> None:
        numbers = [self.draw.randrange(self.rounds * STRINGS) for _ in range(STRING_READS)]
        keys = [self.key(b"string", number) for number in numbers]
        if self.old_strings and self.number % 2 == 0:
            old = [self.draw.randrange(self.old_strings) for _ in range(2 * STRING_READS)]
            numbers, keys = numbers + old, keys + [OLD_KEY % number for number in old]
        replies: list[object] = [*self.ask(sock, [(b"GET", key) for key in keys])]
        if replies != [value(number, size_of(number)) for number in numbers]:
            raise RuntimeError(f"a wrong value among the strings {numbers} of client {self.number}")

    def other_reads(self) -> Iterator[Command]:
        """One read of a large collection in turn, and now and then what dashboards ask."""
        item = self.draw.randrange(self.rounds * ITEMS)
        reads: list[Command] = [
            (b"HGET", self.key(b"hash"), item), (b"LRANGE", self.key(b"list"), item, item + 10),
            (b"ZRANGE", self.key(b"zset"), item, item + 50), (b"HSCAN", self.key(b"hash"), 0, b"COUNT", 20),
            (b"SISMEMBER", self.key(b"set"), b"member:%d" % item),
            (b"XRANGE", self.key(b"stream"), item, b"+", b"COUNT", 10)]
        yield reads[self.rounds % len(reads)]
        yield b"HGETALL", self.key(b"user", item // ITEMS)
        if self.rounds % 4 == 0:
            yield b"EVAL", SCRIPT, 1, self.key(b"script"), value(item, 5000)
        if self.number < 2 and self.rounds % 500 == 20:
            yield (b"INFO",)
            yield (b"DBSIZE",)
