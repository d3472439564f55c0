"""Bugs made on purpose, at a node's edge, to see that the simulator catches them.

    forgetful    a replica answers APPLIED without storing, one time in ten
    lenient      a coordinator takes SUPERSEDED for an acknowledgement
    repeating    a node that has hedged a write takes its coordinator's late success for OVERTAKEN
    hasty        replicas acknowledge before the sync (appendfsync always)
    eager-voter  the same, and a vote that does is not overlooked
    vouching     a node that has lost power goes on as if it had only been killed
    sociable     a write counts where it has become a sibling of one that its writer has not seen
    lazy         a read at QUORUM asks one replica only
    impatient    tombstones are purged after a time, not by proof
    squeamish    anti-entropy takes no tombstones
    placid       anti-entropy finds that all hash trees are the same
    amnesiac     a restart forgets the hints that a node kept
    boastful     a keeper of hints acknowledges without keeping them
    deaf         a keeper of hints is asked for one, and knows of none
    credulous    the failure detector sees no silence
    silent       acknowledgements do not say who answers reads alone
    complacent   replicas say that nobody has missed a write
    premature    a node says that its write has ended as soon as it is asked
    offhand      commands that read and write go without the commit log
    generous     with strict quorums hints count all the same
    rewriting    EXPIRE and PERSIST write the value that they saw once more
    restless     a node builds all its parts anew for every topology document
    selfish      INCR sets the number that it has got by adding
    wholesale    a hash is written anew with each change, in place of all that others have added
    stubborn     of two annotations of a dot a replica keeps the earlier one
    open         replicas serve whoever asks, by whatever plan
    single       while a replica moves a write needs its level among the readable ones alone
    rash         a node that starts takes its own clock for right before anybody else has been heard
    fickle       a newcomer copies its partition from any replica
    unbarred     a move ends although old replicas do not know of it
    greedy       a partition that is being filled holds back no purge
    nostalgic    what an earlier tenure has left of a partition stays when it comes back
    careless     tables are ingested without a merge with the replica's own versions
    oblivious    a damaged block is dropped, and nothing says that its keys are lost
    hurried      a lost range counts as whole again without the replicas that cannot be reached
"""

from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

from cluster import node as cluster_node
from cluster.atomic.keyspace_view import KeyspaceView
from cluster.bus.wire import (
    BESIDE,
    HINTED,
    NOTHING,
    QUIET,
    SUPERSEDED,
    frame_of,
    split_frame,
    split_versions,
)
from cluster.commits.logs import CommitLogs
from cluster.leases.gaps import TOLD
from cluster.quorum.plan import Plan
from cluster.repair.format import EQUAL, ROOT
from cluster.repair.part import Part
from cluster.versions.parcels import packed, unpacked
from tests.sim.elements.canaries import KEYSPACES, delete_if_small
from tests.sim.shipping import CheckedShipment

GRACE_MS = 4000
SUCCESS, OVERTAKEN, PAIRED = 1, 5, 8       # as cluster/bus/results.pxd has them
STATUS_AT = 16 + 61            # in a frame: the last byte of its header


class Honest:
    """No bug."""

    logs_class = CommitLogs

    def __init__(self, world):
        self.world, self.random = world, world.stream("canary")

    def building(self):
        """Return the context in which a node is built."""
        return patch.object(cluster_node, "CommitLogs", self.logs_class)

    def tampers(self, node, member, link, frame):
        return False

    def ends_turn(self, node):
        """The log has the writes of a turn, and its answers have not left yet."""

    def suspects(self):
        return True

    def read_level(self, operation, level):
        return level

    def garbage(self, node):
        return node.whole.garbage()

    def keyspace(self, keyspace):
        return keyspace

    def handler(self, row, handler):
        return handler

    def started(self, node):
        """The node has just been made."""

    def has_document(self, node):
        """The node goes by another one from now on."""


class Forgetful(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"W" or self.random.random() > 0.1:
            return False
        _, _, header, _, _ = split_frame(frame)
        if header["flags"] & QUIET:
            return False
        answer(node, link, header)
        return True


class Vouching(Honest):
    def suspects(self):
        return False


class Lenient(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"A" or frame[STATUS_AT] != SUPERSEDED:
            return False
        node.coordinator.receive_bytes(member, link,
                                       frame[:STATUS_AT] + b"\0" + frame[STATUS_AT + 1:])
        return True


class Repeating(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"O" or frame[STATUS_AT] not in (SUCCESS, PAIRED):
            return False
        _, _, header, _, _ = split_frame(frame)
        request = node.coordinator.requests.pending.get(header["request"])
        if request is None or not request.was_hedged:
            return False
        header.update(status=OVERTAKEN, annotation=header["hlc"], deadline_ms=0, member=0)
        node.coordinator.receive_bytes(member, link, frame_of("O", **header))
        return True


class Silent(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"A":
            return False
        _, _, header, key, body = split_frame(frame)
        if not header["member"] or header["flags"] & HINTED:
            return False
        header["member"] = 0
        node.coordinator.receive_bytes(member, link, frame_of("A", key, body, **header))
        return True


class Complacent(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"n":
            return False
        _, _, header, key, body = split_frame(frame)
        body = b"".join([TOLD.pack(partition, since, 0) for partition, since, _ in TOLD.iter_unpack(body)])
        node.coordinator.receive_bytes(member, link, frame_of("n", key, body, **header))
        return True


class Premature(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"y":
            return False
        header = split_frame(frame)[2]
        node.answer_frame(link, frame_of("z", hlc=header["hlc"], actor=header["actor"]))
        return True


class Offhand(Honest):
    class logs_class(CommitLogs):
        def leader_for(self, *_):
            return None


class Sociable(Offhand):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"A" or frame[STATUS_AT] != BESIDE:
            return False
        node.coordinator.receive_bytes(member, link,
                                       frame[:STATUS_AT] + b"\0" + frame[STATUS_AT + 1:])
        return True


class Hasty(Honest):
    def ends_turn(self, node):
        node.store.promises.clear()        # its votes would give it away at once
        count_as_synced(node)


class EagerVoter(Honest):
    def ends_turn(self, node):
        count_as_synced(node)


def count_as_synced(node):
    position = node.engine.written_position
    node.coordinator.commits.committed(position, position)


class Lazy(Honest):
    def read_level(self, operation, level):
        return "ONE" if operation.kind == "GET" and level == "QUORUM" else level


class Impatient(Honest):
    def garbage(self, node):
        past_ms = node.clock.now_ms - GRACE_MS
        return past_ms, past_ms << 16


class Squeamish(Honest):
    def started(self, node):
        absorb = node.repairer.absorb
        node.repairer.absorb = lambda part, parcel, *rest: absorb(
            part, packed([record for record in unpacked(parcel) if not record.tombstone]), *rest)


class Placid(Honest):
    def started(self, node):
        def root(question):
            node.repairer.meet_line(question.part, question.message.line_hlc)
            question.answer(EQUAL)

        node.repairer.answers.steps[ROOT] = root


class Amnesiac(Honest):
    def started(self, node):
        node.hints.counting = None
        for tally in node.hints.tallies:
            tally.count = tally.bytes = tally.oldest_hlc = 0


class Boastful(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"K":
            return False
        _, _, header, _, _ = split_frame(frame)
        answer(node, link, header, flags=HINTED)
        return True


class Deaf(Honest):
    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"R":
            return False
        _, _, header, _, _ = split_frame(frame)
        if not header["flags"] & HINTED:
            return False
        answer(node, link, header, "V", flags=HINTED, status=NOTHING)
        return True


class Credulous(Honest):
    def started(self, node):
        node.whole.membership.detector.check = lambda now, expected_ms: None

    has_document = started         # each has a detector of its own


class Generous(Honest):
    def started(self, node):
        node.coordinator.defaults.sloppy = node.coordinator.defaults.sloppy_spread = True
        node.front.config.set({"sloppy-quorum": "always"})


class RewritingKeyspace(KeyspaceView):
    def annotate(self, key, record, deadline_ms):
        self.put(key, record.value, deadline_ms)


class Rewriting(Honest):
    def keyspace(self, keyspace):
        return RewritingKeyspace(keyspace.view, keyspace.local)


class OfElements(Honest):
    def keyspace(self, keyspace):
        return KEYSPACES[self.world.options.canary](keyspace.view, keyspace.local)


class Shallow(Honest):
    def handler(self, row, handler):
        return partial(delete_if_small, handler) if row.name == "del" else handler


class Selfish(Offhand):
    def handler(self, row, handler):
        return incr_by_setting if row.name == "incr" else handler


def incr_by_setting(client, args):
    record = client.keyspace.get(args[1])
    number = 1 + (0 if record is None else int(record.value))
    client.keyspace.put(args[1], b"%d" % number, 0 if record is None else record.deadline_ms)
    return number


class WholesaleKeyspace(KeyspaceView):
    def collection(self, key, kind, *_, **__):
        return super().collection(key, kind)

    def keep(self, key, value):
        self.replace(key, value)
        return 0


class Wholesale(Honest):
    def keyspace(self, keyspace):
        return WholesaleKeyspace(keyspace.view, keyspace.local)


class Stubborn(Offhand):
    """Without the log, annotations come as frames of their own."""

    def tampers(self, node, member, link, frame):
        if frame[8:9] != b"T":
            return False
        _, _, header, _, body = split_frame(frame)
        version, = split_versions(body)
        there = node.record(version.key)
        if there is None or (there.hlc, there.actor) != (version.hlc, version.actor) or (
                not 0 < there.annotation < version.annotation):
            return False
        answer(node, link, header)
        return True


class Restless(Honest):
    def has_document(self, node):
        node.whole.membership.stop()
        links = [node.coordinator.roster.is_alive(member) for member in range(self.world.options.nodes)]
        node.build()
        for member, stands in enumerate(links):
            node.member_is(member, stands)


class Rash(Honest):
    def started(self, node):
        node.clock.agree(node.clock.now_ms, node.engine.greatest_hlc)


class Open(Honest):
    """A frame that names no epoch is never refused; its answer is given back the one that was asked under."""

    def tampers(self, node, member, link, frame):
        _, kind, header, key, body = split_frame(frame)
        if not ((kind in "WRT" and header["since"]) or (kind in "AV" and not header["since"])):
            return False
        header["since"] = 0
        if kind in "AV":
            request = node.coordinator.requests.pending.get(header["request"])
            header["since"] = request.plan.since if request is not None else 0
        node.coordinator.receive_bytes(member, link, frame_of(kind, key, body, **header))
        return True


class Single(Honest):
    def has_document(self, node):
        about, coordinator = node.whole.document, node.coordinator
        coordinator.use_members(coordinator.roster.members, coordinator.roster.me, coordinator.roster.actor, [
            Plan(partition, where.written, about.fallbacks(partition), ["dc1"] * len(where.written),
                 coordinator.roster.me, "dc1", where._replace(old=where.readable, new=where.readable))
            for partition, where in enumerate(about.assignments)])


class Fickle(Honest):
    def started(self, node):
        for part in node.repairer.parts.values():
            part.sources = partial(self.anybody, part)

    has_document = started

    def anybody(self, part):
        members = [member for member in part.where.old if member != part.me]
        return [[self.random.choice(members)]] if part.comes else Part.sources(part)


class Unbarred(Honest):
    def started(self, node):
        node.whole.moves.has_settled = lambda partition, where: True


class Greedy(Honest):
    def garbage(self, node):
        past_ms = node.clock.now_ms
        return (past_ms, past_ms << 16) if node.replica.refilling_count else node.whole.garbage()


class Nostalgic(Honest):
    def started(self, node):
        tenures = node.repairer.tenures
        begin_anew = tenures.begin_anew
        tenures.begin_anew = lambda part, may_have_data: begin_anew(part, False)
        tenures.make_empty = lambda partition: True


class Careless(Honest):
    class Shipment(CheckedShipment):
        def end_check(self, sieve):
            return SimpleNamespace(parcel=b"", rest=None, collections={}, new_bytes=1, redundant_bytes=0, **{
                name: getattr(sieve, name) for name in ("new_records", "newest_hlc", "is_stale")})

        def take_late(self, count):
            self.late.clear()
            return b""

    def started(self, node):
        tables = node.whole.shipping.tables
        tables.receive = partial(self.Shipment, tables, node.world)


class Oblivious(Honest):
    def started(self, node):
        forget_losses(node)


def forget_losses(node):
    triage = node.store.damage.triage
    give_up = triage.give_up
    triage.give_up = lambda table, findings: give_up(table, [one._replace(losses=[]) for one in findings])


class Hurried(Honest):
    def started(self, node):
        node.repairer.given_up = lambda: {member for member in range(self.world.options.nodes)
                                          if not node.coordinator.roster.is_alive(member)}


def answer(node, link, header, kind="A", **fields):
    """As if what the header asks for had been done."""
    repeated = {name: header[name] for name in ("request", "hlc", "since", "member")}
    node.answer_frame(link, frame_of(kind, sent_hlc=node.clock.last, **repeated, **fields))


CANARIES = {"": Honest, "forgetful": Forgetful, "lenient": Lenient, "hasty": Hasty, "lazy": Lazy,
            "eager-voter": EagerVoter,
            "vouching": Vouching, "premature": Premature,
            "sociable": Sociable, "silent": Silent, "offhand": Offhand, "complacent": Complacent,
            "impatient": Impatient, "squeamish": Squeamish, "placid": Placid, "amnesiac": Amnesiac,
            "boastful": Boastful, "deaf": Deaf, "generous": Generous, "credulous": Credulous,
            "rewriting": Rewriting, "restless": Restless, "stubborn": Stubborn, "selfish": Selfish,
            "wholesale": Wholesale, "shallow": Shallow, **dict.fromkeys(KEYSPACES, OfElements),
            "oblivious": Oblivious, "hurried": Hurried,
            "rash": Rash, "repeating": Repeating,
            "fickle": Fickle, "unbarred": Unbarred, "greedy": Greedy,
            "nostalgic": Nostalgic, "open": Open, "single": Single, "careless": Careless}


def named(name, world):
    return CANARIES[name](world)
