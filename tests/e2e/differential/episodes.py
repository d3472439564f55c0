"""An episode is a list of steps that starts from empty servers. A step is a list of commands sent at once.

It depends only on the seed and its own number, so one episode of a long run can be repeated by itself. Each
stays with a few types of value, so that its keys have a history. Those have any slots, or all the same one.
"""

import hashlib
import itertools
from typing import NamedTuple

from resp_kv import commands
from resp_kv.commands.routes import Route
from resp_kv.commands.table import row_of
from tests.e2e.differential.other_commands import OWN_CONTEXT, AllCommands, Soon

ROWS = commands.load()
STEPS = 100
ONE_SLOT_SHARE = 0.25          # of the episodes
SPELLED_WORDS_MAX = 50         # of a command in the text of a script
GO_COLD = []                   # the step after which nothing is in memory
KINDS = {                      # of the keys that a group of commands is for
    "string": [b"string"], "bitmap": [b"string"], "versions": [b"string"], "hyperloglog": [b"sketch"],
    "hash": [b"hash"], "list": [b"list"], "set": [b"set"], "sorted-set": [b"zset", b"lex"], "geo": [b"geo"],
    "stream": [b"stream"],
}
TOPICS = [("string", "versions"), ("hash",), ("list",), ("set", "hyperloglog"), ("sorted-set",), ("stream",),
          ("string", "bitmap", "versions"), ("hash",), ("sorted-set", "geo"), ("stream",), ("list", "set")]

# These run the command in their arguments.
SCRIPT = b"return redis.pcall(unpack(ARGV))"
SCRIPT_SHA = hashlib.sha1(SCRIPT).hexdigest().encode()
# Each command of these has the number of its words before it. They follow the cursor of a SCAN to its end.
SCRIPT_OF_MANY = b"""local replies, at = {}, 1 while at <= #ARGV do local last = at + ARGV[at] \
local reply = redis.pcall(unpack(ARGV, at + 1, last)) \
while ARGV[at + 1]:lower() == 'scan' and not reply.err and reply[1] ~= '0' do \
local page = redis.call('SCAN', reply[1], unpack(ARGV, at + 3, last)) reply[1] = page[1] \
for _, key in ipairs(page[2]) do table.insert(reply[2], key) end end \
replies[#replies + 1], at = reply == nil and {err = 'NULL'} or reply, last + 1 end return replies"""
SCRIPTS_OF_MANY = (SCRIPT_OF_MANY, b"redis.setresp(3) " + SCRIPT_OF_MANY)
LIBRARY = b"""#!lua name=differential
local function run(keys, words) return redis.pcall(unpack(words)) end
redis.register_function('run', run)
redis.register_function{function_name='read', callback=run, flags={'no-writes'}}"""

LISTING = {"keys", "scan", "dbsize", "randomkey"}
# What these show is checked with further commands, so no write follows them in their step.
ALONE = {*LISTING, "hscan", "sscan", "zscan", "spop", "srandmember", "hrandfield", "zrandmember", "swapdb"}
# A cluster runs a transaction or a script in one database, and at one node.
NOT_NESTED = {"move", "flushall", "flushdb", "client", "command", "memory", "pubsub"}
NOT_IN_SCRIPTS = NOT_NESTED | {"kv.get", "kv.set", "kv.del", "delifeq"}        # Redis does not have these


class Setting(NamedTuple):
    """How an episode reaches the cluster. The single node is cold when the cluster is."""

    at_leader: bool
    is_whole: bool
    has_leases: bool
    is_cold: bool

    @property
    def database(self):
        return int(self.is_whole)

    def __str__(self):
        return "-".join([("follower", "leader")[self.at_leader], ("spread", "whole")[self.is_whole],
                         ("quorum", "lease")[self.has_leases], ("warm", "cold")[self.is_cold]])


SETTINGS = [Setting(*choices) for choices in itertools.product([True, False], repeat=4)]


class Blocking(list):
    """The first command of a step, which a second client sends. The others follow once that waits."""


class Episode:
    """If it `has_events`, keyspace notifications are on. Commands take another way through a server then."""

    def __init__(self, seed, number):
        self.seed, self.number = seed, number
        self.setting = SETTINGS[number % len(SETTINGS)]
        self.has_events = number // len(SETTINGS) % 2 == 1
        self.made = made = AllCommands(f"{seed} {number}", ONE_SLOT_SHARE)
        self.protocol = made.pick([2, 3])
        self.topic = TOPICS[number % len(TOPICS)]
        self.kinds = [kind for group in self.topic for kind in KINDS[group]]
        self.on_topic = [maker for maker in made.makers if group_of(maker) in self.topic]
        self.generic = [maker for maker in made.makers if group_of(maker) == "generic"]
        self.steps = [made.filling(kind) for kind in self.kinds]
        for count in range(STEPS):
            if self.setting.is_cold and count % 34 == 10:
                self.steps.append(GO_COLD)
            self.steps.append(self.step())

    def step(self):
        return self.made.random.choices(
            [self.single, self.pipeline, self.transaction, self.script, self.filling, self.sequence,
             self.served], [59, 12, 10, 11, 3, 2, 3])[0]()

    def command(self):
        """Few commands have several keys, so some draws for a spread database insist on that."""
        keys_min = 2 * (not self.setting.is_whole and self.made.chance(0.15))
        while True:
            words = self.any_command()
            if len(set(keys_of(words))) >= keys_min:
                return words

    def any_command(self):
        made = self.made
        [makers] = made.random.choices([self.on_topic, self.generic, made.makers], [68, 17, 15])
        name, maker = made.pick(makers)
        made.kind = made.pick(KINDS.get(group_of((name, maker))) or self.kinds)
        made.kind = {b"lex": b"zset", b"geo": b"zset", b"sketch": b"string"}.get(made.kind, made.kind)
        return made.made_by(name, maker)

    def batch(self, count, refused=()):
        """Return commands that may be sent together with others. Some come twice, and then often succeed
        without changing anything."""
        batch = []
        while len(batch) < count:
            words = self.command()
            if not (is_alone(words) or name_of(words) in refused or (refused and names_database(words))):
                batch += [words] * (1 + (self.made.chance(0.2) and not compares_deadlines(words)))
        return batch[:count]

    def with_listing(self, commands, anywhere):
        """Now and then add a command that lists keys. It comes last, unless it may stand `anywhere`."""
        made = self.made
        if not made.chance(0.3):
            return commands
        name = made.pick(sorted(LISTING))
        at = made.random.randrange(len(commands) + 1) if name in anywhere else len(commands)
        return [*commands[:at], made.made_by(name.upper(), getattr(made, f"make_{name}")), *commands[at:]]

    # -- kinds of step ------------------------------------------------------------------------

    def single(self):
        return [self.command()]

    def pipeline(self):
        return self.batch(self.made.pick([2, 5, 20]))

    def filling(self):
        return self.made.filling(self.made.pick(self.kinds))

    def transaction(self):
        made = self.made
        inside = self.batch(made.pick([1, 2, 8] if made.has_one_slot else [1, 2, 4]), NOT_NESTED)
        if made.chance(0.3):
            inside.insert(made.random.randrange(len(inside) + 1), self.evaluation())
        end = [b"DISCARD"] if made.chance(0.05) else [b"EXEC"]
        if made.chance(0.2) and (keys := keys_of(inside[0])):
            change = made.pick([[b"UNWATCH"], [b"TYPE", keys[0]], [b"SET", keys[0], made.value()[:100]]])
            return [[b"WATCH", keys[0]], change, [b"MULTI"], *inside, end]
        return [[b"MULTI"], *self.with_listing(inside, {"keys", "dbsize"}), end]

    def script(self):
        made = self.made
        way, suffix = made.random.random(), b"_RO" if made.chance(0.1) else b""
        if way < 0.4:
            inside = self.batch(made.pick([2, 6]), NOT_IN_SCRIPTS)
            return [self.call_of_many(self.with_listing(inside, {"keys", "dbsize", "scan"}))]
        if way < 0.6:
            return [self.evaluation(suffix)]
        words = self.with_listing(self.batch(1, NOT_IN_SCRIPTS), ())[-1]
        call = [*self.declared([words]), *words]
        if way < 0.75:
            return [[b"EVAL" + suffix, SCRIPT, *call]]
        if way < 0.88:
            return [[b"SCRIPT", b"LOAD", SCRIPT], [b"SCRIPT", b"EXISTS", SCRIPT_SHA],
                    [b"EVALSHA" + suffix, SCRIPT_SHA, *call]]
        function = made.pick([[b"FCALL", b"run"], [b"FCALL", b"run"], [b"FCALL_RO", b"read"]])
        return [[b"FUNCTION", b"LOAD", b"REPLACE", LIBRARY], [*function, *call],
                [b"FUNCTION", b"DELETE", b"differential"]]

    def served(self):
        """Return a command that waits, and a command, transaction or script that may end its wait."""
        waiting, write = self.made.wait_and_write()
        way, keys = self.made.random.random(), keys_of(write)
        if way < 0.2:
            return [Blocking(waiting), [b"MULTI"], write, *self.batch(1, NOT_NESTED), [b"EXEC"]]
        return [Blocking(waiting), write if way < 0.8 else [b"EVAL", SCRIPT, b"1", *keys, *write]]

    def sequence(self):
        """Return commands that change the state of the connection, and change it back."""
        made = self.made
        if made.chance(0.5):
            return [[b"SELECT", b"2"], *self.batch(3), [b"SELECT", b"%d" % self.setting.database]]
        prefix, channel = made.pick([b"", b"P", b"S"]), made.member()
        return [[prefix + b"SUBSCRIBE", channel], [b"PING"], [prefix + b"UNSUBSCRIBE", channel]]

    # -- calls of scripts ---------------------------------------------------------------------

    def evaluation(self, suffix=b""):
        """Return an EVAL of one command."""
        [words] = self.batch(1, NOT_IN_SCRIPTS)
        keys = keys_of(words)
        if len(words) <= SPELLED_WORDS_MAX and self.made.chance(0.5):
            return [b"EVAL" + suffix, spelled_out(words, keys), b"%d" % len(keys), *keys, *words]
        return [b"EVAL" + suffix, SCRIPT, *self.declared([words]), *words]

    def call_of_many(self, commands):
        """A script in RESP3 returns a map in the order of a Lua table, in which XINFO cannot be compared."""
        has_resp3 = self.made.chance(0.3) and "xinfo" not in map(name_of, commands)
        return [b"EVAL", SCRIPTS_OF_MANY[has_resp3], *self.declared(commands), *counted(commands)]

    def declared(self, commands):
        """Return a number and so many keys: all of these commands, some of them, or none."""
        share = self.made.pick([1, 1, 0.5, 0])
        keys = [key for words in commands for key in keys_of(words) if self.made.chance(share)]
        return [b"%d" % len(keys), *keys]


def spelled_out(words, keys):
    """Return a script for one command, whose text shows that it uses only the keys that it declares."""
    arguments = [b"KEYS[%d]" % (keys.index(word) + 1) if word in keys else b"ARGV[%d]" % at
                 for at, word in enumerate(words[1:], 2)]
    return b"return redis.pcall(%b)" % b", ".join([b"'%b'" % words[0], *arguments])


def group_of(maker):
    return ROWS[maker[0].lower().encode()].group


def name_of(words):
    return words[0].lower().decode()


def keys_of(words):
    row = row_of(words)
    return row.keys_of(list(words)) if row is not None and row.arity_fits(len(words)) else []


def unwrapped(words):
    """Return the only command that a script runs, or any other as it is."""
    is_wrapper = ROWS[words[0].lower()].route == Route.SCRIPT and not is_of_many(words)
    return (is_wrapper and words[3 + int(words[2]):]) or words


def is_of_many(words):
    return len(words) > 1 and words[1] in SCRIPTS_OF_MANY


def counted(commands):
    """Return the arguments for one of the SCRIPTS_OF_MANY."""
    return [word for words in commands for word in (b"%d" % len(words), *words)]


def commands_in(words):
    """Yield the commands among the words of a call of one of the SCRIPTS_OF_MANY."""
    at = 3 + int(words[2])
    while at < len(words):
        end = at + 1 + int(words[at])
        yield words[at + 1:end]
        at = end


def is_alone(words):
    return name_of(words) in ALONE or OWN_CONTEXT in words or any(type(word) is Soon for word in words)


def compares_deadlines(words):
    return not {b"GT", b"LT"}.isdisjoint(map(bytes.upper, words))


def names_database(words):
    return name_of(words) == "copy" and b"DB" in map(bytes.upper, words[3:])


def commands_run_by(step):
    """Return the commands of a step, with those that its scripts run in place of the scripts."""
    return [one for words in step
            for one in (commands_in(words) if is_of_many(words) else [unwrapped(words)])]
