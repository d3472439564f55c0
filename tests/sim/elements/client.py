"""Clients of the keys in requests.py. An element is a number: that of its command, and a digit."""

from tests.sim.client import Client
from tests.sim.elements.requests import CONFIRMED, ENDINGS, POPPED, commands_of, elements_in
from tests.sim.history import Operation


class ElementClient(Client):
    def __init__(self, world, number):
        super().__init__(world, number)
        self.ids, self.with_group = {}, set()

    def draw(self, key):
        kind = self.random.choice(("GET", "ADD", "ADD", "POP", "POP", "TAKE"))
        if self.world.options.packed_items and self.random.random() < 0.08:
            kind = self.random.choice(ENDINGS)
        if self.world.options.script:
            kind = self.world.options.script[-1 - self.left]
        if kind == "POP" and key.mode not in POPPED:
            kind = "TAKE"
        if kind == "POP" and key.mode == "group" and key not in self.with_group:
            kind = "GROUP"
        met = self.met.get(key.name)
        if kind == "TAKE" and not met:
            kind = "GET"
        level = self.random.choice(key.read_levels if kind == "GET" else key.write_levels)
        operation = Operation(self.number, len(self.world.operations), kind, key, level,
                              self.world.need(level), self.random.choice(self.timeouts_ms))
        if kind == "ADD":
            count = self.random.randint(1, self.world.options.elements_max)
            operation.items = {b"%d.%d" % (operation.number, digit): None for digit in range(count)}
        elif kind == "TAKE":
            operation.items = {met.pop(self.random.randrange(len(met))): None}
        elif kind == "LIMIT":
            operation.deadline_ms = self.loop.now_ms + self.random.choice((100, 700, 2500))
        return operation

    def commands_of(self, operation):
        return commands_of(operation, self.ids)

    def note_replies(self, operation, replies):
        elements = elements_in(operation, replies, self.ids)
        if operation.kind == ("POP" if operation.key.mode in CONFIRMED else "GET"):
            self.met[operation.key.name] = list(elements)
        elif operation.kind == "GROUP":
            self.with_group.add(operation.key)
        elif operation.kind == "ADD" and operation.key.mode in ("stream", "group"):
            operation.key.entry_ids.update(zip(operation.items, replies, strict=False))
        operation.reply = b" ".join(elements)
