"""Commands on a large collection while earlier writes are not committed yet give a single node's replies."""

from random import Random

import pytest

from tests.cluster.paging.test_against_memory import TYPES
from tests.resp_kv.large import forget, indexes, small
from tests.resp_kv.paged import PagedNode, tiny_pages
from tests.resp_kv.replicated import nodes, parsed
from tests.resp_kv.rig import encode

__all__ = ["nodes", "small", "tiny_pages"]


def send_together(nodes, clients, draw, command):
    """Return (position, commands, replies) of transactions that overlap. A counter tells their order."""
    nodes.hold(1, 0)
    nodes.hold(2, 0)
    sent = []
    for client in clients[:draw.randint(1, len(clients))]:
        commands = [command(draw) for _ in range(draw.choice([1, 1, 3]))]
        lines = ("MULTI",), ("INCR", "{k}order"), *commands, ("EXEC",)
        sent.append((client, commands, client.raw(b"".join(encode(*words) for words in lines))))
        for _ in range(min(draw.randrange(3), len(nodes.held))):
            nodes.queue.append(nodes.held.popleft())
        nodes.run()
    nodes.let_go()
    ended = [(commands, reply_of_exec(nodes, client, text)) for client, commands, text in sent]
    return sorted((replies[0], commands, replies[1:]) for commands, replies in ended)


def reply_of_exec(nodes, client, text):
    """Time has to pass, since a leader pauses between the portions of a collection that it loads."""
    for _ in range(1000):
        text += client.output()
        if parsed(text)[-1] != b"QUEUED":
            return parsed(text)[-1]
        nodes.pass_ms(1)
    raise TimeoutError("EXEC is never answered")


def compare(tmp_path, nodes, kind, seed, steps):
    draw, (command, everything), single = Random(seed), TYPES[kind], PagedNode(tmp_path / "single")
    clients = [nodes.new_client(0) for _ in range(6)]
    for number in range(3):
        indexes(nodes, number).residents.cache.bytes_max = draw.choice([4000, 1 << 30])
    for words in [command(draw) for _ in range(100)]:
        assert words[0] == "XINFO" or repr(clients[0].run(*words)) == repr(single.run(*words))
    for step in range(steps):
        for _, commands, replies in send_together(nodes, clients, draw, command):
            for words, reply in zip(commands, replies, strict=True):
                expected = single.run(*words)
                assert words[0] == "XINFO" or repr(reply) == repr(expected), (seed, step, words)
        if draw.random() < 0.1:
            forget(nodes, number := draw.randrange(3))
            nodes[number].rig.flush_to_tables()
    nodes.lose(0)
    everything = ("XRANGE", "k", "-", "+") if kind == "stream" else everything
    assert nodes.clients[2].run_patiently(*everything) == single.run(*everything)
    assert nodes.state(1, b"k").head.spread
    single.rig.close()


@pytest.mark.parametrize("kind", TYPES)
def test_random_transactions(tmp_path, nodes, tiny_pages, kind):
    compare(tmp_path, nodes, kind, 0, 60)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 9))
@pytest.mark.parametrize("kind", TYPES)
def test_many_random_transactions(tmp_path, nodes, tiny_pages, kind, seed):
    compare(tmp_path, nodes, kind, seed, 250)
