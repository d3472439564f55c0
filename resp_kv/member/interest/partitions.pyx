"""The partitions of reads and changes, as bits: what each tracked command pays for its registration.

`count` is the number of all partitions.
"""

from cluster.placement.keys cimport SLOTS, WHOLE, key_slot
from resp_kv.commands.row cimport Command

from cluster.placement.keys import place_in
from resp_kv.messages.monitors import SCRIPTS

cdef list BITS = [1]               # of each partition, since shifting a long integer is slow


def are_confirmed(registrations, tracker, commands):
    """Return whether commands need nothing of `Registrations.must_wait`. Their partitions count as used."""
    if registrations.unconfirmed or registrations.untold:
        return False
    if not tracker.remembers:
        return True
    count = len(registrations.roster.plans)
    partitions = partitions_read(tracker, registrations.node.keyspaces, commands, count)
    registrations.used |= partitions
    return partitions & registrations.partitions == partitions


cpdef partitions_read(tracker, keyspaces, commands, int count):
    """Return those that [(database, row, args), ...] may read, and note them in the Tracker. A script
    stays within the slot of its keys, or within its whole database, unless it calls SELECT."""
    cdef object partitions = 0
    cdef int database
    cdef Command row
    for db, row, args in commands:
        is_script = row.name in SCRIPTS
        if is_script:
            partitions |= tracker.selected
        if is_script or "readonly" in row.flags:
            database, keys = keyspaces[db].database, row.keys_of(args)
            if database < WHOLE:
                for key in keys:
                    partitions |= bit_of(database, key, count)
            elif keys or is_script:
                bit = bit_of(database, b"", count)
                partitions |= bit
                tracker.whole_partitions |= bit
    tracker.partitions |= partitions
    return partitions


def partitions_changed(list changes, int count):
    """Return those of some changes, as member/caching.py has them."""
    cdef object partitions = 0
    for _, _, database, _, key in changes:
        partitions |= bit_of(database, key, count)
    return partitions


cdef object bit_of(int database, bytes key, int count):
    cdef int slot = key_slot(key, len(key)) if database < WHOLE else place_in(database, 0)
    cdef int partition = slot * count // SLOTS
    while len(BITS) <= partition:
        BITS.append(BITS[len(BITS) - 1] << 1)
    return BITS[partition]
