"""Collections: hashes, sets, sorted sets, lists and streams as replicas know them, and how they are merged.

A collection is a **head**, the record under the key itself, and **items**, subkey -> (dot, gone, value). A
small one is *packed*: its items are in the head. Of two versions the merge (`join`) keeps

    newest         dot of the last write                                     the greater
    adds           {node: hlc of its last add to this key}                   the greater for each node
    cover          {node: hlc up to which its adds are dead}; ALL: of all    the greater for each node
    birth, tag     dot and type of the write that created the key            those of the greater birth
    location       of a large one's records: generation and origin           that of the greater birth
    checksum       of these records, with its witness                        that of the last write
    ttl            when EXPIRE was, the birth that it saw, the deadline      the one that was set later
    an item        a value, or gone                                          the greater (dot, gone)

Each part is a maximum, so order, repetition and loss of messages do not matter. An **add** makes a new dot; a
**remove** marks the dot that it has seen as gone, so an add that it has not seen wins. **Deleting** the key
covers what is known of each writer, and nothing else. An expired collection is one that was deleted at its
deadline, provided that EXPIRE has seen the birth which still counts. Items of two types may meet where two
sides have created the key: those of the younger birth are shown, the others wait for the next delete.

A JSON document (tag `j`) is a collection of one item, which stays in the head whatever its size.

A node without others needs none of this: its items carry the dot of the birth, and a key that it creates
covers all that is older.

    head   := 2:u8 flags:u8 tag:u8 birth:dot  adds:clock  [cover:clock]  [set:dot birth:dot deadline:u64]
              [generation:number witness:number checksum:u64 [origin]]  actors:number u64*  part*
    origin := home:text renamed:dot cover:clock              if the witness has bit 32
    flags  := 1 SPREAD | 2 HAS_TTL | 4 FRESH: the cover is ALL up to just below the birth
              | 8, 16: SPREAD's level | 32 COUNTED: some items have a count | 64 SUMMARIZED | 128 CHECKED
    clock  := number (node:u32 hlc:u64)*                     ascending
    part   := tag:u8 items:number item*
    item   := actor << 1 | gone : number   age:number   [gone:u64]   subkey:text   [value:text]
              in a COUNTED head  actor << 2 | has a count << 1 | gone, and  [count:text]  at the end

A number that HINCRBY or ZINCRBY has written has a count (count.pyx), so that both sides of a cut add up.

A hash with field deadlines (collections/expiring_hash.pyx) is SUMMARIZED: part `t` has an item for each node
that has written it, `witness:u64 first_ms:u64 end_ms:u64 ...`. The witness is a digest of the head that the
writer left, so a merge with anything that it had not seen voids the summary. At `end_ms`, unless that is 0,
the last field expires: from then on the hash counts as deleted.

`age` is hlc - birth.hlc, negative ones as odd numbers; `actor` counts from the birth's own. So an item's
bytes stay as they are when others change. The record's dot is `newest` with an odd actor, as that of every
encoded state.
"""

cimport cython
from cluster.errors import StoreFault
from cluster.versions.count cimport is_joined
from cluster.versions.fields import Malformed
from cluster.versions.expiry cimport (
    Expiry, checked_deadline, deadline_or_never, expiry_from, has_expiry, has_passed, is_mark,
    same_expiry)
from cluster.versions.fields cimport (
    Dot, Input, fold, number_bytes, put_dot, put_number, put_text, put_u64, take_byte, take_count, take_dot,
    take_number, take_text, take_u64, text_bytes, text_digest, u64_at)
from cluster.versions.summary cimport SUMMARIES, SUMMARIZED
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromStringAndSize, PyBytes_GET_SIZE

cdef enum:
    ITEM_BYTES_MIN = 3
    WITNESS_BYTES = 8

EVERYBODY = ALL
cdef dict NO_ITEMS = {}


class DamagedHead(StoreFault):
    """Stored bytes are not a head; the text says what is wrong."""

    def __init__(self, why):
        super().__init__(f"IOERR this is not a stored collection: {why}")


@cython.freelist(256)
cdef class Item:
    """Immutable. `gone`: hlc of the remove, 0 while it is there. `count`: of a number, else b""."""

    def __init__(self, uint64_t hlc, uint64_t actor, uint64_t gone, bytes value, bytes count=b""):
        self.hlc, self.actor, self.gone = hlc, actor, gone
        self.value, self.count = (b"", b"") if gone else (value, count)

    def __eq__(self, other):
        cdef Item one
        if not isinstance(other, Item):
            return NotImplemented
        one = other
        return (self.hlc == one.hlc and self.actor == one.actor and self.gone == one.gone
                and self.count == one.count)

    def __hash__(self):
        return hash((self.hlc, self.actor, self.gone))

    def __repr__(self):
        return f"Item({self.hlc}, {self.actor}, {self.gone}, {self.value!r})"


cdef class Origin:
    """Of a large collection that was renamed without its items (items/claims.pyx). They lie under the stored
    key `home`. `hlc` and `actor` are the dot of the RENAME, and `cover` is what was dead by then."""

    def __init__(self, bytes home, uint64_t hlc, uint64_t actor, dict cover):
        self.home, self.hlc, self.actor, self.cover = home, hlc, actor, cover


@cython.no_gc              # it holds numbers and items
@cython.freelist(256)
cdef class Head:
    """All that a replica knows of a collection. `Head.__new__` leaves `adds`, `cover` and `parts` None."""

    @property
    def deadline_ms(self):
        return checked_deadline(self.expiry)

    def __repr__(self):
        return (f"Head(newest=({self.hlc}, {self.actor}), tag={chr(self.tag)!r}, adds={self.adds}, "
                f"cover={self.cover}, expiry={self.expiry.word}, spread={self.spread}, "
                f"parts={self.parts})")


# -- a node without others ---------------------------------------------------------------------------

def create_alone(bytes tag, uint64_t hlc, uint64_t actor):
    """A new, empty collection of a node without others."""
    cdef Head head = Head.__new__(Head)
    head.adds = {}
    head.hlc = head.birth_hlc = hlc
    head.actor = head.birth_actor = actor | 1
    head.tag = tag[0]
    head.cover = {ALL: hlc - 1}
    head.parts = {head.tag: {}}
    return head


def change_alone(Head head, changes, uint64_t hlc, uint64_t actor):
    """Write [(subkey, value, or None for gone), ...]; the live items that are left."""
    cdef dict items = head.parts.setdefault(head.tag, {})
    head.hlc, head.actor = hlc, actor | 1
    for subkey, value in changes:
        if value is None:
            items.pop(subkey, None)
        else:
            items[subkey] = make_item(head.birth_hlc, head.birth_actor, 0, value)
    return len(items)


def expire_alone(Head head, uint64_t deadline_ms, uint64_t hlc, uint64_t actor):
    """Give it another deadline, 0 for none; the head."""
    head.hlc, head.actor, head.expiry.word = hlc, actor | 1, deadline_ms
    head.ttl_hlc, head.ttl_actor = hlc * (deadline_ms != 0), actor * (deadline_ms != 0)
    head.ttl_birth_hlc, head.ttl_birth_actor = head.birth_hlc, head.birth_actor
    return head


cpdef Py_ssize_t packed_bytes(Head head) except -1:
    """Of the items that are in the head."""
    cdef Item item
    cdef Py_ssize_t total = 0
    for subkey, item in items_in(head).items():
        total += PyBytes_GET_SIZE(subkey) + PyBytes_GET_SIZE(item.value)
    return total


def spread_alone(Head head):
    """Take the items out of the head, to be written as records of their own: [(subkey, value), ...]."""
    cdef Item item
    items = [(subkey, item.value) for subkey, item in head.parts[head.tag].items()]
    head.parts, head.spread = {head.tag: {}}, True
    return items


def restamp_alone(Head head, uint64_t now_ms, uint64_t hlc, uint64_t actor):
    """The same live items and deadline, as a collection that is created now."""
    copy = create_alone(bytes([head.tag]), hlc, actor)
    change_alone(copy, list(live_items(head, now_ms).items()), hlc, actor)
    cdef uint64_t deadline_ms = deadline_or_never(head.expiry)
    return expire_alone(copy, deadline_ms, hlc, actor) if deadline_ms else copy


# -- what is shown -----------------------------------------------------------------------------------

cdef bint is_covered(dict cover, uint64_t hlc, uint64_t actor) except -1:
    return cover is not None and len(cover) != 0 and hlc <= covered_hlc(cover, actor >> 32)


cdef uint64_t covered_hlc(dict cover, uint64_t node) except? 1:
    """Return the timestamp up to which a node's adds are dead."""
    cdef uint64_t found = 0
    if len(cover) > 3:
        return max(<uint64_t>cover.get(EVERYBODY, 0), <uint64_t>cover.get(node, 0))
    for writer, hlc in cover.items():      # a lookup would have to make an object of the node
        if <uint64_t>writer == ALL or <uint64_t>writer == node:
            found = max(found, <uint64_t>hlc)
    return found


cdef bint is_timed(Head head, dict cover) except -1:
    """Whether its deadline counts: what EXPIRE has seen is there still. A list covers its own birth when its
    oldest values go (joining.settle_list), and a merge may make it large afterwards."""
    cdef Item item
    if not has_expiry(head.expiry):
        return False
    if not is_covered(cover, head.ttl_birth_hlc, head.ttl_birth_actor):
        return True
    if head.tag != c"l" or head.ttl_birth_hlc != head.birth_hlc or head.ttl_birth_actor != head.birth_actor:
        return False
    if head.spread and has_live_add(head, cover):
        return True
    for item in items_in(head).values():
        if not item.gone and not is_covered(cover, item.hlc, item.actor):
            return True
    return False


cdef inline bint is_marked(Head head) except -1:
    return is_mark(head.expiry) and is_timed(head, head.cover)


cdef bint has_live_add(Head head, dict cover) except -1:
    cdef uint64_t node, hlc
    for node, hlc in head.adds.items():
        if not is_covered(cover, hlc, node << 32):
            return True
    return False


cdef dict items_in(Head head):
    """Those of its own type; not to be changed."""
    for tag, items in head.parts.items():  # a lookup would have to make an object of the tag, and hash it
        if <long>tag == head.tag:
            return items
    return NO_ITEMS


cdef dict cover_at(Head head, uint64_t now_ms):
    """What is dead at a time."""
    cdef dict cover = head.cover
    if len(head.parts) > 1 and may_have_ended(head, now_ms) and 0 < fields_end_ms(head) <= now_ms:
        cover = cover_of_all(head)
    if not has_passed(head.expiry, now_ms) or not is_timed(head, head.cover):
        return cover
    cover = dict(cover)
    cover[ALL] = max(cover.get(ALL, 0), (deadline_or_never(head.expiry) << 16) - 1)
    return cover


cdef bint exists(Head head, uint64_t now_ms):
    """Whether it shows anything; a stream may be empty. Of a large one: whether anything was written
    that no delete has seen."""
    cdef dict cover = cover_at(head, now_ms)
    cdef CoverMemo memo = CoverMemo(NO_NODE, 0)
    cdef Item item
    if head.tag == c"x" and not is_covered(cover, head.birth_hlc, head.birth_actor):
        return True
    if head.spread and has_live_add(head, cover):
        return True
    for item in items_in(head).values():
        if lives(item, cover, &memo):
            return True
    return False


cdef dict live_items(Head head, uint64_t now_ms):
    """{subkey: value} of the packed items that are shown."""
    cdef dict cover = cover_at(head, now_ms), found = {}
    cdef CoverMemo memo = CoverMemo(NO_NODE, 0)
    cdef Item item
    for subkey, item in items_in(head).items():
        if lives(item, cover, &memo):
            found[subkey] = item.value
    return found


def shown(Head head, now_ms):
    """`live_items`, for Python."""
    return live_items(head, now_ms)


# -- field deadlines ---------------------------------------------------------------------------------

cpdef bytes summary_of(Head head):
    """Return the summary of a hash's field deadlines: None if it has none, b"" if a merge has voided it."""
    cdef Item item
    cdef bytes found = None
    if len(head.parts) < 2 or head.tag != c"h":
        return None
    for item in (<dict>head.parts.get(SUMMARIES, NO_ITEMS)).values():
        if not item.gone and not is_covered(head.cover, item.hlc, item.actor):
            found = found or b""
            if len(item.value) >= WITNESS_BYTES and u64_at(<bytes>item.value) == witness_number(head):
                found = item.value[WITNESS_BYTES:]
    return found


cpdef bytes witness_of(Head head):
    """Return a digest that changes with every write of items, and not with purging or EXPIRE."""
    return (<object>witness_number(head)).to_bytes(WITNESS_BYTES, "little")


cdef uint64_t witness_number(Head head) except? 1:
    cdef Item item
    cdef uint64_t folded = 0
    for item in items_in(head).values():
        folded += not item.gone and not is_covered(head.cover, item.hlc, item.actor)
    return fold_clock(fold_clock(folded, head.adds), head.cover)


cdef uint64_t fold_clock(uint64_t folded, dict clock) except? 1:
    for node, hlc in ascending(clock).items():
        folded = fold(fold(folded, node), hlc)
    return fold(folded, len(clock))


def summarize_alone(Head head, bytes summary, uint64_t hlc, uint64_t actor):
    """Give the head of a node without others another summary, None for none, and return it."""
    head.hlc, head.actor = hlc, actor | 1
    head.parts.pop(SUMMARIES, None)
    if summary is not None:
        head.parts[SUMMARIES] = {b"": Item(head.birth_hlc, head.birth_actor, 0, witness_of(head) + summary)}
    return head


def is_field_due(Head head, uint64_t now_ms):
    """Return whether a field may have expired that is still stored."""
    summary = summary_of(head)
    return summary is not None and int.from_bytes(summary[:8], "little") <= now_ms


def has_fields_ended(Head head, uint64_t now_ms):
    """Return whether the last field of a hash has expired, and did so before the key's own deadline."""
    cdef uint64_t end_ms = fields_end_ms(head)
    return 0 < end_ms <= now_ms and not 0 < key_deadline_ms(head) < end_ms


cpdef uint64_t fields_end_ms(Head head) except? 0:
    """Return when the last field of a hash expires; 0 for never, or if that is not known. It is put behind a
    write from a clock that is ahead, so that all items are purged together. A held hash does not end."""
    if is_marked(head):
        return 0
    cdef bytes summary = summary_of(head)
    cdef uint64_t end_ms = 0, hlc
    if summary is not None and len(summary) >= 16:
        end_ms = u64_at(<const uint8_t*>summary + 8)
    for hlc in head.adds.values() if end_ms else ():
        end_ms = max(end_ms, (hlc >> 16) + 1)
    return end_ms


cdef bint may_have_ended(Head head, uint64_t now_ms) except -1:
    """Return whether any summary, valid or not, ends by a time. That takes no digest of the head."""
    cdef Item item
    for item in (<dict>head.parts.get(SUMMARIES, NO_ITEMS)).values():
        if len(item.value) >= WITNESS_BYTES + 16 and (
                0 < u64_at(<const uint8_t*>item.value + WITNESS_BYTES + 8) <= now_ms):
            return True
    return False


cdef dict cover_of_all(Head head):
    """Return the cover of everything that a head knows."""
    cdef dict cover = dict(head.cover)
    for node, hlc in [*head.adds.items(), (head.birth_actor >> 32, head.birth_hlc)]:
        cover[node] = max(cover.get(node, 0), hlc)
    return cover


# -- bytes -------------------------------------------------------------------------------------------

cdef bint lifetime(Head head, Expiry* expiry):
    """Whether nothing lives any more, and from when on that is so. A held collection gives its mark."""
    cdef uint64_t end_ms = fields_end_ms(head) if len(head.parts) > 1 else 0
    expiry[0] = head.expiry if is_marked(head) else expiry_from(key_deadline_ms(head))
    if end_ms and not has_passed(expiry[0], end_ms):
        expiry.word = end_ms
    return not is_alone(head) and not exists(head, 0)


cpdef uint64_t key_deadline_ms(Head head) except? 0:
    """Return the deadline that TTL shows, 0 for none. The record's is earlier if all fields expire sooner."""
    cdef Item item
    cdef uint64_t node, hlc, last = 0, deadline_ms = deadline_or_never(head.expiry)
    if deadline_ms and is_timed(head, head.cover):
        if is_alone(head):                 # its only item is no write, but the place of its records
            return deadline_ms
        if head.spread:
            for node, hlc in head.adds.items():
                last = max(last, 0 if is_covered(head.cover, hlc, node << 32) else hlc)
        for item in items_in(head).values():
            if not item.gone and not is_covered(head.cover, item.hlc, item.actor):
                last = max(last, item.hlc)
        if last >> 16 < deadline_ms:          # a far deadline is beyond all timestamps
            return deadline_ms
    return 0


cdef uint64_t head_digest(Head head):
    """64 bits that name the content, whatever the order of its items. Values are left out: dots name them."""
    cdef uint64_t folded = fold(fold(head.hlc, head.actor), head.tag << 1 | (head.spread != 0)), total = 0
    cdef Item item
    cdef bytes subkey
    folded = fold(fold(folded, head.birth_hlc), head.birth_actor)
    folded = fold(fold(fold(folded, head.ttl_hlc), head.ttl_actor), head.expiry.word)
    if head.spread > 1:
        folded = fold(folded, head.spread)
    if head.generation or head.origin is not None:
        folded = fold(fold(folded, head.generation), renamed_hlc(head))
    folded = fold_clock(fold_clock(folded, head.adds), head.cover)
    for tag, items in head.parts.items():
        for subkey, item in items.items():
            total += fold(fold(fold(text_digest(subkey, len(subkey)), tag), item.hlc),
                          item.actor ^ item.gone)
            if is_joined(item.count):
                total += text_digest(item.count, len(item.count))
    return fold(folded, total)


cdef bint same_head(Head one, Head other):
    """Whether replicas that have these know the same."""
    return one is other or (
        one.hlc == other.hlc and one.actor == other.actor and one.adds == other.adds
        and one.cover == other.cover and one.birth_hlc == other.birth_hlc
        and one.birth_actor == other.birth_actor and one.tag == other.tag
        and one.ttl_hlc == other.ttl_hlc and one.ttl_actor == other.ttl_actor and one.spread == other.spread
        and same_expiry(one.expiry, other.expiry) and one.parts == other.parts
        and one.generation == other.generation and renamed_hlc(one) == renamed_hlc(other))


cpdef tuple head_record(Head head):
    """(hlc, actor, deadline_ms, tombstone, value): the entry of the store. Tombstone and deadline tell the
    store when nothing lives any more."""
    cdef Expiry expiry
    cdef bint empty = lifetime(head, &expiry)
    return head.hlc, head.actor, expiry.word, empty, encode_head(head)


cdef uint64_t age_of(Head head, Item item) noexcept:
    if item.hlc >= head.birth_hlc:
        return (item.hlc - head.birth_hlc) << 1
    return (head.birth_hlc - item.hlc) << 1 | 1


cdef Py_ssize_t clock_bytes(dict clock):
    return number_bytes(len(clock)) + 12 * len(clock)


cdef char* put_clock(char* at, dict clock):
    at = put_number(at, len(clock))
    for node, hlc in ascending(clock).items():
        at = put_u64(put_u64(at, node) - 4, hlc)
    return at


cdef inline dict ascending(dict clock):
    """Return a clock with its nodes in order, as one that was read from a record has them."""
    cdef uint64_t last = 0
    if len(clock) > 1:
        for node in clock:
            if <uint64_t>node < last:
                return dict(sorted(clock.items()))
            last = node
    return clock


cdef dict take_clock(Input* source):
    cdef dict clock = {}
    cdef Py_ssize_t _i
    for _i in range(take_count(source, 12)):
        clock[<uint32_t>u64_at(source.at)] = u64_at(source.at + 4)
        source.at += 12
    return clock


cdef bytes encode_head(Head head):
    cdef Item item
    cdef bytes subkey
    cdef dict items, actors = None         # {actor: its number}; None while all is of the birth's
    cdef bint timed = has_expiry(head.expiry) or head.ttl_hlc != 0
    cdef Origin origin = head.origin
    cdef uint64_t witness = head.witness | <uint64_t>(origin is not None) << ORIGIN_BIT
    cdef bint checked = head.generation != 0 or witness != 0
    cdef bint fresh = len(head.cover) == 1 and 0 != covered_hlc(head.cover, ALL) == head.birth_hlc - 1
    cdef Py_ssize_t size = 19 + clock_bytes(head.adds)
    cdef uint64_t actor, last_actor = head.birth_actor, last_index = 0       # most items have one writer
    cdef bint counted = has_counts(head)
    cdef Py_ssize_t others
    for items in head.parts.values():
        size += 1 + number_bytes(len(items))
        for subkey, item in items.items():
            if item.actor != last_actor:
                actors = actors or {head.birth_actor: 0}
                last_actor, last_index = item.actor, actors.setdefault(item.actor, len(actors))
            size += (number_bytes(last_index << 1 + counted) + number_bytes(age_of(head, item))
                     + text_bytes(subkey) + (8 if item.gone else text_bytes(item.value))
                     + (text_bytes(item.count) if item.count else 0))
    others = 0 if actors is None else len(actors) - 1
    size += number_bytes(others) + 8 * others
    size += 0 if fresh else clock_bytes(head.cover)
    size += 40 * timed
    size += (number_bytes(head.generation) + number_bytes(witness) + 8) * checked
    size += 0 if origin is None else text_bytes(origin.home) + 16 + clock_bytes(origin.cover)
    cdef bytes text = PyBytes_FromStringAndSize(NULL, size)
    cdef char* at = PyBytes_AS_STRING(text)
    at[0], at[2] = HEAD_VERSION, head.tag
    at[1] = HAS_TTL * timed | FRESH * fresh | COUNTED * counted | SUMMARIZED * (summary_of(head) is not None)
    if head.spread:
        at[1] |= SPREAD | (head.spread - 1) << LEVEL_AT
    at[1] |= <char>(CHECKED * checked)
    at = put_clock(put_dot(at + 3, Dot(head.birth_hlc, head.birth_actor)), head.adds)
    if not fresh:
        at = put_clock(at, head.cover)
    if timed:
        at = put_dot(at, Dot(head.ttl_hlc, head.ttl_actor))
        at = put_u64(put_dot(at, Dot(head.ttl_birth_hlc, head.ttl_birth_actor)), head.expiry.word)
    if checked:
        at = put_u64(put_number(put_number(at, head.generation), witness), head.checksum)
    if origin is not None:
        at = put_clock(put_dot(put_text(at, origin.home), Dot(origin.hlc, origin.actor)), origin.cover)
    at = put_number(at, others)
    for actor in actors or ():
        if actor != head.birth_actor:
            at = put_u64(at, actor)
    for tag, items in head.parts.items():
        at[0] = tag
        at = put_number(at + 1, len(items))
        for subkey, item in items.items():
            if item.actor != last_actor:
                last_actor, last_index = item.actor, actors[item.actor]
            actor = last_index << 1 | (item.count != b"") if counted else last_index
            at = put_item(at, actor << 1 | (item.gone != 0), age_of(head, item), subkey, item)
    return text


cdef bint has_counts(Head head):
    cdef Item item
    cdef dict items
    for items in head.parts.values():
        for item in items.values():
            if item.count:
                return True
    return False


cdef char* put_item(char* at, uint64_t first, uint64_t age, bytes subkey, Item item):
    at = put_number(put_number(at, first), age)
    if item.gone:
        at = put_u64(at, item.gone)
    at = put_text(at, subkey)
    if not item.gone:
        at = put_text(at, item.value)
    return put_text(at, item.count) if item.count else at


cdef Head read_head(const Row* row):
    """The head that a record holds. Raises DamagedHead."""
    cdef Input source
    source.at = <const uint8_t*>row.value
    source.end = source.at + row.value_bytes
    try:
        return take_head(&source, row.hlc, row.actor)
    except Malformed as error:
        raise DamagedHead(error) from None


cdef Head take_head(Input* source, uint64_t hlc, uint64_t actor):
    cdef Head head = Head.__new__(Head)
    cdef uint8_t flags, version = take_byte(source)
    cdef Dot dot
    cdef uint64_t witness
    cdef Input actors
    if version != HEAD_VERSION:
        raise Malformed(f"version {version}, known is {HEAD_VERSION}")
    flags, head.tag = take_byte(source), take_byte(source)
    if flags & CHECKED and not flags & SPREAD:
        raise Malformed(f"unknown flags {flags}")
    head.hlc, head.actor, head.spread, head.parts = hlc, actor, 0, {}
    if flags & SPREAD:
        head.spread = (flags >> LEVEL_AT & LEVELS_MAX - 1) + 1
    head.bytes_bound = source.end - source.at
    take_dot(source, &dot)
    head.birth_hlc, head.birth_actor = dot.hlc, dot.actor
    head.adds = take_clock(source)
    head.cover = {ALL: dot.hlc - 1} if flags & FRESH else take_clock(source)
    if flags & HAS_TTL:
        take_dot(source, &dot)
        head.ttl_hlc, head.ttl_actor = dot.hlc, dot.actor
        take_dot(source, &dot)
        head.ttl_birth_hlc, head.ttl_birth_actor = dot.hlc, dot.actor
        head.expiry.word = take_u64(source)
    if flags & CHECKED:
        head.generation, witness = take_number(source), take_number(source)
        head.witness, head.checksum = <uint32_t>witness, take_u64(source)
        if witness >> ORIGIN_BIT:
            home = take_text(source)
            take_dot(source, &dot)
            head.origin = Origin(home, dot.hlc, dot.actor, take_clock(source))
    cdef Py_ssize_t actors_bytes = 8 * take_count(source, 8)
    actors.at = source.at
    actors.end = source.at = source.at + actors_bytes
    while source.at < source.end:
        take_part(source, head, actors, flags & COUNTED != 0)
    return head


cdef int take_part(Input* source, Head head, Input actors, bint counted) except -1:
    cdef uint8_t tag = take_byte(source)
    cdef dict items = {}
    cdef uint64_t age, actor, gone
    cdef Py_ssize_t _i
    cdef bytes subkey
    cdef bint has_count
    cdef Item item
    for _i in range(take_count(source, ITEM_BYTES_MIN)):
        actor, age = take_number(source), take_number(source)
        gone = take_u64(source) if actor & 1 else 0
        has_count, actor = counted and actor & 2 != 0, actor >> (1 + counted)
        if actor > <uint64_t>(actors.end - actors.at) >> 3:
            raise Malformed("an item of an unknown actor")
        subkey = take_text(source)
        items[subkey] = item = make_item(
            head.birth_hlc - (age >> 1) if age & 1 else head.birth_hlc + (age >> 1),
            u64_at(actors.at + 8 * (actor - 1)) if actor else head.birth_actor, gone,
            b"" if gone else take_text(source))
        if has_count:
            item.count = take_text(source)
    head.parts[tag] = items
    return 0


def decode_head(uint64_t hlc, uint64_t actor, bytes value):
    """`read_head`, for Python."""
    cdef Row row
    row.value, row.value_bytes = PyBytes_AS_STRING(value), <uint32_t>PyBytes_GET_SIZE(value)
    row.hlc, row.actor = hlc, actor
    return read_head(&row)
