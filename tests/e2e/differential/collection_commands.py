"""Random commands on hashes, lists, sets, sorted sets, places, streams and sketches.

Most of them meet a key of their own type: each kind of value has its names, and now and then any other is
taken. Scores are sums of powers of two and never -inf, so the order in which they are added does not matter.
"""

from tests.e2e.differential.byte_strings import (
    ITEM_COUNTS,
    KEYWORDS,
    MANY_ITEMS,
    around,
    like_an_encoding,
)
from tests.e2e.differential.string_commands import EXTREMES, NOT_FLOATS, NOT_INTEGERS, Commands

SHARED_KINDS = [b"string", b"hash", b"list", b"set", b"zset", b"stream"]
# No other command touches keys of these kinds, since Redis defines their commands only for some values:
# members that all have one score, places at different distances, and sketches apart from their cached count.
# LCS takes time for the product of two lengths.
PRIVATE_KINDS = [b"lex", b"geo", b"sketch", b"short"]
FILLED_KEY_BYTES_MAX = 2 << 20         # the record of each item repeats the key
MEMBERS = [b"a", b"b", b"c", b"", b"1", b"2", b"10", b"-5"]
BOUNDS = [b"-inf", b"+inf", b"inf", b"0", b"(0", b"(1", b"5", b"(5", b"-3", b"1e3", b"(2.5", b"(-inf",
          b"", b"(", b" 1"]
IDS = [b"1-1", b"1-2", b"2", b"2-0", b"3-5", b"4-1", b"5", b"7-7", b"9-1", b"12-3", b"0-1"]
LEX_BOUNDS = [b"-", b"+", b"[a", b"(a", b"[c", b"(c", b"[", b"(", b"[\xff", b"(b", b"[zz", b"-"]


class CollectionCommands(Commands):
    """`has_one_slot`: all keys have the same hash tag. Otherwise a few have it."""

    def __init__(self, seed, one_slot_share=0.7):
        super().__init__(seed)
        self.kind, self.has_one_slot = b"string", self.chance(one_slot_share)
        self.names = {kind: [self.new_name(kind, number) for number in range(2)]
                      for kind in SHARED_KINDS + PRIVATE_KINDS}
        self.names[b"string"].append(self.new_name(b"string", 2) if self.has_one_slot else b"")
        self.usual_members = MEMBERS + [like_an_encoding(self.random) for _ in range(8)]
        self.usual_members.append(self.pick(KEYWORDS))
        self.groups = [self.pick([b"one", self.pick(KEYWORDS), self.member()]), b"two", self.member()]
        self.consumers = [b"ada", self.pick(KEYWORDS), self.member()]

    def new_name(self, kind, number):
        name = b"%s%d%s" % (kind, number, b"{t}" * (self.has_one_slot or self.chance(0.25)))
        if kind in SHARED_KINDS and not self.has_one_slot and self.chance(0.2):
            return self.pick(KEYWORDS)
        if self.chance(0.6):
            prefix = like_an_encoding(self.random, long_share=0.01).replace(b"{", b"(")[:60_000]
            name = prefix[:max(32, len(prefix) - len(name))] + name
        return name

    def key(self):
        """Return a key of the kind that the command under way is for."""
        is_other = self.kind in SHARED_KINDS and self.chance(0.06)
        return self.pick(self.names[self.pick(SHARED_KINDS) if is_other else self.kind])

    def filling(self, kind):
        """Return commands that give a key of some kind a number of items next to a limit."""
        key = self.pick(self.names[kind])
        count = around(self.random, MANY_ITEMS if self.chance(0.004) else self.pick(ITEM_COUNTS))
        count = min(count, FILLED_KEY_BYTES_MAX // (len(key) + 1))
        form = self.pick([b"%d", b"%d", b"m%d", b"\x02ember %030d"])
        members = [form % number for number in range(max(count, 1))]
        if kind == b"stream":
            entries = [[b"XADD", key, b"%d-%d" % (number // 20, number % 20 + 1), b"f", member]
                       for number, member in enumerate(members[:300])]
            return [*entries, [b"XGROUP", b"CREATE", key, self.groups[0], b"0"]]
        if kind == b"hash":
            return [[b"HSET", key, *[word for member in members for word in (member, member)]]]
        if kind in (b"zset", b"lex"):
            scores = [b"%d" % (self.random.randrange(-9, 9) * (kind == b"zset")) for _ in members]
            return [[b"ZADD", key, *[word for pair in zip(scores, members) for word in pair]]]
        if kind == b"geo":
            return [[b"GEOADD", key, *[word for member in members for word in (*self.place(), member)]]]
        name = {b"list": b"RPUSH", b"set": b"SADD", b"sketch": b"PFADD"}.get(kind)
        return [[b"SET", key, self.value(), b"NX"] if name is None else [name, key, *members]]

    def of(self, kind, *words):
        self.kind = kind
        return [self.key(), *words]

    def member(self):
        return self.pick(self.usual_members) if self.chance(0.8) else b"%d" % self.random.randrange(200)

    def members(self, most=4):
        return [self.member() for _ in range(self.random.randrange(1, most + 1))]

    def score(self):
        if self.chance(0.04):
            return self.pick(NOT_FLOATS)
        return self.pick([b"inf", b"-0.0", b"0", b"0.5", b"1", b"2", b"3.25", b"-7", b"1e3", b"1e10"])

    def count(self):
        return self.pick([*NOT_INTEGERS, *EXTREMES, b"-1"]) if self.chance(0.08) \
            else self.pick([b"0", b"1", b"2", b"3", b"100"])

    def rank(self):
        most = self.pick([6, 6, 70, 300])
        return b"%d" % self.random.randrange(-most, most)

    # -- hashes -------------------------------------------------------------------------------

    def make_hset(self):
        return self.of(b"hash", *[word for field in self.members() for word in (field, self.value())])

    make_hset_2 = make_hmset = make_hset

    def make_hsetnx(self):
        return self.of(b"hash", self.member(), self.value())

    def make_hget(self):
        return self.of(b"hash", self.member())

    make_hexists = make_hstrlen = make_hget

    def make_hmget(self):
        return self.of(b"hash", *self.members())

    make_hdel = make_hmget

    def make_hlen(self):
        return self.of(b"hash")

    make_hgetall = make_hkeys = make_hvals = make_hlen

    def make_hincrby(self):
        return self.of(b"hash", self.member(), self.integer())

    def make_hincrbyfloat(self):
        return self.of(b"hash", self.member(), self.floating())

    def make_hrandfield(self):
        return self.of(b"hash", *self.draws(b"WITHVALUES"))

    def make_hscan(self):
        return self.of(b"hash", *self.scan_words(), *self.some([b"NOVALUES"]))

    def draws(self, token):
        self.may_spoil = False             # a large negative count would keep Redis busy for years
        words = [self.pick([b"1", b"3", b"100", b"-3", b"0", *EXTREMES[3:5], b"x"]), token]
        return words[:self.random.randrange(3)]

    def named_fields(self):
        fields = self.members()
        return [b"FIELDS", b"%d" % len(fields), *fields]

    def make_httl(self):
        return self.of(b"hash", *self.named_fields())

    make_hpttl = make_hexpiretime = make_hpexpiretime = make_hpersist = make_hgetdel = make_httl

    def field_deadline(self, time):
        return self.of(b"hash", time, *self.conditions()[:1], *self.named_fields())

    def make_hexpire(self):
        return self.field_deadline(self.relative(1))

    def make_hpexpire(self):
        return self.field_deadline(self.relative(1000))

    def make_hexpireat(self):
        return self.field_deadline(self.absolute(1))

    def make_hpexpireat(self):
        return self.field_deadline(self.absolute(1000))

    def make_hgetex(self):
        return self.of(b"hash", *self.pick([*self.expiration(), [b"PERSIST"], []]), *self.named_fields())

    def make_hsetex(self):
        fields = self.members()
        return self.of(b"hash", *self.pick([[], [], [b"FNX"], [b"FXX"]]),
                       *self.pick([*self.expiration(), [b"KEEPTTL"], []]), b"FIELDS", b"%d" % len(fields),
                       *[word for field in fields for word in (field, self.value())])

    # -- lists --------------------------------------------------------------------------------

    def make_rpush(self):
        return self.of(b"list", *self.members())

    make_lpush = make_rpush_2 = make_lpushx = make_rpushx = make_rpush

    def make_lpop(self):
        return self.of(b"list", *([self.count()] if self.chance(0.4) else []))

    make_rpop = make_lpop

    def make_llen(self):
        return self.of(b"list")

    def make_lindex(self):
        return [*self.of(b"list"), self.rank()]

    def make_lset(self):
        return [*self.make_lindex(), self.member()]

    def make_lrange(self):
        return [*self.make_lindex(), self.rank()]

    make_ltrim = make_lrange_2 = make_lrange

    def make_linsert(self):
        where = self.pick([b"BEFORE", b"AFTER", b"after", b"x"])
        return self.of(b"list", where, self.member(), self.member())

    def make_lrem(self):
        return self.of(b"list", self.pick([b"0", b"1", b"-1", b"2", b"-2", b"x"]), self.member())

    def make_lpos(self):
        return self.of(b"list", self.member(), *self.some(
            [b"RANK", self.pick([b"1", b"2", b"-1", b"-2", b"0", b"x"])],
            [b"COUNT", self.pick([b"0", b"1", b"2", b"-1"])],
            [b"MAXLEN", self.pick([b"0", b"1", b"3", b"-1"])]))

    def end(self):
        return self.pick([b"LEFT", b"RIGHT", b"left", b"right"]) if self.chance(0.97) else b"UP"

    def make_lmove(self):
        return self.of(b"list", self.key(), self.end(), self.end())

    def make_rpoplpush(self):
        return self.of(b"list", self.key())

    def make_lmpop(self):
        self.kind = b"list"
        return [*self.numbered(), self.end(), *self.some([b"COUNT", self.count()])]

    def numbered(self):
        """A number and so many keys; sometimes not so many."""
        keys = [self.key() for _ in range(self.random.randrange(1, 4))]
        wrong = self.pick([b"0", b"-1", b"x", b"9"])
        return [wrong if self.chance(0.04) else b"%d" % len(keys), *keys]

    # -- sets ---------------------------------------------------------------------------------

    def make_sadd(self):
        return self.of(b"set", *self.members(7))

    make_sadd_2 = make_sadd_3 = make_srem = make_smismember = make_sadd

    def make_sismember(self):
        return self.of(b"set", self.member())

    def make_scard(self):
        return self.of(b"set")

    make_smembers = make_scard

    def make_spop(self):
        return self.of(b"set", *([self.count()] if self.chance(0.4) else []))

    def make_srandmember(self):
        return self.of(b"set", *self.draws(b"x"))

    def make_smove(self):
        return self.of(b"set", self.key(), self.member())

    def make_sinter(self):
        return self.of(b"set", *[self.key() for _ in range(self.random.randrange(3))])

    make_sunion = make_sdiff = make_sinter

    def make_sinterstore(self):
        return self.of(b"set", *self.make_sinter())

    make_sunionstore = make_sdiffstore = make_sinterstore

    def make_sintercard(self):
        self.kind = b"set"
        return [*self.numbered(), *self.some([b"LIMIT", self.count()])]

    def make_sscan(self):
        return self.of(b"set", *self.scan_words())

    # -- sorted sets --------------------------------------------------------------------------

    def make_zadd(self):
        pairs = [word for member in self.members() for word in (self.score(), member)]
        return self.of(b"zset", *self.some([b"NX"], [b"XX"], [b"GT"], [b"LT"], [b"CH"], [b"INCR"]), *pairs)

    def make_zadd_2(self):
        return self.of(b"zset", *[word for member in self.members() for word in (self.score(), member)])

    make_zadd_3 = make_zadd_2

    def make_zadd_4(self):
        self.may_spoil = False
        return self.of(b"lex", *[word for member in self.members() for word in (b"0", member)])

    def make_zincrby(self):
        return self.of(b"zset", self.score(), self.member())

    def make_zcard(self):
        return self.of(b"zset")

    def make_zscore(self):
        return self.of(b"zset", self.member())

    def make_zrank(self):
        return [*self.make_zscore(), *self.some([b"WITHSCORE"])]

    make_zrevrank = make_zrank

    def make_zmscore(self):
        return self.of(b"zset", *self.members())

    make_zrem = make_zmscore

    def make_zrandmember(self):
        return self.of(b"zset", *self.draws(b"WITHSCORES"))

    def make_zscan(self):
        return self.of(b"zset", *self.scan_words())

    def make_zpopmin(self):
        return self.of(b"zset", *([self.count()] if self.chance(0.4) else []))

    make_zpopmax = make_zpopmin

    def make_zmpop(self):
        self.kind = b"zset"
        end = self.pick([b"MIN", b"MAX", b"max", b"x"])
        return [*self.numbered(), end, *self.some([b"COUNT", self.count()])]

    def ranks(self):
        return [self.rank(), self.rank()]

    def scores(self):
        return [self.pick(BOUNDS) for _ in range(2)]

    def texts(self):
        return [self.pick(LEX_BOUNDS) for _ in range(2)]

    def limit(self):
        return [b"LIMIT", self.pick([b"0", b"1", b"2", b"-1", b"x"]),
                self.pick([b"1", b"2", b"100", b"-1", b"0"])]

    def make_zrange(self):
        return self.of(b"zset", *self.ranks(), *self.some([b"REV"], [b"WITHSCORES"]))

    def make_zrange_2(self):
        return self.of(b"zset", *self.scores(), b"BYSCORE",
                       *self.some([b"REV"], [b"WITHSCORES"], self.limit()))

    def make_zrange_3(self):
        return self.of(b"lex", *self.texts(), b"BYLEX", *self.some([b"REV"], self.limit()))

    def make_zrange_4(self):
        return self.of(b"lex", *self.pick([self.ranks, self.scores, self.texts])(), *self.some(
            [b"REV"], [b"WITHSCORES"], self.limit(), [b"BYSCORE"], [b"BYLEX"]))

    def make_zrangestore(self):
        self.kind = b"zset"
        return [self.key(), *self.pick([self.make_zrange, self.make_zrange_2])()]

    def make_zrevrange(self):
        return self.of(b"zset", *self.ranks(), *self.some([b"WITHSCORES"]))

    def make_zrangebyscore(self):
        return self.of(b"zset", *self.scores(), *self.some([b"WITHSCORES"], self.limit()))

    make_zrevrangebyscore = make_zrangebyscore

    def make_zrangebylex(self):
        return self.of(b"lex", *self.texts(), *self.some(self.limit()))

    make_zrevrangebylex = make_zrangebylex

    def make_zcount(self):
        return self.of(b"zset", *self.scores())

    make_zremrangebyscore = make_zcount

    def make_zlexcount(self):
        return self.of(b"lex", *self.texts())

    make_zremrangebylex = make_zlexcount

    def make_zremrangebyrank(self):
        return self.of(b"zset", *self.ranks())

    def make_zunion(self):
        self.kind = self.pick([b"zset", b"zset", b"set"])
        words = self.numbered()
        weights = [b"WEIGHTS", *[self.pick([b"1", b"2", b"0.5", b"-1", b"1", b"2", b"x"]) for _ in words[1:]]]
        return [*words, *self.some(weights, [b"AGGREGATE", self.pick([b"SUM", b"MIN", b"max", b"x"])],
                                   [b"WITHSCORES"])]

    make_zinter = make_zunion

    def make_zdiff(self):
        self.kind = b"zset"
        return [*self.numbered(), *self.some([b"WITHSCORES"])]

    def make_zunionstore(self):
        self.kind = b"zset"
        return [self.key(), *[word for word in self.make_zunion() if word.upper() != b"WITHSCORES"]]

    make_zinterstore = make_zunionstore

    def make_zdiffstore(self):
        self.kind = b"zset"
        return [self.key(), *self.numbered()]

    make_zintercard = make_sintercard

    # -- sorting ------------------------------------------------------------------------------

    def make_sort_ro(self):
        self.kind = self.pick([b"list", b"set", b"zset"])
        patterns = [b"*", b"#", b"hash*->1", b"x", b"hash*->", b"a*b*"]
        key, options = self.key(), self.some(
            [b"ALPHA"], [b"ALPHA"], [b"ALPHA"], [b"DESC"], [b"BY", self.pick(patterns)],
            [b"GET", self.pick(patterns)], [b"GET", b"#"], self.limit())
        names = [word.upper() for word in options]
        if {b"ALPHA", b"BY", b"LIMIT"} <= set(names) and b"*" in options[names.index(b"BY") + 1]:
            # Redis leaves open which of equal weights are within the limit, and so which keys GET would miss.
            options = [b"#" if before == b"GET" else word for before, word in zip([None, *names], options)]
        return [key, *options]

    def make_sort(self):
        words = self.make_sort_ro()
        if b"BY" in map(bytes.upper, words) or self.chance(0.6):
            return words
        return [*words, b"STORE", self.key()]       # (with BY, Redis leaves the order of equal ones open)

    # -- places -------------------------------------------------------------------------------

    def position(self):
        if self.chance(0.03):
            return [self.pick([b"181", b"x", b"-180", b"179.9999"]), self.pick([b"86", b"85.05", b"-90"])]
        return self.place()

    def place(self):
        return [b"%.5f" % self.random.gauss(self.pick([13.4, 13.4, 179.9]), 0.5),
                b"%.5f" % self.random.gauss(52.5, 0.5)]

    def make_geoadd(self):
        places = [word for member in self.members(6) for word in (*self.position(), member)]
        return self.of(b"geo", *self.some([b"NX"], [b"XX"], [b"CH"]), *places)

    make_geoadd_2 = make_geoadd_3 = make_geoadd

    def make_geopos(self):
        return self.of(b"geo", *self.members())

    make_geohash = make_geopos

    def unit(self):
        return self.pick([b"m", b"km", b"MI", b"ft"]) if self.chance(0.97) else b"x"

    def make_geodist(self):
        return self.of(b"geo", self.member(), self.member(), *([self.unit()] if self.chance(0.5) else []))

    def circle(self):
        return [self.pick([b"0", b"1000", b"20", b"90000", b"3", b"-1", b"9e7"]), self.unit()]

    def told(self):
        """Sorted: the order of others is that of Redis's cells."""
        return [self.pick([b"ASC", b"DESC"]), *self.some(
            [b"WITHCOORD"], [b"WITHDIST"], [b"WITHHASH"], [b"COUNT", self.count()])]

    def area(self):
        centre = self.pick([[b"FROMMEMBER", self.member()], [b"FROMLONLAT", *self.position()]])
        box = [b"BYBOX", self.circle()[0], *self.circle()]
        return [*centre, *self.pick([[b"BYRADIUS", *self.circle()], box])]

    def make_geosearch(self):
        return self.of(b"geo", *self.area(), *self.told())

    def make_geosearchstore(self):
        return [*self.of(b"zset"), *self.of(b"geo"), *self.area(), b"ASC",
                *self.some([b"COUNT", b"2"], [b"STOREDIST"])]

    def make_georadius(self):
        return self.of(b"geo", *self.position(), *self.circle(), *self.told(),
                       *self.some([b"STORE", self.pick(self.names[b"zset"])]))

    make_georadius_ro = make_georadius

    def make_georadiusbymember(self):
        return self.of(b"geo", self.member(), *self.circle(), *self.told(),
                       *self.some([b"STOREDIST", self.pick(self.names[b"zset"])]))

    make_georadiusbymember_ro = make_georadiusbymember

    # -- streams ------------------------------------------------------------------------------

    def id(self):
        if self.chance(0.04):
            return self.pick([b"-", b"+", b"x", b"1-x", b"1-", b"-1", b"18446744073709551616", b"01-1", b"0"])
        return self.pick(IDS) if self.chance(0.5) else b"%d-%d" % (
            self.random.randrange(40), self.random.randrange(3))

    def ids(self):
        return [self.id() for _ in range(self.random.randrange(1, 4))]

    def make_xadd(self):
        options = self.some([b"NOMKSTREAM"], self.trimming(), self.references()) if self.chance(0.3) else []
        id = self.id() if self.chance(0.9) else b"%d-*" % self.random.randrange(40)
        return self.of(b"stream", *options, id, b"f", self.value(), *self.some([self.member(), b"h"]))

    make_xadd_2 = make_xadd_3 = make_xadd_4 = make_xadd_5 = make_xadd

    def trimming(self):
        return [*self.pick([
            [b"MAXLEN", b"5"], [b"MAXLEN", b"=", b"3"], [b"MAXLEN", b"-1"], [b"MINID", b"3-1"],
            [b"MINID", b"=", self.id()], [b"MAXLEN", b"~", b"100000"]]),
                *self.some([b"LIMIT", b"10"] if self.chance(0.2) else [])]

    def make_xtrim(self):
        return self.of(b"stream", *self.trimming(), *self.references())

    def references(self):
        return self.pick([[], [b"KEEPREF"], [b"DELREF"], [b"ACKED"], [b"acked"]])

    def make_xlen(self):
        return self.of(b"stream")

    def make_xdel(self):
        return self.of(b"stream", *self.ids())

    def counted_ids(self):
        ids = self.ids()
        counted = [b"IDS", b"%d" % len(ids), *ids]
        return [*self.references(), *counted] if self.chance(0.8) else [*counted, *self.references()]

    def make_xdelex(self):
        return self.of(b"stream", *self.counted_ids())

    def make_xackdel(self):
        return self.of(b"stream", self.member_of_group()[0], *self.counted_ids())

    def interval(self):
        return [self.pick([b"-", b"0", self.id(), b"(" + self.id()]),
                self.pick([b"+", self.id(), b"(" + self.id()])]

    def make_xrange(self):
        return self.of(b"stream", *self.interval(), *self.some([b"COUNT", self.count()]))

    def make_xrevrange(self):
        return self.of(b"stream", *self.interval()[::-1], *self.some([b"COUNT", self.count()]))

    def streams(self, *special):
        keys = [self.key() for _ in range(self.random.randrange(1, 3))]
        return [b"STREAMS", *keys, *[self.pick([b"0", self.id(), *special]) for _ in keys]]

    def make_xread(self):
        self.kind = b"stream"
        return [*self.some([b"COUNT", self.count()]), *self.streams(b"$", b"+")]

    def make_xreadgroup(self):
        self.kind = b"stream"
        return [b"GROUP", *self.member_of_group(), *self.some([b"COUNT", self.count()], [b"NOACK"]),
                *self.streams(b">", b">", b">")]

    make_xreadgroup_2 = make_xreadgroup_3 = make_xreadgroup

    def member_of_group(self):
        return [self.pick(self.groups) if self.chance(0.2) else self.groups[0], self.pick(self.consumers)]

    def make_xack(self):
        return self.of(b"stream", self.member_of_group()[0], *self.ids())

    def make_xpending(self):
        return self.of(b"stream", self.member_of_group()[0], *self.pick([
            [], [*self.interval(), self.count()], [*self.interval(), b"9", self.pick(self.consumers)],
            [b"IDLE", b"0", *self.interval(), b"9"], [b"IDLE", b"1000000", b"-", b"+", b"9"]]))

    def make_xclaim(self):
        return self.of(b"stream", *self.member_of_group(), b"0", *self.ids(), *self.some(
            [b"IDLE", b"5"], [b"TIME", b"1000"], [b"RETRYCOUNT", b"3"], [b"FORCE"], [b"JUSTID"],
            [b"LASTID", self.id()] if self.chance(0.3) else []))

    def make_xautoclaim(self):
        return self.of(b"stream", *self.member_of_group(), b"0", self.id(), *self.some(
            [b"COUNT", self.count()], [b"JUSTID"]))

    def make_xsetid(self):
        return self.of(b"stream", self.id(), *self.some(
            [b"ENTRIESADDED", b"30"], [b"MAXDELETEDID", self.id()]))

    def make_xgroup(self):
        self.kind = b"stream"
        key, (group, consumer) = self.key(), self.member_of_group()
        id = self.pick([b"0", b"$", self.id()])
        read = self.some([b"ENTRIESREAD", self.pick([b"0", b"-1", b"-2"])])
        self.may_spoil = not read          # Redis 8 lowers a count that is above that of the stream
        return self.pick([
            [b"CREATE", key, group, id, *self.some([b"MKSTREAM"]), *read],
            [b"CREATE", key, group, b"0", b"MKSTREAM"], [b"CREATECONSUMER", key, group, consumer],
            [b"SETID", key, group, id, *read],
            [b"DELCONSUMER", key, group, consumer], [b"DESTROY", key, group]])

    def make_xinfo(self):
        self.kind = b"stream"
        return self.pick([[b"STREAM", self.key()], [b"STREAM", self.key(), b"FULL"], [b"GROUPS", self.key()],
                          [b"CONSUMERS", self.key(), self.groups[0]]])

    make_xinfo_2 = make_xinfo
    make_xgroup_2 = make_xgroup_3 = make_xgroup

    # -- sketches, and strings with keys of their own -----------------------------------------

    def make_pfadd(self):
        count = self.pick([0, 1, 10, 200, 1500])
        return self.of(b"sketch", *self.members(), *[self.random.randbytes(4) for _ in range(count)])

    def make_pfcount(self):
        return self.of(b"sketch", *self.some(self.of(b"sketch")))

    make_pfmerge = make_pfcount

    def make_lcs(self):
        self.kind, self.may_spoil = b"short", False
        return super().make_lcs()

    def make_set_4(self):
        size = self.pick([5, 64, 65, 300, 2000])
        return self.of(b"short", bytes(self.random.choices(b"ab\x02\x00", k=size)))

    def make_set_5(self):
        return self.of(self.pick(PRIVATE_KINDS), self.value()[:100])

    def make_del_2(self):
        return self.of(self.pick(PRIVATE_KINDS))
