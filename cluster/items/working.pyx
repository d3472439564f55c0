"""A leader's view of one large collection: its replica's index, and the writes that are in flight.

Commands use an ordinary value (collections/) over staged trees. Nothing but the staged Versions has to be
remembered: the value is made again from them whenever a run is taken back or the index has changed in any
other way than by those Versions. That costs as much as there is in flight, and reads a stream's groups.
"""

from cluster.collections.big_endian cimport number_at
from cluster.collections.fields cimport FEW, PAIRS, SHORT_BYTES, Fields
from cluster.collections.named cimport Named
from cluster.collections.sorted_set cimport number_of, stored_score
from cluster.collections.tree cimport Place, Tree, item_at, reach, step
from cluster.items.layout cimport TREE, LiveItem, live_item, subkey_of, text_of
from cluster.paging.paged_tree cimport encoded
from cluster.placement.keys cimport PLACE_BYTES, item_prefix_bytes
from cluster.versions.joining cimport item_cover
from cluster.versions.row cimport Row
from cluster.versions.version cimport Version

from cluster.collections.ids import Ids
from cluster.storage.residents import KINDS
from cluster.versions.value_types import TYPES

cdef bytes NAMED_TAGS = b"".join([each.tag for each in TYPES if each.has_named_items])


cdef class WorkingCopy(Watcher):
    """It `is_vouched` if it is known to have every write of its head that a majority has. It `is_merged` if
    entries of a stream may have turned up behind its groups."""

    def __init__(self, ItemIndex index, Head head, dict cover, name):
        self.index, self.tag, self.cover, self.name, self.pending = index, head.tag, cover, name, {}
        if index is None:
            self.unborn_hlc, self.is_vouched, self.arrival = head.hlc, True, {}
        else:
            self.checksum, index.watcher = index.checksum, self

    cdef bint is_current(self, object name, bint is_staged) except -1:
        """Return whether it shows the collection whose head has this name."""
        if self.name != name or (not self.unborn_hlc and (
                self.index.cursor is not None or self.index.is_damaged)):
            return False
        return is_staged or not (self.pending or self.unborn_hlc or self.checksum != self.index.checksum)

    # -- the value ----------------------------------------------------------------------------

    cdef bint has_unkept_changes(self) except -1:
        return self.value is not None and (len(self.value.changed) != 0 or self.tree.edits != self.kept_edits)

    cdef int keep(self) except -1:
        """The changes of the value are noted by the run."""
        self.kept_edits = self.tree.edits
        return 0

    cdef Collection current(self, dict changes):
        """Return the value with the `changes` of the run, {subkey: value or None}. Raises NeedsDisk."""
        if self.value is None or self.has_unkept_changes():
            self.value = None
            self.value = self.make_value(changes)
            self.keep()
        return self.value

    cdef Collection make_value(self, dict changes):
        cdef Collection value = KINDS[self.tag]()
        cdef list trees = [Tree(), Tree()] if self.unborn_hlc else self.index.trees
        cdef char section
        cdef uint64_t number
        cdef bytes subkey, stored, text
        cdef dict staged = self.staged_changes(changes)
        self.tree = StagedTree(trees[0], False)
        self.order = StagedTree(trees[1], True) if self.tag == c"z" else None
        for subkey, stored in staged.items():
            text = text_of(self.tag, subkey, &section, &number)
            if section == TREE:
                put_item(self.tree, self.order, number, text, stored)
        value.attach([self.tree, self.order])
        if self.tag == c"x":
            value.take(self.loose_items(staged).items())
            for group in () if self.is_merged else value.groups.values():
                group.missed = Ids()
        elif self.tag != c"l":
            (<Named>value).fields.arrival = in_order(self.arrival, changes)
        return value

    cdef dict staged_changes(self, dict changes):
        """Return {subkey: value or None} of the pending Versions, with the changes of the run on top."""
        cdef dict staged = {}
        cdef Version version
        for version in self.pending.values():
            item = item_in(version, self.cover)
            staged[version.subkey] = None if item is None else (<LiveItem>item).value
        staged.update(changes)
        return staged

    cdef dict loose_items(self, dict staged):
        """Return the items of a stream that are no entries."""
        cdef dict loose = {} if self.unborn_hlc else {
            text: value for _, text, value in self.index.read_loose()}
        loose.update({subkey: value for subkey, value in staged.items() if not subkey.startswith(b"x")})
        return {subkey: value for subkey, value in loose.items() if value is not None}

    cdef list items(self, dict changes):
        """Return [(subkey, value), ...] of all items. Raises StoreError if they do not fit in memory."""
        cdef Collection value = self.current(changes)
        cdef Place place = Place(NULL, 0)
        cdef list found = []
        cdef Fields fields
        if self.tag in NAMED_TAGS:
            fields = (<Named>value).fields
            return fields.items(PAIRS)
        self.tree.expect(self.tree.size)
        while reach(self.tree, &place, len(found)):
            found.append((subkey_of(self.tag, TREE, <bytes>item_at(place).text),
                          encoded(<object>item_at(place).value)))
            step(&place)
        if self.tag == c"x":
            found += self.loose_items(self.staged_changes(changes)).items()
        return found

    cdef bint has_missed_entries(self) except -1:
        """Return whether a group of a stream may still have to be given entries that it has passed."""
        if self.is_merged and (self.tag != c"x" or (self.value is not None and not any(
                [group.floor != group.last_id and (group.missed is None or len(group.missed))
                 for group in self.value.groups.values()]))):
            self.is_merged = False
        return self.is_merged

    # -- writes in flight ---------------------------------------------------------------------

    cdef int propose(self, object name, Head head, dict changes, list versions) except -1:
        """The run's Versions are on their way, under this head."""
        cdef Version version
        for version in versions:
            self.pending[version.key] = version
        self.name, self.cover, self.is_writing = name, item_cover(head, head.cover), False
        if self.tag == c"x" or self.tag == c"l":
            self.arrival = None
        elif self.value is None or self.has_unkept_changes():
            self.arrival = in_order(self.arrival, changes)
        else:                              # only the value knows of a name that was removed and added again
            self.arrival = (<Named>self.value).fields.share_arrival()
        if self.value is not None and self.tag == c"x":
            self.index.loose_count = self.value.count_loose()
        return 0

    cdef bint lacks(self, bytes subkey) except -1:
        """Return whether the index is known not to have an item that the run has put."""
        cdef char section
        cdef uint64_t number
        cdef bytes text = text_of(self.tag, subkey, &section, &number)
        return self.unborn_hlc != 0 or (
            self.value is not None and section == TREE and self.tree.hidden.get(number, text) is None)

    cdef int item_applied(self, bytes key, const Row* row, LiveItem old, LiveItem new) except -1:
        cdef Version version = self.pending.pop(key, None)
        cdef const char* place = <const char*>key + item_prefix_bytes(key)
        if version is None:
            if old is not new and not self.unborn_hlc:     # another node has written
                self.name = self.value = None
            return 0
        cdef bint is_last = row.hlc == version.hlc and (row.actor & 1 or row.annotation == version.annotation)
        if not is_last:
            self.pending[key] = version
        if self.is_writing or self.index.cursor is not None:
            self.value = None
        if self.value is None or self.unborn_hlc or place[0] != TREE:
            return 0
        cdef uint64_t number = number_at(place + 1, PLACE_BYTES - 1)
        cdef bytes text = version.subkey
        if self.tag == c"x":
            text = (<char*>text)[1:len(text)]
        if self.order is not None:
            follow_order(self.order, text, old, new, version if is_last else None, self.cover)
        if is_last:
            return self.tree.settle(number, text)
        return 0 if old is new else self.tree.follow(number, text, new)

    cdef int head_stored(self, uint64_t hlc) except -1:
        if 0 < self.unborn_hlc <= hlc:
            self.unborn_hlc, self.value = 0, None
        return 0

    cdef int index_changed(self) except -1:
        self.value = None
        if not self.unborn_hlc or self.index.watcher is not self:
            self.name = None
        return 0


cdef dict in_order(dict arrival, dict changes):
    """Return the names of a small hash or set in their order after some changes. Return None if the order is
    not known, or if Redis would not keep it either."""
    if arrival is None or len(changes) > 2 * FEW:
        return None
    arrival = dict(arrival)
    for name, value in changes.items():
        if value is None:
            arrival.pop(name, None)
        elif len(name) > SHORT_BYTES:
            return None
        else:
            arrival[name] = None
    return arrival if len(arrival) <= FEW else None


cdef int put_item(StagedTree tree, StagedTree order, uint64_t number, bytes text, bytes stored) except -1:
    """Put an item, or remove it with None, as the value of its type would."""
    value = stored
    if order is not None:
        old, value = tree.get(number, text), None if stored is None else stored_score(stored)
        if old is not None:
            order.remove(number_of(old), text)
        if value is not None:
            order.put(number_of(value), text, value)
    return tree.remove(number, text) if value is None else tree.put(number, text, value)


cdef int follow_order(StagedTree order, bytes member, LiveItem old, LiveItem new, Version last,
                      dict cover) except -1:
    """Keep a sorted set's order as it is while a member's score is applied. `last` is its final Version."""
    if old is not None:
        order.follow(number_of(stored_score(old.value)), member, None)
    if new is not None:
        order.follow(number_of(stored_score(new.value)), member, new)
    cdef LiveItem staged = None if last is None else item_in(last, cover)
    return 0 if staged is None else order.settle(number_of(stored_score(staged.value)), member)


cdef LiveItem item_in(Version version, dict cover):
    cdef Row row
    version.lend(&row)
    return live_item(version.key, &row, cover)
