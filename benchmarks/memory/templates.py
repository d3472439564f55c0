"""How to call each command of the table that takes keys, on values of any size.

A template is one or more commands, separated by semicolons. Its holes are filled by drawing.py:

    string hash list set zset stream geo sketch counter    an existing key of that kind
    any                  one of any kind                   new       a key that does not exist
    strings keys         hundreds of keys                  few       strings that one reply may hold
    pairs                new keys, each with a value       value     bytes of the round's size
    item                 a field or member of the round's collections; other: one that they lack

A kind with a 2 behind it is a second key. A command that begins with ~ has a reply that depends on time or
chance, or is our own, so only its errors are compared; with * its elements come in any order.
"""

FAR = "4102444800"             # a time in seconds that no run lives to see
GROUP = "XGROUP CREATE {stream} g 0"
READ = f"{GROUP}; XREADGROUP GROUP g c COUNT 1 STREAMS {{stream}} >"
FIELD = "FIELDS 1 {item}"

TEMPLATES = [line.strip() for line in f"""
    GET {{string}}
    SET {{new}} {{value}}
    SET {{string}} {{value}} GET
    SETNX {{new}} {{value}}
    SETEX {{string}} 1000 {{value}}
    PSETEX {{new}} 1000000 {{value}}
    GETSET {{string}} {{value}}
    GETDEL {{string}}
    GETEX {{string}} EXAT {FAR}
    GETRANGE {{string}} 5 -5
    SUBSTR {{string}} 0 10
    SETRANGE {{string}} 3 abc; STRLEN {{string}}
    APPEND {{string}} tail; APPEND {{string}} tail; GETRANGE {{string}} -20 -1
    MGET {{few}}
    MSET {{pairs}}
    MSETNX {{new}} {{value}} {{new2}} {{value}}
    MSETEX 2 {{new}} {{value}} {{new2}} {{value}} EX 1000
    DIGEST {{string}}
    DELEX {{string}} IFNE x
    ~DELIFEQ {{string}} x
    LCS {{counter}} {{counter2}}
    INCR {{counter}}; DECR {{counter}}; INCRBY {{counter}} 5
    DECRBY {{counter}} 2; INCRBYFLOAT {{counter}} 0.5
    SETBIT {{string}} 9 1; SETBIT {{string}} 9 0; SETBIT {{string}} 10 1; GETBIT {{string}} 9
    BITCOUNT {{string}}; BITPOS {{string}} 1
    BITFIELD {{string}} INCRBY u8 8 1; BITFIELD_RO {{string}} GET u8 8
    BITOP OR {{new}} {{strings}}; BITCOUNT {{new}}
    PFADD {{sketch}} {{value}}; PFCOUNT {{sketch}} {{sketch2}}; PFMERGE {{new}} {{sketch}} {{sketch2}}
    EXISTS {{keys}}
    TOUCH {{keys}}
    DEL {{strings}}
    UNLINK {{any}} {{any2}}
    TYPE {{any}}; ~MEMORY USAGE {{any}}; ~OBJECT ENCODING {{any}}
    EXPIRE {{any}} 1000; ~TTL {{any}}; PEXPIRE {{any}} 1000000; ~PTTL {{any}}; PERSIST {{any}}
    EXPIREAT {{any}} {FAR}; EXPIRETIME {{any}}; PEXPIREAT {{any}} {FAR}000; PEXPIRETIME {{any}}
    RENAME {{any}} {{new}}; RENAMENX {{new}} {{new2}}
    COPY {{any}} {{new}}; TYPE {{new}}
    ~DUMP {{any}}
    ~KV.GET {{string}}; ~KV.VERSIONS {{string}}
    ~KV.SET {{new}} {{value}}; ~KV.DEL {{new}}
    HSET {{hash}} {{other}} {{value}}; HSETNX {{hash}} {{item}} x; HMSET {{hash}} {{item}} {{value}}
    HGET {{hash}} {{item}}; HMGET {{hash}} {{item}} {{other}}
    HEXISTS {{hash}} {{item}}; HSTRLEN {{hash}} {{item}}; HLEN {{hash}}
    *HGETALL {{hash}}
    *HKEYS {{hash}}; *HVALS {{hash}}
    ~HRANDFIELD {{hash}} 1 WITHVALUES; ~HSCAN {{hash}} 0 COUNT 1
    HDEL {{hash}} {{item}}; HINCRBY {{hash}} n 2; HINCRBYFLOAT {{hash}} n 0.5
    HGETDEL {{hash}} {FIELD}
    HGETEX {{hash}} EXAT {FAR} {FIELD}; HSETEX {{hash}} EXAT {FAR} {FIELD} {{value}}
    HEXPIRE {{hash}} 1000 {FIELD}; ~HTTL {{hash}} {FIELD}; HPEXPIRE {{hash}} 1000000 {FIELD}
    HEXPIREAT {{hash}} {FAR} {FIELD}; HEXPIRETIME {{hash}} {FIELD}; ~HPTTL {{hash}} {FIELD}
    HPEXPIREAT {{hash}} {FAR}000 {FIELD}; HPEXPIRETIME {{hash}} {FIELD}; HPERSIST {{hash}} {FIELD}
    LPUSH {{list}} {{value}}; RPUSHX {{list}} x; LPUSHX {{list}} x; RPUSH {{new}} {{value}}
    LPOP {{list}}; RPOP {{list}}; LLEN {{list}}
    LRANGE {{list}} 0 -1
    LINDEX {{list}} 0; LPOS {{list}} x; LSET {{list}} 0 {{value}}
    LINSERT {{list}} BEFORE x y; LREM {{list}} 0 x; LTRIM {{list}} 1 -1
    LMOVE {{list}} {{new}} LEFT RIGHT; RPOPLPUSH {{new}} {{list}}
    BLMOVE {{list}} {{new}} LEFT RIGHT 0.01; BRPOPLPUSH {{new}} {{list}} 0.01
    BLPOP {{list}} 0.01; BRPOP {{list}} 0.01
    LMPOP 1 {{list}} LEFT; BLMPOP 0.01 1 {{list}} RIGHT
    SORT {{list}} ALPHA STORE {{new}}; SORT_RO {{list}} ALPHA LIMIT 0 1
    SADD {{set}} {{other}}; SREM {{set}} {{item}}; SCARD {{set}}
    SISMEMBER {{set}} {{item}}; SMISMEMBER {{set}} {{item}} x
    *SMEMBERS {{set}}
    ~SRANDMEMBER {{set}}; ~SSCAN {{set}} 0 COUNT 1; ~SPOP {{set}}
    SMOVE {{set}} {{new}} {{item}}
    *SINTER {{set}} {{set2}}; SINTERCARD 2 {{set}} {{set2}}
    *SUNION {{set}} {{set2}}; *SDIFF {{set}} {{set2}}
    SUNIONSTORE {{new}} {{set}} {{set2}}; SDIFFSTORE {{new}} {{set}} {{set2}}
    SINTERSTORE {{new}} {{set}} {{set2}}
    ZADD {{zset}} 1.5 {{other}}; ZINCRBY {{zset}} 2 {{item}}; ZCARD {{zset}}; ZCOUNT {{zset}} 0 5
    ZSCORE {{zset}} {{item}}; ZMSCORE {{zset}} x; ZLEXCOUNT {{new}} - +; ZRANK {{zset}} {{item}}
    ZREVRANK {{zset}} {{item}}; ZREM {{zset}} {{item}}
    ZRANGE {{zset}} 0 -1 WITHSCORES
    ZREVRANGE {{zset}} 0 0; ZRANGEBYSCORE {{zset}} 0 0; ZREVRANGEBYSCORE {{zset}} -1 -2
    ZRANGEBYLEX {{new}} - +; ZREVRANGEBYLEX {{new}} + -; ZREMRANGEBYLEX {{new}} - +
    ZREMRANGEBYRANK {{zset}} 0 0; ZREMRANGEBYSCORE {{zset}} 1 1
    ZRANGESTORE {{new}} {{zset}} 0 -1
    ZPOPMIN {{zset}}; ZPOPMAX {{zset}}
    BZPOPMIN {{zset}} 0.01; BZPOPMAX {{zset}} 0.01
    ZMPOP 1 {{zset}} MIN; BZMPOP 0.01 1 {{zset}} MAX
    ~ZRANDMEMBER {{zset}}; ~ZSCAN {{zset}} 0 COUNT 1
    ZUNION 2 {{zset}} {{zset2}}; ZDIFF 2 {{zset}} {{zset2}}
    ZINTER 2 {{zset}} {{zset2}}; ZINTERCARD 2 {{zset}} {{zset2}}
    ZUNIONSTORE {{new}} 2 {{zset}} {{zset2}}; ZDIFFSTORE {{new}} 2 {{zset}} {{zset2}}
    ZINTERSTORE {{new}} 2 {{zset}} {{zset2}}
    GEOADD {{geo}} 13 52 {{other}}; GEODIST {{geo}} {{item}} x; GEOHASH {{geo}} x; GEOPOS {{geo}} x
    *GEOSEARCH {{geo}} FROMLONLAT 13 52 BYRADIUS 900 km
    GEOSEARCHSTORE {{new}} {{geo}} FROMLONLAT 13 52 BYRADIUS 900 km
    *GEORADIUS {{geo}} 13 52 900 km; *GEORADIUS_RO {{geo}} 0 0 1 km
    *GEORADIUSBYMEMBER {{geo}} {{item}} 1 m; *GEORADIUSBYMEMBER_RO {{new}} x 1 m
    XADD {{stream}} 900000-1 f {{value}}; XLEN {{stream}}; XSETID {{stream}} 900001-0
    XRANGE {{stream}} - +
    XREVRANGE {{stream}} + - COUNT 1; XREAD COUNT 1 STREAMS {{stream}} 0
    XDEL {{stream}} 1-1; XDELEX {{stream}} IDS 1 2-1; XTRIM {{stream}} MAXLEN 1
    ~XINFO STREAM {{stream}}
    {READ}; XPENDING {{stream}} g; XACK {{stream}} g 1-1; ~XINFO GROUPS {{stream}}
    {READ}; XCLAIM {{stream}} g d 0 1-1; XACKDEL {{stream}} g IDS 1 1-1
    {READ}; XAUTOCLAIM {{stream}} g d 0 0 JUSTID; ~XINFO CONSUMERS {{stream}} g
    {GROUP}; XGROUP SETID {{stream}} g $; XGROUP CREATECONSUMER {{stream}} g c
    {GROUP}; XGROUP DELCONSUMER {{stream}} g c; XGROUP DESTROY {{stream}} g
""".strip().splitlines()]

JSON_COMMANDS = ("arrappend arrindex arrinsert arrlen arrpop arrtrim clear debug|memory del forget get merge "
                 "mget mset numincrby nummultby numpowby objkeys objlen resp set strappend strlen toggle "
                 "type").split()

# Commands with keys that have no template, and why.
LEFT_OUT = {
    **dict.fromkeys(("eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro", "watch"),
                    "scripts and transactions are the ways in which the others run"),
    **dict.fromkeys(("restore", "restore-asking", "migrate", "move"), "it needs a second server or database"),
    **dict.fromkeys(("kv.conflicts", "kv.where", "kv.evict", "kv.hpurge", "object|refcount",
                     "object|idletime", "object|freq", "pfdebug"), "it reads no value"),
    **dict.fromkeys((f"json.{name}" for name in JSON_COMMANDS), "the Redis beside it has no JSON module"),
}
