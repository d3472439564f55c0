"""Up to where a partition is proved to be the same on all replicas, and what follows from that.

For each partition that this node holds it keeps, in its own range of the store,

    verified_hlc   all replicas have everything that any of them has of before this timestamp
    line_hlc       what is below may be purged: tombstones, and what expired before the line's time
    refilling      this node's data of the partition was lost and is not complete yet
    tenure         the epoch in which this node became a replica; 0: it is none, and has nothing of it

**verified** rises at the end of a round (anti_entropy.py) in which every replica took part. The **line**
follows one round later: it is the least `verified` that all replicas reported at the start of a round.
So at any time

    the line of each replica  <=  the verified of every replica

and whoever sees a line above its own verified has lost a proof that it had given: its disk, or all since
its backup. It is *refilling* from then on: it refuses reads, takes writes, and copies the partition from
all other replicas. A node that comes back with an empty disk is told by the membership, too, since
there may have been no line yet.

Why what is below the line may go, and stays away:
  - a version below the line that any replica had when it was proved, all have, or have something newer;
  - one that nobody had then can only arrive late: its coordinator's time-out had passed. Replica.apply
    refuses it, or takes it for overwritten when its key is not known (any more);
  - hints that are older hold the proof back (`Repairer.hold_back`).
A replica that sees a late version before it has heard of the new line still has the tombstone: what may
be purged is below *its own* line.

**Tenure.** A partition may leave a node and come back later. What is left of the first time is as good as an
old backup, or worse: deletions may have been purged that it never saw. So it is dropped before anything is
taken in again, and the tenure tells that it is of another time.

A proof that lies in the future was given while most clocks were wrong. Everything written since would count
as late; so it is given up (`doubt`), and the next rounds give another one.

    record := verified_hlc:u64 line_hlc:u64 refilling:u8 tenure:u32     under the key 0x4001 partition:u16
    refilling is 1, or 2 if only the latest writes may be missing (suspect.py)
    an empty one under 0x4001 0xFFFF: partitions without a record are refilling, too
"""

from contextlib import suppress
from struct import Struct

from cluster.errors import StoreError

RECORD = Struct("<QQBI")
PREFIX = b"\x40\x01"
LOST = PREFIX + b"\xff\xff"
SUSPECT = 2


class Watermarks:
    def __init__(self, store, clock, replica, partitions):
        self.store, self.clock, self.replica = store, clock, replica
        replica.use_partitions(partitions)
        self.rows, self.stamps = {}, {}
        self.purge_lines = {}          # for least_line, which is asked ten times a second
        self.lost = store.fetch(LOST) is not None

    def load(self, partition):
        """Read one partition's record; before anything else is asked of it. The first document has all of
        them read, so that a later one needs no disk."""
        if partition in self.rows:
            return
        self.stamps[partition], text = self.store.fetch_stamped(key_of(partition))
        row = (0, 0, self.lost, 0) if text is None else RECORD.unpack(text)
        self.set(partition, row[0], row[1], row[2], row[3])

    def verified(self, partition):
        return self.rows[partition][0]

    def line(self, partition):
        return self.rows[partition][1]

    def is_refilling(self, partition):
        return bool(self.rows[partition][2])

    def is_suspect(self, partition):
        return self.rows[partition][2] == SUSPECT

    def tenure(self, partition):
        return self.rows[partition][3]

    def begin(self, partition, tenure, refilling):
        """This node is a replica from now on, even if the store does not take it. `refilling`: others have
        the data."""
        self.become(partition, (0, 0, refilling, tenure))

    def end(self, partition):
        """Nothing of the partition is left here, even if the store does not take that."""
        self.become(partition, (0, 0, False, 0))

    def verify(self, partition, verified_hlc, line_hlc):
        """All replicas were equal before `verified_hlc`; all have reported `line_hlc` as verified."""
        verified, line, refilling, _ = self.rows[partition]
        if refilling:
            return
        verified = max(verified, verified_hlc)
        self.write(partition, verified, max(line, min(line_hlc, verified)), False)

    def meet(self, partition, line_hlc):
        """Another replica has this line. True: it lies above what this node has proved, so its data
        of the partition was lost."""
        verified, line, refilling, _ = self.rows[partition]
        if line_hlc <= line:
            return False
        lost = refilling in (False, SUSPECT) and verified < line_hlc
        if lost:
            with suppress(StoreError):     # after the next start it meets the line again
                self.become(partition, (verified, line_hlc, True, self.tenure(partition)))
        else:
            self.write(partition, verified, line_hlc, refilling)
        return lost

    def suspect(self, partition):
        """The latest writes of this partition may be gone. What was proved before them still holds."""
        self.become(partition, (self.verified(partition), self.line(partition), SUSPECT,
                                self.tenure(partition)))

    def become(self, partition, row):
        """Raises StoreError where that will be forgotten by a restart; it holds until then all the same."""
        self.set(partition, *row)
        self.keep(partition, row)

    def refilled(self, partition, verified_hlc):
        """It has been copied from others, who had all that was proved up to there."""
        line = self.line(partition)
        own_hlc = self.verified(partition) if self.is_suspect(partition) else 0
        self.write(partition, max(line, verified_hlc, own_hlc), line, False)

    def doubt(self, partition):
        """Give up a proof that lies in the future. True: this one did."""
        verified, line, refilling, _ = self.rows[partition]
        if self.clock.is_credible(max(verified, line)):
            return False
        with suppress(StoreError):         # the next start gives it up again
            self.become(partition, (0, 0, refilling, self.tenure(partition)))
        return True

    def least_line(self, partitions):
        """Of these partitions, None without any. Of one that is being refilled nothing may go: what a
        tombstone hides may still come."""
        return min(map(self.purge_lines.__getitem__, partitions), default=None)

    def write(self, partition, verified_hlc, line_hlc, refilling, tenure=None):
        row = verified_hlc, line_hlc, refilling, self.tenure(partition) if tenure is None else tenure
        if self.rows.get(partition) != row:
            self.keep(partition, row)
            self.set(partition, *row)

    def keep(self, partition, row):
        """Nobody else has these records: what counts is only that each is later than the one before."""
        self.stamps[partition] = max(self.stamps[partition] + 1, self.clock.now_ms << 16)
        self.store.keep(key_of(partition), self.stamps[partition], RECORD.pack(*row))

    def set(self, partition, verified_hlc, line_hlc, refilling, tenure):
        self.rows[partition] = (verified_hlc, line_hlc, refilling, tenure)
        self.purge_lines[partition] = 0 if refilling else line_hlc
        self.replica.use_proof(partition, verified_hlc, line_hlc)
        self.replica.set_refilling(partition, bool(refilling))


def note_lost_disk(store, clock):
    """Every partition of this node is to be refilled. Sync the log before anybody is answered."""
    store.keep(LOST, clock.now_ms << 16, b"")


def key_of(partition):
    return PREFIX + partition.to_bytes(2, "big")
