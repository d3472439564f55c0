"""Random commands that wait, that depend on what is stored, or that are not about data."""

from tests.e2e.differential.collection_commands import CollectionCommands


class Fetched(bytes):
    """A word that stands for the reference server's reply to `command`, just before it is sent."""

    def __new__(cls, *command):
        word = super().__new__(cls, b"<" + command[0] + b">")
        word.command = list(command)
        return word


class Soon(bytes):
    """A time to live in milliseconds that ends before the next step. `command` answers 0 from then on."""

    def __new__(cls, *command):
        word = super().__new__(cls, b"3")
        word.command = list(command)
        return word


OWN_CONTEXT = b"<the context that KV.GET gives>"


class AllCommands(CollectionCommands):

    # -- words from what is stored ------------------------------------------------------------

    def condition(self, key):
        name = self.pick([b"IFEQ", b"IFNE", b"IFDEQ", b"IFDNE"])
        source = key if self.chance(0.6) else self.key()
        return [name, Fetched(b"DIGEST" if name.startswith(b"IFD") else b"GET", source)]

    def make_set_6(self):
        self.may_spoil, key = False, self.key()
        return [key, self.value(), *self.condition(key), *self.some([b"GET"], [b"KEEPTTL"])]

    def make_delex(self):
        key = self.key()
        return [key, *(self.condition(key) if self.chance(0.8) else [])]

    def make_delifeq(self):
        self.may_spoil, key = False, self.key()
        return [key, Fetched(b"GET", key) if self.chance(0.5) else self.value()]

    def make_digest(self):
        return [self.key()]

    make_dump = make_dump_2 = make_digest

    def make_restore_2(self):
        self.may_spoil = False
        return [self.key(), self.pick([b"0", b"500000"]), Fetched(b"DUMP", self.key()), b"REPLACE"]

    def make_restore__asking(self):
        return self.make_restore_2()

    # -- deadlines that pass ------------------------------------------------------------------

    def make_pexpire_2(self):
        self.may_spoil, key = False, self.key()
        return [key, Soon(b"EXISTS", key)]

    def make_hpexpire_2(self):
        self.may_spoil, [key], field = False, self.of(b"hash"), self.member()
        return [key, Soon(b"HEXISTS", key, field), b"FIELDS", b"1", field]

    # -- versions, which Redis gets as GET, SET and DEL ---------------------------------------

    def make_kv___get(self):
        self.may_spoil = False
        return self.of(b"string")

    def make_kv___del(self):
        return [*self.make_kv___get(), *self.pick([[], [b"CONTEXT", OWN_CONTEXT]])]

    def make_kv___set(self):
        lifetime = self.pick([[], [], [b"EX", b"5000"], [b"PXAT", b"5000000000123"]])
        context = self.pick([[], [b"CONTEXT", OWN_CONTEXT], [b"CONTEXT", OWN_CONTEXT, b"KEEPTTL"]])
        return [*self.make_kv___get(), self.value(), *context, *([] if b"KEEPTTL" in context else lifetime)]

    make_kv___set_2 = make_kv___set_3 = make_kv___set

    # -- commands that wait -------------------------------------------------------------------

    def timeout(self):
        self.may_spoil = False
        return self.pick([b"-1", b"x", b""]) if self.chance(0.05) else b"0.002"

    def make_blpop(self):
        return [*self.keys()[:2], self.timeout()]

    make_brpop = make_bzpopmin = make_bzpopmax = make_blpop

    def make_blmove(self):
        return [*self.make_lmove(), self.timeout()]

    def make_brpoplpush(self):
        return [*self.make_rpoplpush(), self.timeout()]

    def make_blmpop(self):
        return [self.timeout(), *self.make_lmpop()]

    def make_bzmpop(self):
        return [self.timeout(), *self.make_zmpop()]

    def make_xread_2(self):
        self.may_spoil = False
        return [b"BLOCK", b"2", *self.make_xread()]

    def make_xreadgroup_4(self):
        self.may_spoil, words = False, self.make_xreadgroup()
        return [*words[:3], b"BLOCK", b"2", *words[3:]]

    def wait_and_write(self):
        """Return a command that waits without a time-out, and a write that may give it something."""
        kind = self.pick([b"list", b"list", b"zset", b"stream"])
        [other] = self.of(kind)
        key = self.key() if self.chance(0.3) or kind == b"stream" else self.awaited_key(other)
        if kind == b"stream":
            group = [b"GROUP", self.groups[0], self.pick(self.consumers)]
            waiting = self.pick([[b"XREAD", b"BLOCK", b"0", b"STREAMS", key, b"$"],
                                 [b"XREADGROUP", *group, b"BLOCK", b"0", b"STREAMS", key, b">"]])
            return waiting, [b"XADD", key, b"%d-*" % self.random.randrange(30), b"f", self.value()]
        if kind == b"zset":
            waiting = self.pick([[b"BZPOPMIN", key, b"0"], [b"BZPOPMAX", key, other, b"0"],
                                 [b"BZMPOP", b"0", b"1", key, b"MAX", b"COUNT", b"2"]])
            return waiting, [b"ZADD", key, *[word for one in self.members() for word in (b"1", one)]]
        waiting = self.pick([[b"BLPOP", key, b"0"], [b"BRPOP", key, other, b"0"],
                             [b"BLMPOP", b"0", b"1", key, b"RIGHT", b"COUNT", b"2"],
                             [b"BLMOVE", key, self.pick([key, other]), b"LEFT", b"RIGHT", b"0"],
                             [b"BRPOPLPUSH", key, other, b"0"]])
        return waiting, [self.pick([b"LPUSH", b"RPUSH"]), key, *self.members(2)]

    def awaited_key(self, other):
        """Return a key that is most likely missing, in the slot of another if that has a hash tag."""
        return b"awaited%d%s" % (self.random.randrange(1000), b"{t}" * other.endswith(b"{t}"))

    # -- connection and server ----------------------------------------------------------------

    def make_echo(self):
        return [self.value()]

    make_ping = make_echo

    def make_client(self):
        self.may_spoil = False
        return self.pick([[b"SETNAME", self.pick([b"name", b"", self.member()])], [b"GETNAME"]])

    def make_memory(self):
        self.may_spoil = False
        return [b"USAGE", self.key()]

    def make_command(self):
        words = self.made_by(*self.pick([maker for maker in self.makers if maker[0][0] in "BLSXZ"]))
        self.may_spoil = False
        return [b"GETKEYS", *map(bytes, words)]

    def make_publish(self):
        return [self.member(), self.value()]

    make_spublish = make_publish

    def make_pubsub(self):
        return self.pick([[b"CHANNELS"], [b"SHARDCHANNELS"], [b"NUMPAT"], [b"NUMSUB", *self.members()],
                          [b"SHARDNUMSUB", self.member()]])
