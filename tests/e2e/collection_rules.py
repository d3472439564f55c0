"""By which rules replies on collections may differ from Redis 7.0's, and what a database holds."""

from tests.e2e.test_differential import Comparison
from tests.e2e.two_servers import Link

READERS = {
    b"string": lambda key: [b"GET", key], b"hash": lambda key: [b"HGETALL", key],
    b"list": lambda key: [b"LRANGE", key, b"0", b"-1"], b"set": lambda key: [b"SMEMBERS", key],
    b"zset": lambda key: [b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"],
    b"stream": lambda key: [b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"],
}


class CollectionComparison(Comparison):
    """`ours` is needed where both have to forget a key."""

    def __init__(self, real, ours):
        super().__init__(real)
        self.ours = ours

    def same(self, words, expected, reply):
        if words[0].upper() == b"SPOP" and expected[:1] != b"-":
            return self.spop_(words, expected, reply)
        if super().same(words, expected, reply):
            return True
        has_numbers = words[0][:1].upper() in (b"Z", b"G")
        return has_numbers and numbers(Link.parse(expected)) == numbers(Link.parse(reply))

    def sort_(self, words, expected, reply):
        """Where weights are equal, or a set has no order, Redis leaves it open; and it compares up to a zero
        byte. A list that was stored so is forgotten."""
        upper = [word.upper() for word in words]
        if b"STORE" in upper[:-1]:
            for link in (self.real, self.ours):
                link.ask(b"DEL", words[upper.index(b"STORE") + 1])
        left, right = Link.parse(expected), Link.parse(reply)
        if not isinstance(left, list) or not isinstance(right, list):
            return left == right
        return len(left) == len(right) if b"BY" in upper else up_to_zero(left) == up_to_zero(right)

    sort_ro_ = sort_

    def area_(self, words, expected, reply):
        """Unsorted places come in the order of cells, which are others here."""
        upper = [word.upper() for word in words]
        left, right = Link.parse(expected), Link.parse(reply)
        return b"ASC" not in upper and b"DESC" not in upper and in_order(left) == in_order(right)

    geosearch_ = georadius_ = georadius_ro_ = georadiusbymember_ = georadiusbymember_ro_ = area_

    def bits_(self, words, expected, reply):
        """Since 7.2 the range is looked at before the type."""
        return self.absent_bits_(words, expected, reply) or (
            expected.startswith(b"-WRONGTYPE ") and reply.startswith(b"-ERR "))

    bitcount_ = bitpos_ = bits_

    def xread_(self, words, expected, reply):
        """7.2 names the command."""
        return expected.startswith(b"-ERR Unbalanced XREAD ") and reply.startswith(b"-ERR Unbalanced 'xread")

    xreadgroup_ = xread_

    def xgroup_(self, words, expected, reply):
        """Since 7.2 a consumer is there as soon as it has asked."""
        return words[1].upper() == b"CREATECONSUMER" and expected == b":1\r\n" and reply == b":0\r\n"

    def xsetid_(self, words, expected, reply):
        """7.0 does not look at deleted ids; then both have to begin again."""
        for link in (self.real, self.ours):
            link.ask(b"DEL", words[1])
        return b"smaller than current max_deleted_entry_id" in reply

    def xinfo_(self, words, expected, reply):
        """Apart from times and the nodes of Redis's tree; 7.2 knows consumers that never got anything."""
        return timeless(Link.parse(expected)) == timeless(Link.parse(reply))

    def xpending_(self, words, expected, reply):
        """Apart from times."""
        left, right = Link.parse(expected), Link.parse(reply)
        if not isinstance(left, list) or not left or not isinstance(left[0], list):
            return False
        return [[*row[:2], *row[3:]] for row in left] == [[*row[:2], *row[3:]] for row in right]

    def any_order_(self, words, expected, reply):
        """Large ones are in the order of hashes here, and Redis's tables in that of theirs."""
        left, right = Link.parse(expected), Link.parse(reply)
        return type(left) is type(right) and in_order(left) == in_order(right)

    smembers_ = sinter_ = sunion_ = sdiff_ = hkeys_ = hvals_ = any_order_

    def zrank_(self, words, expected, reply):
        """WITHSCORE is new in 7.2."""
        return len(words) > 3 and b"wrong number of arguments" in expected

    zrevrank_ = zrank_

    def hgetall_(self, words, expected, reply):
        left, right = Link.parse(expected), Link.parse(reply)
        return isinstance(left, list) and as_dict(left) == as_dict(right)

    def score(self, key, rank):
        found = self.real.value(b"ZRANGE", key, rank, rank, b"WITHSCORES")
        return found and (found[0][1] if isinstance(found[0], list) else found[1])

    def mixed_scores_(self, words, expected, reply):
        """What stands between two members is only defined where all have one score."""
        if words[0].upper() in (b"ZRANGE", b"ZRANGESTORE") and b"BYLEX" not in map(bytes.upper, words):
            return False
        keys = [word for word in words[1:3] if self.real.ask(b"TYPE", word) == b"+zset\r\n"]
        mixed = any(self.score(key, b"0") != self.score(key, b"-1") for key in keys)
        for link in (self.real, self.ours):
            link.ask(b"DEL", *words[1:3])
        removed = words[0].upper() == b"ZREMRANGEBYLEX" and expected[:1] == reply[:1] == b":"
        return mixed or removed

    zrange_ = zrangestore_ = zrangebylex_ = zrevrangebylex_ = zlexcount_ = zremrangebylex_ = mixed_scores_

    def hscan_(self, words, expected, reply):
        """Redis ignores the cursor of a small one."""
        if words[2] != b"0":
            return expected[:2] == reply[:2]
        left, right = Link.parse(expected), Link.parse(reply)
        return isinstance(left, list) and left[0] == right[0] and as_dict(left[1]) == as_dict(right[1])

    def sscan_(self, words, expected, reply):
        if words[2] != b"0":
            return expected[:2] == reply[:2]
        left, right = Link.parse(expected), Link.parse(reply)
        return isinstance(left, list) and left[0] == right[0] and sorted(left[1]) == sorted(right[1])

    def zscan_(self, words, expected, reply):
        if words[2] != b"0":
            return expected[:2] == reply[:2]
        left, right = Link.parse(expected), Link.parse(reply)
        return isinstance(left, list) and left[0] == right[0] \
            and as_dict(numbers(left[1])) == as_dict(numbers(right[1]))

    def drawn_(self, words, expected, reply):
        """Other elements may be drawn, but as many, and in the same form."""
        left, right = Link.parse(expected), Link.parse(reply)
        return type(left) is type(right) and expected[:1] == reply[:1] != b"-" and (
            not isinstance(left, list) or (len(left) == len(right) and expected[:4] == reply[:4]))

    hrandfield_ = srandmember_ = zrandmember_ = drawn_

    def spop_(self, words, expected, reply):
        """As above, from the same members. Both go on as if the least had been drawn, so that a seed is one
        history."""
        if not self.drawn_(words, expected, reply):
            return False
        return put_back(self.real, words[1], expected) == put_back(self.ours, words[1], reply)


def put_back(link, key, reply):
    """Exchange what SPOP took for the least members; what was seen of the set meanwhile."""
    popped = Link.parse(reply)
    popped = [popped] if isinstance(popped, bytes) else popped
    if not popped or not link.value(b"EXISTS", key):
        return in_order(popped)
    gone, members = link.value(b"SADD", key, *popped), sorted(link.value(b"SMEMBERS", key))
    link.ask(b"SREM", key, *members[:len(popped)])
    return gone, members


TIMES = (b"consumers", b"idle", b"inactive", b"seen-time", b"active-time", b"radix-tree-keys",
         b"radix-tree-nodes")


def timeless(value):
    """Flat maps without the fields in TIMES, and pending entries without their third place from the end."""
    if not isinstance(value, list):
        return value
    if value and value[0] in (b"length", b"name"):
        pairs = zip(value[::2], value[1::2], strict=True)
        return {name: len(inner) if name == b"pending" and isinstance(inner, list) else timeless(inner)
                for name, inner in pairs if name not in TIMES}
    return [inner for inner in map(timeless, value) if not is_idle_consumer(inner)]


def is_idle_consumer(fields):
    return isinstance(fields, dict) and fields.keys() <= {b"name", b"pending", b"pel-count"} \
        and fields[b"pending"] == 0


def up_to_zero(words):
    return [None if word is None else word.partition(b"\0")[0] for word in words]


def in_order(value):
    return sorted(value, key=repr) if isinstance(value, list) else value


def as_dict(flat):
    """Names and values by turns, or pairs."""
    if isinstance(flat, dict) or not isinstance(flat, list):
        return flat
    return dict(zip(flat[::2], flat[1::2], strict=True))


def numbers(value):
    """With texts of numbers as numbers: 7.0 prints scores with 17 digits, 7.2 the shortest text."""
    if isinstance(value, list):
        return [numbers(item) for item in value]
    try:
        return float(value)
    except (TypeError, ValueError):
        return value


def value_of(link, key):
    """(type, value)."""
    kind = link.value(b"TYPE", key)
    how = {b"hash": as_dict, b"set": in_order, b"zset": numbers, b"stream": timeless}.get(kind)
    value = link.value(*READERS[kind](key))
    return kind, value if how is None else how(value)


def same_value(one, other, key):
    return value_of(one, key) == value_of(other, key)


def contents(link):
    """{key: (type, value)} of the selected database."""
    return {key: value_of(link, key) for key in sorted(link.value(b"KEYS", b"*"))}
