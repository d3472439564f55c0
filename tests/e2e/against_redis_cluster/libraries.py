"""Five cluster clients behind one interface. Routing, redirects and retries are each library's own.

    call(words, key)            one command, routed by the library
    pipeline(commands)          all in one go; each names its key second
    transaction(commands)       MULTI and EXEC
    script(text, key, argument) by the library's helper, which sends the digest first
    scan(pattern)               a whole walk, as the library's manual describes it
    broadcast(words)            [reply, ...] of all masters, or the one that the library makes of them
    masters()                   their ports, as the library knows them now
    psubscribe_at(port, pattern), ssubscribe(channel)
    messages()                  [(channel, message), ...] that have come since the last call

Those for Node.js are in node/cluster_worker.mjs.
"""

import asyncio
import contextlib
import inspect
import json
import subprocess
import threading
from functools import cache
from pathlib import Path

import glide
import redis
import redis.asyncio

from cluster.placement.keys import SLOTS
from tests.e2e.against_redis_cluster.deployments import PARTITIONS

HOST, TIMEOUT_S = "127.0.0.1", 20
NODE_FOLDER = Path(__file__).parents[1] / "node"
LOCK = threading.Lock()
OPTIONS = {"decode_responses": True, "socket_timeout": TIMEOUT_S}


def per_master(reply):
    """Return a list of replies, given {address: reply} or one reply."""
    is_by_address = isinstance(reply, dict) and reply and all(str(key).startswith(HOST) for key in reply)
    return list(reply.values()) if is_by_address else [reply]


def decoded(value):
    if isinstance(value, dict):
        return {decoded(key): decoded(inner) for key, inner in value.items()}
    if isinstance(value, list | tuple):
        return list(map(decoded, value))
    return value.decode("latin-1") if isinstance(value, bytes) else value


def contents(messages):
    return [(one["channel"], one["data"]) for one in messages if one and one["type"].endswith("message")]


class RedisPy:
    def open(self, port):
        self.client, self.listeners, self.shards = redis.RedisCluster(HOST, port, **OPTIONS), [], None

    def close(self):
        for listener in filter(None, [*self.listeners, self.shards]):
            listener.close()
        self.client.close()

    def call(self, words, key):
        return self.client.execute_command(*words)

    def pipeline(self, commands, transaction=False):
        pipeline = self.client.pipeline(transaction=transaction)
        for words in commands:
            pipeline.execute_command(*words)
        return pipeline.execute()

    def transaction(self, commands):
        return self.pipeline(commands, True)

    def script(self, text, key, argument):
        return self.client.register_script(text)([key], [argument])

    def scan(self, pattern):
        return list(self.client.scan_iter(pattern, 20))

    def broadcast(self, words):
        return per_master(self.client.execute_command(*words, target_nodes=self.client.PRIMARIES))

    def masters(self):
        return [node.port for node in self.client.get_primaries()]

    def psubscribe_at(self, port, pattern):
        listener = self.client.pubsub(host=HOST, port=port)
        listener.psubscribe(pattern)
        listener.get_message(timeout=TIMEOUT_S)
        self.listeners.append(listener)

    def ssubscribe(self, channel):
        self.shards = self.shards or self.client.pubsub()
        self.shards.ssubscribe(channel)

    def messages(self):
        found = []
        for read in [one.get_message for one in self.listeners] + (
                [self.shards.get_sharded_message] if self.shards else []):
            with contextlib.suppress(redis.ConnectionError):       # that master is gone
                found += iter(read, None)
        return contents(found)


class RedisPyAsyncio(RedisPy):
    async def open(self, port):
        self.client, self.listeners, self.shards = redis.asyncio.RedisCluster(HOST, port, **OPTIONS), [], None
        await self.client.initialize()

    async def close(self):
        for listener in filter(None, [*self.listeners, self.shards]):
            await listener.aclose()
        await self.client.aclose()

    async def scan(self, pattern):
        return [key async for key in self.client.scan_iter(pattern, 20)]

    async def broadcast(self, words):
        return per_master(await self.client.execute_command(*words, target_nodes=self.client.PRIMARIES))

    async def psubscribe_at(self, port, pattern):
        listener = self.client.pubsub(host=HOST, port=port)
        await listener.psubscribe(pattern)
        await listener.get_message(timeout=TIMEOUT_S)
        self.listeners.append(listener)

    async def ssubscribe(self, channel):
        self.shards = self.shards or self.client.pubsub()
        await self.shards.ssubscribe(channel)

    async def messages(self):
        found = []
        for read in [one.get_message for one in self.listeners] + (
                [self.shards.get_sharded_message] if self.shards else []):
            with contextlib.suppress(redis.ConnectionError):
                while message := await read(timeout=0.002):
                    found.append(message)
        return contents(found)


class Glide:
    """It exports traces and metrics only after `OpenTelemetry.init`, which nothing here calls."""

    async def open(self, port):
        glide.Logger.set_logger_config(glide.LogLevel.OFF)
        self.listeners = []
        self.client = await glide.GlideClusterClient.create(glide.GlideClusterClientConfiguration(
            [glide.NodeAddress(HOST, port)], request_timeout=TIMEOUT_S * 1000,
            advanced_config=glide.AdvancedGlideClusterClientConfiguration(TIMEOUT_S * 1000)))

    async def close(self):
        for client in *self.listeners, self.client:
            await client.close()

    def call(self, words, key):
        return self.client.custom_command(words)

    def pipeline(self, commands, is_atomic=False):
        batch = glide.ClusterBatch(is_atomic)
        for words in commands:
            batch.custom_command(words)
        return self.client.exec(batch, raise_on_error=True)

    def transaction(self, commands):
        return self.pipeline(commands, True)

    async def script(self, text, key, argument):
        script = glide.Script(text)
        return await self.client.invoke_script(script, [key], [argument])

    async def scan(self, pattern):
        cursor, found = glide.ClusterScanCursor(), []
        while not cursor.is_finished():
            cursor, keys = await self.client.scan(cursor, pattern, 20)
            found += keys
        return found

    async def broadcast(self, words):
        words = [*words[0].split(), *words[1:]]
        return per_master(decoded(await self.client.custom_command(words, glide.AllPrimaries())))

    async def masters(self):
        """AllPrimaries leaves out a dead master that the map still names. A route to its slots fails."""
        for slot in range(0, SLOTS, SLOTS // PARTITIONS):
            await self.client.custom_command(["ECHO", ""], glide.SlotIdRoute(glide.SlotType.PRIMARY, slot))
        replies = await self.client.custom_command(["ECHO", ""], glide.AllPrimaries())
        return [int(address.rpartition(b":")[2]) for address in replies]

    async def psubscribe_at(self, port, pattern):
        self.listeners.append(await glide.GlideClient.create(glide.GlideClientConfiguration(
            [glide.NodeAddress(HOST, port)], request_timeout=TIMEOUT_S * 1000,
            advanced_config=glide.AdvancedGlideClientConfiguration(TIMEOUT_S * 1000))))
        await self.listeners[-1].psubscribe({pattern}, TIMEOUT_S * 1000)

    def ssubscribe(self, channel):
        return self.client.ssubscribe({channel}, TIMEOUT_S * 1000)

    async def messages(self):
        return [(one.channel, one.message) for client in (*self.listeners, self.client)
                for one in iter(client.try_get_pubsub_message, None)]


def running_loop():
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


@cache
def glide_loop():
    """All its clients in a process get their replies through one loop, which therefore never ends."""
    return running_loop()


class PythonLibrary:
    """Makes the clients of a class above, and runs their coroutines on a loop that keeps going in between."""

    def __init__(self, client_class):
        with LOCK:
            self.client_class = client_class
            self.loop = glide_loop() if client_class is Glide else running_loop()

    def close(self):
        if self.client_class is not Glide:
            self.loop.call_soon_threadsafe(self.loop.stop)

    def new_handle(self):
        return self.client_class()

    def run(self, handle, method, arguments):
        async def awaited():
            result = getattr(handle, method)(*arguments)
            return await result if inspect.isawaitable(result) else result

        return decoded(asyncio.run_coroutine_threadsafe(
            asyncio.wait_for(awaited(), 2 * TIMEOUT_S), self.loop).result())


class NodeLibrary:
    """The same for the clients of one Node.js process."""

    def __init__(self, name):
        self.process = subprocess.Popen(["node", "cluster_worker.mjs", name], cwd=NODE_FOLDER, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.handles = 0

    def close(self):
        self.process.kill()
        self.process.communicate()

    def new_handle(self):
        self.handles += 1
        return self.handles

    def run(self, handle, method, arguments):
        print(json.dumps([handle, method, arguments]), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        if "error" in answer:
            raise RuntimeError(answer["error"])
        return answer.get("result")


class Client:
    """One client of a library, with the methods that the top of this file lists."""

    def __init__(self, library, port):
        self.library, self.handle = library, library.new_handle()
        self.open(port)

    def __getattr__(self, method):
        return lambda *arguments: self.library.run(self.handle, method, arguments)


LIBRARIES = {
    "redis-py": lambda: PythonLibrary(RedisPy), "redis-py asyncio": lambda: PythonLibrary(RedisPyAsyncio),
    "valkey-glide": lambda: PythonLibrary(Glide), "ioredis": lambda: NodeLibrary("ioredis"),
    "node-redis": lambda: NodeLibrary("node-redis")}
