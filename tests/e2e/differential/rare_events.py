"""Steps whose events have rules of their own, and that random episodes seldom have: writes that change
nothing, deadlines that have passed, several writes of one key in one job of a cluster, and the pieces of
commands with keys of several slots."""

from tests.e2e.differential.episodes import SCRIPT_OF_MANY, Blocking, counted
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
# The keys a, b and c have three slots, so a spread database runs these commands in pieces.
ACROSS_SLOTS = [
    "RPUSH a x y; LMOVE a b LEFT RIGHT; RPOPLPUSH a b; LMOVE a b LEFT LEFT; SET c 1; LMOVE b c LEFT LEFT",
    "SET c 1; LMOVE a c LEFT LEFT; SMOVE a c x; RPOPLPUSH c a; SMOVE c a x; LMOVE c a UP LEFT",
    "SADD a x y; SADD b x; SMOVE a b x; SMOVE a b z; SMOVE a c y; SUNIONSTORE a b c; SINTERSTORE a b c",
    "RPUSH b x y; LMPOP 3 a b c LEFT; BLPOP a b 0.001; LMPOP 2 a b LEFT; ZADD c 1 x; ZMPOP 2 a c MIN",
    "RPUSH a x; LMPOP 3 a b LEFT; BZMPOP 1 3 a b MIN; LMPOP 2 a b UP; BLPOP a b x; LMPOP 2 b a LEFT COUNT 0",
    f"SET a 1 PXAT {MS}; RENAME a b; COPY b a; COPY b a; RENAMENX a b; COPY a b REPLACE; RENAME c a",
    f"HSETEX a EXAT {SECONDS} FIELDS 1 f 1; RPUSH b {MANY}; COPY b c; RENAME a b; RENAME c a; LPOP a",
    "MSETNX a 1 b 2 a 3; MSETNX c 1 a 2; MSETEX 2 a 1 c 2 KEEPTTL; MSETEX 2 a 1 b 2 XX EX 600; LCS a c",
    "SET a 1; BITOP OR b a c; BITOP AND b c c; PFADD b x; PFMERGE c b; PFMERGE c b; PFCOUNT b c; PFMERGE a b",
    "ZADD a 1 x; SADD b x y; ZUNIONSTORE c 2 a b; ZRANGESTORE b c 5 9; ZDIFFSTORE a 2 a c; ZINTER 2 a c",
    "GEOADD a 13 52 x; GEORADIUS a 13 52 1 km STORE b; GEOSEARCHSTORE b c FROMMEMBER x BYRADIUS 1 m",
    "RPUSH a b c; MSET b 2 c 1; SORT a BY * GET * GET #; DEL c; SORT a BY * GET * STORE c; SORT a GET *->f",
    "XADD a 1 f 1; XADD b 1 f 2; XREAD STREAMS a c b 0 0 0; XREAD STREAMS c a $ +; XREAD STREAMS c a 0 x",
    "XADD a 1 f 1; XGROUP CREATE a g 0; XREADGROUP GROUP g c STREAMS a b > >; XGROUP CREATE b g 0 MKSTREAM; "
    "XREADGROUP GROUP g c STREAMS a b > $; XREADGROUP GROUP g c STREAMS b a > >",
    "XADD a 1 f 1; XGROUP CREATE a g 0; XREADGROUP GROUP g c BLOCK 1 STREAMS a b c > > >; XPENDING a g; "
    "XGROUP CREATE b g 0 MKSTREAM; XREADGROUP GROUP g c BLOCK 1 STREAMS a b c > x >; XPENDING a g",
    "SET a 1; XREADGROUP GROUP g c BLOCK 1 STREAMS a b > >; XREADGROUP GROUP g c BLOCK 1 STREAMS b a > >",
]
# What these call depends on the replies that they get.
SCRIPTS = [
    b"while redis.call('LMOVE', 'a', 'b', 'LEFT', 'LEFT') do end return redis.call('LRANGE', 'b', 0, -1)",
    b"return redis.call('RPUSH', redis.call('RPOP', redis.call('LINDEX', 'a', 0)), redis.call('DBSIZE'))",
    b"for _, key in ipairs(redis.call('KEYS', 'a')) do redis.call('RENAME', key, 'c') end",
]
# The client fetches the further pages after the transaction.
SCANS = ["COPY a c; SCAN x COUNT 0; SCAN 0 COUNT 1", "DEL a; SADD a x; RENAME a b; SCAN 0 TYPE set"]
EMPTY = [[b"DEL", b"a", b"b", b"c", b"{a}b"]]


def rare_steps():
    """Each of the LINES begins without keys, once as a pipeline and once as a transaction."""
    steps = []
    for commands in map(commands_of, LINES):
        steps += [commands, EMPTY, [[b"MULTI"], *commands, [b"EXEC"]], EMPTY]
    return [*steps, *between_databases(), *expiries(), *waits()]


def steps_across_slots():
    """Each line of ACROSS_SLOTS begins without keys: as a pipeline, as a transaction, and as a script."""
    steps = []
    for commands in map(commands_of, ACROSS_SLOTS):
        script = [b"EVAL", SCRIPT_OF_MANY, b"0", *counted(commands)]
        steps += [commands, EMPTY, [[b"MULTI"], *commands, [b"EXEC"]], EMPTY, [script], EMPTY]
    for script in SCRIPTS:
        steps += [commands_of("RPUSH a a b c"), [[b"EVAL", script, b"0"]], EMPTY]
    for line in SCANS:
        steps += [commands_of("SET a 1; SET b 1"), commands_of(f"MULTI; {line}; EXEC"), EMPTY]
    waiting, write = commands_of("BLMOVE a b LEFT LEFT 0; RPUSH a x")
    return [*steps, [Blocking(waiting), write]]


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
