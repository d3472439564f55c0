"""One sequential Redis, written from its documentation and independent of the server's code.

Words and replies are text. An error is its code behind a minus sign, such as "-WRONGTYPE". What Redis leaves
open is left out of a reply (`comparable`): the order of a set, a stream's ids, and contexts.

Values are immutable, so a search can copy a database cheaply and recognise one that it has met before:

    string   str                     hash   sorted ((field, value), ...)       set      frozenset
    list     (item, ...)             zset   sorted ((score, member), ...)      stream   Stream
"""

from typing import NamedTuple

from tests.resp_kv.rig import ReplyError

EMPTY = {"string": None, "hash": (), "set": frozenset(), "list": (), "zset": (), "stream": None}
UNORDERED = ("KEYS", "SMEMBERS", "SINTER")


class Entry(NamedTuple):
    type: str
    value: object
    deadline_ms: int = 0


class Stream(NamedTuple):
    """Each entry has one value. There is at most one group."""

    values: tuple = ()
    undelivered: int | None = None         # how many of the last entries the group has not got


class Watch(NamedTuple):
    """A new leader cannot tell whether a missing key was there just before a FLUSHDB, so its transaction may
    abort, while that of Redis goes on. This is the model's only liberty."""

    keys: tuple
    may_abort: bool = False


class Refusal(Exception):
    """A command ends with an error that has this code."""


def comparable(name, reply):
    """Return the reply of a server to a command in the form that the model gives."""
    if isinstance(reply, ReplyError) or reply is None:
        return text_of(reply)
    if name == "XADD":
        return "an id"
    if name == "KV.SET":
        return "a context"
    if name in ("XRANGE", "XREADGROUP"):
        return [text_of(fields[1]) for _, fields in (reply if name == "XRANGE" else reply[0][1])]
    if name == "HGETALL":
        return sorted(zip(text_of(reply[::2]), text_of(reply[1::2])))
    return sorted(text_of(reply)) if name in UNORDERED else text_of(reply)


def text_of(reply):
    if isinstance(reply, ReplyError):
        return "-" + str(reply).split()[0]
    if isinstance(reply, list):
        return [text_of(one) for one in reply]
    return reply.decode() if isinstance(reply, bytes) else reply


class Database:
    """`watches` has each Watch that no write has broken yet, by the number of its operation. `passed` has
    (key, deadline) where keys reach their deadlines one by one."""

    def __init__(self, entries=(), watches=(), now_ms=0, passed=frozenset()):
        self.passed = passed
        self.entries, self.watches, self.now_ms = dict(entries), dict(watches), now_ms

    def copy(self):
        return Database(self.entries, self.watches, self.now_ms, self.passed)

    def part_for(self, family):
        """Return the database of the keys that begin with a letter."""
        return Database([item for item in self.entries.items() if item[0][0] == family],
                        [item for item in self.watches.items() if item[1].keys[0][0] == family], self.now_ms,
                        self.passed)

    def frozen(self):
        return frozenset(self.entries.items()), frozenset(self.watches.items())

    def run(self, words):
        """Return the reply to a command."""
        try:
            return getattr(self, "do_" + words[0].lower().replace(".", "_"))(*words[1:])
        except Refusal as refusal:
            return f"-{refusal}"

    def advance(self, now_ms):
        self.now_ms = now_ms
        for key, entry in list(self.entries.items()):
            if 0 < entry.deadline_ms <= now_ms:
                self.store(key, None)

    def pass_deadline(self, key, deadline_ms):
        self.passed |= {(key, deadline_ms)}
        if self.do_pexpiretime(key) == deadline_ms:
            self.store(key, None)

    def value_of(self, key, wanted):
        entry = self.entries.get(key)
        if entry is not None and entry.type != wanted:
            raise Refusal("WRONGTYPE")
        return EMPTY[wanted] if entry is None else entry.value

    def store(self, key, entry):
        """Replace a key, or delete it if `entry` is None, empty or expired. Return whether it existed."""
        has_existed = self.entries.pop(key, None) is not None
        is_written = entry and entry.value != EMPTY[entry.type]    # Redis 7 stores even what has expired
        if is_written and not (
                0 < entry.deadline_ms <= self.now_ms or (key, entry.deadline_ms) in self.passed):
            self.entries[key] = entry
        if self.watches and (has_existed or is_written):
            self.watches = {number: watch for number, watch in self.watches.items() if key not in watch.keys}
        return has_existed

    def change(self, key, kind, value):
        """Give a key another value, and keep its deadline."""
        self.store(key, Entry(kind, value, self.entries[key].deadline_ms if key in self.entries else 0))

    # -- keys ---------------------------------------------------------------------------------

    def do_del(self, *keys):
        return sum([self.store(key, None) for key in keys])

    def do_exists(self, *keys):
        return sum([key in self.entries for key in keys])

    def do_type(self, key):
        return self.entries[key].type if key in self.entries else "none"

    def do_rename(self, source, target):
        if source not in self.entries:
            raise Refusal("ERR")
        self.store(target, self.entries[source])
        self.store(source, None)
        return "OK"

    def do_copy(self, source, target, replace=None):
        if source not in self.entries or (target in self.entries and not replace):
            return 0
        self.store(target, self.entries[source])
        return 1

    def do_pexpireat(self, key, deadline_ms):
        return int(key in self.entries and self.store(
            key, self.entries[key]._replace(deadline_ms=int(deadline_ms))))

    def do_persist(self, key):
        return self.do_pexpireat(key, 0) if self.do_pexpiretime(key) > 0 else 0

    def do_pexpiretime(self, key):
        return (self.entries[key].deadline_ms or -1) if key in self.entries else -2

    def do_keys(self, pattern):
        return sorted(self.entries)

    def do_dbsize(self):
        return len(self.entries)

    def do_flushdb(self):
        self.do_del(*self.entries)
        self.watches = {number: Watch(watch.keys, True) for number, watch in self.watches.items()}
        return "OK"

    # -- strings ------------------------------------------------------------------------------

    def do_get(self, key):
        return self.value_of(key, "string")

    def do_mget(self, *keys):
        return [self.entries[key].value if self.do_type(key) == "string" else None for key in keys]

    def do_kv_set(self, key, value):
        """Without a context it leaves older values as siblings, which GET does not show."""
        self.store(key, Entry("string", value))
        return "a context"

    def do_set(self, key, value, option=None, deadline_ms=0):
        if (option == "NX" and key in self.entries) or (option == "XX" and key not in self.entries):
            return None
        reply = self.do_get(key) if option == "GET" else "OK"
        if option == "KEEPTTL":
            self.change(key, "string", value)
        else:
            self.store(key, Entry("string", value, int(deadline_ms)))
        return reply

    def do_mset(self, *words):
        for key, value in zip(words[::2], words[1::2]):
            self.do_set(key, value)
        return "OK"

    def do_msetnx(self, *words):
        if self.do_exists(*words[::2]):
            return 0
        self.do_mset(*words)
        return 1

    def do_getdel(self, key):
        value = self.do_get(key)
        self.store(key, None)
        return value

    def do_append(self, key, text):
        self.change(key, "string", (self.do_get(key) or "") + text)
        return len(self.do_get(key))

    def do_incrby(self, key, amount):
        value = self.do_get(key) or "0"
        if not value.removeprefix("-").isdigit():
            raise Refusal("ERR")
        self.change(key, "string", str(int(value) + int(amount)))
        return int(value) + int(amount)

    def do_decrby(self, key, amount):
        return self.do_incrby(key, -int(amount))

    def do_incr(self, key):
        return self.do_incrby(key, 1)

    # -- hashes -------------------------------------------------------------------------------

    def fields_of(self, key):
        return dict(self.value_of(key, "hash"))

    def do_hset(self, key, *words):
        before = self.fields_of(key)
        after = before | dict(zip(words[::2], words[1::2]))
        self.change(key, "hash", tuple(sorted(after.items())))
        return len(after) - len(before)

    def do_hsetnx(self, key, field, value):
        return 0 if field in self.fields_of(key) else self.do_hset(key, field, value)

    def do_hincrby(self, key, field, amount):
        total = int(self.fields_of(key).get(field, 0)) + int(amount)
        self.do_hset(key, field, str(total))
        return total

    def do_hdel(self, key, *fields):
        return self.keep_only(key, "hash", lambda item: item[0] not in fields)

    def do_hget(self, key, field):
        return self.fields_of(key).get(field)

    def do_hgetall(self, key):
        return list(self.value_of(key, "hash"))

    def do_hlen(self, key):
        return len(self.value_of(key, "hash"))

    def keep_only(self, key, kind, is_kept):
        """Return how many items of a collection were removed."""
        before = self.value_of(key, kind)
        after = type(before)(filter(is_kept, before))
        if after != before:
            self.change(key, kind, after)
        return len(before) - len(after)

    # -- sets ---------------------------------------------------------------------------------

    def do_sadd(self, key, *members):
        before = self.value_of(key, "set")
        if added := set(members) - before:
            self.change(key, "set", before | added)
        return len(added)

    def do_srem(self, key, *members):
        return self.keep_only(key, "set", lambda member: member not in members)

    def do_smove(self, source, target, member):
        if source not in self.entries:
            return 0
        self.value_of(target, "set")
        if not self.do_srem(source, member):
            return 0
        self.do_sadd(target, member)
        return 1

    def do_sunionstore(self, target, *sources):
        union = frozenset().union(*[self.value_of(source, "set") for source in sources])
        self.store(target, Entry("set", union))
        return len(union)

    def do_sinter(self, one, other):
        return sorted(self.value_of(one, "set") & self.value_of(other, "set"))

    def do_smembers(self, key):
        return sorted(self.value_of(key, "set"))

    def do_sismember(self, key, member):
        return int(member in self.value_of(key, "set"))

    def do_scard(self, key):
        return len(self.value_of(key, "set"))

    # -- lists --------------------------------------------------------------------------------

    def do_rpush(self, key, *items):
        self.change(key, "list", self.value_of(key, "list") + items)
        return self.do_llen(key)

    def do_lpush(self, key, *items):
        self.change(key, "list", items[::-1] + self.value_of(key, "list"))
        return self.do_llen(key)

    def do_lpop(self, key, count=None):
        if not (items := self.value_of(key, "list")):
            return None
        self.change(key, "list", items[int(count or 1):])
        return list(items[:int(count)]) if count else items[0]

    def do_rpop(self, key):
        if not (items := self.value_of(key, "list")):
            return None
        self.change(key, "list", items[:-1])
        return items[-1]

    def do_rpoplpush(self, source, target):
        return self.do_lmove(source, target, "RIGHT", "LEFT")

    def do_lmove(self, source, target, from_end, to_end):
        if not self.value_of(source, "list"):
            return None
        self.value_of(target, "list")
        item = self.do_lpop(source) if from_end == "LEFT" else self.do_rpop(source)
        (self.do_lpush if to_end == "LEFT" else self.do_rpush)(target, item)
        return item

    def do_lset(self, key, index, item):
        items, index = self.value_of(key, "list"), int(index)
        if index >= len(items):
            raise Refusal("ERR")
        self.change(key, "list", (*items[:index], item, *items[index + 1:]))
        return "OK"

    def do_lrange(self, key, first, last):
        return list(between(self.value_of(key, "list"), first, last))

    def do_llen(self, key):
        return len(self.value_of(key, "list"))

    # -- sorted sets --------------------------------------------------------------------------

    def scores_of(self, key):
        return {member: score for score, member in self.value_of(key, "zset")}

    def do_zadd(self, key, *words):
        before = self.scores_of(key)
        after = before | dict(zip(words[1::2], map(int, words[::2])))
        if after != before:
            self.change(key, "zset", tuple(sorted(zip(after.values(), after))))
        return len(after) - len(before)

    def do_zincrby(self, key, amount, member):
        self.do_zadd(key, self.scores_of(key).get(member, 0) + int(amount), member)
        return self.do_zscore(key, member)

    def do_zrem(self, key, *members):
        return self.keep_only(key, "zset", lambda item: item[1] not in members)

    def do_zpopmin(self, key, count):
        popped = self.do_zrange(key, 0, int(count) - 1, "WITHSCORES")
        self.do_zrem(key, *popped[::2])
        return popped

    def do_zrangestore(self, target, source, first, last):
        items = between(self.value_of(source, "zset"), first, last)
        self.store(target, Entry("zset", items))
        return len(items)

    def do_zrange(self, key, first, last, with_scores):
        return [word for score, member in between(self.value_of(key, "zset"), first, last)
                for word in (member, str(score))]

    def do_zrangebyscore(self, key, lowest, highest, limit, offset, count):
        members = [member for score, member in self.value_of(key, "zset")
                   if float(lowest) <= score <= float(highest)]
        return members[int(offset):int(offset) + int(count)]

    def do_zscore(self, key, member):
        score = self.scores_of(key).get(member)
        return None if score is None else str(score)

    # -- streams ------------------------------------------------------------------------------

    def do_xadd(self, key, star, field, value):
        values, undelivered = self.value_of(key, "stream") or Stream()
        self.change(key, "stream", Stream((*values, value), None if undelivered is None else undelivered + 1))
        return "an id"

    def do_xtrim(self, key, maxlen, length):
        values, undelivered = self.value_of(key, "stream") or Stream()
        if removed := max(0, len(values) - int(length)):
            undelivered = undelivered and min(undelivered, int(length))
            self.change(key, "stream", Stream(values[removed:], undelivered))
        return removed

    def do_xgroup(self, create, key, group, first_id, mkstream):
        values, undelivered = self.value_of(key, "stream") or Stream()
        if undelivered is not None:
            raise Refusal("BUSYGROUP")
        self.change(key, "stream", Stream(values, len(values)))
        return "OK"

    def do_xreadgroup(self, *words):
        """GROUP group consumer COUNT count STREAMS key >"""
        count, key = int(words[4]), words[6]
        values, undelivered = self.value_of(key, "stream") or Stream()
        if undelivered is None:
            raise Refusal("NOGROUP")
        if not undelivered:
            return None
        self.change(key, "stream", Stream(values, max(0, undelivered - count)))
        return list(values[-undelivered:][:count])

    def do_xrange(self, key, first, last):
        return list((self.value_of(key, "stream") or Stream()).values)

    def do_xlen(self, key):
        return len(self.do_xrange(key, "-", "+"))


def between(items, first, last):
    return items[int(first):int(last) + 1 or None]
