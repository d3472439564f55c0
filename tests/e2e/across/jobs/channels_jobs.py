"""A job is a message to a group of two consumers. Each must get every message, in order, and one answers."""

import asyncio

from channels_redis.core import RedisChannelLayer
from journal import PATIENCE_S, PRODUCER, WORKER, batches, note


def layer_at(url):
    return RedisChannelLayer([{"address": url, "socket_timeout": PATIENCE_S}], expiry=PATIENCE_S)


async def main():
    producer, worker, listener = map(layer_at, (PRODUCER, WORKER, WORKER))
    answers, jobs, copies = [await layer.new_channel() for layer in (producer, worker, listener)]
    await worker.group_add("room", jobs)
    await listener.group_add("room", copies)

    async def produce(numbers):
        for number in numbers:
            await producer.group_send("room", {"type": "job", "number": number})
        for number in numbers:
            assert await producer.receive(answers) == {"type": "result", "result": 2 * number}

    async def work(numbers):
        for _ in numbers:
            number = (await worker.receive(jobs))["number"]
            note("ran", number)
            await worker.send(answers, {"type": "result", "result": 2 * number})

    async def listen(numbers):
        assert [(await listener.receive(copies))["number"] for _ in numbers] == list(numbers)

    for numbers in batches():
        await asyncio.gather(produce(numbers), work(numbers), listen(numbers))
    for layer in producer, worker, listener:
        await layer.close_pools()


if __name__ == "__main__":
    asyncio.run(main())
