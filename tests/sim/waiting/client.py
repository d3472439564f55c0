"""Clients that push, and others that wait. An element is `e`, the number of its push, and a digit.

    mode       pushed by   waited for by                       what is left in the end
    queue      RPUSH       BLPOP BRPOP BLMPOP, of any keys     the list
    ranking    ZADD        BZPOPMIN BZPOPMAX BZMPOP, the same  the sorted set
    jobs       RPUSH       BLMOVE                              both lists
    group      XADD        XREADGROUP, of any keys             what the group would still get; what is pending
"""

import re

from tests.resp_kv.rig import encode

AHEAD_MS = 300                       # longer than the first election, which the first pops wait for
ELEMENT = re.compile(rb"\be\d+\.\d")
PUSHES = {"queue": "RPUSH {key} {elements}", "jobs": "RPUSH {key} {elements}",
          "ranking": "ZADD {key} {scored}", "group": "XADD {key} * {scored}"}
WAITS = {"queue": ("BLPOP {keys} {s}", "BRPOP {keys} {s}", "BLMPOP {s} {count} {keys} LEFT COUNT 2"),
         "ranking": ("BZPOPMIN {keys} {s}", "BZPOPMAX {keys} {s}", "BZMPOP {s} {count} {keys} MIN COUNT 2"),
         "jobs": ("BLMOVE {keys} {{{keys}}}:begun LEFT RIGHT {s}",),
         "group": ("XREADGROUP GROUP g c COUNT 1 BLOCK {ms} STREAMS {keys} {ids}",)}
# Pops, since a connection asks the machine's own clock whether it may answer a read alone.
FRESH = {"queue": "LPOP {key} 9999", "jobs": "LPOP {key} 9999", "ranking": "ZPOPMIN {key} 9999",
         "group": "XREADGROUP GROUP g last STREAMS {key} >"}
BEGUN = {"jobs": "LPOP {{{key}}}:begun 9999", "group": "XREADGROUP GROUP g c STREAMS {key} 0"}


class Call:
    """One command. `reply`: the bytes that have left its node, whether or not the client still listens;
    empty if the connection has ended without any, None while it stands."""

    may_wait = False
    is_local = False                       # it runs at LOCAL_QUORUM
    has_end = True                         # it does not wait for ever

    def __init__(self, world, line, keys, then=None):
        self.world, self.line, self.keys, self.then = world, line, keys, then
        self.number, self.request = len(world.calls), encode(*line.split())
        self.start_us, self.end_us, self.reply = world.loop.now_us, None, None
        self.machine = world.machines[world.draw_node(world.random)]
        self.node = self.machine.node
        world.calls.append(self)
        world.trace.note("client", repr(self))
        if self.node is None:
            self.answered(b"")
        else:
            self.node.deliver(self.node.request_arrives, self)

    def answered(self, reply):
        self.reply, self.end_us, self.node = reply, self.world.loop.now_us, None
        self.world.trace.note("client", repr(self))
        if self.then is not None:
            self.then()

    def hang_up(self):
        def close():
            if self.reply is None:
                reply = self.node.sockets[self].take_output()
                self.node.close(self)
                self.answered(reply)

        if self.reply is None:
            self.node.deliver(close)

    @property
    def succeeded(self):
        return bool(self.reply) and not self.reply.startswith(b"-")

    @property
    def given(self):
        return ELEMENT.findall(self.request)

    @property
    def taken(self):
        return ELEMENT.findall(self.reply or b"")

    def __repr__(self):
        return f"#{self.number} {self.line} via {self.machine}: {self.reply}"


class Client:
    """Sends one command after the other, until all is healed."""

    def __init__(self, world, number):
        self.world, self.random = world, world.stream(f"client {number}")
        self.act = self.wait if number else self.push

    def begin(self):
        """Whatever the seed is, some wait for ever before anything is pushed."""
        if self.act == self.wait:
            self.wait_for(0)
        else:
            self.world.loop.call_later(AHEAD_MS, self.step)

    def think(self):
        self.world.loop.call_later(self.random.uniform(0, self.world.options.think_ms), self.step)

    def step(self):
        if not self.world.faults.healed:
            self.act()

    def push(self):
        key, count = self.random.choice(self.world.keys), self.world.options.elements_max
        elements = [f"e{len(self.world.calls)}.{digit}" for digit in range(self.random.randint(1, count))]
        scored = " ".join(f"{self.random.randrange(9)} {element}" for element in elements)
        Call(self.world, PUSHES[key.mode].format(key=key.name, elements=" ".join(elements), scored=scored),
             [key])
        self.think()

    def wait(self):
        call = self.wait_for(self.random.choice((0, 0, 0, 5, 50, 1000)))
        if self.random.random() < 0.2:
            self.world.loop.call_later(self.random.choice((2, 200)) * self.random.random(), call.hang_up)

    def wait_for(self, ms):
        random, mode = self.random, self.world.keys[0].mode
        count = 1 if mode == "jobs" else random.randint(1, len(self.world.keys))
        keys = random.sample(self.world.keys, count)
        line = random.choice(WAITS[mode]).format(keys=" ".join(key.name for key in keys), count=count,
                                                 ids="> " * count, ms=ms, s=ms / 1000)
        call = Call(self.world, line, keys, self.think)
        call.may_wait, call.has_end = True, ms > 0
        return call
