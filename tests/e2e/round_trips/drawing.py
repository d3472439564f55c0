"""Random calls of one row of the command table, and values for the keys that they name.

A call comes from the generators of the differential test. A row that has none is drawn from its syntax.
"""

import json

from resp_kv.commands.table import row_of
from tests.e2e.differential.episodes import KINDS, SCRIPT, SCRIPT_SHA, keys_of
from tests.e2e.differential.other_commands import AllCommands, Fetched, Soon
from tests.e2e.round_trips.thresholds import FAR_MS, elements

DAY_S = 86_400
DOCUMENT = {"array": [1, 2.5, "three", None], "number": 3, "text": "é", "flag": True, "object": {"a": {}}}
JSON_VALUES = [b"2", b"0.1", b"-8192.0", b'"more"', b'{"new":[1e300,false]}']
KINDS_OF_GROUP = KINDS | {"json": [b"document"]}
ANY_KIND = [b"string", b"hash", b"list", b"set", b"zset", b"stream", b"document"]
RUNNERS = {"eval": SCRIPT, "evalsha": SCRIPT_SHA, "fcall": b"run"}    # they run the command in its arguments


def library(name):
    return b"#!lua name=%b\nredis.register_function('%b', function() return 1 end)" % (name, name)


class Calls(AllCommands):
    """Its keys begin with a hash tag that no other Calls has. A server listens at `spare_port`."""

    def __init__(self, seed, tag, row, spare_port):
        self.tag, self.row, self.spare_port = tag, row, spare_port
        super().__init__(f"{seed} {tag}")
        self.names = {kind: [self.new_name(kind, number) for number in range(2)]
                      for kind in [*self.names, b"document"]}
        self.kinds = {key: kind for kind, keys in self.names.items() for key in keys}
        self.main_kind = self.pick(KINDS_OF_GROUP.get(row.group, ANY_KIND))
        self.name = row.name.upper().encode().split(b"|")
        self.makers = [maker for name, maker in self.makers if name.encode() == self.name[0]]

    def call(self):
        """Return the words of a call, which may well be refused or change nothing."""
        self.kind = self.main_kind
        if self.row.name in RUNNERS:
            words = [b"HSET", *self.make_hset()]
            return [*self.name, RUNNERS[self.row.name], b"1", *keys_of(words), *words]
        if self.makers:
            words = [self.name[0], *self.pick(self.makers)()]
            if row_of(words) is self.row and not any(isinstance(word, Soon) for word in words):
                return words
        return [*self.name, *self.words_for(self.row.arguments)]

    def new_name(self, kind, number):
        return b"{%b}%b%d%b" % (self.tag.encode(), kind, number, self.pick([b"", b"\0\xff\r\n", b"k" * 300]))

    def relative(self, unit):
        """Nothing may expire while the test runs."""
        return b"%d" % self.random.randrange(DAY_S * unit, 100 * DAY_S * unit)

    def make_restore_2(self):
        key, _, *rest = super().make_restore_2()
        return [key, self.pick([b"0", self.relative(1000)]), *rest]

    def make_kv___set(self):
        return [self.relative(1) if word == b"5000" else word for word in super().make_kv___set()]

    make_kv___set_2 = make_kv___set_3 = make_kv___set

    # -- calls by syntax ----------------------------------------------------------------------

    def words_for(self, arguments):
        words = []
        for argument in arguments:
            if "optional" not in argument["flags"] or self.chance(0.4):
                words += [argument["token"].strip('"').encode()] if argument["token"] else []
                words += self.operands_of(argument)
        return words

    def operands_of(self, argument):
        match argument["type"]:
            case "pure-token":
                return []
            case "block":
                return self.words_for(argument["arguments"])
            case "oneof":
                return self.words_for([self.pick(argument["arguments"])])
            case "key":
                return [self.key()]
        return [self.pick(self.choices_for(argument["name"], argument["type"]))]

    def choices_for(self, name, type):
        by_name = {
            "host": [b"127.0.0.1"], "port": [b"%d" % self.spare_port],
            "timeout": [b"0.002" if type == "double" else b"60000"],
            "seconds": [self.relative(1)], "milliseconds": [self.relative(1000)],
            "ttl": [self.relative(1000)],
            "path": [b"$", b"$.*", *[b"$." + member.encode() for member in DOCUMENT]],
            "group": self.groups[:1], "consumer": self.consumers, "id": [self.id()],
            "library-name": [b"first"], "function-code": [library(b"drawn")],
            "serialized-value": [Fetched(b"FUNCTION", b"DUMP")],
        }
        by_type = {"integer": [b"0", b"1", b"1", b"2", b"-1"], "double": [b"0.5", b"2"],
                   "unix-time": [b"%d" % FAR_MS]}
        return by_name.get(name) or by_type.get(type) or (
            JSON_VALUES if self.row.group == "json" else [self.member()])

    # -- values -------------------------------------------------------------------------------

    def value_for(self, key, count, size):
        """Return commands that give a key about `count` items, or a string or document `size` bytes."""
        members = [b"%d" % number for number in range(count)] + self.random.sample(self.usual_members, 4)
        [text] = elements(self.random, 1, size)
        match self.kinds[key]:
            case b"hash":
                commands = [("HSET", key, *[word for member in members for word in (member, 1)])]
                commands += [("HPEXPIREAT", key, FAR_MS, "FIELDS", 2, 1, 2)] * self.chance(0.5)
            case b"list" | b"set" | b"sketch" as kind:
                commands = [({b"list": "RPUSH", b"set": "SADD", b"sketch": "PFADD"}[kind], key, *members)]
            case b"zset" | b"lex" as kind:
                commands = [("ZADD", key, *[word for rank, member in enumerate(members)
                                            for word in (rank * (kind == b"zset"), member)])]
            case b"geo":
                commands = [("GEOADD", key, *[word for rank, member in enumerate(members)
                                              for word in (13.4 + rank / 1000, 52.5, member)])]
            case b"stream":
                commands = self.stream_of(key, members)
            case b"document":
                commands = [("JSON.SET", key, "$", json.dumps(DOCUMENT | {"long": text.hex()[:size]}))]
            case _:
                commands = [("SET", key, 41 if self.chance(0.3) else text)]
        return commands + [("PEXPIREAT", key, FAR_MS)] * self.chance(0.4)

    def stream_of(self, key, members):
        group, consumer = self.groups[0], self.consumers[0]
        return [*[("XADD", key, f"{1 + rank // 4}-{rank % 4}", "f", member)
                  for rank, member in enumerate(members)],
                ("XGROUP", "CREATE", key, group, 0),
                ("XREADGROUP", "GROUP", group, consumer, "COUNT", len(members) - 2, "STREAMS", key, ">")]
