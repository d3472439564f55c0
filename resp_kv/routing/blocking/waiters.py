"""The blocking commands of one cluster node.

Where all commands of its keys go through one commit log, a client waits at the leader (at_leader/origin.py).
Any other is notified of changes, and pops by itself. For those there are the node's clients (waiter.py) and
their groups (wait_group.py), and the queues of the keys that it coordinates (key_queues.py). The pops of both
kinds are held until their clients have them (pending_pops.py).

Each group renews its registrations every RENEW_MS, and soon after the live, responsive or favoured members
have changed, since a key may then have another coordinator, or one that has forgotten the group. Renewals are
spread over ticks, so that very many blocked clients take little time from the others.

A blocked client sends nothing that its coordinator has to answer, so it would not notice if that node froze.
The members that groups and tickets have registered with are therefore probed every PROBE_MS.
"""

from collections import OrderedDict, deque
from collections.abc import Hashable
from typing import Any

from cluster.bus.wire import BadFrame, frame_of
from cluster.placement.keys import is_sound
from resp_kv.errors import CommandError
from resp_kv.resp.values import BLOCKED
from resp_kv.routing.blocking.arguments import MOVING, source_keys, timeout_ms_of
from resp_kv.routing.blocking.at_leader.origin import Origin
from resp_kv.routing.blocking.key_filter import Question
from resp_kv.routing.blocking.key_queues import LEAVE, KeyQueues
from resp_kv.routing.blocking.messages import Message, Messenger
from resp_kv.routing.blocking.own_pops import OwnPops
from resp_kv.routing.blocking.pending_pops import PendingPops
from resp_kv.routing.blocking.wait_group import WaitGroup
from resp_kv.routing.blocking.waiter import BlockedClient
from resp_kv.routing.execute.command_keys import are_together, is_in_whole
from resp_kv.routing.pipeline.reply_queue import WAIT

RENEW_MS = 5000
RENEWALS_A_TICK = 100
PROBE_MS = 400                       # less than the time between two ticks of an idle node
LINGER_MS = 100                      # that an empty group stays registered, at least


class BlockedClients:
    def __init__(self, router: Any) -> None:
        self.router, self.node, self.coordinator = router, router.node, router.coordinator
        self.env, self.waiting = self.coordinator.env, self.node.waiting
        self.groups: OrderedDict[int, WaitGroup] = OrderedDict()   # by number, the next to be renewed first
        self.by_signature: dict[Hashable, WaitGroup] = {}
        self.lingering: dict[WaitGroup, int] = {}                  # group -> when it became empty
        self.number = self.env.random.getrandbits(62)  # other nodes may still know the last run's numbers
        self.queues = KeyQueues(self.coordinator, self.notify)
        self.messenger = Messenger(self.coordinator)
        session = self.env.random.getrandbits(62) + self.node.now_ms
        self.pending_pops = PendingPops(router, self.messenger,
                                        OwnPops(self.coordinator.roster, session, self.number))
        self.notifications: deque[tuple[int, bytes, int, int, int]] = deque()
        self.is_notifying = False
        self.membership: Any = None      # plans, favoured, live and responsive members, as of the last tick
        self.renewals_due = self.probe_ms = self.forget_ms = 0
        self.vain_reads: dict[Question, bytes] = {}                # see key_filter.py
        self.sent_ms: dict[int, int] = {}                          # member -> when it last got a `Q` frame
        self.origin = Origin(self)

    # -- commands -----------------------------------------------------------------------------

    def start(self, client: Any, command: Any, args: list[bytes], stored: list[bytes]) -> Any:
        """Return the reply value, BLOCKED, or WAIT until earlier replies are written. Return None for a
        command that never waits. Raises CommandError."""
        timeout_ms = timeout_ms_of(command, args)
        if timeout_ms is None:
            return None
        if client.replies.count:
            return WAIT
        if not client.queued:
            self.check_slots(client, command, args, stored)
        waiter = self.waiting.enter(client)
        if waiter.blocked is not None:
            return BLOCKED
        try:
            self.begin(client, waiter, command, args, stored, timeout_ms)
        except Exception:
            self.waiting.remove(client)            # or its next blocking command would wait for this one
            raise
        answer = waiter.blocked and waiter.blocked.answer
        if answer is None:
            return BLOCKED
        self.waiting.remove(client)
        if isinstance(answer, CommandError):
            raise answer
        return answer

    def begin(self, client: Any, waiter: Any, command: Any, args: list[bytes], stored: list[bytes],
              timeout_ms: int) -> None:
        """A leader keeps the time-out itself. This node's own timer is then only for a leader that fails."""
        wait = waiter.blocked = self.origin.new_wait(client, command, args, stored)
        if wait is not None:
            self.waiting.remember(client, timeout_ms and timeout_ms + 2 * wait.grace_ms())
            wait.begin(timeout_ms)
            return
        self.waiting.remember(client, timeout_ms)
        blocked = waiter.blocked = BlockedClient(self, client, command, args)
        blocked.timeout_ms = timeout_ms
        group = self.by_signature.get(signature_of(blocked))
        if group is not None and client.may_skip_attempt() and group.may_skip_pop(timeout_ms):
            blocked.skipped_pop, blocked.is_new = True, False
            group.add(blocked, {})
        else:
            blocked.begin()

    def fall_back(self, client: Any, command: Any, args: list[bytes], is_new: bool) -> None:
        """Let a client that waits at a leader wait for notifications instead."""
        waiter = self.waiting.waiters[client]
        self.waiting.leave_queues(client, waiter)
        blocked = waiter.blocked = BlockedClient(self, client, command, args)
        if is_new:
            blocked.begin()
        else:
            blocked.wait({})

    def start_again(self, client: Any) -> None:
        """Let a waiting client run its command anew, with the time that is left to it."""
        self.waiting.leave_queues(client, self.waiting.waiters[client])
        client.wake()

    def check_slots(self, client: Any, command: Any, args: list[bytes], stored: list[bytes]) -> None:
        """Raises CommandError CROSSSLOT."""
        if is_in_whole(stored[0]) or are_together(stored):
            return
        if self.router.redirects.mode == "yes":
            raise self.router.cross_slot(client)
        job = self.router.job_of(client, command, args)
        if command.name in MOVING and not self.router.recorder.serves(job):
            raise self.router.cross_slot(client, self.router.recorder.obstacle(job))

    def release_if_over(self, client: Any) -> bool:
        """Wake a client that has timed out, or whose keys are no longer replicated. Return whether it was."""
        if self.waiting.answer(client) is None and self.node.traffic.replicated:
            return False
        self.start_again(client)
        return True

    # -- groups -------------------------------------------------------------------------------

    def group_for(self, blocked: BlockedClient) -> WaitGroup:
        signature = signature_of(blocked)
        group = self.by_signature.get(signature)
        if group is None:
            self.number += 1
            group = WaitGroup(self, signature, self.number, blocked)
            self.groups[group.number] = self.by_signature[signature] = group
            group.renew_ms = self.env.monotonic_ms + RENEW_MS
        return group

    def linger(self, group: WaitGroup) -> None:
        self.lingering[group] = self.env.monotonic_ms

    def forget(self, group: WaitGroup) -> None:
        if self.groups.pop(group.number, None):
            del self.by_signature[group.signature]
        self.lingering.pop(group, None)

    # -- between nodes ------------------------------------------------------------------------

    def coordinator_of(self, key: bytes, level: int) -> int:
        """Return the member that runs the commands of a stored key, or -1."""
        roster = self.coordinator.roster
        return int(roster.responsive(roster.plan_for(key), level))

    def send(self, member: int, status: int, group: WaitGroup, key: bytes, seen_hlc: int = 0,
             since_ms: int = 0) -> None:
        """Send a `Q` frame to the coordinator of a key."""
        if member == self.coordinator.roster.me:
            self.queues.receive((member, group.number), status, key, group.turn, seen_hlc, since_ms)
        elif member >= 0:
            self.sent_ms[member] = self.env.monotonic_ms
            self.env.send_to(member, frame_of("Q", key, group.turn, request=group.number, hlc=seen_hlc,
                                              annotation=since_ms, status=status))

    def notify(self, member: int, number: int, key: bytes, newest_hlc: int, next_since_ms: int = 0,
               spare: int = 0) -> None:
        """Send an `S` frame to a group. Local groups are notified in a loop, since one that leaves at once
        has the next one notified."""
        if member != self.coordinator.roster.me:
            self.env.send_to(member, frame_of("S", key, request=number, hlc=newest_hlc,
                                              annotation=next_since_ms, actor=spare))
            return
        self.notifications.append((number, key, newest_hlc, next_since_ms, spare))
        if self.is_notifying:
            return
        self.is_notifying = True
        try:
            while self.notifications:
                number, key, newest_hlc, next_since_ms, spare = self.notifications.popleft()
                if number in self.groups:
                    self.groups[number].notify(key, newest_hlc, next_since_ms, spare)
        finally:
            self.is_notifying = False

    def receive(self, member: int, kind: str, header: dict[str, int], key: bytes, body: bytes) -> None:
        """Handle a `Q` or `S` frame. Raises BadFrame, ValueError."""
        if not is_sound(key):
            raise BadFrame("a frame's key is no stored key")
        number = header["request"]
        if kind == "Q" and header["status"] >= Message.JOIN:
            self.messenger.receive(member, header, key, body)
        elif kind == "Q":
            self.queues.receive((member, number), header["status"], key, body, header["hlc"],
                                header["annotation"])
        elif number in self.groups:
            self.groups[number].notify(key, header["hlc"], header["annotation"], header["actor"])
        else:
            self.env.send_to(member, frame_of("Q", key, request=number, status=LEAVE))

    def member_lost(self, member: int) -> None:
        """A member has no connection to this node any more."""
        self.queues.forget(member)
        self.pending_pops.member_lost(member)
        self.origin.member_lost(member)

    def notify_changed(self) -> None:
        """Act for those who wait for keys which this node's replica has just stored."""
        for key, (newest_hlc, is_empty) in self.coordinator.replica.take_changed().items():
            if key in self.queues.keys:
                self.queues.changed(key, newest_hlc, is_empty)
            if key in self.origin.queues.awaited:
                self.origin.queues.changed(key, newest_hlc, is_empty)

    # -- time ---------------------------------------------------------------------------------

    def tick(self) -> None:
        """Called ten times a second, and twice a second on an idle node."""
        self.queues.tick()
        self.pending_pops.tick()
        roster, now_ms = self.coordinator.roster, self.env.monotonic_ms
        if (self.groups or self.origin.waits) and now_ms >= self.probe_ms:
            self.probe(now_ms)
        if now_ms >= self.forget_ms:
            self.forget_ms = now_ms + RENEW_MS
            self.vain_reads.clear()
        membership = roster.plans, roster.favoured, roster.demotions, [
            (roster.is_alive(member), roster.is_responsive(member)) for member in range(len(roster.members))]
        if self.membership != membership:
            self.membership = membership
            self.renew_soon()
        self.origin.tick()
        for group in [group for group, at_ms in self.lingering.items() if at_ms + LINGER_MS <= now_ms]:
            if self.lingering.pop(group, None) is not None and not group.clients:
                group.close([])
        for _ in range(min(RENEWALS_A_TICK, len(self.groups))):
            first = next(iter(self.groups.values()), None)
            if first is None or (self.renewals_due <= 0 and first.renew_ms > now_ms):
                break
            self.renewals_due -= 1
            first.renew_ms = now_ms + RENEW_MS
            self.groups.move_to_end(first.number)
            self.send_to_leader(first)
            if first.number in self.groups:
                first.renew()

    def send_to_leader(self, group: WaitGroup) -> None:
        """Move the clients of a group whose database has got one leader since they came: by an upgrade, by
        the end of fallbacks, or by losing a data centre. Nobody can overtake an XREAD, so that stays."""
        if not (is_in_whole(next(iter(group.keys))) and self.node.traffic.replicated):
            return
        for blocked in list(group.clients):
            is_idle = not (blocked.is_busy or blocked.is_gone) and self.waiting.answer(blocked.client) is None
            if is_idle and blocked.command.is_write and not (blocked.denial() or self.origin.adopt(blocked)):
                return

    def probe(self, now_ms: int) -> None:
        self.probe_ms = now_ms + PROBE_MS
        self.sent_ms = {member: at_ms for member, at_ms in self.sent_ms.items()
                        if now_ms < at_ms + 2 * RENEW_MS}
        for member in self.sent_ms:
            self.coordinator.remote.suspect(member, 0)

    def renew_soon(self) -> None:
        """Renew every group, because the live members have changed or a connection is new."""
        self.renewals_due, self.forget_ms = len(self.groups), 0
        self.origin.renew_soon()
        for group in self.groups.values():
            group.empty_pops = 0


def signature_of(blocked: BlockedClient) -> Hashable:
    """Return what the clients of one group have in common. Sidekiq shuffles the order of its keys."""
    client, command = blocked.client, blocked.command
    if command.name == "xread":
        return client, client.pipeline.write_level
    keys = frozenset(source_keys(command, blocked.args))
    return client.db, blocked.turn, client.pipeline.write_level, keys
