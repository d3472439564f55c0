"""The scenario `subscriptions`: clients join and leave channels, shard channels and patterns at any node.

At the moment when a subscription is confirmed, and twice later, clients of other nodes publish for it.
Whatever fails, a subscriber gets

    no message twice, and those of one node in their order
    each of those messages, unless one of the two nodes stops, or the connection that carries it breaks

Where nothing fails, it gets no message that had had time to arrive before it subscribed.
"""

from dataclasses import dataclass
from functools import partial
from itertools import count

from tests.sim.listeners.connection import Connection
from tests.sim.listeners.world import ListenerWorld
from tests.sim.transactions.checker import Anomaly

SUBSCRIBERS = 6
FORMS = (("SUBSCRIBE", b"", "PUBLISH"), ("PSUBSCRIBE", b"*", "PUBLISH"), ("SSUBSCRIBE", b"", "SPUBLISH"))
PAUSES_MS = (0, 20, 300)                   # between the confirmation and the messages
STAY_MS = 400
ARRIVAL_MS = 50                            # beside the distance


class SubscriptionWorld(ListenerWorld):
    key_count, settle_ms = 2, 2500

    def __init__(self, options, keep_trace=False):
        super().__init__(options, keep_trace)
        self.serials = count()
        for number in range(SUBSCRIBERS):
            self.loop.call_later(self.drawing.uniform(0, STAY_MS) + options.first_ms, self.subscribe, number)

    def subscribe(self, number):
        """Channels are used again, at times while their last subscriber is still there."""
        if not self.faults.healed:
            self.listeners.append(Subscription(self, b"\0\r\n%d:%d" % (number, self.drawing.randrange(2))))
            self.loop.call_later(self.drawing.uniform(0.3, 1.5) * STAY_MS, self.subscribe, number)


@dataclass
class Published:
    machine: object
    generation: int
    epoch: int                             # of the connection that is to carry it


class Subscription:
    def __init__(self, world, channel):
        self.world, self.channel = world, channel
        self.command, wildcard, self.publishing = world.drawing.choice(FORMS)
        self.connection, self.began_ms = world.connect(self.hear), world.now_ms
        self.owed, self.heard, self.last_of = {}, set(), {}
        self.unpublished = 2 * len(PAUSES_MS)
        commands = [(self.command, channel + wildcard)]
        if world.drawing.random() < 0.2:
            commands = [("MULTI",), *commands, ("EXEC",)]
        self.connection.ask(commands, self.confirmed)

    def __str__(self):
        return f"{self.command} {self.channel} of call {self.connection.number} at {self.connection.machine}"

    def confirmed(self, reply):
        for machine in self.world.drawing.sample(self.world.machines, 2) if isinstance(reply, list) else ():
            for pause_ms in PAUSES_MS:
                self.world.loop.call_later(pause_ms, self.publish, machine)

    def publish(self, machine):
        text = b"%d %d %d" % (machine.number, next(self.world.serials), self.world.now_ms)
        publisher, link = Connection(self.world, machine), self.link_from(machine)
        published = Published(machine, machine.generation, link.epoch + (not link.open))
        is_member = machine.node is not None and machine.node.front.cluster is not None
        publisher.ask([(self.publishing, self.channel, text)],
                      partial(self.answered, publisher, text, published if is_member else None))

    def answered(self, publisher, text, published, reply):
        publisher.close()
        self.unpublished -= 1
        if isinstance(reply, int) and published is not None:
            self.owed[text] = published

    def link_from(self, machine):
        return self.world.network.links[machine.number][self.connection.machine.number]

    def hear(self, message):
        text, options = message[-1], self.world.options
        source, serial, sent_ms = map(int, text.split())
        if serial <= self.last_of.get(source, -1):
            raise Anomaly(f"{self} gets {text} twice, or out of order")
        way_ms = ARRIVAL_MS + self.world.way_ms + 20 * options.delay_ms
        if options.layout == "calm" and sent_ms < self.began_ms - way_ms:
            raise Anomaly(f"{self} gets {text} from before its time, which began at {self.began_ms} ms")
        self.last_of[source] = serial
        self.heard.add(text)

    def look(self):
        if self.connection.node is not None and not self.unpublished and self.heard >= self.owed.keys():
            self.world.judged["ended subscriptions"] += 1
            self.world.judged["owed messages"] += len(self.owed)
            self.connection.close()

    def judge(self):
        for text, published in self.owed.items() if self.connection.node is not None else ():
            if text not in self.heard and self.had_a_way(published):
                raise Anomaly(f"{self} misses {text}")

    def had_a_way(self, published):
        machine, link = published.machine, self.link_from(published.machine)
        return machine is self.connection.machine or (
            machine.generation == published.generation and link.open and link.epoch == published.epoch)
