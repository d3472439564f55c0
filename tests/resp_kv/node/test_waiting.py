"""The queues of clients that wait for keys, without any command."""

from types import SimpleNamespace

import pytest

from resp_kv.errors import CommandError
from resp_kv.node import waiting as module
from resp_kv.node.host import Timer
from resp_kv.node.traffic import Traffic
from resp_kv.node.waiting import Waiting
from resp_kv.resp.values import NULL_ARRAY


class Shared:
    def on_the_spot(self, ask, key):
        return ask(key)


class Lists:
    """A node of one database, whose keys have a number of values."""

    def __init__(self):
        self.keyspaces, self.shared, self.values = [self], Shared(), {}

    def type(self, key):
        return "list" if self.exists(key) else None

    def exists(self, key):
        return self.values.get(key, 0) > 0


class Client:
    db, last_command = 0, "blpop"

    def __init__(self, waiting, node, keys):
        self.waiting, self.node, self.keys, self.got = waiting, node, keys, []
        self.ask(0)

    def ask(self, timeout_ms):
        self.waiting.add(self, self.keys, timeout_ms)

    def wake(self):
        for key in self.keys:
            if self.node.exists(key):
                self.node.values[key] -= 1
                self.got.append(key)
                self.waiting.remove(self)
                return
        if self.waiting.answer(self) is not None:
            self.got.append(self.waiting.answer(self))
            self.waiting.remove(self)


@pytest.fixture
def parts():
    timers = []

    def call_later(delay_ms, callback):
        timers.append(Timer(callback))
        return timers[-1]

    return Waiting(Traffic(), call_later), Lists(), timers


def test_clients_with_other_keys_are_served_in_order_of_arrival(parts):
    waiting, node, _ = parts
    clients = [Client(waiting, node, keys) for keys in ([b"a", b"b"], [b"b"], [b"b", b"a"], [b"b"])]
    assert len(waiting.wait_queues.demands) == 2
    waiting.wrote(None, SimpleNamespace(name="brpop", blocks=True), [b"BRPOP", b"a", b"b", b"1"])
    assert not waiting.filled              # a pop gives nobody anything
    for client in clients:
        node.values[b"b"] = 1
        waiting.filled[0, b"b"] = None
        waiting.serve(node)
        assert client.got == [b"b"]


def test_who_waits_longest_is_served_first_and_only_as_far_as_it_goes(parts):
    waiting, node, _ = parts
    first, second, third = [Client(waiting, node, [b"a", b"b"]) for _ in range(3)]
    node.values[b"b"] = 2
    pusher = SimpleNamespace(db=0, node=node, may_wait=True)
    row = SimpleNamespace(name="rpush", keys_of=list, blocks=False)
    waiting.wrote(pusher, row, [b"b", b"other"])
    waiting.serve(node)
    assert (first.got, second.got, third.got) == ([b"b"], [b"b"], [])
    assert waiting.traffic.awaited
    waiting.remove(third)
    assert not waiting.traffic.awaited and waiting.queues == {} == waiting.waiters


def test_the_end_of_the_time_comes_once(parts):
    waiting, node, timers = parts
    client = Client(waiting, node, [b"a"])
    waiting.remove(client)
    client.ask(50)
    client.ask(50)
    assert len(timers) == 1
    timers[0].callback()
    assert client.got == [NULL_ARRAY] and timers[0].callback is None
    assert not waiting.end(client)


def test_there_is_a_limit(parts, monkeypatch):
    waiting, node, _ = parts
    monkeypatch.setattr(module, "WAITERS_MAX", 1)
    Client(waiting, node, [b"a"])
    with pytest.raises(CommandError, match="too many clients"):
        Client(waiting, node, [b"a"])
