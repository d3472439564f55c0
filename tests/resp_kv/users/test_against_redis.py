"""Random rules given to a real Redis as well: both take or refuse them, tell the same of the user, and allow
the same commands.

The local Redis is 7.0, which makes its own text of the rules for commands, so these are compared by what they
allow.
"""

import random
import re
import shutil

import pytest

from resp_kv import commands
from resp_kv.commands.server.introspection import every_row
from tests.e2e.two_servers import Link, encoded, redis_server
from tests.resp_kv.replicated import parsed

pytestmark = pytest.mark.skipif(
    shutil.which("redis-server") is None, reason="redis-server is not installed")

CASES = 120
CATEGORIES = ("keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin "
              "fast slow blocking dangerous connection transaction scripting").split()
HASHES = ("5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8", "a" * 64)
OF_USERS = """
on off nopass resetpass reset clearselectors >p >q <p <q #{0} !{0} #{1} !{1} #short !{2} skip-sanitize-payload
sanitize-payload
""".format(*HASHES, "b" * 64).split()
OF_KEYS = """
~* allkeys resetkeys ~a* ~ab ~b? ~[ac]* %R~a* %W~a* %RW~b* %rw~c %R~c %X~a %RR~a %R ~ nonsense
&* allchannels resetchannels &a* &b &news.* &
""".split()
# What 7.2 has in another category than 7.0, or not at all.
# With the fewest words these make no sense. Redis 7.0 then looks at no keys.
SENSELESS = {"zunionstore", "zinterstore", "zdiffstore", "pfmerge", "command|getkeys",
             "command|getkeysandflags"}
MOVED = {"wait", "waitaof", "cluster|slots", "cluster|shards", "cluster|myshardid", "client|setinfo",
         "client|no-touch"}
KEYED = """
GET a | SET a x | SET a x GET | SET ab get | SET b x EX 9 | MGET a b c | MSET a 1 b 2 | DEL ab
EXISTS a c | COPY a b | RENAME a c | LPUSH b x | LMOVE a b LEFT LEFT | SINTERSTORE a b c
ZUNIONSTORE a 2 b c | ZUNION 2 a b | EVAL x 2 a b | EVAL x 0 a | EVAL x 9 a | EVAL_RO x 1 a
XREAD COUNT 1 STREAMS a b 0 0 | XREADGROUP GROUP g c STREAMS a > | HLEN a
XREADGROUP GROUP g c COUNT 1 STREAMS a b > > | GEORADIUS a 1 2 3 m STORE b
GEORADIUS a 1 2 3 m STOREDIST c | GEORADIUS a 1 2 3 m COUNT 1 | BITFIELD a GET u8 0
BITFIELD a SET u8 0 1 | BITFIELD a GET u8 0 INCRBY u8 0 1 | SORT a STORE b
SORT a BY x GET y STORE ab | PFCOUNT a b | PFMERGE a b | PFADD a x | BITOP AND a b c | TYPE a
OBJECT ENCODING a | MEMORY USAGE b | WATCH a b | TOUCH a | BLPOP a b 0 | BLMPOP 0 2 a b LEFT
SINTERCARD 2 a b | PUBLISH a x | PUBLISH news.x y | SPUBLISH b x | SUBSCRIBE a b | PSUBSCRIBE a* b
PSUBSCRIBE news.* | SSUBSCRIBE ab | UNSUBSCRIBE a | EXPIRE a 1 | PERSIST b | GETDEL a | GETEX a
SETRANGE ab 0 x | APPEND a x | DUMP a | RESTORE a 0 x | SELECT 0 | SELECT 1 | AUTH a b | HELLO 3
SPOP a | SRANDMEMBER a | KEYS * | FLUSHALL
""".strip().replace("\n", " | ").split(" | ")


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    with redis_server(tmp_path_factory.mktemp("redis")) as port:
        link = Link(port)
        yield link
        link.close()


@pytest.fixture(scope="module")
def table(real):
    """What to try: each command that both know, with just enough words, and the commands of KEYED."""
    known = {name.decode() for name in real.value(b"COMMAND", b"LIST")}
    plain = [row for row in every_row(commands.load())
             if row.name in known and not row.subcommands and row.name not in MOVED | SENSELESS]
    return [enough_words(row) for row in plain] + [line.encode().split() for line in KEYED]


def enough_words(row):
    name = row.name.encode().split(b"|")
    return name + [b"a"] * (abs(row.arity) - len(name))


class Rules:
    """Makes lists of rules."""

    def __init__(self, seed, known):
        self.choose = random.Random(seed)
        self.names = [row.name for row in every_row(commands.load())
                      if row.name.encode() in known and row.name not in MOVED
                      and row.name.partition("|")[2] != "help"]

    def some(self):
        return [self.one(inside=False) for _ in range(self.choose.randint(1, 7))]

    def one(self, inside):
        kind = self.choose.random()
        if kind < 0.2:
            return self.choose.choice("+@all -@all allcommands nocommands +@nosuch +nosuch +".split())
        if kind < 0.4:
            return self.choose.choice("+-") + "@" + self.choose.choice(CATEGORIES)
        if kind < 0.65:
            return self.choose.choice("+-") + self.choose.choice(self.names)
        if kind < 0.7:
            return self.choose.choice("+select|0 +SELECT|1 -select|0 +config|get|x +get| +get|a|b".split())
        if kind < 0.9 or inside:
            return self.choose.choice(OF_KEYS)
        if kind < 0.95:
            return self.choose.choice(OF_USERS)
        rules = [self.one(inside=True) for _ in range(self.choose.randint(0, 4))]
        return "(" + " ".join(rules) + self.choose.choice([")", ")", ")", " )"])


def unlike(text):
    """What 7.2 words in another way, or tells besides."""
    if isinstance(text, list):
        return [unlike(one) for one in text if one != b"sanitize-payload"]
    return text


def verdict(reply):
    """(what is forbidden, which) of a reply to DRYRUN."""
    if not isinstance(reply, bytes) or reply == b"OK":
        return str(reply)
    return re.findall(rb"'(.*)' (command|key|channel)", reply) or reply


@pytest.mark.slow
def test_random_rules(real, rig, table):
    rules = Rules(11, set(real.value(b"COMMAND", b"LIST")))
    tried = b"".join([encoded([b"ACL", b"DRYRUN", b"u", *words]) for words in table])
    taken = 0
    for case in range(CASES):
        if case % 4 == 0:
            for ask in (real.ask, rig.send):
                ask(b"ACL", b"DELUSER", b"u")
        words = ["ACL", "SETUSER", "u", *rules.some()]
        expected = real.ask(*[word.encode() for word in words])
        assert rig.send(*words) == expected, words
        taken += expected == b"+OK\r\n"
        [theirs, ours] = [dict(zip(user[::2], user[1::2])) if user else user
                          for user in (real.value(b"ACL", b"GETUSER", b"u"), rig.run("ACL", "GETUSER", "u"))]
        if theirs is None:
            assert ours is None
            continue
        for what in (b"flags", b"passwords", b"keys", b"channels"):
            assert unlike(sorted(ours[what])) == unlike(sorted(theirs[what])), (words, what)
        assert [one[3::2] for one in ours[b"selectors"]] == [one[3::2] for one in theirs[b"selectors"]], words
        real.socket.sendall(tried)
        theirs = [real.parse(real.reply()) for _ in table]
        ours = parsed(rig.raw(tried))
        apart = [(b" ".join(command), mine, theirs) for command, mine, theirs in zip(table, ours, theirs)
                 if verdict(mine) != verdict(theirs)]
        assert not apart, (words, [str(one) for one in apart])
    assert CASES / 3 < taken < CASES
