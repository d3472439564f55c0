"""What the two ends of a job do with its report (commands/messages/report.pyx).

    kind        number          words
    CALLS       how often       a command that scripts have called; FAILED and REJECTED likewise
    ERRORS      how often       the code of an error that scripts have caught
    TIME        position        the nanoseconds that the job's command at this position took
    KEY_TIME    0               the same in a step across slots: stored key, which of its commands, the time
    SHOWN       position        database, then a command that the script at this position has called
    READ        position        keys that this script has read; a line without keys says that reads are told
    SELECTED    position        physical database, keys: those of the last READ, if SELECT has led to them
    CHANGED     position        physical database, key. Position -1 is a blocked client that was served
    REWRITTEN   position        the same, of a key that is stored anew although no reader can tell
    FLUSHED     position        physical database*
    UNDONE      position        none. The batch has ended early, and the commands from here on go again
    STAMP       timestamp       none. The versions and flushes of the job are no later than this
    PUBLISHED   position        the name of a bundle (bundles.py), and a message: kind, slot, channel, text
    SENT        member          the members that got its bundle, and those that did not want it: two words
    FENCE       fence           the member that ran the job

The leader itself publishes the job's messages and events, so that subscribers get them in the order of the
commits. They reach the client's node over another connection than the reply does. The leader therefore sends
a *fence* behind them, and the reply waits for that. Otherwise a PUBLISH that follows the reply could overtake
them.
"""

from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import accumulate
from typing import Any

from cluster.timing import timers
from resp_kv.messages.channels import CACHED_KIND, FENCE_KIND, PLAIN_KIND, SHARD_KIND
from resp_kv.messages.monitors import SCRIPTS

CALLS, FAILED, REJECTED, ERRORS, TIME, SHOWN, READ = b"c", b"f", b"j", b"e", b"t", b"m", b"r"
CHANGED, REWRITTEN, FLUSHED, UNDONE, STAMP, FENCE = b"w", b"x", b"a", b"u", b"s", b"b"
PUBLISHED, SENT, SELECTED, KEY_TIME = b"p", b"n", b"d", b"k"
OF_BUNDLE = frozenset((PUBLISHED, SENT))          # at the end of a report, before its fence
CHANGES = frozenset((CHANGED, REWRITTEN, FLUSHED))
BULK_BYTES_MAX = 8 << 20           # of the lines of one report that grow with the length of a script
WORD_OVERHEAD_BYTES = 12
ABORTED = b"*-1\r\n", b"_\r\n"

Line = list[bytes]
Then = Callable[[bytes | None, Any], None]


class Reports:
    """`observers` are those of the `node`."""

    def __init__(self, node: Any, observers: Any) -> None:
        self.node, self.observers = node, observers
        self.fences = Fences(node)
        self.unstamped: Any = None                 # the Report of the last run, if that has changed keys

    # -- at the node that has run the job -----------------------------------------------------

    def stamp_last_run(self) -> None:
        """Another run begins. The stamp of the last one must not cover its writes, which are committed later
        and may never be announced."""
        report, self.unstamped = self.unstamped, None
        if report is not None and self.observers.caching is not None:
            report.add_lines([[STAMP, b"%d" % self.observers.caching.clock.last]])

    def committed(self, lines: list[Line], origin: int, needs_fence: bool) -> list[Line]:
        """Tell the nodes other than the `origin` of the job's changes, and return the lines for that one."""
        changes = [line for line in lines if line[0] in CHANGES]
        if changes and self.observers.caching is not None:
            stamp = next((int(line[1]) for line in lines if line[0] == STAMP), 0)
            lines = [[STAMP, b"%d" % self.observers.caching.announce(changes, origin, stamp)],
                     *[line for line in lines if line[0] != STAMP]]
        if lines:
            lines = within_limit(lines)
        if needs_fence:
            lines += self.fences.send(origin)
        return lines

    # -- at the node of its clients -----------------------------------------------------------

    def received(self, job: Any, lines: list[Line], then: Then, reply: bytes | None, error: Any) -> None:
        """Pass the outcome of a job to `then`, and act on the lines of its report."""
        if lines and lines[-1][0] == FENCE:
            _, fence, member = lines.pop()
            self.fences.after(int(member), int(fence), partial(self.received, job, lines, then, reply, error))
            return
        if lines and lines[-1][0] in OF_BUNDLE:
            self.observers.job_messages.repeat(lines, partial(self.received, job, lines, then, reply, error))
            return
        senders = senders_served(job, lines) if self.observers.expects_reports else []
        for line in lines:
            if line[0] == KEY_TIME and job.group is not None:
                job.group.times_ns[line[2], int(line[3])] = int(line[4])
        times = {int(line[1]): int(line[2]) for line in lines if line[0] == TIME}
        timed = job.commands_at(times) if times else {}
        if timed:
            self.end_timed(job, timed, times, partial(then, reply, error))
        else:
            then(reply, error)
        for position, (client, row, args) in timed.items():
            if client is not None and row.name != "flushdb":           # which may be a part of a FLUSHALL
                self.node.note_time_at_leader(row, times[position], args, client)
        if lines and lines[0][0] == STAMP and not self.observers.tracking.trackers and (
                self.node.others.kinds_asked_for & CACHED_KIND):
            self.track(lines, [])                      # late notes must not reach the next client that tracks
        if not senders:
            return
        clients = [client for client, commands in senders for _ in commands]
        is_aborted = bool(job.watched) and reply in ABORTED
        if self.observers.monitors.clients:
            self.show_postponed(lines, senders, bool(job.watched), is_aborted)
        if self.observers.tracking.trackers:
            self.track(lines, clients)
            if reply is not None and not is_aborted:
                self.check_reads_are_told(lines, senders)

    def end_timed(self, job: Any, timed: dict[int, Any], times: dict[int, int],
                  end: Callable[[], None]) -> None:
        """End a job, so that the slow log knows how long its commands have run. Most get their entries with
        their replies. Those inside a transaction, and blocking ones, get them here."""
        runs = [(client, row, args, times[position] // 1000)
                for position, (client, row, args) in timed.items() if client is not None]
        for client, row, args, usec in self.node.slow_calls.end_job(runs, end):
            if (job.is_transaction and row.name != "flushdb") or (row.blocks and job.row is not None):
                self.node.note_slow_at_leader(row, usec, args, client)

    def show_postponed(self, lines: list[Line], senders: list[Any], watches: bool, is_aborted: bool) -> None:
        """Show the scripts of a job to MONITOR, each followed by the commands that it has called."""
        called: dict[int, list[tuple[int, Line]]] = {}
        for line in lines:
            if line[0] == SHOWN:
                called.setdefault(int(line[1]), []).append((int(line[2]), line[3:]))
        position = 0
        for client, commands in senders:
            if watches or any(row.name in SCRIPTS for row, _ in commands):
                own = [called.get(at, []) for at in range(position, position + len(commands))]
                self.observers.monitors.show_postponed(client, own, is_aborted)
            position += len(commands)

    def track(self, lines: list[Line], clients: list[Any]) -> None:
        """Repeat the reads and the changes of a job for the tracking table, in their order."""
        stamp = 0
        for line in lines:
            if line[0] == STAMP:
                stamp = int(line[1])
            elif line[0] in CHANGES or line[0] in (READ, SELECTED):
                client = clients[int(line[1])] if 0 <= int(line[1]) < len(clients) else None
                if line[0] == READ:
                    self.observers.tracking.script_has_read(client, line[2:])
                elif line[0] == SELECTED:
                    self.observers.registrations.note_selected(client, int(line[2]), line[3:])
                elif self.observers.caching is not None:
                    self.observers.caching.apply(line, stamp, client)

    def check_reads_are_told(self, lines: list[Line], senders: list[Any]) -> None:
        """A script's report is missing if its leader has failed, or did not know that clients track keys."""
        if not any(line[0] == READ for line in lines):
            for client, commands in senders:
                if any(row.name in SCRIPTS for row, _ in commands):
                    self.observers.tracking.script_has_read_unknown_keys(client)


class Fences:
    """Holds back replies until the messages that their leader has sent before them have arrived."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.last_sent = node.now_ms << 16         # later than the fences of the process before this one
        self.last_heard: dict[int, int] = {}
        self.waiting: dict[int, deque[tuple[int, Callable[[], None]]]] = {}
        self.overdue: set[int] = set()             # members that are not waited for until they send a fence

    def send(self, member: int) -> list[Line]:
        """Send a fence to a member whose clients listen. Return the line that makes a reply wait for it."""
        others = self.node.others
        if not others.kinds_wanted.get(member, 0) & (PLAIN_KIND | SHARD_KIND | CACHED_KIND):
            return []
        self.last_sent += 1
        fence = b"%d" % self.last_sent
        if not others.send(member, FENCE_KIND, b"", fence):
            return []
        return [[FENCE, fence, b"%d" % others.me]]

    def after(self, member: int, fence: int, then: Callable[[], None]) -> None:
        if fence <= self.last_heard.get(member, 0) or member in self.overdue:
            then()
            return
        if member not in self.waiting:
            self.waiting[member] = deque()
            self.check_later(member, fence)
        self.waiting[member].append((fence, then))

    def heard(self, member: int, fence: int) -> None:
        self.last_heard[member] = fence
        self.overdue.discard(member)
        waiting = self.waiting.get(member)
        while waiting and waiting[0][0] <= fence:
            waiting.popleft()[1]()

    def check_later(self, member: int, fence: int) -> None:
        wait_ms = self.node.others.wait_ms(timers.JOB_FENCE, member)
        self.node.host.call_later(wait_ms, partial(self.check, member, fence))

    def check(self, member: int, fence: int) -> None:
        """Stop waiting if a fence has not come in its time. One timer serves all replies of a member."""
        waiting = self.waiting[member]
        if waiting and waiting[0][0] <= fence:
            self.give_up(member)
        if waiting:
            self.check_later(member, waiting[-1][0])
        else:
            del self.waiting[member]

    def give_up(self, member: int) -> None:
        self.overdue.add(member)
        waiting = self.waiting.get(member)
        while waiting:
            waiting.popleft()[1]()


def senders_served(job: Any, lines: list[Line]) -> list[Any]:
    """Return those of `Job.senders` whose commands the job has run."""
    senders: list[Any] = job.senders()
    for line in lines:
        if line[0] == UNDONE:
            ends = accumulate(len(commands) for _, commands in senders)
            return [sender for sender, end in zip(senders, ends, strict=True) if end <= int(line[1])]
    return senders


def within_limit(lines: list[Line]) -> list[Line]:
    """Return the lines, or for a very long script only those that cannot be done without. The client's node
    then hears of the changes from the replicas, and does not know what was read."""
    size = sum([len(word) + WORD_OVERHEAD_BYTES for line in lines if line[0] != PUBLISHED for word in line])
    if size <= BULK_BYTES_MAX:
        return lines
    return [line for line in lines if line[0] in (TIME, UNDONE, PUBLISHED, SENT)]
