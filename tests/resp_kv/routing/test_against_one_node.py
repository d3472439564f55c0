"""At QUORUM three nodes answer as one does, while keys are replaced, renamed and purged, and nodes go away.

Leaves are tiny here, so that a few commands take a collection through all its forms.
"""

from contextlib import closing
from itertools import combinations
from random import Random

import pytest

from tests.resp_kv.large import forget, purge, repair
from tests.resp_kv.replicated import Replicated
from tests.resp_kv.rig import Rig
from tests.sim.elements.growth import tiny_pages
from tests.sim.search import reaching
from tests.sizes import seeds

KEYS, NAMES = ("{a}1", "{a}2"), 16
# K and O: the two keys; N: a number; ID: a growing one; SOME, PAIRS, ALL: several numbers.
OF_KEYS = ("DEL K", "RENAME K O", "COPY K O REPLACE", "EXPIRE K 5", "PERSIST K", "SET K 1 EX 5", "EXISTS K")
OF_TYPES = {
    "h": ("HSET K PAIRS", "HSET K PAIRS", "HDEL K SOME", "HDEL K ALL", "HINCRBY K N 3", "HINCRBY K 0 3"),
    "s": ("SADD K SOME", "SADD K SOME", "SREM K SOME", "SMOVE K O N", "SDIFFSTORE K K O"),
    "z": ("ZADD K PAIRS", "ZADD K PAIRS", "ZREM K SOME", "ZPOPMIN K 5", "ZINCRBY K 2 0",
          "ZUNIONSTORE K 2 K O"),
    "l": ("RPUSH K SOME", "LPUSH K SOME", "LPOP K 4", "LSET K 1 q", "LREM K 0 N", "LMOVE K O LEFT RIGHT"),
    "x": ("XADD K ID a b", "XADD K ID a b", "XDEL K SOME", "XTRIM K MAXLEN N", "XGROUP CREATE K g 0",
          "XREADGROUP GROUP g c COUNT 2 STREAMS K >", "XACK K g SOME")}
READS = ("TYPE K", "TTL K", "HMGET K ALL", "SMISMEMBER K ALL", "ZRANGE K 0 -1 WITHSCORES", "LRANGE K 0 -1",
         "XRANGE K - +")
EVENTS = {"repair": 2, "purge": 1, "wait": 3, "forget": 14}
FAILURES = {"lose 0": 8, "lose 1": 5, "lose 2": 5, "heal": 4}


@pytest.mark.parametrize("seed", seeds(4, in_ci=2))
def test_any_history(tmp_path, seed):
    assert difference(tmp_path, history(seed, EVENTS)) is None


@pytest.mark.parametrize("seed", [0, 1])
def test_with_one_node_away_at_a_time(tmp_path, seed):
    assert difference(tmp_path, history(seed, EVENTS | FAILURES)) is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [126, 293])
def test_a_string_that_follows_a_collection_covers_the_strings_before_it(tmp_path, seed):
    with reaching("a string follows a collection"):
        assert difference(tmp_path, history(seed, EVENTS | FAILURES)) is None


@pytest.mark.slow
@pytest.mark.parametrize("seed", [32, 217, 289, 294])
def test_a_transaction_deletes_or_replaces_a_collection_that_it_has_changed(tmp_path, seed):
    steps = list(history(seed, EVENTS))
    assert any(map(replaces_what_it_has_changed, steps))
    assert difference(tmp_path, steps) is None


def replaces_what_it_has_changed(step):
    changing = {form.split()[0] for forms in OF_TYPES.values() for form in forms}
    commands = [] if isinstance(step, str) else map(str.split, step)
    return any(first[0] in changing and later[0] in ("DEL", "SET", "RENAME") and first[1] in later
               for first, later in combinations(commands, 2))


def difference(folder, steps):
    """The first one, or None. A step is an event, or the lines of a transaction."""
    with tiny_pages(2), closing(Replicated(folder)) as nodes, closing(Rig(folder / "one")) as one:
        away = None
        for step in steps:
            before_ms = nodes[0].clock.now_ms
            if isinstance(step, str):
                away = happen(nodes, step, away)
                one.advance(nodes[0].clock.now_ms - before_ms)
                continue
            lines = step if len(step) == 1 else ["MULTI", *step, "EXEC"]
            client = nodes.clients[int(away == 0)]
            if away == 0 and len(step) == 1:       # a plain write waits until the lost leader is replaced
                found = client.run_patiently(*step[0].split())
            else:
                found = client.pipeline(*lines)[-1]
            expected = [one.run(*line.split()) for line in lines][-1]
            one.advance(nodes[0].clock.now_ms - before_ms)
            if repr(found) != repr(expected):
                return step, found, expected
    return None


def happen(nodes, event, away):
    """The node that is away afterwards, or None."""
    if event == "wait":
        nodes.pass_ms(6000)
    elif event == "purge":
        purge(nodes)
    elif event == "forget":
        forget(nodes, int(away == 0))
    else:
        nodes.up(0, 1, 2)
        away = int(event[-1]) if event.startswith("lose") else None
        if away is not None:
            nodes.lose(away)
        nodes.pass_ms(1000)
        repair(nodes, 2 * (event == "repair"))
    return away


def history(seed, events):
    random = Random(seed)
    forms = [form for tag in random.choice((*OF_TYPES, "hszlx", "hz")) for form in OF_TYPES[tag]]
    for id in range(1, 100):
        if random.random() < 0.3:
            yield random.choices(list(events), events.values())[0]
        if random.random() < 0.3:
            keys = random.sample(KEYS, 2)
            yield [filled(random, form, keys, id) for form in READS]
        yield [filled(random, random.choice(OF_KEYS if random.random() < 0.25 else forms),
                      KEYS if random.random() < 0.7 else KEYS[::-1], id)
               for _ in range(random.choice((1, 1, 1, 3, 6)))]


def filled(random, form, keys, id):
    numbers = random.choices(range(NAMES), k=2 * random.choice((1, 1, 2, 4, 8)))
    words = {"K": keys[:1], "O": keys[1:], "N": numbers[:1], "ID": [id], "SOME": numbers[::2],
             "PAIRS": numbers, "ALL": range(NAMES)}
    return " ".join([str(word) for place in form.split() for word in words.get(place, [place])])
