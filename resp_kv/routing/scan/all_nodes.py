"""SCAN, KEYS, RANDOMKEY and DBSIZE on a cluster, at the node of their client.

A plain client asks one node and needs all keys. A cluster client asks every node, so each shows it only its
share (shares.py). Either way the node runs a ClusterScan: it has each partition scanned by the first replica
in rank that is not behind (local.py), and joins the replies. A whole database lies in one partition.

The port tells the kind of client. PUBSUB goes by it too: it counts the listeners of this node, or of all.

A cursor carries a tag for what its scan covers. So a SCAN goes on as it began, over any connection. Requests
travel as the body of an `X` frame: SCAN_REQUEST, then RESP commands.

    HOLDS origin                                 the maps of slots that this origin has read there (totals.py)
    KNOWS origin                                 those maps alone, for nodes of release 0.6.0
    WALK db resp demand first last ...; command  the command's reply for those ranges of slots
"""

import random
from bisect import bisect_left
from collections import Counter
from functools import partial
from itertools import groupby, islice
from typing import Any, NamedTuple

from cluster.bus.wire import BadFrame
from cluster.placement.databases import runs_of
from cluster.placement.keys import SLOTS, stored_key
from cluster.placement.partitions import slots_of
from cluster.quorum.levels import LOCAL_ONE, QUORUM
from cluster.quorum.outcome import MOVED_ON
from cluster.timing import timers
from resp_kv.commands.cluster.map_ports import is_tool
from resp_kv.commands.keys.scanning import ALL_NODES_TAG, BUCKETS, POSITIONS, SHARE_TAGS
from resp_kv.commands.reply_limit import ReplyTooLarge
from resp_kv.commands.routes import Route
from resp_kv.commands.scan_words import ScanOptions, scan_cursor
from resp_kv.commands.table import row_of
from resp_kv.errors import ProtocolError
from resp_kv.resp.encoding import decoded_commands, elements_of, encoded_commands, encoded_reply
from resp_kv.routing.execute.forwarding import ReplySink
from resp_kv.routing.scan.level_check import LEVELS_OF_ONE, MAJORITIES, check_level, is_evident
from resp_kv.routing.scan.local import BEHIND, REFILLING, Demand, ReplicaScans, partitions_in
from resp_kv.routing.scan.map_readers import encoded_readings, origin_of
from resp_kv.routing.scan.shares import Shares
from resp_kv.routing.scan.totals import (
    is_total,
    joined_reports,
    own_report,
    total_share,
)
from resp_kv.routing.scatter import ScatterGather, concatenated

SCAN_REQUEST = b"?"
ANY_KEY = stored_key(0, b"")           # every `X` frame has one
PARTITIONS_AT_ONCE = 1024              # bounds the work of a SCAN call that stops early
WIDENING_MAX = 16                      # times the slots that a SCAN call has passed, for its next step
ATTEMPTS_MAX = 3
MEETINGS_MAX = 10                      # a node that has just started empty has yet to reach the others
SCAN_MS_MAX = 600_000                  # a scan of a large database takes long
WATCH_MS = 100                         # between two looks at whether a scanning node still responds
NO_REPLICA = "CLUSTERDOWN some keys have no replica that is alive"
NO_WHOLE_REPLICA = "CLUSTERDOWN no replica of this database is alive"


class ScanCommand(NamedTuple):
    """What a LocalScan needs to know of a command."""

    row: Any
    args: list
    db: int
    resp: int


class ClusterScans:
    """The scans that a node runs or serves. Each `then` takes an encoded reply or an error, and None."""

    def __init__(self, node, coordinator, job_of):
        self.node, self.coordinator, self.job_of = node, coordinator, job_of
        self.roster, self.shares = coordinator.roster, Shares(node, coordinator.roster)
        self.readers, self.replicas = self.shares.readers, ReplicaScans(node, coordinator)

    # -- for a client -------------------------------------------------------------------------

    def is_local(self, client, row, args):
        """Return whether the handler can answer alone, with this node's own slots. Raises CommandError."""
        if row.name == "scan":
            cursor = scan_cursor(args[1])
            ScanOptions(args[2:])
            if cursor:
                return cursor // POSITIONS != ALL_NODES_TAG and cursor // POSITIONS not in SHARE_TAGS
        return len(self.roster.members) == 1

    def is_whole_local(self, client, levels):
        """Return whether this node's replica may answer for the client's whole database without asking.
        Where there are other replicas, one of them has to take over if this one turns out to be damaged."""
        plan = self.roster.plan_for(stored_key(client.keyspace.database, b""))
        is_first = self.roster.preferred(plan, QUORUM) == self.roster.me
        return is_first and plan.readable == 1 and is_evident(
            self.roster, levels, plan, client.keyspace.database) and (
            self.coordinator.standings.completeness.is_evident(1 << plan.partition))

    @property
    def mode(self):
        return self.node.config.get("cluster-scan")

    def gets_share(self, client):
        """Return whether the client is shown only this node's share. Our tools ask for that at any port, by
        reading the map of slots under their name."""
        if self.mode == "share" or len(self.roster.members) == 1:
            return True
        return (self.mode == "auto" and self.is_cluster_client(client)) or (
            client.id in self.readers.ids and is_tool(client))

    def is_cluster_client(self, client):
        """Return whether this connection has to route by the map of slots."""
        return client.on_cluster_port or self.node.config.get("cluster-redirect") == "yes"

    def start(self, client, row, args, then):
        """Answer a command that is not local."""
        def scan(share):
            (CursorScan if row.name == "scan" else ClusterScan)(self, client, row, args, share, then).start()

        def reported(replies):
            report = joined_reports(replies)
            if adds_up and (agreed := total_share(self.shares, report)) is not None:
                scan(agreed)
            elif self.shares.is_settled(client):
                scan(self.shares.own)
            else:
                scan(self.shares.share_for(client, row.name, report.with_unseen().readings))

        adds_up = self.mode == "auto" and is_total(row.name, args)
        if row.name == "scan" and (cursor := scan_cursor(args[1])):
            scan(self.shares.by_tag.get(cursor // POSITIONS))
        elif not self.gets_share(client):
            scan(None)
        elif not adds_up and (self.mode != "auto" or self.shares.is_settled(client)):
            scan(self.shares.own)
        else:
            self.collect_reports(client, reported)

    def start_whole(self, client, row, args, then):
        """Answer a command for a whole database."""
        WholeScan(self, client, row, args, None, then).start()

    def count_listeners(self, client, row, args, then):
        """Answer a PUBSUB subcommand that counts subscribers."""
        then(encoded_reply(row.handler(client, args, self.gets_share(client)), client.resp == 3), None)

    def collect_reports(self, client, then):
        """Call `then` with what the nodes of this data centre answer about the client's origin. A node that
        does not answer is left out, as soon as it counts as unresponsive."""
        def hear(member, reply, _):
            if member in awaited:
                client.pipeline.end_step(member)
                awaited.pop(member)(reply, None)

        def watch():
            for member in [member for member in awaited if not roster.is_responsive(member)]:
                hear(member, None, None)
            if awaited:
                self.coordinator.env.call_later(WATCH_MS, watch)

        roster, origin = self.roster, origin_of(client)
        others = [member for member, dc in enumerate(roster.dcs)
                  if member != roster.me and dc == roster.dcs[roster.me] and roster.is_responsive(member)]
        answers = ScatterGather(1 + len(others), lambda replies, _: then(replies))
        awaited = {member: answers.slot(number) for number, member in enumerate(others)}
        for member in others:
            self.ask(member, [[b"HOLDS", origin]], client.pipeline.read_timeout_ms, partial(hear, member))
        watch()
        answers.slot(len(others))(own_report(self.shares, origin), None)

    def ask(self, member, lines, timeout_ms, then):
        body = SCAN_REQUEST + encoded_commands(lines)
        if not self.coordinator.execute(member, ANY_KEY, body, QUORUM, timeout_ms, 0, ReplySink(then)):
            self.coordinator.set_alive(member, False)
            then(None, MOVED_ON)

    # -- for the node that asks ---------------------------------------------------------------

    def answer(self, body, then, is_wanted):
        """Answer the request of another node. Raises ValueError if it is damaged."""
        try:
            lines, _ = decoded_commands(body.removeprefix(SCAN_REQUEST))
        except ProtocolError:
            lines = []
        match lines:
            case [[b"KNOWS", origin]]:
                then(encoded_readings(self.readers.readings_of(origin)), None)
            case [[b"HOLDS", origin]]:
                then(own_report(self.shares, origin), None)
            case [[b"WALK", *numbers], [_, *_] as args]:
                command, ranges, demand = decoded_request(numbers, args, len(self.node.keyspaces))
                self.replicas.start(command, ranges, demand, then, is_wanted)
            case _:
                raise BadFrame("a damaged question")


class ClusterScan:
    """KEYS, DBSIZE or RANDOMKEY: all nodes scan at once. A scan changes nothing, so after an error it is
    repeated, with the replicas that have failed least often. `share` is None for all partitions."""

    no_replica = NO_REPLICA

    def __init__(self, scans, client, row, args, share, then):
        self.scans, self.roster, self.share, self.then = scans, scans.roster, share, then
        self.command, self.pipeline = ScanCommand(row, args, client.db, client.resp), client.pipeline
        self.failures, self.bytes_max = 0, scans.node.config.get("max-reply-bytes")
        self.refusals = Counter()          # by member
        self.awaited = {}                  # member -> what takes its answer
        self.is_watching, self.meetings = False, 0
        self.runs_here = False             # this node is scanning its part
        self.levels = scans.job_of(client, row, args).levels
        self.database = client.keyspace.database

    def is_wanted(self):
        return not self.pipeline.closed

    def start(self):
        ranges = {}
        for member, some in self.ranges_from(0):
            ranges.setdefault(member, []).extend(some)
        self.ask(self.command, ranges or {self.roster.me: []})

    def ranges_from(self, slot):
        """Yield (member, ranges of slots) from a slot's partition on; member -1 if none is alive."""
        count = len(self.roster.plans)
        partitions = range(count) if self.share is None else self.share
        partitions = partitions[bisect_left(partitions, slot * count // SLOTS):]
        for member, group in groupby(partitions, self.scanner_of):
            while some := list(islice(group, PARTITIONS_AT_ONCE)):
                yield member, slot_ranges(some, count)

    def scanner_of(self, partition):
        """Return the first replica in rank, of this data centre if there is one."""
        roster, plan = self.roster, self.roster.plans[partition]
        first = roster.responsive(plan, LOCAL_ONE)
        first = first if first >= 0 else roster.responsive(plan, QUORUM)
        if first not in self.refusals:
            return first
        others = [member for member in plan.replicas[:plan.readable] if roster.is_responsive(member)]
        return min([first, *others], key=lambda member: (
            self.refusals[member], roster.dcs[member] != roster.dcs[roster.me],
            roster.is_demoted(plan, member)))

    def ask(self, command, ranges):
        """Have these members scan their ranges of slots, once the read level is known to be met."""
        def checked(error):
            self.pipeline.end_step(-1)
            if error is None:
                self.scan_ranges(command, ranges)
            else:
                self.then(None, error)

        if plans := self.doubtful_plans(ranges):
            check_level(self.scans.coordinator, self.levels, plans, self.database, checked)
        else:
            self.scan_ranges(command, ranges)

    def doubtful_plans(self, ranges):
        """Return the partitions for which the scan itself would not show that its level is met."""
        roster, level = self.roster, self.levels.read
        if level in LEVELS_OF_ONE or (level in MAJORITIES and not self.refusals and roster.are_all_alive()):
            return []
        return [roster.plans[partition] for member, own in ranges.items()
                for partition in partitions_in(own, len(roster.plans))
                if member in self.refusals
                or not is_evident(roster, self.levels, roster.plans[partition], self.database)]

    def scan_ranges(self, command, ranges):
        parts = ScatterGather(len(ranges), self.answered, self.bytes_max)
        for number, (member, own) in enumerate(ranges.items()):
            self.scan_at(member, command, own, parts.slot(number))

    def scan_at(self, member, command, ranges, then):
        if member < 0:
            then(None, self.no_replica)
            return
        demand = (Demand.AS_IT_IS if self.levels.read in LEVELS_OF_ONE
                  else Demand.BEST if member in self.refusals else Demand.COMPLETE)
        self.awaited[member], heard = then, partial(self.hear, member, then)
        if member == self.roster.me:
            self.scans.replicas.start(command, ranges, demand, heard, self.is_wanted, self.begins_here)
            return
        numbers = [command.db, command.resp, demand, *[slot for pair in ranges for slot in pair]]
        self.scans.ask(member, [[b"WALK", *[b"%d" % n for n in numbers]], command.args], SCAN_MS_MAX, heard)
        self.watch_later()

    def begins_here(self):
        """Other replicas have confirmed that this one lacks nothing."""
        self.end_step(self.roster.me)
        self.runs_here = True

    def end_step(self, member):
        """Account for the time until a member was heard. While this node scans, it waits for nobody. Each
        replica asks the others before it scans, so a silent member is named for those that it holds up."""
        me = self.roster.me
        if self.runs_here:
            member = me
        elif member == me:
            member = self.scans.coordinator.standings.completeness.waited_for
        else:
            member = next((other for other in self.awaited
                           if other != me and self.roster.silent_for(other) >= WATCH_MS), member)
        self.pipeline.end_step(member)

    def watch_later(self):
        if self.awaited and not self.is_watching and self.is_wanted():
            self.is_watching = True
            self.scans.coordinator.env.call_later(WATCH_MS, self.watch)

    def watch(self):
        """Give up at a frozen node long before the time-out, if another one can take its place."""
        self.is_watching = False
        for member, then in list(self.awaited.items()):
            if member not in self.refusals and not self.roster.is_responsive(member):
                self.hear(member, then, None, BEHIND)
        self.watch_later()

    def hear(self, member, then, reply, error):
        if self.awaited.get(member) is not then:
            return
        del self.awaited[member]
        self.end_step(member)
        self.runs_here &= member != self.roster.me
        if error is not None:
            self.refusals[member] += 1 if error == BEHIND else 2
        then(reply, error)

    def answered(self, replies, error):
        self.failures += error not in (None, BEHIND)
        if error is None:
            self.join(replies)
        elif self.failures < ATTEMPTS_MAX and self.is_wanted():
            self.start()
        elif error == REFILLING and self.meetings < MEETINGS_MAX and self.is_wanted():
            self.failures, self.meetings = 0, self.meetings + 1
            env = self.scans.coordinator.env
            env.call_later(env.timers.anywhere(timers.SCAN_MEET), self.start)
        else:
            self.then(None, error)

    def join(self, replies):
        self.then(JOINS[self.command.row.name](replies), None)


class WholeScan(ClusterScan):
    """Any of the four commands in a whole database, which one replica answers."""

    no_replica = NO_WHOLE_REPLICA

    def start(self):
        keyspace = self.scans.node.keyspaces[self.command.db]
        plan = self.roster.plan_for(stored_key(keyspace.database, b""))
        self.ask(self.command, {self.scanner_of(plan.partition): keyspace.places})

    def join(self, replies):
        self.then(replies[0], None)


class CursorScan(ClusterScan):
    """One call of SCAN. It asks for one range of slots, and goes on until COUNT is used up. Where keys are
    sparse, several nodes scan at once, as many slots as should hold the rest of COUNT."""

    def __init__(self, scans, client, row, args, share, then):
        super().__init__(scans, client, row, args, share, then)
        self.began = self.position = self.end = scan_cursor(args[1]) % POSITIONS
        self.left, self.found, self.found_bytes = ScanOptions(args[2:]).count, [], 0

    def start(self):
        width = (self.position - self.began) * min(self.left / (len(self.found) + 1), WIDENING_MAX)
        ranges, self.end = {}, 0
        for member, some in self.ranges_from(self.position // BUCKETS):
            ranges.setdefault(member, []).extend(some)
            self.end = self.position_behind(some[-1][1])
            if self.end >= self.position + width:
                break
        args = [b"SCAN", b"%d" % self.position, *self.command.args[2:], b"COUNT", b"%d" % self.left]
        self.ask(self.command._replace(args=args), ranges or {self.roster.me: []})

    def position_behind(self, slot):
        """Return where the scan goes on after a slot, or 0 if that is its last one."""
        last = slots_of(self.share[-1], len(self.roster.plans))[1] if self.share else SLOTS - 1
        return 0 if slot == last else (slot + 1) * BUCKETS

    def join(self, replies):
        """The call ends where the first node has stopped. What others found behind that comes again."""
        cursors, pages = zip(*map(elements_of, replies), strict=True)
        stopped_at = min(filter(None, [int(cursor.split()[1]) for cursor in cursors]), default=0)
        names = [name for page in pages for name in elements_of(page)]
        if stopped_at and len(pages) > 1:
            names = [name for name in names if position_of(self.database, name) < stopped_at]
        self.found += names
        self.found_bytes += sum(map(len, names))
        if self.found_bytes > self.bytes_max:
            return self.then(None, ReplyTooLarge(self.bytes_max).text)
        self.left -= len(names)
        self.position = stopped_at or self.end
        if self.position and not stopped_at and self.left > 0 and self.is_wanted():
            self.start()
        else:
            tag = ALL_NODES_TAG if self.share is None else self.scans.shares.tag_of(self.share)
            cursor = b"%d" % (self.position and self.position + tag * POSITIONS)
            self.then(array_of([encoded_reply(cursor, False), array_of(self.found)]), None)


def position_of(database, encoded_name):
    """Return the cursor at which a scan meets a key, which is given as a RESP string."""
    return int.from_bytes(stored_key(database, encoded_name.partition(b"\r\n")[2][:-2])[:3], "big")


def slot_ranges(partitions, count):
    """Return the (first, last) slots of ascending partitions, of which there are `count` in all."""
    return [(slots_of(first, count)[0], slots_of(last, count)[1]) for first, last in runs_of(partitions)]


def decoded_request(numbers, args, databases):
    """Return (ScanCommand, ranges of slots, Demand). Raises ValueError."""
    db, resp, demand, *slots = map(int, numbers)
    row, bounds = row_of(args), [0, *slots, SLOTS - 1]
    is_scan = row is not None and row.route == Route.SCAN and row.arity_fits(len(args))
    if not (is_scan and 0 <= db < databases and len(slots) <= 2 * SLOTS and bounds == sorted(bounds)):
        raise BadFrame("a damaged question")
    return ScanCommand(row, args, db, resp), list(zip(slots[::2], slots[1::2], strict=True)), Demand(demand)


def array_of(elements):
    return b"*%d\r\n" % len(elements) + b"".join(elements)


def any_key(replies):
    return random.choice([reply for reply in replies if not reply.startswith((b"$-", b"_"))] or replies)


def total(replies):
    return b":%d\r\n" % sum(int(reply[1:]) for reply in replies)


JOINS = {"keys": concatenated, "randomkey": any_key, "dbsize": total}
