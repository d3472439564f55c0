"""Clients that hold a few dialogues (workload.py) in each burst, each on a connection of its own."""

from tests.resp_kv.rig import encode
from tests.sim.history import OK
from tests.sim.whole import client

DIALOGUES = 2                   # that a client holds in a row
OPEN_MAX = 2                    # connections of a client that wait
SPREAD_DELAYS = 12              # a burst begins within so many delays of a frame


class Call(client.Call):
    """A connection to database 0. It calls `then()` when its dialogue has come to the end.

    After an unknown outcome the server closes it, unless it `names_level`."""

    def __init__(self, world, machine, dialogue, then=lambda: None, names_level=False):
        super().__init__(world, machine)
        self.greetings = int(names_level)
        self.request = encode("KV.CONSISTENCY", "READ", "QUORUM", "WRITE", "QUORUM") * names_level
        self.dialogue, self.then, self.sent = dialogue, then, []
        self.go_on()

    def go_on(self):
        if self.node is None or any(request.result != OK for request in self.sent):
            self.leave()
            return
        self.sent = next(self.dialogue, [])
        for request in self.sent:
            self.add(request)
        if self.sent:
            self.send()
        else:
            self.leave()
            self.then()

    def ended(self, operation):
        super().ended(operation)
        if operation is self.sent[-1]:
            self.world.loop.call_later(0.01, self.go_on)


class Client:
    def __init__(self, world, number):
        self.world, self.random, self.calls = world, world.stream(f"client {number}"), []

    def think(self):
        """Take part in a burst."""
        options = self.world.options
        spread_ms = SPREAD_DELAYS * (options.delay_ms + options.distance_ms / 2)
        self.world.loop.call_later(self.random.uniform(0, spread_ms), self.step, DIALOGUES)

    def step(self, left):
        world = self.world
        self.calls = [call for call in self.calls if call.node is not None]
        machine = world.machines[world.draw_node(self.random)]
        if left and machine.node is not None and len(self.calls) < OPEN_MAX and not world.faults.healed:
            self.calls.append(Call(world, machine, world.workload.dialogue(), lambda: self.step(left - 1),
                                   names_level=self.random.random() < 0.5))
