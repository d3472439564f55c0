"""Steps whose events have rules of their own, and that random episodes seldom have: writes that change
nothing, deadlines that have passed, and several writes of one key in one job of a cluster."""

from tests.e2e.differential.episodes import Blocking
from tests.e2e.differential.other_commands import Soon

MANY = " ".join(f"m{number}" for number in range(200))
SECONDS, MS = 5_000_000_000, 5_000_000_000_000
LINES = [
    f"INCR a; EXPIRE a 600; PERSIST a; PERSIST a; PEXPIREAT a {MS}; PEXPIREAT a {MS}",
    f"SET a 1 PXAT {MS}; GETEX a PXAT {MS}; GETEX a PERSIST; GETEX a PERSIST; GETEX a PXAT 1",
    "SET a 1; SET a 1 PXAT 1; SET a 1 PXAT 1; SET a 1 EX 600; SET a 1 KEEPTTL; SET a EX GET",
    "MSETEX 1 a 1 PXAT 1; SET a 1; MSETEX 3 a 1 a 2 {a}b 3 PXAT 1; MSETEX 2 a 1 a 2 EX 600",
    "SET a 1; SET a 2 IFNE EX; SET a 3 EX 600 IFEQ 2; SET a 4 IFNE EX KEEPTTL; SET b 1 IFNE GET; MGET c d c",
    "SETBIT a 1 0; SETBIT a 1 0; SETRANGE a 0 x; SETRANGE a 0 x; INCRBY b 0; INCRBY b 0",
    "PFADD a; PFADD a; PFMERGE a; SET b 1; PFMERGE b; RESTORE a 1 junk ABSTTL REPLACE",
    "BITFIELD a OVERFLOW FAIL INCRBY u2 0 9; BITFIELD a SET u8 0 1 SET u8 0 0; BITFIELD a SET u8 0 0",
    f"RPUSH a {MANY}; RPUSH a x; LPOP a; LSET a 0 m1; LTRIM a 0 -1; EXPIRE a 600; LMOVE a a LEFT LEFT",
    "RPUSH a x; LMOVE a a LEFT LEFT; RPOPLPUSH a a; LSET a 0 x; LPOP a 0; RENAME a a; LTRIM a 1 0",
    f"SADD a {MANY}; SADD a x; SADD a x; SREM a x; SMOVE a a m1",
    "SADD a x y; SADD {a}b x; SMOVE a {a}b x; SMOVE {a}b a x; SPOP a 0; SPOP a 5",
    f"HSET a {MANY}; HSET a m0 m1; HINCRBY a n 0; HINCRBY a n 0; HEXPIREAT a {SECONDS} FIELDS 1 n; HDEL a m0",
    f"HSETEX a EXAT {SECONDS} FIELDS 1 f 1; HEXPIREAT a {SECONDS} FIELDS 1 f; HGETEX a PXAT {MS} FIELDS 1 f",
    "HSETEX a PXAT 1 FIELDS 1 f 1; HSETEX a EX 600 FIELDS 1 f 1; HSETEX a PXAT 1 FIELDS 1 f 1",
    "ZADD a 1 x; ZADD a 1 x; ZINCRBY a 0 x; ZADD a INCR 0 x; ZUNIONSTORE a 1 a; ZRANGESTORE a a 0 -1",
    "XGROUP CREATE a g 0 MKSTREAM; XGROUP SETID a g 0; XSETID a 1-1; XSETID a 1-1; XTRIM a MAXLEN 0",
    "XADD a NOMKSTREAM 1 f 1; XADD a MAXLEN 0 1 f 1; XADD a 2 MAXLEN 1; XADD a NOMKSTREAM MINID 9 3 f 1",
    "XGROUP CREATE a g 0 MKSTREAM; XGROUP DELCONSUMER a g c; XREADGROUP GROUP g c STREAMS a >",
]
EMPTY = [[b"DEL", b"a", b"b", b"{a}b"]]


def rare_steps():
    """Each of the LINES begins without keys, once as a pipeline and once as a transaction."""
    steps = []
    for commands in map(commands_of, LINES):
        steps += [commands, EMPTY, [[b"MULTI"], *commands, [b"EXEC"]], EMPTY]
    return [*steps, *between_databases(), *expiries(), *waits()]


def commands_of(line):
    return [command.encode().split() for command in line.split(";")]


def between_databases():
    return [commands_of("SET b 1; COPY b b DB 2; COPY c c DB 2")]


def expiries():
    yield [[b"PEXPIRE", b"b", Soon(b"EXISTS", b"b")]]
    yield commands_of("HSET a f 1 g 1")
    for field in (b"f", b"g"):
        yield [[b"HPEXPIRE", b"a", Soon(b"HEXISTS", b"a", field), b"FIELDS", b"1", field]]


def waits():
    for line in ("BLMOVE a {a}b LEFT LEFT 0; RPUSH a x", "XREAD BLOCK 0 STREAMS a b 0 0; XADD a 1 f 1"):
        waiting, write = commands_of(line)
        yield [Blocking(waiting), write]
    yield [*EMPTY, [b"SET", b"b", b"1"]]           # an expiry is not settled at once, so the leader reads
    yield [[b"PEXPIRE", b"b", Soon(b"EXISTS", b"b")]]
    yield [Blocking(waiting), write]
    yield commands_of("WATCH b; SET b 1; MULTI; GET c; GET d; EXEC")
