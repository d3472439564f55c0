"""Client programs in Python (see rig.py), with the settings of docs/clients.md: clients.py NAME"""

import itertools
import json
import os
import sys
import threading
import time

import redis
from redis.sentinel import Sentinel

SENTINELS = [tuple(address) for address in json.loads(os.environ["SENTINELS"])]
ASKING = {"socket_timeout": 0.5, "socket_connect_timeout": 0.5, "retry": None}
TIME_OUTS = {"socket_timeout": 1, "socket_connect_timeout": 1}
ANSWERS = sys.stdout                   # Celery puts its log there


def keep_sending(send, pause_s):
    for number in itertools.count():
        try:
            send(number)
            print(number, file=ANSWERS, flush=True)
        except Exception as error:
            print(repr(error), file=sys.__stderr__, flush=True)
        time.sleep(pause_s)


def master():
    return Sentinel(SENTINELS, sentinel_kwargs=ASKING, **TIME_OUTS).master_for("mymaster", db=1)


def insist(command, *words):
    while True:
        try:
            return command(*words)
        except redis.RedisError:
            time.sleep(0.1)


def run_redis_py():
    client = master()
    keep_sending(lambda number: client.sadd("done:redis-py", number), 0.01)


def run_celery():
    """A producer and a worker in one process."""
    from celery import Celery
    from kombu.transport.redis import QoS

    app, client = Celery(broker=";".join(f"sentinel://{host}:{port}/1" for host, port in SENTINELS)), master()
    app.conf.broker_transport_options = {"master_name": "mymaster", "sentinel_kwargs": ASKING,
                                         "socket_timeout": 3, "socket_connect_timeout": 1,
                                         "health_check_interval": 2}
    app.conf.broker_connection_retry_on_startup = True
    hold = QoS.append

    @app.task(name="note")
    def note(number):
        insist(client.sadd, "done:celery", number)

    # Celery pops a task and then stores it as unacknowledged. If that second step fails it drops the task,
    # with Redis as well. Such a task was delivered, so it is recorded here.
    def hold_or_record(qos, message, tag):
        try:
            hold(qos, message, tag)
        except redis.RedisError:
            if message.headers.get("task") == "note":
                insist(client.sadd, "dropped:celery", message.decode()[0][0])
            raise

    QoS.append = hold_or_record
    threading.Thread(target=keep_sending, args=(note.delay, 0.1), daemon=True).start()
    app.worker_main(["--quiet", "worker", "-l", "warning", "-P", "threads", "-c", "2", "--without-mingle"])


def end_with_input():
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    threading.Thread(target=end_with_input, daemon=True).start()
    {"redis-py": run_redis_py, "celery": run_celery}[sys.argv[1]]()
