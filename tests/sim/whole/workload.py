"""The operations that clients draw: commands of every family, alone, in scripts and in transactions.

A run uses strings and two more families, with two keys each, so that clients meet all the time. The first
letter of a key says which type it usually has. A template is a command with these blanks:

    K, L     one key of the family, and the other       V   a value that is new       N   a number that is new
    M        one of a few fields or members             D   a deadline                MANY   some new items
"""

from itertools import count

from tests.sim.whole.operation import Form, Operation

FAMILIES = {                               # (reads, writes)
    "s": (("GET K", "GET K", "GET K", "MGET K L"),
          ("SET K V", "SET K V", "SET K V", "SET K V NX", "SET K V XX", "SET K V GET", "SET K V KEEPTTL",
           "SET K V PXAT D", "MSET K V L V", "APPEND K V", "APPEND K V", "GETDEL K")),
    "n": (("GET K", "MGET K L"), ("INCR K", "INCR K", "INCRBY K N", "SET K N")),
    "h": (("HGET K M", "HGETALL K", "HGETALL K", "HLEN K"),
          ("HSET K M V", "HSET K M V", "HSET K MANY", "HSETNX K M V", "HINCRBY K sum N", "HDEL K M M")),
    "e": (("SMEMBERS K", "SMEMBERS K", "SISMEMBER K M", "SCARD K", "SINTER K L"),
          ("SADD K M V", "SADD K M", "SADD K MANY", "SREM K M M", "SMOVE K L M", "SUNIONSTORE K K L")),
    "l": (("LRANGE K 0 -1", "LRANGE K 0 -1", "LRANGE K 1 2", "LLEN K"),
          ("RPUSH K V", "RPUSH K V", "LPUSH K V V", "RPUSH K MANY", "LPOP K", "LPOP K 3", "RPOP K",
           "RPOPLPUSH K L", "LSET K 1 V")),
    "z": (("ZRANGE K 0 -1 WITHSCORES", "ZRANGEBYSCORE K 20 +inf LIMIT 0 3", "ZSCORE K M"),
          ("ZADD K N M", "ZADD K N V", "ZADD K MANY", "ZINCRBY K N M", "ZREM K M M", "ZPOPMIN K 2",
           "ZRANGESTORE K L 0 4")),
    "x": (("XRANGE K - +", "XLEN K"),
          ("XADD K * f V", "XADD K * f V", "XADD K * f V", "XADD K * f V", "XTRIM K MAXLEN 4",
           "XGROUP CREATE K g 0 MKSTREAM", "XREADGROUP GROUP g c COUNT 2 STREAMS K >")),
    "k": (("GET K", "MGET K L"), ("KV.SET K V", "KV.SET K V", "KV.SET K V", "SET K V", "DEL K")),
}
# The model knows no siblings, so keys that KV.SET writes get no deadline, other type or other name.
VERSIONED = "k"
OF_ANY_KEY = (("EXISTS K L", "TYPE K", "PEXPIRETIME K"),
              ("DEL K", "DEL K L", "RENAME K L", "RENAME K L", "COPY K L", "COPY K L REPLACE",
               "PEXPIREAT K D", "PEXPIREAT K D", "PERSIST K"))
ANY_KEY_SHARE, LISTING_SHARE, STRAY_SHARE = 0.2, 0.05, 0.02
MEMBERS = ("a", "b", "c", "d")


class Workload:
    """`deadline_ms()` returns the deadline for a key."""

    def __init__(self, random, options, deadline_ms):
        self.random, self.options, self.deadline_ms = random, options, deadline_ms
        self.keys = [family + digit for family in options.families for digit in "01"]
        self.numbers, self.values = count(1), count(1)

    def draw(self, write_share, watch=None):
        """Return an operation for a connection that may have sent a `watch`, which a transaction ends."""
        chance = self.random.random()
        if chance < (0.5 if watch else 0.08):
            return self.operation(Form.TRANSACTION, self.commands(write_share), watch=watch)
        if chance > 0.93:
            return self.operation(Form.SCRIPT, self.commands(write_share),
                                  declared=self.random.choice((0, 1, 9, 9)))
        if chance > 0.88 and write_share and not watch:
            family = self.draw_family()
            watched = self.random.sample((family + "0", family + "1"), self.random.randint(1, 2))
            return self.operation(Form.COMMAND, [("WATCH", *watched)])
        return self.operation(Form.COMMAND, [self.command(write_share)])

    def reread(self, key):
        """Return a plain read of all of a key."""
        template = next(one for one in FAMILIES[key[0]][0] if "M" not in one.split())
        return self.operation(Form.COMMAND, [self.filled(template, key, key)])

    def audit(self):
        """Return operations that read everything."""
        deadlines = [("PEXPIRETIME", key) for key in self.keys]
        return [*map(self.reread, self.keys), self.operation(Form.COMMAND, [("KEYS", "*")]),
                self.operation(Form.TRANSACTION, deadlines)]

    def operation(self, form, commands, **fields):
        return Operation(next(self.numbers), form, commands, **fields)

    def commands(self, write_share):
        return [self.command(write_share) for _ in range(self.random.randint(1, 4))]

    def command(self, write_share):
        random = self.random
        is_write, chance = random.random() < write_share, random.random()
        if is_write and chance < self.options.flushing:
            return ("FLUSHDB",)
        if not is_write and chance < LISTING_SHARE:
            return random.choice((("KEYS", "*"), ("DBSIZE",)))
        family = random.choice(self.options.families)
        may_stray = family not in ("x", VERSIONED)
        letter = self.draw_family() if may_stray and random.random() < STRAY_SHARE else family
        key, other = (letter + digit for digit in random.choice(("01", "01", "10")))
        templates = OF_ANY_KEY if chance > 1 - ANY_KEY_SHARE and family != VERSIONED else FAMILIES[family]
        return self.filled(random.choice(templates[is_write]), key, other)

    def draw_family(self):
        """Return one to watch or to get stray commands. Not all changes of a stream break a watch."""
        return self.random.choice(self.options.families.replace("x", "").replace(VERSIONED, ""))

    def filled(self, template, key, other):
        words = []
        for word in template.split():
            match word:
                case "K" | "L":
                    words.append(key if word == "K" else other)
                case "V" | "N":
                    words.append("v" * (word == "V") + str(next(self.values)))
                case "M":
                    words.append(self.random.choice(MEMBERS))
                case "D":
                    words.append(str(self.deadline_ms()))
                case "MANY":
                    words += self.items_for(words[0])
                case _:
                    words.append(word)
        return tuple(words)

    def items_for(self, name):
        first = next(self.values)
        items = [f"v{first}.{number}" for number in range(self.random.choice(self.options.item_counts))]
        if name in ("HSET", "ZADD"):
            return [word for item in items for word in (item if name == "HSET" else str(first), item)]
        return items
