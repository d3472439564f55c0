"""What each command does with its keys, in the words of Redis's key specifications.

    RO RW OW RM   reads, reads and writes, overwrites, removes the value
    access        the value itself is seen or copied        insert   a value may be made
    update        the value may change                      delete   the key may go

A command whose keys are used in one way has one specification, taken from its row; those that use
several keys differently are listed here with the positions of each.
"""

from functools import partial
from typing import NamedTuple

from resp_kv.users import rights

COUNT_DIGITS_MAX = 20                   # Python refuses to convert thousands


class KeySpec(NamedTuple):
    """Keys from position `first` to `last` (negative: from the end), every `step`-th."""

    flags: tuple
    first: int
    last: int
    step: int

    def keys_of(self, args):
        last = self.last if self.last >= 0 else len(args) + self.last
        return args[self.first:last + 1:self.step]

    def as_reply(self):
        relative_last = self.last - self.first if self.last >= 0 else self.last
        return {
            "begin_search": {"type": "index", "spec": {"index": self.first}},
            "find_keys": {"type": "range", "spec": {
                "lastkey": relative_last, "keystep": self.step, "limit": 0}},
        }


# Options that have words behind them: what stands there is no further option, whatever it looks like.
WORDS_BEHIND = {**dict.fromkeys((b"BLOCK", b"BY", b"COUNT", b"GET", b"STORE", b"STOREDIST"), 1),
                b"GROUP": 2, b"LIMIT": 2}
LOGINS = {b"AUTH": 1, b"AUTH2": 2}       # the same of MIGRATE


def places_of(option, args, start, words_behind=WORDS_BEHIND):
    """Where an option stands among those of a command."""
    at = start
    while at < len(args):
        word = args[at].upper()
        if word == option:
            yield at
        at += 1 + words_behind.get(word, 0)


class CountedKeys(NamedTuple):
    """Keys behind the word at `at`, which says how many there are. Each takes `step` words."""

    flags: tuple
    at: int
    step: int = 1

    def keys_of(self, args):
        count = args[self.at]
        if len(count) > COUNT_DIGITS_MAX or not count.isdigit() or (
                int(count) * self.step > len(args) - self.at - 1):
            return []                   # the command will say what is wrong
        return args[self.at + 1:self.at + 1 + int(count) * self.step:self.step]

    def as_reply(self):
        return {
            "begin_search": {"type": "index", "spec": {"index": self.at}},
            "find_keys": {"type": "keynum", "spec": {"keynumidx": 0, "firstkey": 1, "keystep": self.step}},
        }


class NamedKeys(NamedTuple):
    """Keys behind the word STREAMS: the first half of what is there. `start` is where Redis begins to
    look."""

    flags: tuple
    start: int

    def keys_of(self, args):
        at, count = 1, len(args)
        while at < count and (word := args[at].upper()) != b"STREAMS":
            at += 1 + WORDS_BEHIND.get(word, 0)
        return args[at + 1:at + 1 + (count - at - 1) // 2]

    def as_reply(self):
        return {
            "begin_search": {"type": "keyword", "spec": {"keyword": "STREAMS", "startfrom": self.start}},
            "find_keys": {"type": "range", "spec": {"lastkey": -1, "keystep": 1, "limit": 2}},
        }


class KeyBehind(NamedTuple):
    """One key behind a word such as STORE, which is looked for from `start` on."""

    flags: tuple
    word: str
    start: int

    def keys_of(self, args):
        places = list(places_of(self.word.encode(), args, self.start))
        return args[places[-1] + 1:places[-1] + 2] if places else []

    def as_reply(self):
        return {
            "begin_search": {"type": "keyword", "spec": {"keyword": self.word, "startfrom": self.start}},
            "find_keys": {"type": "range", "spec": {"lastkey": 0, "keystep": 1, "limit": 0}},
        }


class KeysOfSort(NamedTuple):
    """Keys that SORT makes up while it runs, or the one behind STORE. Redis names no place for either."""

    flags: tuple
    target: bool

    def keys_of(self, args):
        return KeyBehind(self.flags, "STORE", 2).keys_of(args) if self.target else []

    def as_reply(self):
        return {"begin_search": {"type": "unknown", "spec": {}}, "find_keys": {"type": "unknown", "spec": {}}}


class KeysOfMigrate(NamedTuple):
    """Those that are `listed` behind KEYS, or the single one, which is no key where there is such a list."""

    flags: tuple
    listed: bool

    def keys_of(self, args):
        at = next(places_of(b"KEYS", args, 6, LOGINS), None)
        if at is None:
            return [] if self.listed else [args[3]]
        return args[at + 1:] if self.listed and not args[3] else []

    def as_reply(self):
        if not self.listed:
            return KeySpec(self.flags, 3, 3, 1).as_reply()
        return {
            "begin_search": {"type": "keyword", "spec": {"keyword": "KEYS", "startfrom": -2}},
            "find_keys": {"type": "range", "spec": {"lastkey": -1, "keystep": 1, "limit": 0}},
        }


READ = ("RO", "access")
LOOK = ("RO",)
SOURCE, TARGET = ("RW", "access", "delete"), ("OW", "update")
INSERT = ("RW", "insert")

VARIABLE = ("RW", "access", "update", "variable_flags")

FROM_ONE_TO_ANOTHER = (KeySpec(SOURCE, 1, 1, 1), KeySpec(INSERT, 2, 2, 1))
STORED = (KeySpec(TARGET, 1, 1, 1), KeySpec(READ, 2, -1, 1))
STORED_COUNTED = (KeySpec(TARGET, 1, 1, 1), CountedKeys(READ, 2))
SEVERAL = {
    "bitop": (KeySpec(TARGET, 2, 2, 1), KeySpec(READ, 3, -1, 1)),
    "copy": (KeySpec(READ, 1, 1, 1), KeySpec(TARGET, 2, 2, 1)),
    "migrate": (KeysOfMigrate(SOURCE, False), KeysOfMigrate((*SOURCE, "incomplete"), True)),
    "rename": (KeySpec(SOURCE, 1, 1, 1), KeySpec(TARGET, 2, 2, 1)),
    "renamenx": (KeySpec(SOURCE, 1, 1, 1), KeySpec(("OW", "insert"), 2, 2, 1)),
    "msetex": (CountedKeys(TARGET, 1, 2),),
    **dict.fromkeys(("zrangestore", "geosearchstore"), (KeySpec(TARGET, 1, 1, 1), KeySpec(READ, 2, 2, 1))),
    **dict.fromkeys(("lmove", "rpoplpush", "smove"), FROM_ONE_TO_ANOTHER),
    **dict.fromkeys(("sinterstore", "sunionstore", "sdiffstore"), STORED),
    **dict.fromkeys(("zunionstore", "zinterstore", "zdiffstore"), STORED_COUNTED),
    "georadius": (KeySpec(READ, 1, 1, 1), KeyBehind(TARGET, "STORE", 6), KeyBehind(TARGET, "STOREDIST", 6)),
    "georadiusbymember": (
        KeySpec(READ, 1, 1, 1), KeyBehind(TARGET, "STORE", 5), KeyBehind(TARGET, "STOREDIST", 5)),
    "pfmerge": (KeySpec(("RW", "access", "insert"), 1, 1, 1), KeySpec(READ, 2, -1, 1)),
    **dict.fromkeys(("blmove", "brpoplpush"), FROM_ONE_TO_ANOTHER),
    **dict.fromkeys(("blmpop", "bzmpop"), (CountedKeys(SOURCE, 2),)),
    **dict.fromkeys(("eval", "evalsha", "fcall"), (CountedKeys(("RW", "access", "update"), 2),)),
    **dict.fromkeys(("eval_ro", "evalsha_ro", "fcall_ro"), (CountedKeys(READ, 2),)),
    "sort": (KeySpec(READ, 1, 1, 1), KeysOfSort(READ, False), KeysOfSort(TARGET, True)),
    "sort_ro": (KeySpec(READ, 1, 1, 1), KeysOfSort(READ, False)),
    "xread": (NamedKeys(READ, 1),),
    "xreadgroup": (NamedKeys(READ, 4),),
    **dict.fromkeys(("lmpop", "zmpop"), (CountedKeys(SOURCE, 1),)),
    **dict.fromkeys(("sintercard", "zunion", "zinter", "zdiff", "zintercard"), (CountedKeys(READ, 1),)),
}
ONE = {
    **dict.fromkeys((
        "exists", "strlen", "touch", "type", "watch", "memory|usage", "object|encoding", "object|freq",
        "object|idletime", "object|refcount", "kv.where", "hexists", "hlen", "hstrlen", "llen", "scard",
        "sismember", "zcard", "xlen"), LOOK),
    **dict.fromkeys(("del", "unlink", "kv.del", "kv.evict"), ("RM", "delete")),
    **dict.fromkeys(("mset", "psetex", "setex", "restore", "restore-asking", "kv.set"), TARGET),
    **dict.fromkeys(("msetnx", "setnx"), ("OW", "insert")),
    **dict.fromkeys((
        "expire", "expireat", "pexpire", "pexpireat", "persist", "setrange", "hset", "hmset", "lset",
        "zadd", "geoadd", "xack", "xadd", "xclaim", "xsetid", "xgroup|setid", "hexpire", "hpexpire",
        "hexpireat", "hpexpireat", "hpersist", "hsetex"), ("RW", "update")),
    **dict.fromkeys(("set", "bitfield"), VARIABLE),
    **dict.fromkeys((
        "append", "hsetnx", "lpush", "rpush", "lpushx", "rpushx", "linsert", "sadd", "pfadd",
        "xgroup|create", "xgroup|createconsumer"), INSERT),
    **dict.fromkeys((
        "hdel", "lrem", "ltrim", "srem", "zrem", "zremrangebyrank", "zremrangebyscore",
        "zremrangebylex", "xautoclaim", "xdel", "xtrim", "xgroup|destroy", "xgroup|delconsumer", "kv.hpurge"),
        ("RW", "delete")),
    "xdelex": ("RW", "delete"), "xackdel": ("RW", "update", "delete"),
    **dict.fromkeys(("blpop", "brpop", "bzpopmin", "bzpopmax"), SOURCE),
    **dict.fromkeys(("getdel", "hgetdel", "lpop", "rpop", "spop", "zpopmin", "zpopmax"), SOURCE),
    **dict.fromkeys(("pfcount", "pfdebug"), ("RW", "access")),
    "move": ("RW", "access", "update"),
    "delex": ("RW", "delete"), "delifeq": ("RM", "delete"),
}

# These are no use of their keys, as in Redis. The commands of a script count by themselves, and a write that
# replaces whatever is there leaves its stamp.
NO_USE = frozenset("""
    exists expiretime kv.conflicts kv.evict kv.hpurge kv.versions kv.where memory|usage object|encoding
    object|freq object|idletime object|refcount pexpiretime pttl ttl type watch
    eval eval_ro evalsha evalsha_ro fcall fcall_ro
    del mset psetex setex unlink
""".split())


# COMMAND shows shard channels as keys, so that cluster clients send these to the master of their slot.
SHARD_CHANNELS = {name: KeySpec(("not_key",), 1, last, 1)
                  for name, last in (("spublish", 1), ("ssubscribe", -1), ("sunsubscribe", -1))}


def specs_of(row):
    """The KeySpecs of a row; () for a command without keys."""
    if row.name in SEVERAL:
        return SEVERAL[row.name]
    if row.first_key == 0:
        return ()
    flags = ONE.get(row.name) or (("RW", "access", "update") if row.is_write else READ)
    return (KeySpec(flags, row.first_key, row.last_key, row.key_step),)


def flags_in(spec, words):
    """The flags of a specification in one whole command: SET and BITFIELD depend on the options."""
    if spec.flags is not VARIABLE:
        return SOURCE if "incomplete" in spec.flags else spec.flags
    options = {word.upper() for word in words[2:]}
    if words[0].upper() == b"SET":
        return ("RW", "access", "update") if b"GET" in map(bytes.upper, words[3:]) else TARGET
    return ("RW", "access", "update") if options & {b"SET", b"INCRBY"} else READ


# -- for the rights of users ----------------------------------------------------------------------

CHANNELS = {**dict.fromkeys(("publish", "spublish"), slice(1, 2)),
            **dict.fromkeys(("subscribe", "ssubscribe", "psubscribe"), slice(1, None))}


def describe(row):
    """Tell a row what it does:

    accesses    of the words of a command: [(key, what has to be allowed for it), ...]
    channels    where channels stand among the words; None: nowhere
    need        what has to be allowed for each key, where keys have fixed places and are all used in one
                way; else -1
    uses_keys   whether it keeps its keys from being evicted
    """
    row.key_specs, row.channels = specs_of(row), CHANNELS.get(row.name)
    row.uses_keys = bool(row.key_specs) and row.name not in NO_USE
    row.accesses = partial(accesses, row.key_specs)
    if row.channels is None and not row.movable_keys and len(row.key_specs) < 2:
        flags = row.key_specs[0].flags if row.key_specs else ()
        row.need = -1 if flags is VARIABLE else need_of(flags)


def accesses(specs, words):
    return [(key, need_of(flags_in(spec, words))) for spec in specs for key in spec.keys_of(words)]


def need_of(flags):
    """Commands that only look whether there is something need no more than any right to the key."""
    writes = "insert" in flags or "delete" in flags or "update" in flags
    return (rights.READ if "access" in flags else 0) | (rights.WRITE if writes else 0)
