"""What the clients of the scenario `recorded` send, beside the dialogues of across/workload.py."""

from tests.sim.across import workload
from tests.sim.across.workload import FAMILIES
from tests.sim.recorded.request import Script, ScriptRequest, lines_of
from tests.sim.whole.operation import BITS, READS, Form

PROGRAMS = {"s": "CARRY K L V", "n": "TRANSFER K L N", "k": "TRANSFER K L N", "l": "DRAIN K L",
            "h": "HMOVE K L M", "e": "TOGGLE K L M", "z": "ZMOVE K L"}
OF_ANY_PAIR = "RENAME K L", "COPY K L", "COPY K L REPLACE"
OF_A_PAIR = {"s": ("MSETNX K V L V",), "n": ("MSETNX K N L N",), "k": ("MSETNX K N L N",), "h": (),
             "l": ("LMOVE K L LEFT RIGHT", "LMOVE K L RIGHT RIGHT", "RPOPLPUSH K L"),
             "e": ("SMOVE K L M", "SMOVE K L M", "SUNIONSTORE K K L", "SINTER K L"),
             "z": ("ZRANGESTORE K L 0 4",) * 2}
POINTERS = {"s": "GET K", "n": "GET K", "k": "GET K", "l": "LLEN K", "h": "HLEN K", "e": "SCARD K",
            "z": "ZSCORE K M"}
UNORDERED = "HGETALL", "SMEMBERS"          # a program shows their replies as they come
DIALOGUES = ("overwrite", "look", "update", "blend", "inspect", "write_by_script", "read_by_script", "move",
             "queue_scripts", "watch_scripts", "pipeline_scripts")
MIXES = {                                  # the weights of these
    "even": (4, 3, 1, 1, 1, 4, 2, 2, 1, 1, 1),
    "transfers": (2, 2, 1, 1, 1, 8, 2, 4, 1, 1, 1),
    "overwrites": (10, 3, 1, 0, 0, 6, 1, 2, 1, 0, 0),
    "reads": (5, 3, 1, 1, 0, 2, 7, 1, 1, 0, 0),
    "watches": (2, 1, 1, 1, 0, 2, 1, 2, 1, 7, 0),
    "deadlines": (5, 2, 2, 1, 0, 4, 3, 3, 1, 0, 1),
    "pipelines": (3, 2, 1, 0, 0, 1, 1, 1, 1, 0, 5),
}


class Workload(workload.Workload):
    """It needs two families or more."""

    def dialogue(self):
        if self.random.random() < self.options.flushing:
            return iter([[self.alone(("FLUSHDB",))]])
        return getattr(self, self.random.choices(DIALOGUES, MIXES[self.options.mix])[0])()

    # -- dialogues ------------------------------------------------------------------------------

    def write_by_script(self):
        yield [self.writer()]

    def read_by_script(self):
        yield [self.reader()]

    def move(self):
        yield [self.mover()]

    def queue_scripts(self):
        yield [self.queued()]

    def watch_scripts(self):
        watch = self.alone(("WATCH", *self.some(self.keys, 1)))
        yield [watch]
        yield [self.queued(watch=watch)]

    def pipeline_scripts(self):
        """A connection's commands keep their order for each key, also if a script does not declare it."""
        kinds = self.writer, self.writer, self.reader, self.mover, self.queued, self.plain, self.plain
        yield [self.random.choice(kinds)() for _ in range(self.random.randint(2, 4))]

    # -- requests -------------------------------------------------------------------------------

    def writer(self):
        lines = [self.follow(self.change)] if self.random.random() < 0.25 else self.writing_lines()
        return self.request(Form.SCRIPT, [self.script(lines)])

    def reader(self):
        return self.request(Form.SCRIPT, [self.reading_script()])

    def mover(self):
        return self.request(Form.COMMAND, [self.of_pair(self.random.choice(self.keys))])

    def plain(self):
        kind = self.random.choice((self.read_all, self.write, self.blind_write))
        return self.alone(kind(self.random.choice(self.keys)))

    def queued(self, **fields):
        """Return a transaction that has to be recorded, with other commands around the reason."""
        random = self.random
        if random.random() < 0.2:
            return self.request(Form.TRANSACTION, [self.reading_script()], **fields)
        items = [self.script(self.writing_lines()) if random.random() < 0.7 else self.of_pair(key)
                 for key in self.some(self.keys, 1)[:2]]
        items += self.commands_of(self.some(self.keys))[:random.randrange(3)]
        return self.request(Form.TRANSACTION, random.sample(items, len(items)), **fields)

    def request(self, form, items, **fields):
        return ScriptRequest(next(self.numbers), form, lines_of(items), names=self.names, items=items,
                             **fields)

    # -- scripts and their lines ----------------------------------------------------------------

    def script(self, lines, command="EVAL"):
        """It declares all its keys, one of them, or none."""
        keys = list(dict.fromkeys(word for line in lines for word in line if word in BITS))
        declared = self.random.choice((keys, keys, [self.random.choice(keys)], keys[:1], []))
        return Script(lines, tuple(declared), command, self.random.randrange(3))

    def reading_script(self):
        lines = [self.follow(self.ordered_read) if self.random.random() < 0.3 else self.read(key)
                 for key in self.some(self.keys)]
        return self.script(lines, self.random.choice(("EVAL", "EVAL_RO")))

    def writing_lines(self):
        kinds = (self.program,) * 5 + (self.write,) * 3 + (
            self.read_all, self.read_all, self.of_pair, self.blind_write, self.divisible)
        lines = [self.random.choice(kinds)(key) for key in self.some(self.keys, 1)]
        return [self.program(self.random.choice(self.keys))] if len(lines) == 1 or all(
            line[0] in READS for line in lines) else lines

    def program(self, key):
        return self.fill([PROGRAMS[key[0]]], key)

    def follow(self, command_of):
        random, pointer = self.random, self.random.choice(self.keys)
        even, odd = (command_of(family + random.choice("01"))
                     for family in random.sample(self.options.families, 2))
        return "FOLLOW", *self.fill([POINTERS[pointer[0]]], pointer), "|", *even, "|", *odd

    def ordered_read(self, key):
        return self.fill([one for one in FAMILIES[key[0]][0] if not one.startswith(UNORDERED)], key)

    def change(self, key):
        """Return a write without a deadline."""
        return self.fill(FAMILIES[key[0]][1], key)

    def of_pair(self, key):
        return self.fill(OF_ANY_PAIR + 2 * OF_A_PAIR[key[0]], key)
