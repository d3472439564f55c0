"""An episode is a list of steps that starts from empty servers. A step is a list of commands sent at once.

It depends only on the seed and its own number, so one episode of a long run can be repeated by itself. Each
stays with a few types of value, so that its keys have a history.
"""

import hashlib
import itertools
from typing import NamedTuple

from cluster.placement.keys import slot_of
from resp_kv import commands
from resp_kv.commands.routes import Route
from resp_kv.commands.table import row_of
from tests.e2e.differential.other_commands import OWN_CONTEXT, AllCommands, Soon

ROWS = commands.load()
STEPS = 100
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
# Each command of this one has the number of its words before it.
SCRIPT_OF_MANY = b"""local replies, at = {}, 1 while at <= #ARGV do local last = at + ARGV[at] \
replies[#replies + 1], at = redis.pcall(unpack(ARGV, at + 1, last)), last + 1 end return replies"""
LIBRARY = b"""#!lua name=differential
local function run(keys, words) return redis.pcall(unpack(words)) end
redis.register_function('run', run)
redis.register_function{function_name='read', callback=run, flags={'no-writes'}}"""

# What these show is checked with further commands, so each is a step by itself.
ALONE = {"scan", "hscan", "sscan", "zscan", "spop", "srandmember", "hrandfield", "zrandmember", "randomkey",
         "dbsize", "keys", "swapdb"}
# A cluster runs a transaction or a script in one database, and at one node.
NOT_NESTED = {"move", "copy", "flushall", "flushdb", "client", "command", "memory", "pubsub"}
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
        self.made = made = AllCommands(f"{seed} {number}")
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
        made = self.made
        way = made.random.choices(
            [self.single, self.pipeline, self.transaction, self.script, self.filling, self.sequence,
             self.served], [59, 12, 10, 11, 3, 2, 3])[0]
        while True:
            step = way()
            if self.setting.is_whole or fits_spread_database(step):
                return step

    def command(self):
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
            if not is_alone(words) and name_of(words) not in refused:
                batch += [words] * (1 + (self.made.chance(0.2) and not compares_deadlines(words)))
        return batch[:count]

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
        end = [b"DISCARD"] if made.chance(0.05) else [b"EXEC"]
        before = []
        if made.chance(0.2) and (keys := keys_of(inside[0])):
            change = made.pick([[b"UNWATCH"], [b"TYPE", keys[0]], [b"SET", keys[0], made.value()[:100]]])
            before = [[b"WATCH", keys[0]], change]
        return [*before, [b"MULTI"], *inside, end]

    def script(self):
        is_of_many = self.made.chance(0.3)
        inside = self.batch(self.made.pick([2, 6]) if is_of_many else 1, NOT_IN_SCRIPTS)
        keys = [key for words in inside for key in keys_of(words)]
        if self.setting.is_whole and self.made.chance(0.3):
            keys = []                      # there a script need not declare them
        if is_of_many:
            return [[b"EVAL", SCRIPT_OF_MANY, b"%d" % len(keys), *keys,
                     *[word for words in inside for word in (b"%d" % len(words), *words)]]]
        call = [b"%d" % len(keys), *keys, *inside[0]]
        suffix = b"_RO" if self.made.chance(0.1) else b""
        way = self.made.random.random()
        if way < 0.7:
            return [[b"EVAL" + suffix, SCRIPT, *call]]
        if way < 0.95:
            return [[b"SCRIPT", b"LOAD", SCRIPT], [b"SCRIPT", b"EXISTS", SCRIPT_SHA],
                    [b"EVALSHA" + suffix, SCRIPT_SHA, *call]]
        function = self.made.pick([[b"FCALL", b"run"], [b"FCALL_RO", b"read"]])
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


def group_of(maker):
    return ROWS[maker[0].lower().encode()].group


def name_of(words):
    return words[0].lower().decode()


def keys_of(words):
    row = row_of(words)
    return row.keys_of(list(words)) if row is not None and row.arity_fits(len(words)) else []


def unwrapped(words):
    """Return the only command that a script runs, or any other as it is."""
    is_wrapper = ROWS[words[0].lower()].route == Route.SCRIPT and words[1] != SCRIPT_OF_MANY
    return words[3 + int(words[2]):] if is_wrapper else words


def commands_in(words):
    """Yield the commands among the words of a call of SCRIPT_OF_MANY."""
    at = 3 + int(words[2])
    while at < len(words):
        end = at + 1 + int(words[at])
        yield words[at + 1:end]
        at = end


def is_alone(words):
    return name_of(words) in ALONE or OWN_CONTEXT in words or any(type(word) is Soon for word in words)


def compares_deadlines(words):
    return not {b"GT", b"LT"}.isdisjoint(map(bytes.upper, words))


def fits_spread_database(step):
    """Return whether whatever must be atomic is within one slot, or is a transaction that may span slots."""
    together = [keys_of(words) for words in step if ROWS[words[0].lower()].route != Route.SCATTER]
    if [b"MULTI"] in step and not all(map(may_span_slots, step)):
        together = [[key for words in step for key in keys_of(words)]]
    return all(len(set(map(slot_of, keys))) <= 1 for keys in together)


def may_span_slots(words):
    """Return whether a command may be part of a transaction across slots."""
    route = ROWS[words[0].lower()].route
    return route == Route.SCATTER or (route != Route.SORT and len(set(keys_of(words))) <= 1)
