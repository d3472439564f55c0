"""The loads of the summary: the most common ones, and those in which resp-kv is furthest behind Redis.

Nothing is deleted between rows, so rows that need different data have different keys.
"""

from benchmarks.families.rows import (
    COUNTER,
    HYPERLOGLOG,
    ONE_FIELD,
    SMALL,
    SMALL_HASH,
    STRING,
    UNIQUE,
    WAKE_UP,
    Row,
    evalsha,
)
from benchmarks.server.compare import RATE_LIMITER

LARGE_STRING, COLD_STRING = "SET large:<key> <value>", "SET cold:<key> <value>"

BULLMQ = Row("BullMQ jobs", "")                    # run by benchmarks/cluster/bullmq.mjs
COLD_READS = Row("GET of 1 KB, cold", "GET cold:<key>", COLD_STRING, keys=42_000, pipeline=1,
                 value_bytes=1000)

ROWS = (
    Row("GET", "GET s:<key>", STRING, pipeline=1),
    Row("SET", STRING, pipeline=1),
    Row("GET, pipelined", "GET s:<key>", STRING),
    Row("SET, pipelined", STRING),
    Row("SET, one client", STRING, pipeline=1, clients=1),
    Row("INCR", COUNTER, COUNTER, pipeline=1),
    Row("HSET", ONE_FIELD, SMALL_HASH, keys=SMALL, pipeline=1),
    Row("Lua rate limiter", f"{evalsha(RATE_LIMITER)} 1 limit:<key> 600000",
        once=f'SCRIPT LOAD "{RATE_LIMITER}"', pipeline=1),
    Row("LPUSH wakes BRPOP", WAKE_UP, pipeline=1, clients=10, workers=30),
    BULLMQ,
    Row("PFADD, pipelined", f"PFADD p:<key> visitor:{UNIQUE}", HYPERLOGLOG, keys=100),
    # Its compactions would disturb the other rows, so it is the last on these servers.
    Row("SET of 10 KB", LARGE_STRING, keys=SMALL, pipeline=1, value_bytes=10_000),
    COLD_READS,
)
