"""An example of each command that uses stored data, and what it does with that data.

A word such as `@string` stands for a key that holds such a value (CONTENTS), and `@new` for a missing key.
Each example of a write does change something.
"""

from typing import NamedTuple

from resp_kv.commands import load

SCRIPT = "return redis.call(unpack(ARGV))"
LIBRARY = """#!lua name=levels
local function call(keys, args) return redis.call(unpack(args)) end
redis.register_function('call', call)
redis.register_function{function_name='call_ro', callback=call, flags={'no-writes'}}"""
CONTENTS = {
    "@new": [],
    "@string": ["SET @ 10"],
    "@expiring": ["SET @ 10 EX 1000"],
    "@hash": ["HSET @ a 1 b 2"],
    "@fields": ["HSET @ a 1 b 2", "HEXPIRE @ 1000 FIELDS 1 a"],
    "@json": ['JSON.SET @ $ {"a":[1,2],"n":2,"s":"x","t":true}'],
    "@list": ["RPUSH @ 1 2 3"],
    "@set": ["SADD @ a b"],
    "@zset": ["ZADD @ 1 a 2 b"],
    "@places": ["GEOADD @ 13 38 a 15 37 b"],
    "@sketch": ["PFADD @ a b"],
    "@stream": ["XADD @ 1-1 a 1", "XADD @ 2-1 a 2", "XGROUP CREATE @ g 0",
                "XREADGROUP GROUP g c COUNT 1 STREAMS @ >"],
}

READS = """
GET @string; MGET @string @new; STRLEN @string; GETRANGE @string 0 1; SUBSTR @string 0 1; DIGEST @string
GETBIT @string 1; BITCOUNT @string; BITPOS @string 1; BITFIELD_RO @string GET u8 0; LCS @string @expiring
PFCOUNT @sketch; EXISTS @string; TOUCH @string; TYPE @string; DUMP @string; TTL @expiring; PTTL @expiring
EXPIRETIME @expiring; PEXPIRETIME @expiring; OBJECT ENCODING @string; OBJECT REFCOUNT @string
OBJECT IDLETIME @string; OBJECT FREQ @new; MEMORY USAGE @string; SORT_RO @list; WATCH @string
HGET @hash a; HMGET @hash a b; HLEN @hash; HEXISTS @hash a; HSTRLEN @hash a; HGETALL @hash; HKEYS @hash
HVALS @hash; HSCAN @hash 0; HRANDFIELD @hash; HTTL @fields FIELDS 1 a; HPTTL @fields FIELDS 1 a
HEXPIRETIME @fields FIELDS 1 a; HPEXPIRETIME @fields FIELDS 1 a
LLEN @list; LINDEX @list 0; LRANGE @list 0 -1; LPOS @list 1
SISMEMBER @set a; SMISMEMBER @set a; SCARD @set; SMEMBERS @set; SSCAN @set 0; SRANDMEMBER @set
SINTER @set @new; SUNION @set @new; SDIFF @set @new; SINTERCARD 2 @set @new
ZCARD @zset; ZSCORE @zset a; ZMSCORE @zset a; ZRANK @zset a; ZREVRANK @zset a; ZSCAN @zset 0
ZRANDMEMBER @zset; ZRANGE @zset 0 -1; ZREVRANGE @zset 0 -1; ZRANGEBYSCORE @zset 0 9
ZREVRANGEBYSCORE @zset 9 0; ZRANGEBYLEX @zset - +; ZREVRANGEBYLEX @zset + -; ZCOUNT @zset 0 9
ZLEXCOUNT @zset - +; ZUNION 2 @zset @new; ZINTER 2 @zset @new; ZDIFF 2 @zset @new; ZINTERCARD 2 @zset @new
GEOPOS @places a; GEOHASH @places a; GEODIST @places a b; GEOSEARCH @places FROMMEMBER a BYRADIUS 1 km
GEORADIUS_RO @places 13 38 1 km; GEORADIUSBYMEMBER_RO @places a 1 km
XLEN @stream; XRANGE @stream - +; XREVRANGE @stream + -; XREAD STREAMS @stream 0; XPENDING @stream g
XINFO STREAM @stream; XINFO GROUPS @stream; XINFO CONSUMERS @stream g
JSON.GET @json; JSON.MGET @json @new $; JSON.TYPE @json; JSON.RESP @json; JSON.OBJKEYS @json
JSON.OBJLEN @json; JSON.STRLEN @json s; JSON.ARRLEN @json a; JSON.ARRINDEX @json a 1; JSON.DEBUG MEMORY @json
KV.GET @string; KV.VERSIONS @new; KV.CONFLICTS @string
KEYS *; SCAN 0; RANDOMKEY; DBSIZE
"""
OVERWRITES = """
SET @string 1; SET @new 1 EX 100; SET @hash 1 PXAT 9999999999999; SETEX @string 100 1; PSETEX @string 100000 1
MSET @string 1 @new 2; KV.SET @string 1; KV.SET @new 1 EX 100; KV.DEL @string; FLUSHDB; FLUSHALL
"""
UPDATES = """
SET @new 1 NX; SET @string 1 GET; SET @expiring 1 KEEPTTL; KV.SET @expiring 1 KEEPTTL; SETNX @new 1
MSETNX @new 1; MSETEX 1 @new 1 NX EX 100; GETSET @string 1; GETDEL @string; GETEX @string EX 100
APPEND @string 1; SETRANGE @string 1 1; INCR @string; DECR @string; INCRBY @string 2; DECRBY @string 2
INCRBYFLOAT @string 1.5; DELEX @string IFEQ 10; DELIFEQ @string 10; SETBIT @string 0 1
BITOP NOT @new @string; BITFIELD @string SET u8 0 1; PFADD @sketch c; PFMERGE @new @sketch
DEL @string; UNLINK @string; EXPIRE @string 100; PEXPIRE @string 100000
EXPIREAT @string 9999999999; PEXPIREAT @string 9999999999999; PERSIST @expiring; COPY @string @new
RENAME @string @new; RENAMENX @string @new; MOVE @string OTHER; SORT @list STORE @new
RESTORE @new 0 PAYLOAD; RESTORE-ASKING @new 0 PAYLOAD
HSET @hash c 3; HMSET @hash c 3; HSETNX @hash c 3; HDEL @hash a; HINCRBY @hash a 1; HINCRBYFLOAT @hash a 1.5
HEXPIRE @hash 100 FIELDS 1 a; HPEXPIRE @hash 100000 FIELDS 1 a; HEXPIREAT @hash 9999999999 FIELDS 1 a
HPEXPIREAT @hash 9999999999999 FIELDS 1 a; HPERSIST @fields FIELDS 1 a; HGETDEL @hash FIELDS 1 a
HGETEX @hash EX 100 FIELDS 1 a; HSETEX @hash EX 100 FIELDS 1 a 5
LPUSH @list 0; RPUSH @list 4; LPUSHX @list 0; RPUSHX @list 4; LPOP @list; RPOP @list; LSET @list 0 9
LTRIM @list 0 0; LINSERT @list BEFORE 2 9; LREM @list 0 2; LMOVE @list @new LEFT LEFT; RPOPLPUSH @list @new
LMPOP 1 @list LEFT; BLPOP @list 1; BRPOP @list 1; BLMOVE @list @new LEFT LEFT 1; BRPOPLPUSH @list @new 1
BLMPOP 1 1 @list LEFT
SADD @set c; SREM @set a; SPOP @set; SMOVE @set @new a; SINTERSTORE @new @set; SUNIONSTORE @new @set
SDIFFSTORE @new @set
ZADD @zset 3 c; ZINCRBY @zset 1 a; ZREM @zset a; ZRANGESTORE @new @zset 0 -1; ZREMRANGEBYRANK @zset 0 0
ZREMRANGEBYSCORE @zset 1 1; ZREMRANGEBYLEX @zset - +; ZUNIONSTORE @new 1 @zset; ZINTERSTORE @new 1 @zset
ZDIFFSTORE @new 1 @zset; ZPOPMIN @zset; ZPOPMAX @zset; ZMPOP 1 @zset MIN; BZPOPMIN @zset 1; BZPOPMAX @zset 1
BZMPOP 1 1 @zset MIN
GEOADD @places 14 38 c; GEOSEARCHSTORE @new @places FROMMEMBER a BYRADIUS 1 km
GEORADIUS @places 13 38 1 km STORE @new; GEORADIUSBYMEMBER @places a 1 km STORE @new
XADD @stream 3-1 a 3; XDEL @stream 1-1; XDELEX @stream IDS 1 1-1; XACKDEL @stream g IDS 1 1-1
XTRIM @stream MAXLEN 1; XSETID @stream 5-1; XACK @stream g 1-1; XCLAIM @stream g d 0 1-1
XAUTOCLAIM @stream g d 0 0; XREADGROUP GROUP g c STREAMS @stream >; XGROUP CREATE @stream h 0
XGROUP SETID @stream g $; XGROUP DESTROY @stream g; XGROUP CREATECONSUMER @stream g d
XGROUP DELCONSUMER @stream g c
JSON.SET @new $ 1; JSON.MSET @json n 5 @new $ 1; JSON.MERGE @json n 5; JSON.DEL @json; JSON.FORGET @json n
JSON.CLEAR @json; JSON.NUMINCRBY @json n 2; JSON.NUMMULTBY @json n 2; JSON.NUMPOWBY @json n 2
JSON.TOGGLE @json t; JSON.STRAPPEND @json s "y"; JSON.ARRAPPEND @json a 3; JSON.ARRINSERT @json a 0 3
JSON.ARRPOP @json a; JSON.ARRTRIM @json a 0 0
"""
# These look at their keys, and then find nothing to change.
UNCHANGING = """
SETNX @string 1; DEL @new; KV.HPURGE @hash; KV.EVICT @string 0; MIGRATE 127.0.0.1 1 @new 0 10
"""
# KV.WHERE asks each replica for its own version, and shows which have answered. PFDEBUG is not supported.
WITHOUT_A_LEVEL = {"kv.where", "pfdebug"}


class Example(NamedTuple):
    words: tuple
    reads: bool
    writes: bool

    @property
    def row(self):
        row = load()[self.words[0].lower().encode()]
        return row.subcommands[self.words[1].lower().encode()] if row.is_container else row

    @property
    def keys(self):
        return [word for word in self.words if word in CONTENTS]


def examples_in(text, reads, writes):
    lines = text.replace(";", "\n").splitlines()
    return [Example(tuple(line.split()), reads, writes) for line in lines if line.strip()]


EXAMPLES = [*examples_in(READS, True, False), *examples_in(UNCHANGING, True, False),
            *examples_in(UPDATES, True, True), *examples_in(OVERWRITES, False, True)]
