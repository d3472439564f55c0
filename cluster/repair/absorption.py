"""Records of other replicas on their way into this node's store.

A parcel is stored as far as its records' blocks are in memory; what is left waits for the disk, and all
of it for room in memory. Nobody else need know: `then` is called once, at the end.
"""

from cluster.errors import StoreError
from cluster.versions.fields import Malformed
from cluster.versions.parcels import packed, unpacked
from cluster.versions.state import DamagedState
from cluster.versions.version import Version

NO_ROOM_MS = 50
BURIER = (1 << 64) - 2     # an actor that no node has, greater than all


class Absorption:
    """`then(error or None, self)` when all is done that can be:

    records       how many were stored
    late          a parcel of those that were refused as deleted long ago
    changed       how many changed something here that is older than `before_hlc`
    disbelieved   how many were refused as they come from the future
    declined      how many were refused as the disk is full"""

    def __init__(self, repairer, part, parcel, before_hlc, trusted, then):
        self.repairer, self.part, self.parcel = repairer, part, parcel
        self.before_hlc, self.trusted, self.then = before_hlc, trusted, then
        self.late, self.changed, self.records, self.disbelieved = b"", 0, 0, 0
        self.declined = 0

    def go_on(self):
        error = None
        try:
            if self.parcel and (self.repairer.lacks_room or not self.repairer.store.has_room_to_remove()):
                self.repairer.rate.call_later(NO_ROOM_MS, self.go_on)
                return
            self.take(self.repairer.replica)
            if self.parcel:
                self.repairer.env.when_loaded(self.go_on)
                return
        except (StoreError, DamagedState, Malformed) as failure:
            error = str(failure)
        self.then(error, self)

    def take(self, replica):
        before, disbelieved, declined = replica.stored, replica.disbelieved, replica.declined
        beside = None if self.before_hlc else self.part.round          # a round that has not asked for them
        self.parcel, late, changed = replica.absorb(
            self.part.partition, self.parcel, (beside or self).before_hlc, self.trusted)
        if beside and changed:
            replica.old_arrivals.add(self.part.partition)
        self.late += late
        self.changed += changed
        self.records += replica.stored - before
        self.disbelieved += replica.disbelieved - disbelieved
        self.declined += replica.declined - declined


def burials(late, line_hlc):
    """The tombstones, as a parcel, for records of a partition that is being refilled: all others had purged
    them when this node's data was still older (a backup that was put back).

    Their dot is just below the line, so that they are left out of the trees."""
    return packed([Version(version.key, line_hlc - 1, BURIER, tombstone=True) for version in unpacked(late)])
