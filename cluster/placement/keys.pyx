"""Slots, Merkle buckets and the order of keys in storage.

A key's slot is CRC16 (XMODEM polynomial 0x1021) of the key, or of its {hash tag}, modulo 16384, as
the Redis Cluster specification has it, so that cluster clients route correctly. Its bucket is one
byte of FNV-1a 64 over the whole key: the leaf of the Merkle tree.

    stored key:  slot u16 | bucket u8 | database u8 | key length u16 | key | subkey
                 (big-endian)                                        (subkey: collections, later)

Bytewise order is then slot, bucket, database, key, subkey. Partitions are runs of slots, so a
partition, a slot and a bucket each are one contiguous range: cheap to scan, stream, compare and
drop. The length before the key keeps all subkeys of a key together without escaping; that keys of
one bucket are ordered by length first harms nobody, since buckets already scatter them.

**Whole databases.** A physical database below 128 is spread: its keys lie in the slots that they hash to.
From 128 on it is whole: all its keys lie in one run of slots, so short that no partition begins or ends in
it. So one partition has all of them, and everything that goes by stored keys need not know.

    database   1 w w w d d d d      run: the 64 >> w slots from 1024 * d on; the key's slot says which of them

databases.py gives the numbers: w fits the run into the partitions that a cluster has.

**Items.** The items of a large collection are records of their own (cluster/items/layout.pyx). Their keys
begin with the collection's stored key, but in another database, so that nothing takes them for keys:

    database 0000 d d d d -> 0001 d d d d      1 w w w d d d d -> that less 96

The leaves of earlier releases (cluster/items/leaves.py) have such a key, too, with two bytes behind it. So
has a claim (cluster/items/claims.pyx), with eight.

**Receipts** of forwarded commands (cluster/atomic/receipts.pyx) have the database 255, which no cluster gives
to a logical database. They lie in the first slot of their partition, whatever their names hash to.

Prefixes from 0x4000 up belong to no slot: the node keeps its own records there, hints among them
(cluster/repair/hints.py says why they look so):

    hint key:    0x50 | lane u8 | target u16 | stored key          (lane: the stored key's bucket)
"""

from zlib import crc32

from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from libc.string cimport memchr, memcpy

cdef uint16_t[8][256] CRC16            # of a byte with so many zero bytes behind it
cdef uint64_t FNV_OFFSET = 0xCBF29CE484222325
cdef uint64_t FNV_PRIME = 0x100000001B3


cdef void fill_crc16() noexcept:
    cdef int byte, bit, zeros
    cdef uint16_t crc
    for byte in range(256):
        crc = <uint16_t>(byte << 8)
        for bit in range(8):  # no-cython-lint
            crc = <uint16_t>((crc << 1) ^ 0x1021) if crc & 0x8000 else <uint16_t>(crc << 1)
        CRC16[0][byte] = crc
    for zeros in range(1, 8):
        for byte in range(256):
            crc = CRC16[zeros - 1][byte]
            CRC16[zeros][byte] = <uint16_t>((crc << 8) ^ CRC16[0][crc >> 8])


fill_crc16()


cdef uint16_t crc16(const uint8_t* text, Py_ssize_t count) noexcept nogil:
    """Eight bytes at a time (slicing by 8): none of them waits for the one before."""
    cdef uint16_t crc = 0
    while count >= 8:
        crc = (CRC16[7][text[0] ^ (crc >> 8)] ^ CRC16[6][text[1] ^ (crc & 0xFF)]
               ^ CRC16[5][text[2]] ^ CRC16[4][text[3]] ^ CRC16[3][text[4]] ^ CRC16[2][text[5]]
               ^ CRC16[1][text[6]] ^ CRC16[0][text[7]])
        text += 8
        count -= 8
    while count > 0:
        crc = <uint16_t>((crc << 8) ^ CRC16[0][(crc >> 8) ^ text[0]])
        text += 1
        count -= 1
    return crc


cdef uint16_t key_slot(const uint8_t* key, Py_ssize_t key_bytes) noexcept nogil:
    """Slot of a key: of the text between the first '{' and the next '}' if that is not empty."""
    cdef const uint8_t* opened = <const uint8_t*>memchr(key, 123, key_bytes)
    cdef const uint8_t* closed
    if opened != NULL:
        closed = <const uint8_t*>memchr(opened + 1, 125, key + key_bytes - opened - 1)
        if closed != NULL and closed > opened + 1:
            return crc16(opened + 1, closed - opened - 1) & (SLOTS - 1)
    return crc16(key, key_bytes) & (SLOTS - 1)


cdef int owner_of(int database) noexcept nogil:
    """The physical database whose records have this number: another one for items."""
    if not is_item_database(database):
        return database
    return database - 16 if database < 32 else database + 96


cdef inline uint16_t slots_in_run(int database) noexcept nogil:
    return 64 >> (database >> 4 & 7)


cdef inline uint16_t place_of(int database, uint16_t slot) noexcept nogil:
    """Where keys of a slot lie, in a physical database."""
    database = owner_of(database)
    if database < WHOLE:
        return slot
    return (database & 15) << 10 | (slot & (slots_in_run(database) - 1))


cdef uint32_t encode_key(
        uint8_t* out, int database, const uint8_t* key, uint32_t key_bytes) noexcept nogil:
    """Write the stored key of `key` to `out` (PREFIX_BYTES + key_bytes long); return its length."""
    cdef uint16_t slot = place_of(database, key_slot(key, key_bytes))
    cdef uint64_t hash64 = FNV_OFFSET
    cdef uint32_t i
    for i in range(key_bytes):
        hash64 = (hash64 ^ key[i]) * FNV_PRIME
    out[0] = <uint8_t>(slot >> 8)
    out[1] = <uint8_t>slot
    out[2] = <uint8_t>(hash64 >> 56)
    out[3] = <uint8_t>database
    out[4] = <uint8_t>(key_bytes >> 8)
    out[5] = <uint8_t>key_bytes
    memcpy(out + PREFIX_BYTES, key, key_bytes)
    return PREFIX_BYTES + key_bytes


cdef bint is_stored_key(const uint8_t* stored, Py_ssize_t size) noexcept nogil:
    """Whether `encode_key` may have made these bytes, or they may be the key of an item, leaf or claim."""
    if size < PREFIX_BYTES:
        return False
    cdef Py_ssize_t key_bytes = stored[4] << 8 | stored[5], rest = size - PREFIX_BYTES - key_bytes, i
    cdef const uint8_t* key = stored + PREFIX_BYTES
    cdef uint64_t hash64 = FNV_OFFSET
    if stored[3] == RECEIPTS:
        return stored[0] < SLOTS >> 8 and key_bytes == RECEIPT_NAME_BYTES and rest == 0
    if key_bytes > KEY_BYTES_MAX or size > PREFIX_BYTES + KEY_BYTES_MAX or not (
            rest in (LEAF_BYTES, CLAIM_BYTES) or (
                rest >= KIND_BYTES + PLACE_BYTES and key[key_bytes] in b"hjlsxz")
            if is_item_database(stored[3]) else rest == 0):
        return False
    for i in range(key_bytes):
        hash64 = (hash64 ^ key[i]) * FNV_PRIME
    return stored[2] == hash64 >> 56 and (
        (stored[0] << 8) | stored[1]) == place_of(stored[3], key_slot(key, key_bytes))


def slot_of(bytes key):
    """Slot 0..16383 of a key, hash tags respected."""
    return key_slot(<const uint8_t*>PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key))


cpdef bytes stored_key(int database, bytes key):
    """The stored key of `key` in physical database 0..255, as bytes. The key has at most 65,529 bytes."""
    cdef Py_ssize_t size = len(key)
    if size > KEY_BYTES_MAX:
        raise ValueError(f"a key has at most {KEY_BYTES_MAX} bytes, not {size}")
    cdef bytes prefix_and_key = PyBytes_FromStringAndSize(NULL, PREFIX_BYTES + size)
    encode_key(<uint8_t*>PyBytes_AS_STRING(prefix_and_key), database,
               <const uint8_t*>PyBytes_AS_STRING(key), <uint32_t>size)
    return prefix_and_key


def named_in(bytes stored):
    """What clients call a key, whatever its database."""
    return stored[PREFIX_BYTES:]


def is_sound(bytes stored):
    """Whether `stored_key` may have made these bytes."""
    return bool(is_stored_key(<const uint8_t*>PyBytes_AS_STRING(stored), PyBytes_GET_SIZE(stored)))


def run_of(int database):
    """(first, last) slots where keys of a physical database may lie."""
    if database < WHOLE:
        return 0, SLOTS - 1
    return place_of(database, 0), place_of(database, SLOTS - 1)


def place_in(int database, int slot):
    """The one of them where keys of a slot lie."""
    return place_of(database, slot)


cpdef int unit_of(bytes stored) except -1:
    """What a command may read and change as one, together with a stored key: those of which this is equal.
    Its slot, or its whole database."""
    cdef int database = owner_of(<uint8_t>stored[3])
    return 1 << 16 | database if database >= WHOLE else <uint8_t>stored[0] << 8 | <uint8_t>stored[1]


def items_database(int database):
    """The number that items have in place of their physical database. Raises ValueError where a cluster has
    so many partitions that there is none."""
    cdef int number = database + 16 if database < WHOLE else database - 96
    if not is_item_database(number):
        raise ValueError("collections this large need fewer partitions (cluster-partitions)")
    return number


def can_have_items(int database):
    """Whether a physical database can have large collections."""
    return not is_item_database(database) and is_item_database(
        database + 16 if database < WHOLE else database - 96)


def is_of_item(bytes key):
    """Return whether a sound key is that of an item, which the store has with the top bit set."""
    return is_item_database(key[3]) and is_item_key(key, len(key))


def head_key(bytes key):
    """The stored key of the collection that an item, a leaf or a prefix of items belongs to."""
    return b"%b%c%b" % (key[:3], owner_of(<uint8_t>key[3]), key[4:head_key_bytes(key)])


HINTS_FIRST, LANES = 0x50, 256
HINT_PREFIX_BYTES = 4


def lane_start(lane, target):
    """Where the hints for a target begin in a lane, and those for the one before it end."""
    return bytes((HINTS_FIRST, lane)) + target.to_bytes(2, "big")


def hint_key(target, stored_key):
    """Where the version of a stored key is kept that member `target` has missed. The items of a collection
    share their bucket, and are spread over the lanes."""
    lane = crc32(stored_key) % LANES if is_of_item(stored_key) else stored_key[2]
    return lane_start(lane, target) + stored_key
