"""`python -m tests.sim --scenario messages --seeds 1000`: scripts and transactions publish as leaders fail.

The faults, banks and registers are those of `failover`, over connections that keep their frames in order and
double none. Each node has a subscriber. Publishers add a number to a journal and publish it twice, as one
script or transaction, and some send a plain PUBLISH right behind that. Whatever fails:

    no subscriber gets a message twice, or one whose number is in no journal

Where only one leader fails (the layout `clean`), the clients of the other nodes notice nothing:

    each subscriber gets all messages of each publisher, in its order

The canaries:

    no-copies    the client's node sends no copies
    no-names     a node does not remember which bundles it has delivered
"""

from collections import Counter
from contextlib import nullcontext
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from unittest.mock import patch

from resp_kv.messages import arrivals
from resp_kv.messages.bundles import JobMessages
from tests.sim.failover.scenario import failover
from tests.sim.failover.world import FailoverWorld
from tests.sim.transactions.checker import Anomaly
from tests.sim.transactions.connection import Connection, WithConnections
from tests.sim.world import REPAIR_ROUNDS

LAYOUTS = ("clean", "three", "clean", "five", "clean", "moves")
SCRIPT = """redis.call('PUBLISH', 'c', ARGV[1] .. 'a') redis.call('RPUSH', KEYS[1], ARGV[1])
return {redis.call('PUBLISH', 'c', ARGV[1] .. 'b')}"""
PUBLISHERS, SUBSCRIBING_MS = 8, 300
PAUSE_DELAYS = 25               # of a publisher, or after a handover its next message could overtake the last
CANARIES = {"": nullcontext, "no-copies": partial(patch.object, JobMessages, "send_copy", lambda *_: None),
            "no-names": partial(patch.object, arrivals, "NAMES_MAX", 0)}


def messages(seed, layout=None):
    options = failover(seed, layout or LAYOUTS[seed % len(LAYOUTS)])
    return replace(options, scenario="messages", ordered=True, doubles=0)


@dataclass
class Publisher:
    connection: Connection
    database: int
    journal: str
    answered: list = field(default_factory=list)       # the messages whose commands have had their replies
    sent: set = field(default_factory=set)


class MessageWorld(WithConnections, FailoverWorld):
    def __init__(self, options, keep_trace=False):
        super().__init__(replace(options, canary=""), keep_trace)
        self.watching, self.drawing = CANARIES[options.canary], self.stream("publishers")
        self.subscribers, self.publishers, self.message_numbers = [], [], count(1)

    def live(self):
        self.loop.call_later(self.options.first_ms, self.subscribe)
        self.loop.call_later(self.options.first_ms + SUBSCRIBING_MS, self.connect_publishers)
        super().live()

    def subscribe(self):
        self.subscribers = [Connection(self, machine) for machine in self.in_service]
        for subscriber in self.subscribers:
            subscriber.ask([("SUBSCRIBE", "c")])

    def connect_publishers(self):
        for number in range(PUBLISHERS):
            bank, machine = self.drawing.choice(self.banks), self.drawing.choice(self.in_service)
            publisher = Publisher(Connection(self, machine), bank.database, bank.key(f"journal{number}"))
            self.publishers.append(publisher)
            publisher.connection.ask([("SELECT", bank.database)], partial(self.pause, publisher, []))

    def pause(self, publisher, texts, reply):
        if isinstance(reply, list | int):
            publisher.answered += texts
        pause_ms = PAUSE_DELAYS * self.options.delay_ms + self.drawing.uniform(0, 60)
        self.loop.call_later(pause_ms, self.publish, publisher)

    def publish(self, publisher):
        if self.faults.healed:
            return
        number = next(self.message_numbers)
        texts = [b"%da" % number, b"%db" % number]
        commands = self.drawing.choice((
            [("EVAL", SCRIPT, 1, publisher.journal, number)],
            [("MULTI",), ("PUBLISH", "c", texts[0]), ("RPUSH", publisher.journal, number),
             ("PUBLISH", "c", texts[1]), ("EXEC",)]))
        if self.drawing.random() < 0.3:
            texts.append(b"%dplain" % number)
            commands.append(("PUBLISH", "c", texts[-1]))
        publisher.sent.update(texts)
        publisher.connection.ask(commands, partial(self.pause, publisher, texts))

    def judge(self):
        super().judge()
        committed = {number for publisher in self.publishers for number in self.journal_of(publisher)}
        for subscriber in self.subscribers:
            heard = [reply[2] for reply in subscriber.replies if reply[0] == b"message"]
            for text, times in Counter(heard).items():
                if times > 1:
                    raise Anomaly(f"the subscriber at {subscriber.machine} gets {text} twice")
                if not text.endswith(b"plain") and text[:-1] not in committed:
                    raise Anomaly(f"{text} is published, although it was not committed")
            if self.options.layout == "clean":
                self.check_complete(subscriber, heard)

    def check_complete(self, subscriber, heard):
        for publisher in self.publishers:
            if not {subscriber.machine.number, publisher.connection.machine.number} & self.victims and (
                    got := [text for text in heard if text in publisher.sent]) != publisher.answered:
                raise Anomaly(f"the subscriber at {subscriber.machine} gets {got} "
                              f"instead of {publisher.answered} from {publisher.connection.machine}")

    def journal_of(self, publisher):
        for _ in range(REPAIR_ROUNDS):
            reader = Connection(self, self.drawing.choice(self.in_service))
            reader.ask([("SELECT", publisher.database), ("MULTI",), ("LRANGE", publisher.journal, 0, -1),
                        ("EXEC",)])
            self.wait_until(lambda reader=reader: not reader.is_waiting())
            if reader.replies and isinstance(reader.replies[-1], list):
                return reader.replies[-1][0]
        raise Anomaly("a healed cluster does not answer")
