"""Scripts and transactions publish while their leader fails, and subscribers of the other nodes miss nothing.

tests/resp_kv/messages/test_messages_of_a_failed_leader.py has the same with a fixed order of frames.
"""

import threading
from concurrent.futures import ThreadPoolExecutor

from tests.e2e.failover.rig import new_name, scenario
from tests.e2e.server import eventually

SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('PUBLISH', KEYS[1], ARGV[1])"
PUBLISHERS, ROUNDS = 24, 20


def publish(client, name, number, sent, stop):
    while not stop.is_set():
        text = b"%d:%d" % (number, len(sent))
        if len(sent) % 2:
            client.eval(SCRIPT, 1, name, text)
        else:
            client.pipeline().incr(name).publish(name, text).execute()
        sent.append(text)


def listen(subscriber):
    """Return the messages up to the last of the two nodes' words `end`."""
    heard, messages = [], subscriber.listen()
    for _ in range(2):
        heard += iter(lambda: next(messages)["data"], b"end")
    return heard


def go_on(sent, publishers):
    goals = [len(one) + ROUNDS for one in sent]
    eventually(lambda: any(one.done() for one in publishers)
               or all(len(one) >= goal for one, goal in zip(sent, goals, strict=True)), 60)


@scenario(("whole", "freeze"), fault=("kill", "freeze"))
def test_every_message_arrives_once_and_in_its_order(cluster, fault):
    name, stop, sent = new_name(), threading.Event(), [[] for _ in range(PUBLISHERS)]
    victim, *others = cluster.ranked(name)
    cluster.configure("leader-affinity-rate", 0)       # or the lead would move, which is a handover too
    subscribers = [cluster[number].client().pubsub() for number in others]
    for subscriber in subscribers:
        subscriber.subscribe(name)
        assert subscriber.get_message(timeout=30)["type"] == "subscribe"
    with ThreadPoolExecutor(PUBLISHERS + len(subscribers)) as pool:
        listeners = [pool.submit(listen, subscriber) for subscriber in subscribers]
        publishers = [pool.submit(publish, cluster[others[number % 2]].client(), name, number,
                                  sent[number], stop) for number in range(PUBLISHERS)]
        try:
            go_on(sent, publishers)
            cluster.strike(fault, victim)
            go_on(sent, publishers)
            counts = [len(one) for one in sent]        # the order is not kept across a later handover
            cluster.thaw(victim)           # it now sends what it had committed
            go_on(sent, publishers)
        finally:
            stop.set()
            errors = [one.exception() for one in publishers]
            for number in others:
                cluster[number].client().publish(name, "end")
    assert not any(errors), cluster.logs
    for listener in listeners:
        heard = listener.result()
        assert sorted(heard) == sorted(text for texts in sent for text in texts)
        for texts, count in zip(sent, counts, strict=True):
            assert [text for text in heard if text in texts[:count]] == texts[:count]
