"""Clients, each with one command at a time, through any node.

A client that gets no answer gives up and does not know; one whose connection breaks neither. Whoever
reads a key with versions keeps the context, and may write with it much later, or with none at all. Of a hash
(mode bag) clients add fields that nobody has added before, and take out some that they have met.
"""

from cluster.timing.timers import QUICK_SYNC_MS
from cluster.versions.state import live
from tests.sim.checkers import COUNT, Violation
from tests.sim.history import NO, OK, UNKNOWN, Operation, Past
from tests.sim.linear import SEES
from tests.sim.requests import Call, commands_of, is_plain_get

PATIENCE_TIMEOUTS = 3          # behind others of the same key, each of which may take the longest time-out
SYNCS_OF_A_TIMEOUT = 9
HURRY_MS = 20
TIMEOUTS_MS, DISTANT_TIMEOUTS_MS = (100, 300, 1000), (300, 2000, 2000)
LIVES_MS = (-1, 200, 1000, 1000, 4000, 4000, 60_000)      # what an EXPIRE gives; in the past it deletes


class Client:
    def __init__(self, world, number):
        self.world, self.loop, self.number = world, world.loop, number
        self.random = world.stream(f"client {number}")
        self.annotating = world.stream(f"client {number}, annotations")
        self.flushing = world.stream(f"client {number}, flushes")
        self.left = world.options.operations
        self.timeouts_ms = DISTANT_TIMEOUTS_MS if world.options.is_distant else TIMEOUTS_MS
        self.patience_ms = PATIENCE_TIMEOUTS * max(self.timeouts_ms)
        self.home = world.draw_node(self.random)
        self.operation = None
        self.contexts = {}                 # key -> [(context, what is in it)]
        self.met = {}                      # key -> fields of a hash that were there when it was read last
        world.loop.call_later(world.options.first_ms + self.random.uniform(0, 200), self.step)

    def step(self):
        if self.loop.now_ms >= self.world.options.last_ms:
            self.left = 0
        if self.left == 0:
            return
        self.left -= 1
        operation, write_at = self.draw(self.random.choice(self.world.keys)), self.world.options.write_at
        self.begin(operation, self.random.choice(write_at) if write_at and operation.writes else None)

    def begin(self, operation, node=None):
        if node is None:
            if self.random.random() < self.world.options.roaming:
                self.home = self.world.draw_node(self.random)
            node = self.home
        self.operation = operation
        for each in (operation, *operation.others):
            each.node, each.start_us = node, self.world.loop.now_us
            key = each.key
            (key.writes if each.writes else key.annotations if each.annotates else key.reads).append(each)
        self.world.operations.append(operation)
        self.world.loop.call_later(self.random.uniform(0.1, 1), self.arrive, operation)
        self.world.loop.call_later(operation.timeout_ms + self.patience_ms, self.give_up, operation)

    def arrive(self, operation):
        node = self.world.machines[operation.node].node
        if node is None:
            self.end(operation, NO, "connection refused")
            return
        operation.generation = node.generation
        level = operation.level if operation.kind in SEES or operation.level == "SERIAL" else "QUORUM"
        node.deliver(node.request_arrives, Call(operation, self.commands_of(operation),
                                                self.world.canary.read_level(operation, level)))

    def commands_of(self, operation):
        return commands_of(operation)

    # -- what to do ----------------------------------------------------------------------------

    def draw(self, key):
        if self.world.options.flushing and self.flushing.random() < self.world.options.flushing and (
                key.mode != "serial" or self.world.options.orders_plain_commands):
            return self.draw_flush()
        if self.annotates(key):
            return self.draw_annotation(key)
        kind = self.draw_kind(key) if key.mode != "bag" else self.draw_act(key)
        levels = key.read_levels if kind == "GET" else key.write_levels
        level = self.random.choice(levels)
        operation = Operation(self.number, len(self.world.operations), kind, key, level,
                              self.world.need(level), self.random.choice(self.timeouts_ms))
        if kind in ("ADD", "TAKE"):
            operation.item = (b"%d" % operation.number if kind == "ADD"
                              else self.random.choice(self.met[key.name]))
            return operation
        operation.tombstone = kind in ("DEL", "BURY", "DROP")
        if not operation.tombstone and operation.writes and kind != "INCR":
            operation.value = b"v:%d:" % operation.number + b"x" * self.random.choice((0, 10, 300))
            if kind == "SET" and self.random.random() < self.world.options.expiring:
                operation.life_ms = self.random.choice((200, 1000, 4000))
                operation.deadline_ms = self.loop.now_ms + operation.life_ms
        if kind in ("PUT", "BURY"):
            known = self.contexts.get(key.name, [(b"", Past())])
            operation.context, operation.past = self.random.choice(known[-2:])
        return operation

    def draw_act(self, key):
        """Of a hash: a field that is new, or one that this client has met before."""
        chance = self.random.random()
        if chance < 0.4:
            return "GET"
        return "TAKE" if chance > 0.8 and self.met.get(key.name) else "ADD"

    def draw_kind(self, key):
        chance = self.random.random()
        if key.mode == "serial":
            if chance > 1 - self.world.options.dropping:
                return "DROP"
            return "SEE" if chance < 0.45 else "STORE" if chance < 0.65 else "SWAP"
        if chance < 0.45 or (key.mode == "single" and key.owner != self.number):
            return "GET"
        if key.mode == "counter":
            return "INCR"
        if key.mode == "mixed" and chance < 0.7:
            return "BURY" if chance > 0.64 else "PUT"
        if key.mode == "causal" and chance < 0.94:
            return "BURY" if chance > 0.85 else "PUT"
        return "DEL" if self.random.random() < self.world.options.deleting else "SET"

    def annotates(self, key):
        share = self.world.options.annotating
        return share > 0 and key.mode not in ("counter", "bag", "serial") and (
            key.mode != "single" or key.owner == self.number) and self.annotating.random() < share

    def draw_annotation(self, key):
        random = self.annotating
        kind, level = random.choice(("EXPIRE", "EXPIRE", "PERSIST")), random.choice(key.write_levels)
        operation = Operation(self.number, len(self.world.operations), kind, key, level,
                              self.world.need(level), random.choice(self.timeouts_ms))
        if kind == "EXPIRE":
            operation.deadline_ms = max(1, self.world.loop.now_ms + random.choice(LIVES_MS))
        return operation

    def draw_flush(self):
        """A delete of each key, all with one dot."""
        first, *others = [Operation(self.number, len(self.world.operations), "FLUSH", key, "QUORUM",
                                    self.world.need("QUORUM"), 1000) for key in self.world.keys]
        first.others = others
        for each in (first, *others):
            each.tombstone = True
        return first

    # -- how it ends ---------------------------------------------------------------------------

    def answered(self, operation, outcome):
        result, text, replies = outcome
        if operation.result != "open":
            operation.late_us = self.world.loop.now_us
            return
        if result == OK:
            self.note_replies(operation, replies)
        self.end(operation, result, text)

    def note_replies(self, operation, replies):
        key, reply = operation.key, replies[0]
        if operation.kind == "GET" and key.mode == "bag":
            operation.items = dict(zip(reply[::2], reply[1::2]))
            self.met[key.name] = [item for item in operation.items if item != COUNT]
        elif is_plain_get(operation):
            self.note_value(operation, reply)
        elif operation.kind == "GET":
            context, values = reply
            siblings = operation.seen.siblings
            if len(values) != len(siblings) or any(
                    value not in (None, sibling.value) for value, sibling in zip(values, siblings)):
                raise Violation("a reply differs from what was read", key, [operation], self.loop.now_us)
            self.note_state(operation)
            self.remember(key, context, key.past_of(operation.siblings))
        elif operation.kind in ("PUT", "BURY"):
            self.remember(key, reply, operation.past | Past(key.bits[operation.dot]))
        elif operation.kind == "DEL" and reply == 0 and not operation.dots:    # it may delete hidden siblings
            self.make_read(operation)
        else:
            operation.reply = b"%d" % reply if isinstance(reply, int) else reply or b""

    def note_value(self, operation, value):
        """What was observed counts only if it explains the reply."""
        if operation.seen is not None:
            shown = live(operation.seen, operation.answered_ms)
            if value == (shown and shown.value):
                self.note_state(operation)
                return
        operation.shown, operation.shows_nothing = value or b"", value is None
        if value is not None:
            writer = operation.key.writer_of(value)
            operation.siblings = [(writer and writer.dot, writer)]

    def note_state(self, operation):
        siblings = operation.seen.siblings
        operation.siblings = operation.key.siblings_of(operation.seen)
        operation.deadlines = {(one.hlc, one.actor): (one.expiry_word, one.annotation) for one in siblings}
        operation.shown = siblings[0].value if siblings else b""

    def make_read(self, operation):
        """A DEL that finds nothing writes nothing: it has read a quorum, and says that there is no value."""
        operation.key.writes.remove(operation)
        operation.key.reads.append(operation)
        operation.kind, operation.tombstone, operation.shows_nothing = "GET", False, True
        operation.need = self.world.need("QUORUM")
        operation.level = "QUORUM" if operation.level == "QUORUM" else "DEL"

    def remember(self, key, context, past):
        self.contexts.setdefault(key.name, []).append((context, past))

    def give_up(self, operation):
        """Each time-out that the patience consists of grows with slow syncs, as docs/limits.md says."""
        sync_ms = self.world.longest_sync_ms
        if operation.result == "open" and self.world.options.always and sync_ms > QUICK_SYNC_MS:
            self.world.loop.call_later((1 + PATIENCE_TIMEOUTS) * SYNCS_OF_A_TIMEOUT * sync_ms,
                                       self.leave_unanswered, operation)
        else:
            self.leave_unanswered(operation)

    def leave_unanswered(self, operation):
        if operation.result == "open":
            self.end(operation, UNKNOWN, "no answer")

    def lost(self, operation):
        if operation.result == "open":
            self.end(operation, UNKNOWN, "connection broke")

    def end(self, operation, result, text):
        for each in (operation, *operation.others):
            each.result, each.text, each.end_us = result, text, self.world.loop.now_us
        self.operation = None
        if result != OK and not self.world.options.sticky and self.random.random() < 0.5:
            self.home = self.world.draw_node(self.random)
        self.world.trace.note(f"client {self.number}", "", operation)
        options = self.world.options
        think_ms = options.think_ms if self.loop.now_ms >= options.hurry_ms else HURRY_MS
        self.loop.call_later(self.random.uniform(0, think_ms), self.step)

    @property
    def done(self):
        return self.left == 0 and self.operation is None
