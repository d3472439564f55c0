"""One comparison of one partition with one other replica, seen from the side that asks.

    refresh own tree -> ROOT -> LEAVES of the slots that differ -> for the leaves that differ:
        EXCHANGE    here are the digests of what I have there; send me what I lack
        PUSH        here is what you said that you lack
    -> end(self)

The other side keeps nothing between two questions, so either may vanish at any moment: what has been
stored is stored, and the next comparison finds the rest. Versions are merged by Replica.apply, which
takes any version any number of times; writes under way make differences that are none, and cost a few
bytes.

When a session has ended without an error, each of the two has, or has something newer than, everything
that the other had when it began. That is what the proof of a round rests on: not that both are equal at
some moment, which under load they never are. `changed` counts what this side has learnt of before
`before_hlc`.

Of a key that both have in different versions the other side holds its own back at first: this side sends its
version, which most often settles it, and asks again. Where leaves hold many keys a second list costs more
than the record, and both send theirs at once.

All items of a large collection lie in one leaf, which differs whenever a write is under way. So a routine
session leaves out the items below the line, which only a damaged store can lack. It compares these as well if
the others were equal, and now and then by chance.

A leaf that one side lacks is not compared but sent. An exchange is cut at a window of digests (windows.py)
and at a parcel of records. What the other side lacks is known only of whole ranges, so those that it has cut
are gone over again if this side had something there. In the last pass it pushes what it has there instead.

**Writes do not prolong a session.** The other side sends whatever the digests lack, and so all that was
written since they were taken. Therefore they leave at once, and the rate is waited for afterwards. And a push
has only the keys that the digests named.
"""

from cluster.errors import StoreError
from cluster.repair.absorption import burials
from cluster.repair.format import (
    ALL,
    DIFFERENT,
    ENDLESS,
    EXCHANGE,
    FULL,
    HELD,
    LEAVES,
    PUSH,
    ROOT,
    SLOTS_MAX,
    SOME,
    STOPPED,
    SWEPT,
    decode_records,
    decode_stopped,
    decode_sweeps,
    encode_exchange,
    encode_root,
    encode_slots,
    split_ranges,
)
from cluster.repair.merkle import LEAVES_OF_SLOT, Gather
from cluster.repair.windows import Forecast, Windows

PARCEL_BYTES = 64 << 10
FEW = 8                    # digests in a range, on average: listing them twice costs less than a record
RESTARTS_MAX = 3
PUSHES_MANY = 8            # of one window; each of them sorts its digests anew
THOROUGH_SHARE = 1 / 16    # of the routine sessions


class Session:
    """`then(session)` is called once, at the end; `error` says what went wrong, None: nothing.

    A session that `only_copies` promises nothing about what the other side has afterwards."""

    def __init__(self, repairer, part, member, before_hlc, then, only_copies=False):
        self.repairer, self.part, self.member = repairer, part, member
        self.before_hlc, self.then, self.only_copies = before_hlc, then, only_copies
        self.error, self.ended = None, False
        self.restarts = self.changed = 0
        self.records_in = self.records_out = self.disbelieved = 0
        self.their_verified = self.their_limit = 0
        self.began_hlc = repairer.clock.now_ms << 16
        self.copied_hlc = ENDLESS          # what was settled when a copy in its place began
        self.since_hlc = 0                 # older items are left out ...
        self.owed_hlc = ENDLESS            # ... and in later passes those older than this, too
        self.has_met_full_disk = False     # it goes on for the sake of the deletes, but proves nothing

    def start(self):
        self.part.refresh(self.refreshed)

    def end(self, error=None):
        if error is None and self.has_met_full_disk:
            error = "cannot be made equal to this replica: one of the two disks is full"
        if not self.ended:
            self.ended, self.error = True, error
            if error is None:
                self.part.differing = 0
                self.repairer.transfers.finish(self.part, self.member)
            self.then(self)

    def ask(self, step, content, then):
        self.repairer.questions.ask(self.member, self.part, step, content,
                                    lambda message, error: self.hear(then, message, error))

    def hear(self, then, message, error):
        if error is not None:
            self.end(error)
        elif not self.ended:
            try:
                then(message)
            except StoreError as refused:  # the other's line or sweep could not be stored
                self.end(str(refused))

    @property
    def trusted(self):
        """Whether the other replica took part in the proof of this node's line."""
        return self.their_verified >= self.part.line_hlc

    # -- where is the difference --------------------------------------------------------------

    def refreshed(self, error):
        if error is not None:
            self.end(error)
            return
        self.part.tree.use_line(self.part.line_hlc)
        self.ask(ROOT, encode_root(self.part.tree.root, self.repairer.replica.sweeps()), self.root_came)

    def root_came(self, message):
        self.their_verified, self.their_limit = message.verified_hlc, message.limit_hlc
        if message.status == SWEPT:
            self.repairer.meet_sweeps(decode_sweeps(message.content))
            self.restart()
        elif message.line_hlc > self.part.line_hlc:
            self.repairer.meet_line(self.part, message.line_hlc)
            self.restart()
        elif message.line_hlc < self.part.line_hlc:
            self.end("the other replica does not follow the line")
        elif message.status != DIFFERENT:
            self.end()
        else:
            self.choose(self.part.tree.differing_slots(message.content))
            self.next_slots()

    def choose(self, differing):
        """Slots of which this side has nothing differ everywhere: no need to look where."""
        tree = self.part.tree
        self.slots = [slot for slot in differing if not tree.is_empty(slot)]
        self.leaves = [((tree.first_slot + slot) * LEAVES_OF_SLOT, LEAVES_OF_SLOT)
                       for slot in differing if tree.is_empty(slot)]

    def restart(self):
        self.restarts += 1
        if self.restarts > RESTARTS_MAX:
            self.end("what is to be purged or deleted changes too fast")
        else:
            self.start()

    def next_slots(self):
        if not self.slots:
            self.part.differing = sum([count for _, count in self.leaves])
            self.leaves.sort()
            self.begin_passes(self.part.line_hlc if self.is_routine() else 0)
            return
        self.asked, self.slots = self.slots[:SLOTS_MAX], self.slots[SLOTS_MAX:]
        self.ask(LEAVES, encode_slots(self.asked), self.leaves_came)

    def is_routine(self):
        part = self.part
        return self.repairer.replica.has_items and self.trusted and not (
            part.asked or part.refilling or part.parting
            or self.repairer.env.random.random() < THOROUGH_SHARE)

    def leaves_came(self, message):
        self.leaves += [(leaf, 1) for leaf in self.part.tree.differing_leaves(self.asked, message.content)]
        self.next_slots()

    # -- making it go away --------------------------------------------------------------------

    def begin_passes(self, since_hlc):
        self.windows, self.since_hlc = Windows(self.leaves), since_hlc
        self.incoming, self.outgoing = Forecast(self.leaves), Forecast(self.leaves)
        self.next_window()

    def next_window(self):
        ranges = self.windows.take()
        if ranges:
            self.window_since_hlc = max(self.since_hlc, self.owed_hlc if self.windows.pass_number else 0)
            gather = Gather(ranges, self.part.line_hlc, digests_max=self.windows.size,
                            since_hlc=self.window_since_hlc)
            self.repairer.env.walk(gather, self.gathered)
        elif self.since_hlc and not self.records_in + self.records_out:
            self.begin_passes(0)
        else:
            self.end()

    def gathered(self, gather):
        if gather.error is not None:
            self.end(str(gather.error))
            return
        self.digests, self.oldest_hlc, self.pushes = gather.digests, gather.oldest_hlc, 0
        self.is_cut = gather.stopped_at is not None
        self.sent = self.windows.cut(gather.ranges, gather.stopped_at) if self.is_cut else gather.ranges
        if self.is_cut and self.oldest_hlc >= self.began_hlc and self.windows.defer(self.sent):
            self.windows.widen()
            self.next_window()
        elif self.part.parting and not self.digests:
            self.next_window()             # it has nothing to offer there
        else:
            self.is_full = (self.windows.pass_number > 0 or self.part.refilling
                            or len(self.digests) > 8 * FEW * len(self.sent))
            self.ask(EXCHANGE, encode_exchange(self.is_full, self.sent, self.digests, self.window_since_hlc),
                     self.records_came)

    def records_came(self, message):
        if message.status == STOPPED:
            stop, parcel = decode_stopped(message.content, self.sent)
            self.sent = self.windows.cut(self.sent, stop)
            self.wanted = self.digests if self.windows.is_last_pass else b""
            self.windows.narrow()
        else:
            wanted, parcel = decode_records(message.content)
            self.wanted = self.digests if message.status == ALL else wanted
            if self.is_cut:
                self.windows.widen()
        if message.status in (STOPPED, HELD) and self.needs_another_pass():
            self.windows.owed += self.sent
            # Unless some of their records were held back, all that is open is whether they have this side's.
            self.owed_hlc = min(self.owed_hlc, self.oldest_hlc if self.is_full else 0)
        self.report(self.incoming, len(parcel), self.sent[-1][1], self.part.me)
        self.repairer.absorb(self.part, parcel, self.before_hlc, self.trusted, self.absorbed)

    def needs_another_pass(self):
        """Of a window that was not answered in full. What lies below the line may have to be buried."""
        if not self.digests or self.windows.is_last_pass:
            return False
        return not (self.only_copies and self.is_full) or self.oldest_hlc < self.part.line_hlc

    def report(self, forecast, count, key, target):
        transfers = self.repairer.transfers
        if count:
            transfers.advance(self.part.partition, count, target)
        left_bytes = forecast.left_bytes(count, key)
        if count and left_bytes is not None:
            transfers.expect(self.part.partition, left_bytes, target)

    def absorbed(self, error, taken):
        self.records_in += taken.records
        self.changed += taken.changed
        self.disbelieved += taken.disbelieved
        self.has_met_full_disk |= taken.declined > 0
        if error is not None:
            self.end(error)
        else:
            self.push(self.sent)

    def push(self, ranges):
        if not self.wanted:
            self.next_window()
            return
        gather = Gather(ranges, self.part.line_hlc, known=self.wanted, wants_known=True,
                        parcel_bytes_max=PARCEL_BYTES, since_hlc=self.window_since_hlc)
        self.repairer.env.walk(gather, self.packed)

    def packed(self, gather):
        if gather.error is not None:
            self.end(str(gather.error))
            return
        rest = []
        if gather.stopped_at is not None:
            _, rest = split_ranges(gather.ranges, gather.stopped_at)
        self.records_out += gather.packed
        self.pushes += 1
        if self.pushes == PUSHES_MANY:
            self.windows.narrow()
        parcel = gather.parcel
        self.report(self.outgoing, len(parcel), gather.stopped_at or gather.ranges[-1][1], self.member)
        if parcel:
            self.ask(PUSH, parcel, lambda message: self.push_came(rest, message))
        else:
            self.pushed(rest)

    def push_came(self, rest, message):
        self.disbelieved += message.status == SOME
        if message.status == FULL and self.repairer.marks.is_suspect(self.part.partition):
            self.only_copies = True        # it counts again once it has what the other side has
        elif message.status == FULL:
            self.has_met_full_disk = True
        self.pushed(rest, message.content)

    def pushed(self, rest, late=b""):
        """The other side has refused the records in `late`: they were deleted long ago."""
        if late and self.part.refilling:
            self.repairer.absorb(self.part, burials(late, self.part.line_hlc), 0, True,
                                 lambda error, _: self.buried(error, rest))
        else:
            self.go_on(rest)

    def buried(self, error, rest):
        if error is not None:
            self.end(error)
        else:
            self.go_on(rest)

    def go_on(self, rest):
        if rest:
            self.push(rest)
        else:
            self.next_window()
