"""The round trips of a pipeline do not grow with its length, however its commands alternate. A write takes
one in a row with each sync, so the same holds for syncs."""

import pytest

from tests.sim.costs.cluster import simulated

pytestmark = pytest.mark.slow

ROUND_TRIP_MS, REPEATS = 70, 20
ROUND_TRIPS_MAX = 5            # two batches in a row from a follower, and the time of their syncs
MIXES = (
    "SET a# 1; EXPIRE a# 600",
    "SET b# 1; INCR b#",
    "SET c 1; INCR c; SET d 1; INCR d; SET e 1; INCR e",
    "SET f #; GET f",
    "GET g#; SET g# 1",
    "DEL h#; SET h# 1",
    "SET i# 1; DEL i#; RPUSH i# 1; LLEN i#",
    "LPUSH j #; PUBLISH news #",
    "HSET k# f 1; EXPIRE k# 600; PUBLISH news #",
    "XADD l * f #; SPUBLISH news #",
    "SET m# 1; PING; INCR n; ECHO #; TIME",
    "SET o# 1; MULTI; INCR o#; EXPIRE o# 600; EXEC; PUBLISH news #",
    "MSET p# 1 q# 1; EXPIRE p# 600; EXPIRE q# 600",
    "DEL r s; HSET r f #; SADD s #; EXISTS r s",
    "SET t# 1; EVAL return(redis.call('incr',KEYS[1])) 1 t#",
    "EVAL return(redis.call('incr',KEYS[1])) 1 w#; PUBLISH news #",
)
ORDERED_MESSAGES = (
    "EVAL return(redis.call('publish','news',1)) 1 u; PUBLISH news #",
    "INCR v; PUBLISH news #; MULTI; INCR v; PUBLISH news #; EXEC",
)


def commands_of(mix):
    return [tuple(command.replace("#", str(number)).split())
            for number in range(REPEATS) for command in mix.split(";")]


@pytest.mark.parametrize(("database", "events", "mixes"), [
    (0, "", MIXES), (1, "", MIXES + ORDERED_MESSAGES),
    (0, "KEA", [mix for mix in MIXES if "EXPIRE k" in mix or "EXPIRE a" in mix]),
    (1, "KEA", [mix for mix in MIXES if "PUBLISH" in mix])])
def test_alternating_commands_share_their_round_trips(database, events, mixes):
    with simulated("abc", ROUND_TRIP_MS, always=True) as cluster:
        clients = [cluster.connect(node, database) for node in range(3)]
        clients[0].call("CONFIG", "SET", "notify-keyspace-events", events)
        clients[0].pipeline(*[("INCR", f"elect{number}") for number in range(20)])
        cluster.connect(2).call("SUBSCRIBE", "news")
        round_trips = {}
        for mix in mixes:
            for node, client in enumerate(clients):
                cluster.wait_ms(200)
                client.pipeline(*commands_of(mix))
                round_trips[mix, node] = client.round_trips
    assert {case: count for case, count in round_trips.items() if count > ROUND_TRIPS_MAX} == {}
