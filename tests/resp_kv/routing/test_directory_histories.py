"""Each replica's directory shows just its live items, through splits, deletes, restarts and purges.

DIRECTORY_SEEDS sets how many histories are run for each type.
"""

import os
from random import Random

import pytest

from cluster.atomic import view
from cluster.items import scan
from cluster.items.index import is_within
from cluster.items.layout import stored_at
from tests.resp_kv.large import forget, indexes, purge, repair
from tests.resp_kv.paged import tiny_pages
from tests.resp_kv.replicated import nodes
from tests.resp_kv.routing.test_two_sides import cut

__all__ = ["nodes", "tiny_pages"]
SEEDS = int(os.environ.get("DIRECTORY_SEEDS", "2"))
ENDINGS = (["DEL k"], ["DEL k"], ["PEXPIRE k 1"], ["SET k text", "DEL k"])


def names(draw, form, most):
    return " ".join(form.format(name=name, score=draw.randrange(4), value="v" * draw.choice([1, 2, 300]))
                    for name in draw.sample(range(300), draw.randint(1, most)))


def stream_lines(draw):
    return draw.choice([
        ["XGROUP CREATE k g 0 MKSTREAM", *["XADD k * f v"] * draw.randint(1, 20)], ["XTRIM k MAXLEN 5"],
        [f"XREADGROUP GROUP g c{draw.randrange(3)} COUNT 9 STREAMS k >"],
        [f"XGROUP DELCONSUMER k g c{draw.randrange(3)}"], ["XAUTOCLAIM k g c0 0 0 COUNT 3"]])


TYPES = {
    "set": lambda draw: [draw.choice([f"SADD k {names(draw, '{name}', 40)}",
                                      f"SREM k {names(draw, '{name}', 250)}"])],
    "hash": lambda draw: [draw.choice([f"HSET k {names(draw, '{name} {value}{score}', 40)}",
                                       f"HDEL k {names(draw, '{name}', 200)}"])],
    "zset": lambda draw: [draw.choice([*[f"ZADD k {names(draw, '{score} {name}', 40)}"] * 2, "ZPOPMAX k 9",
                                       f"ZREM k {names(draw, '{name}', 250)}", "ZREMRANGEBYRANK k 2 20"])],
    "list": lambda draw: [draw.choice([*[f"{end}PUSH k {names(draw, '{score}', 30)}" for end in "LR"],
                                       "LPOP k 9", "RPOP k 9", "LREM k 0 1", "LINSERT k AFTER 2 1"])],
    "stream": stream_lines,
}


def live_records(node, index, section):
    start = stored_at(index.items) + bytes([section])
    return [(int.from_bytes(record.key[len(start):][:8], "big"), record.key[len(start) + 8:], record.value)
            for record in node.engine.scan(start, start[:-1] + bytes([section + 1]))
            if not is_within({record.actor >> 32: record.hlc}, index.cover)]


def compare(nodes, number):
    """Return the number of items that were compared."""
    count = 0
    for index in list(indexes(nodes, number).held.values()):
        counted = index.counted_items()
        if (order := counted.pop(ord("o"), None)) is not None:
            assert sorted(item[1:] for item in order) == sorted(item[1:] for item in counted[ord("i")])
        assert counted == {section: live_records(nodes[number], index, section) for section in counted}
        assert sum(map(len, counted.values())) == index.size
        count += index.size
    return count


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("kind", TYPES)
def test_a_history(nodes, tiny_pages, monkeypatch, kind, seed):
    def write(client):
        for line in draw.choice(ENDINGS) if draw.random() < 0.08 else TYPES[kind](draw):
            assert "IOERR" not in str(client.run_patiently(*line.split()))
        nodes.pass_ms(draw.choice([0, 2]))

    monkeypatch.setattr(view, "PACKED_ITEMS_MAX", 2)
    monkeypatch.setattr(scan, "KEYS_AT_ONCE", 20)
    monkeypatch.setattr(scan, "KEYS_PER_STEP", 8)
    draw, compared = Random(seed), 0
    indexes(nodes, seed % 3).residents.cache.bytes_max = 0 if seed % 2 else 30_000
    for _ in range(80):
        write(nodes.clients[0])
        chance = draw.random()
        if chance < 0.4:
            compared += compare(nodes, draw.randrange(3))
        elif chance < 0.6:
            forget(nodes, draw.randrange(3))
        elif chance < 0.68:
            with cut(nodes) as sides:
                for _ in range(6):
                    write(draw.choice(sides))
            repair(nodes)
        elif chance < 0.71:
            repair(nodes, 2)
            if nodes.clients[0].run("EXISTS", "k"):        # or else an index may still count what is dropped
                purge(nodes)
    assert compared > 0
