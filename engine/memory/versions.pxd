"""How a version gets into a node: as a brief where that can say it, else as a Write (nodes.pxd).

Other threads read meanwhile. So nothing that a snapshot sees is ever changed, and a node's `version` is
published when all that it leads to is complete. Where memory runs out, the key says what it said before.
"""

from engine.entries.entry cimport Entry
from engine.memory.arena cimport Arena
from engine.memory.nodes cimport (
    ACTOR_AT, ACTORS, BRIEF, KIND_AT, KIND_MAX, NODE_BYTES, ROOM_AT, ROOM_MAX, SEQUENCE_AT, TIMED,
    TIMES_BYTES, VALUE_BYTES_AT, Legend, Node, Write, key_of, publish_word, read_brief, room_in, sequence_of,
)
from libc.stdint cimport uint32_t, uint64_t
from libc.string cimport memcpy, memmove

cdef enum:
    ACTOR_PROBES = 8
    WRITE_ROOM_MAX = 0xffffff          # a larger value is never overwritten in place
    SLACK_BYTES_MAX = 64 << 10         # a value that has grown gets an eighth more, since it may grow again
    SPARE_SIZES = 160                  # lists of spare nodes, one for each multiple of 8 bytes


cdef inline Node* make_node(Arena arena, uint64_t* spares, Legend* legend, const Entry* e,
                            uint64_t sequence) except NULL:
    """For a new key. What alignment would waste is room for the value to grow."""
    cdef size_t front = NODE_BYTES + <size_t>e.key_bytes
    cdef size_t room = aligned(front + room_needed(e)) - front
    cdef uint64_t brief = brief_of(legend, e, sequence, room)
    cdef Node* node = allocate_node(arena, spares, front + room if brief else aligned(front))
    node.key_bytes = e.key_bytes
    memcpy(key_of(node), e.key, e.key_bytes)
    if brief:
        fill_node(node, e, brief)
    else:
        node.version = <uint64_t>make_write(arena, e, sequence, NULL)
    return node


cdef inline int replace_version(Arena arena, Legend* legend, Node* node, const Entry* e, uint64_t sequence,
                                uint64_t pinned_sequence) except -1:
    """Makes `e` the newest version. The one before stays if a snapshot can see it."""
    cdef uint64_t brief
    cdef size_t room
    cdef Write* write
    if node.version & BRIEF:
        brief = brief_of(legend, e, sequence, node.version >> ROOM_AT & ROOM_MAX)
        if brief and sequence_of(node.version, legend) > pinned_sequence:
            fill_node(node, e, brief)
            return 0
        spell_out(arena, legend, node)
    write = <Write*>node.version
    if write.sequence <= pinned_sequence:
        publish_word(&node.version, <uint64_t>make_write(arena, e, sequence, write))
        return 0
    if e.value_bytes > write.room_and_kind >> 8:
        room = aligned(<size_t>e.value_bytes + min(e.value_bytes >> 3, <uint32_t>SLACK_BYTES_MAX))
        give_room(write, <char*>arena.allocate(room), room)
    fill_write(write, e, sequence)
    return 0


cdef inline char* overwritable_value(Node* node, size_t size, uint64_t pinned_sequence) noexcept:
    """Return the value that `replace_version` would overwrite with one of this size, or NULL."""
    cdef Write* write = <Write*>node.version
    if node.version & BRIEF or write.sequence <= pinned_sequence or size > write.room_and_kind >> 8:
        return NULL
    return write.value


cdef inline size_t aligned(size_t count) noexcept:
    return (count + 7) & ~<size_t>7


# -- spare nodes: those that their keys have left, linked through `version` -------------------

cdef inline bint outgrows(Node* node, const Entry* e) noexcept:
    """Whether the value needs a larger node, and this one could serve another key."""
    return (node.version & BRIEF and e.value_bytes > node.version >> ROOM_AT & ROOM_MAX
            and node_bytes(node) >> 3 < SPARE_SIZES)


cdef inline size_t node_bytes(Node* node) noexcept:
    """Of one that has a brief."""
    return NODE_BYTES + node.key_bytes + (node.version >> ROOM_AT & ROOM_MAX)


cdef inline void spare_node(uint64_t* spares, Node* node) noexcept:
    cdef size_t size = node_bytes(node)
    node.version = spares[size >> 3]
    spares[size >> 3] = <uint64_t>node


cdef inline Node* allocate_node(Arena arena, uint64_t* spares, size_t size) except NULL:
    cdef Node* node = <Node*>spares[size >> 3] if size >> 3 < SPARE_SIZES else NULL
    if node == NULL:
        return <Node*>arena.allocate(size)
    spares[size >> 3] = node.version
    return node


# -- briefs -----------------------------------------------------------------------------------

cdef inline bint is_timed(const Entry* e) noexcept:
    return e.deadline_ms != 0 or e.annotation != 0


cdef inline size_t room_needed(const Entry* e) noexcept:
    return <size_t>e.value_bytes + (TIMES_BYTES if is_timed(e) else 0)


cdef inline uint64_t brief_of(Legend* legend, const Entry* e, uint64_t sequence, uint64_t room) noexcept:
    """For `e` in a node with so much room; 0 where a brief cannot say it."""
    cdef uint64_t since = sequence - legend.first_sequence
    cdef int actor
    if not room_needed(e) <= room <= ROOM_MAX or since >> (64 - SEQUENCE_AT) or e.kind > KIND_MAX:
        return 0
    actor = enter_actor(legend, e.actor)
    if actor < 0:
        return 0
    return (since << SEQUENCE_AT | room << ROOM_AT | e.value_bytes << VALUE_BYTES_AT | actor << ACTOR_AT
            | e.kind << KIND_AT | (TIMED if is_timed(e) else 0) | BRIEF)


cdef inline int enter_actor(Legend* legend, uint64_t actor) noexcept:
    """Its place in the legend, or -1 where others have all that it could take."""
    cdef int at = (actor * <uint64_t>0x9E3779B97F4A7C15) >> 56, _
    if actor == 0:
        return 0
    for _ in range(ACTOR_PROBES):
        at = at + 1 if at + 1 < ACTORS else 1
        if legend.actors[at] == 0:
            legend.actors[at] = actor
        if legend.actors[at] == actor:
            return at
    return -1


cdef inline void fill_node(Node* node, const Entry* e, uint64_t brief) noexcept:
    cdef char* value = room_in(node)
    memmove(value, e.value, e.value_bytes)     # an EXPIRE brings the value that it has borrowed from here
    if brief & TIMED:
        memcpy(value + e.value_bytes, &e.deadline_ms, 8)
        memcpy(value + e.value_bytes + 8, &e.annotation, 8)
    node.hlc = e.hlc
    publish_word(&node.version, brief)


# -- Writes -----------------------------------------------------------------------------------

cdef inline int spell_out(Arena arena, const Legend* legend, Node* node) except -1:
    """Puts a Write that says the same in place of the brief. The value stays where it is."""
    cdef Write* write = <Write*>arena.allocate(sizeof(Write))
    cdef Entry same
    read_brief(node, node.version, legend, &same)
    write.older = NULL
    give_room(write, room_in(node), node.version >> ROOM_AT & ROOM_MAX)
    fill_write(write, &same, sequence_of(node.version, legend))
    publish_word(&node.version, <uint64_t>write)
    return 0


cdef inline Write* make_write(Arena arena, const Entry* e, uint64_t sequence, Write* older) except NULL:
    cdef Write* write = <Write*>arena.allocate(sizeof(Write) + e.value_bytes)
    write.older = older
    give_room(write, <char*>write + sizeof(Write), aligned(e.value_bytes))
    fill_write(write, e, sequence)
    return write


cdef inline void give_room(Write* write, char* at, size_t room) noexcept:
    write.value = at
    write.room_and_kind = <uint32_t>(room if room < WRITE_ROOM_MAX else WRITE_ROOM_MAX) << 8


cdef inline void fill_write(Write* write, const Entry* e, uint64_t sequence) noexcept:
    if write.value != e.value:
        memmove(write.value, e.value, e.value_bytes)
    write.hlc = e.hlc
    write.actor = e.actor
    write.deadline_ms = e.deadline_ms
    write.annotation = e.annotation
    write.value_bytes = e.value_bytes
    write.room_and_kind = (write.room_and_kind & ~<uint32_t>0xff) | e.kind
    write.sequence = sequence
