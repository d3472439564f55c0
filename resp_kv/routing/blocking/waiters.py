"""All blocked of a node's clients (waiter.py), the queues of the keys whose commands it runs
(key_queues.py), what is not certainly delivered yet (pending_pops.py), and what nodes say to each other about
these.

Each search renews itself after RENEW_MS, and soon after other nodes are there than before: then some of its
keys have another coordinator, or one that has forgotten it. With very many blocked that takes longer, so
that those who wait take little time from those who work.
"""

from collections import OrderedDict, deque

from cluster.bus.wire import BadFrame, frame_of
from cluster.placement.keys import is_sound
from resp_kv.errors import CommandError
from resp_kv.resp.values import BLOCKED
from resp_kv.routing.blocking.arguments import MOVING, patience_ms
from resp_kv.routing.blocking.key_queues import LEAVES, Queues
from resp_kv.routing.blocking.pending_pops import PendingPops
from resp_kv.routing.blocking.waiter import BlockedClient
from resp_kv.routing.execute.command_keys import are_together
from resp_kv.routing.pipeline.reply_queue import WAIT

RENEW_MS = 5000
RENEWED_A_TICK = 100                 # a tenth of a second lies between two ticks


class BlockedClients:
    """`router` is the Router."""

    def __init__(self, router):
        self.router, self.node, self.coordinator = router, router.node, router.coordinator
        self.env, self.waiting = self.coordinator.env, self.node.waiting
        self.queues, self.pending_pops = Queues(self.coordinator, self.call), PendingPops(router)
        self.groups = OrderedDict()        # number -> BlockedClient, the one that renews itself next in front
        self.number = self.env.random.getrandbits(62)      # (others may still know those of the last run)
        self.calls, self.calling = deque(), False
        self.surroundings, self.hurried = None, 0

    def next_number(self):
        self.number += 1
        return self.number

    # -- commands -----------------------------------------------------------------------------

    def start(self, client, row, args, stored):
        """None: this command does not wait, whatever happens. BLOCKED: it does. WAIT: run it again when the
        line has moved. Else its reply value. Raises CommandError."""
        wait_ms = patience_ms(row, args)
        if wait_ms is None:
            return None
        if client.replies.count:
            return WAIT
        if not client.queued:
            self.check_place(client, row, stored)
        waiter = self.waiting.enter(client)
        if waiter.search is not None:
            return BLOCKED
        self.waiting.remember(client, wait_ms)
        search = waiter.search = BlockedClient(self, client, row, args, self.next_number())
        self.groups[search.number] = search
        self.put_off(search)
        search.begin()
        if search.answer is None:
            return BLOCKED
        self.waiting.remove(client)
        if isinstance(search.answer, CommandError):
            raise search.answer
        return search.answer

    def check_place(self, client, row, stored):
        """Raises CommandError MOVED or CROSSSLOT."""
        if are_together(stored):
            self.router.check_map(client, row, stored)
        elif row.name in MOVING or self.router.redirects.mode == "yes":
            raise self.router.cross_slot(client)

    def is_over(self, search):
        """Whether it need not go on: its time has passed meanwhile, or all keys belong to this node alone."""
        client = search.client
        if self.waiting.answer(client) is None and self.node.traffic.replicated:
            return False
        self.waiting.leave_queues(client, self.waiting.waiters[client])
        client.wake()
        return True

    def forget(self, search):
        self.groups.pop(search.number, None)

    # -- between nodes ------------------------------------------------------------------------

    def coordinator_of(self, search, key):
        """The member that runs commands of a stored key, -1: there is none."""
        roster = self.coordinator.roster
        return roster.preferred(roster.plan_for(key), search.client.pipeline.write_level)

    def tell(self, member, status, search, key):
        """AWAIT."""
        seen_hlc = search.seen.get(key, 0)
        if member == self.coordinator.roster.me:
            self.queues.heard(member, status, search.number, key, search.turn, seen_hlc)
        elif member >= 0:
            self.env.send_to(member, frame_of("Q", key, search.turn, request=search.number, hlc=seen_hlc,
                                              status=status))

    def call(self, member, number, key, newest_hlc):
        """CALL. Who is called here may leave at once, so that the next one is: they go one after the
        other."""
        if member != self.coordinator.roster.me:
            self.env.send_to(member, frame_of("S", key, request=number, hlc=newest_hlc))
            return
        self.calls.append((number, key, newest_hlc))
        if not self.calling:
            self.calling = True
            try:
                while self.calls:
                    self.called(*self.calls.popleft())
            finally:
                self.calling = False

    def called(self, number, key, newest_hlc):
        """False: nobody of that number waits."""
        search = self.groups.get(number)
        if search is not None:
            search.call(key, newest_hlc)
        return search is not None

    def receive(self, member, kind, header, key, body):
        """A frame of a member. Raises BadFrame, ValueError."""
        if not is_sound(key):
            raise BadFrame("a frame's key is no stored key")
        if kind == "Q":
            self.queues.heard(member, header["status"], header["request"], key, body, header["hlc"])
        elif kind == "P":
            self.pending_pops.receive(header, key, body)
        elif not self.called(header["request"], key, header["hlc"]):
            self.env.send_to(member, frame_of("Q", key, request=header["request"], status=LEAVES))

    def member_lost(self, member):
        """It has no connection to this node any more."""
        self.queues.forget(member)
        self.pending_pops.lost(member)

    def notify_changed(self):
        """Keys that somebody waits for were stored here."""
        for key, (newest_hlc, is_empty) in self.coordinator.replica.take_changed().items():
            self.queues.changed(key, newest_hlc, is_empty)

    # -- time ---------------------------------------------------------------------------------

    def tick(self):
        """Ten times a second."""
        self.queues.tick()
        self.pending_pops.tick()
        roster = self.coordinator.roster
        there = roster.plans, list(map(roster.is_alive, range(len(roster.members))))
        if self.surroundings != there:
            self.surroundings = there
            self.renew_soon()
        for _ in range(min(RENEWED_A_TICK, len(self.groups))):
            search = next(iter(self.groups.values()))
            if self.hurried <= 0 and search.due_ms > self.env.monotonic_ms:
                break
            self.hurried -= 1
            self.put_off(search)
            search.renew()

    def renew_soon(self):
        """Other nodes are there than before, or a connection is new: every search renews itself soon."""
        self.hurried = len(self.groups)

    def put_off(self, search):
        search.due_ms = self.env.monotonic_ms + RENEW_MS
        self.groups.move_to_end(search.number)
