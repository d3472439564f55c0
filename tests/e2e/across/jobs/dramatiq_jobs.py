"""The first job of each batch is delayed. Dramatiq's script declares none of the keys that it uses."""

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend
from journal import PATIENCE_S, PRODUCER, WORKER, batches, note
from redis import Redis


def double(number):
    note("ran", number)
    return 2 * number


def actor_at(url):
    client = Redis.from_url(url, socket_timeout=PATIENCE_S)
    broker = RedisBroker(client=client, heartbeat_timeout=1000 * PATIENCE_S, maintenance_chance=100_000)
    broker.add_middleware(Results(backend=RedisBackend(client=client)))
    return dramatiq.actor(double, broker=broker, store_results=True)


def main():
    actor = actor_at(PRODUCER)
    results = actor.broker.get_results_backend()
    worker = dramatiq.Worker(actor_at(WORKER).broker, worker_threads=2)
    worker.start()
    for numbers in batches():
        messages = [actor.send_with_options(args=(number,), delay=10 if number == numbers[0] else None)
                    for number in numbers]
        assert [results.get_result(message, block=True, timeout=1000 * PATIENCE_S)
                for message in messages] == [2 * number for number in numbers]
    actor.broker.join(actor.queue_name)
    worker.stop()


if __name__ == "__main__":
    main()
