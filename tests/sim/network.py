"""A network between machines that loses, delays, doubles, reorders and cuts.

A Link is the connection that one node opened to another: requests go forth on it, answers come back.
What TCP promises is kept only in a mild form, so that the protocol rests on as little as possible:

    loss, doubles, disorder   of single frames, at the rates of the run (a doubled EXECUTE excepted:
                              no command that reads and writes is repeated by a connection; nor is a
                              FORWARD that its receiver may stamp anew, or one after the answer that
                              nothing was done)
    a cut, in one direction   frames wait at it (TCP sends again) until it heals or the link breaks,
                              or are lost with some probability
    a broken link             is noticed after a while, by the side that opened it: `set_alive(False)`;
                              at once where the process was killed. Opened again when that is possible
    a pause                   breaks nothing; what arrives waits in the socket

The member's protocols do rest on TCP (resp_kv/member/protocol.py). So STREAMED frames keep their order among
themselves in every run, come once, and are lost only with their link. Both ends hear when a link opens and
when it ends. The end that accepted it hears late if no reset can reach it, but before the next one opens.
"""

from math import log

from cluster.bus.wire import DEFINITE, DELEGATED, split_frame
from tests.sim.traffic import GOSSIP_FRAME_BYTES

WATCH_MS = 80
CLOCKS_MS = 2000                # between two comparisons of clocks that are right
STUCK_US = 20_000_000           # behind a straggler on a slow link: such a connection does not heal
HELD_MAX = 10_000
STREAMED = b"BLsZ"


class Link:
    """`epoch` counts how often it was opened; `peer` is the generation at the other end."""

    __slots__ = ("source", "target", "open", "epoch", "peer", "held", "broken_at_ms", "doubted",
                 "last_us", "compared_ms", "doubled", "spent", "acceptor")

    def __init__(self, source, target):
        self.source, self.target = source, target
        self.open = self.doubted = False
        self.epoch = self.peer = self.compared_ms = 0
        self.held, self.broken_at_ms, self.last_us = [], None, [0, 0]
        self.doubled, self.spent = {}, set()       # FORWARD frames by request; those that were refused
        self.acceptor = None                       # the target's node, until it is told of the end


class Network:
    def __init__(self, world):
        self.world, self.options, self.loop = world, world.options, world.loop
        self.random = world.stream("network")
        self.jittering = world.stream("jitter")
        self.traffic = None                # a Traffic, while a test counts
        self.count = count = world.options.nodes
        self.links = [[Link(a, b) for b in range(count)] for a in range(count)]
        self.cut = [[0] * count for _ in range(count)]        # how many faults cut this direction
        self.slow = [[1.0] * count for _ in range(count)]
        self.lossy = True
        for number in range(count):
            self.loop.call_later(self.random.uniform(1, WATCH_MS), self.watch, number)

    def link(self, source, target):
        """What a node sends over: (Link, epoch), or None if there is no connection."""
        link = self.links[source][target]
        return (link, link.epoch) if link.open else None

    def may_connect(self, source, target):
        """Return False if an attempt would be refused. One that gets no answer stays under way."""
        peer = self.world.machines[target]
        return bool(peer.node is not None or peer.powerless or self.cut[source][target]
                    or self.cut[target][source])

    def transmit(self, link, epoch, back, frame):
        if not link.open or link.epoch != epoch:
            return
        one, other = (link.target, link.source) if back else (link.source, link.target)
        if self.traffic is not None:
            self.traffic.note(one, other, chr(frame[8]), len(frame))
        if link.doubled and frame[8:9] == b"O":
            header = split_frame(frame)[2]
            if header["flags"] & DEFINITE and header["request"] in link.doubled:
                link.spent.add(link.doubled.pop(header["request"]))
        is_streamed = frame[8] in STREAMED
        if self.cut[one][other]:
            if is_streamed or (len(link.held) < HELD_MAX and self.random.random() < self.options.resent):
                link.held.append((epoch, back, frame))
            return
        if is_streamed:
            self.depart(link, epoch, back, one, other, frame)
            return
        if self.lossy and self.random.random() < self.options.loss:
            self.world.trace.note("network", f"loses {one} -> {other}", frame)
            return
        self.depart(link, epoch, back, one, other, frame)
        if self.lossy and frame[8] not in b"XY" and self.random.random() < self.options.doubles:
            if frame[8:9] == b"F":
                header = split_frame(frame)[2]
                if header["flags"] & DELEGATED:
                    return
                link.doubled[header["request"]] = frame
            self.depart(link, epoch, back, one, other, frame)

    def depart(self, link, epoch, back, one, other, frame):
        delay_ms = self.options.delay_ms * -log(1.0 - self.random.random()) + 0.05
        if self.lossy and self.random.random() < self.options.stragglers:
            delay_ms += self.random.uniform(10, self.options.straggler_ms)
        delay_ms *= self.slow[one][other]
        delay_ms += self.distance_ms(one, other)
        if self.options.ordered or frame[8] in STREAMED:
            due_us = max(link.last_us[back] + 1, self.loop.now_us + int(delay_ms * 1000))
            link.last_us[back] = due_us
            delay_ms = (due_us - self.loop.now_us) / 1000
        self.loop.call_later(delay_ms, self.arrive, link, epoch, back, frame)

    def distance_ms(self, one, other):
        """Draw how much longer a frame takes because it leaves its data centre."""
        options = self.options
        if not options.dcs or options.dcs[one] == options.dcs[other]:
            return 0
        return options.distance_ms * (1 + options.jitter * self.jittering.random())

    def arrive(self, link, epoch, back, frame):
        if not link.open or link.epoch != epoch:
            return
        one, other = (link.target, link.source) if back else (link.source, link.target)
        node = self.world.machines[other].node
        if node is None or (not back and node.generation != link.peer) or frame in link.spent:
            return
        if self.world.trace.lines is not None:
            self.world.trace.note(f"node {other}", f"from {one}", frame)
        node.deliver(node.frame_is_read, one, (link, epoch), frame)

    def gossip(self, node, target, payload):
        """A message of the membership, on a connection of its own."""
        one, number = node.number, self.random.random()
        if self.traffic is not None:
            self.traffic.note(one, target, "G", GOSSIP_FRAME_BYTES + len(payload))
        if not self.cut[one][target] and not (self.lossy and number < self.options.loss):
            delay_ms = self.options.delay_ms * self.random.expovariate(1.0) + 0.05
            delay_ms = delay_ms * self.slow[one][target] + self.distance_ms(one, target)
            self.loop.call_later(delay_ms, self.gossip_arrives, node, target, payload)

    def gossip_arrives(self, sender, target, payload):
        machine = self.world.machines[target]
        if machine.node is not None:
            self.world.trace.note(f"node {target}", f"gossip from {sender.number}", payload)
            machine.node.deliver(machine.node.gossip_arrives, sender.number, payload)
        elif not machine.powerless and not sender.stopped:
            sender.deliver(sender.gossip_is_refused, target)

    # -- connections ---------------------------------------------------------------------------

    def started(self, number):
        for link in self.links[number]:
            link.open = link.doubted = False

    def stopped(self, number):
        """Its own connections are gone; those to it are noticed by `watch`."""
        for link in self.links[number]:
            link.open = False
            self.end_at_target(link)

    def watch(self, number):
        """What a node's operating system and failure detector notice, some ten times a second."""
        if self.world.machines[number].running:
            for link in self.links[number]:
                if link.target != number:
                    self.look(link)
        self.loop.call_later(self.random.uniform(0.7, 1.3) * WATCH_MS, self.watch, number)

    def look(self, link):
        peer = self.world.machines[link.target]
        reached = not self.cut[link.source][link.target] and not self.cut[link.target][link.source]
        now_ms = self.loop.now_ms
        if not link.open:
            if reached and peer.node is not None and not peer.paused and self.are_members(link):
                self.open(link, peer)
            return
        if reached and (peer.generation != link.peer or (
                peer.node is None and not peer.powerless)):
            self.close(link)               # a reset came back
        elif reached and peer.running:
            if not self.are_members(link):
                self.close(link)
                return
            if now_ms >= link.compared_ms + CLOCKS_MS or peer.node.doubts_time() or (
                    self.world.machines[link.source].node.doubts_time()):
                self.compare_clocks(link)
            link.broken_at_ms = None
            if link.doubted:
                link.doubted = False
                self.tell(link, True)
        elif link.broken_at_ms is None:
            link.broken_at_ms = now_ms + self.random.uniform(*self.options.break_ms)
        elif now_ms >= link.broken_at_ms:
            if peer.paused and reached:    # the connection stands, the detector has its doubts
                if not link.doubted and not self.options.gossip:
                    link.doubted = True
                    self.tell(link, False)
            else:
                self.close(link)

    def are_members(self, link):
        """Whether each end has the other in its document. Until then only gossip passes."""
        source, target = self.world.machines[link.source].node, self.world.machines[link.target].node
        return link.target in source.members and link.source in target.members

    def open(self, link, peer):
        self.tell_target_of_end(link, link.epoch)
        link.open, link.peer, link.broken_at_ms, link.doubted = True, peer.generation, None, False
        link.epoch += 1
        link.held, link.last_us = [], [0, 0]
        self.compare_clocks(link)
        self.time_handshake(link.source, link.target)
        self.tell(link, True)
        opener, link.acceptor = self.world.machines[link.source].node, peer.node
        opener.deliver(opener.member.on_outgoing_up, link.target, link.epoch)
        peer.node.deliver(peer.node.member.on_incoming_up, link.source)

    def time_handshake(self, one, other):
        """The opener of a connection waits for two answers, and its acceptor for one."""
        for here, there in (one, other), (one, other), (other, one):
            self.world.machines[here].node.round_trips.note(there, sum(
                self.options.delay_ms * self.slow[a][b] + self.distance_ms(a, b)
                for a, b in ((one, other), (other, one))))

    def compare_clocks(self, link):
        """Greetings and gossip tell the time of whoever sends them. (No turn of its own, so that histories
        whose clocks are right stay what they were.)"""
        one, other = self.world.machines[link.source].node, self.world.machines[link.target].node
        link.compared_ms = self.loop.now_ms
        ones, others = one.whole.clock_jumps.report(), other.whole.clock_jumps.report()
        one.clock_is_heard(link.target, others)
        other.clock_is_heard(link.source, ones)

    def close(self, link):
        link.open, link.held = False, []
        self.tell(link, False)
        opener = self.world.machines[link.source].node
        opener.deliver(opener.member.on_outgoing_down, link.target)
        self.end_at_target(link)

    def end_at_target(self, link):
        if link.acceptor is not None:
            is_silent = self.cut[link.source][link.target] or self.world.machines[link.source].powerless
            delay_ms = self.random.uniform(*self.options.break_ms) if is_silent else self.options.delay_ms
            self.loop.call_later(delay_ms, self.tell_target_of_end, link, link.epoch)

    def tell_target_of_end(self, link, epoch):
        if link.epoch == epoch and link.acceptor is not None:
            node, link.acceptor = link.acceptor, None
            if not node.stopped:
                node.deliver(node.receiver.link_ended, (link, epoch))
                node.deliver(node.member.on_incoming_down, link.source)

    def tell(self, link, alive):
        node = self.world.machines[link.source].node
        self.world.trace.note(f"node {link.source}", f"{'reaches' if alive else 'loses'} {link.target}")
        node.deliver(node.member_is, link.target, alive)

    # -- faults --------------------------------------------------------------------------------

    def block(self, pairs, change):
        """Cut (+1) or mend (-1) these directions."""
        for one, other in pairs:
            self.cut[one][other] += change
        for row in self.links:
            for link in row:
                self.release(link)

    def release(self, link):
        waiting, link.held = link.held, []
        for epoch, back, frame in waiting:
            one, other = (link.target, link.source) if back else (link.source, link.target)
            if self.cut[one][other]:
                link.held.append((epoch, back, frame))
            else:
                self.depart(link, epoch, back, one, other, frame)

    def last_arrival_ms(self):
        """Return when the frames that are under way on ordered links will have arrived. A straggler on a slow
        link can hold up its connection for long after the healing."""
        return max([max(link.last_us) for row in self.links for link in row if link.open], default=0) / 1000

    def heal(self):
        self.lossy = False
        count = self.count
        self.block([(a, b) for a in range(count) for b in range(count)], 0)
        self.cut = [[0] * count for _ in range(count)]
        self.slow = [[1.0] * count for _ in range(count)]
        self.block([], 0)
        for link in [link for row in self.links for link in row]:
            if link.open and max(link.last_us) > self.loop.now_us + STUCK_US:
                self.close(link)
