"""The keys of one slot or whole database, and the commands that clients send to them.

    s0 s1    journals in strings: APPEND, or SET under WATCH
    h        a journal in a hash: each field is an operation, and its value is its position
    l        a journal in a list
    *:sum    the balance of each of these four accounts, which changes together with its journal
    n        a counter
    lock     SET NX, released by a script that compares the token

A Step is one command with the function that notes its reply in the Operation. The same steps run alone,
between MULTI and EXEC, or inside a script.
"""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

STRINGS, ACCOUNTS = ("s0", "s1"), ("s0", "s1", "h", "l")
ENTRY_BYTES = 6
RUN_STEPS = """
local replies = {}
for i, line in ipairs(ARGV) do
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  if words[1] == 'HSET' then words[4] = redis.call('HLEN', words[2]) end
  replies[i] = redis.call(unpack(words))
  if words[1] == 'HSET' then replies[i] = words[4] + 1 end
end
return replies
"""
RELEASE = """
local holder = redis.call('GET', KEYS[1])
if holder == ARGV[1] then redis.call('DEL', KEYS[1]) end
return holder
"""


class Step(NamedTuple):
    words: tuple
    note: Callable = lambda reply: None


class Bank:
    """Clients reach it through the `nodes`, or through all if there are none."""

    def __init__(self, tag, database, level, nodes=()):
        self.database, self.level, self.nodes = database, level, nodes
        self.read_level, self.write_level = level.split()[0], level.split()[-1]    # it names one, or both
        self.prefix = f"{tag}:" if database else f"{{{tag}}}"
        self.has_one_order = level == "SERIAL"     # plain reads go through the leader, too
        self.operations = []
        self.holder = None                 # the token that a client has last seen in the lock

    def key(self, name):
        return self.prefix + name

    @property
    def names(self):
        return [*ACCOUNTS, *[f"{account}:sum" for account in ACCOUNTS], "n", "lock"]

    def read(self, operation, account):
        def note(reply):
            operation.reads[account] = journal_in(account, reply)

        key = self.key(account)
        return Step({"h": ("HGETALL", key), "l": ("LRANGE", key, 0, -1)}.get(account, ("GET", key)), note)

    def read_balance(self, operation, account):
        def note(reply):
            operation.balances[account] = int(reply or 0)

        return Step(("GET", self.key(f"{account}:sum")), note)

    def append(self, operation, account, amount=0):
        """The reply is the new length."""
        def note(reply):
            operation.reads.setdefault(account, reply // (ENTRY_BYTES if account in STRINGS else 1) - 1)

        operation.postings[account], key, number = amount, self.key(account), operation.number
        words = {"h": ("HSET", key, number), "l": ("RPUSH", key, number), "n": ("INCR", key)}
        return Step(words.get(account, ("APPEND", key, text_of([number]))), note)

    def add_to_balance(self, operation, account, amount):
        def note(reply):
            operation.balances[account] = reply - amount

        return Step(("INCRBY", self.key(f"{account}:sum"), amount), note)

    def overwrite(self, operation, account, amount):
        """Return the steps that post an amount to a string account which the operation has read."""
        operation.postings[account] = amount
        return [Step(("SET", self.key(account), text_of([*operation.reads[account], operation.number]))),
                Step(("SET", self.key(f"{account}:sum"), operation.balances[account] + amount))]

    def acquire(self, operation):
        operation.token = operation.number
        return Step(("SET", self.key("lock"), operation.token, "NX", "GET", "PX", 86_400_000),
                    partial(self.note_holder, operation))

    def release(self, operation, token):
        operation.token = token
        return Step(("EVAL", RELEASE, 1, self.key("lock"), operation.token),
                    partial(self.note_holder, operation))

    def note_holder(self, operation, reply):
        operation.holder = None if reply is None else int(reply)
        if operation.token == operation.number:
            self.holder = operation.holder or operation.token
        else:
            self.holder = None if operation.holder == operation.token else operation.holder


def as_script(steps, declared=None):
    """Return one Step that runs all. It declares only so many of its keys."""
    keys = list(dict.fromkeys(step.words[1] for step in steps))[:declared]
    lines = [" ".join(map(str, step.words)) for step in steps]
    return Step(("EVAL", RUN_STEPS, len(keys), *keys, *lines), partial(note_each, steps))


def as_transaction(steps):
    """Return the steps from MULTI to EXEC. Only a script can give a field of the hash its position."""
    steps = [as_script([step]) if step.words[0] == "HSET" else step for step in steps]
    queued = [Step(step.words) for step in steps]
    return [Step(("MULTI",)), *queued, Step(("EXEC",), partial(note_each, steps))]


def as_mget(steps):
    return Step(("MGET", *[step.words[1] for step in steps]), partial(note_each, steps))


def note_each(steps, replies):
    for step, reply in zip(steps, replies, strict=True):
        step.note(reply)


def text_of(numbers):
    return "".join(f"{number:0{ENTRY_BYTES - 1}}," for number in numbers)


def journal_in(account, reply):
    if account == "n":
        return int(reply or 0)
    if account == "h":
        return tuple(number for _, number in sorted(zip(map(int, reply[1::2]), map(int, reply[::2]))))
    return tuple(map(int, reply if account == "l" else (reply or b"").split(b",")[:-1]))
