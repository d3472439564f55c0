"""Consistency levels: names and numbers, and what each asks of the replicas of one key.

    ONE TWO THREE, 1 2 3 ...   so many replicas, wherever they are
    QUORUM                     more than half of all
    ALL                        every one
    LOCAL_ONE LOCAL_QUORUM     one, or more than half, of those in the coordinator's data centre
    EACH_QUORUM                more than half in every data centre
    SERIAL                     as QUORUM, and plain reads and writes go through the commit log, too
    ANY                        writes only: a hint for a replica that is down is enough

A level travels between nodes as a small number (`code`): 1 to 99 is that many replicas, the names
have the codes below. Cassandra's words and meanings.
"""

from collections.abc import Sequence
from typing import Any

from cluster.quorum.need import Need

NAMES = {
    "ONE": 1, "TWO": 2, "THREE": 3, "QUORUM": 100, "ALL": 101, "LOCAL_ONE": 102,
    "LOCAL_QUORUM": 103, "EACH_QUORUM": 104, "ANY": 105, "SERIAL": 106,
}
TEXTS = {code: name for name, code in reversed(NAMES.items())}
QUORUM, ALL, LOCAL_ONE, LOCAL_QUORUM, EACH_QUORUM, ANY, SERIAL = range(100, 107)
LOCAL = (LOCAL_ONE, LOCAL_QUORUM)
PLACED = (*LOCAL, EACH_QUORUM)        # these name data centres, and are met there only
REPLICAS_MAX = 32
TIMEOUT_MS_MAX = 600_000              # that a client may choose beside a level


class BadLevel(ValueError):
    """No such level, or not possible with the replicas there are; the text says which."""


def code_of(word, *, writing):
    """The code of a level as a client writes it, in any case: a name or a number."""
    text = word.decode("ascii", "replace") if isinstance(word, bytes) else str(word)
    if text.isascii() and text.isdecimal() and 1 <= int(text) <= REPLICAS_MAX:
        return int(text)
    code = NAMES.get(text.upper())
    if code is None:
        raise BadLevel(f"unknown consistency level '{text[:32]}': use one of "
                       f"{' '.join(NAMES)} or a number of replicas")
    if code == ANY and not writing:
        raise BadLevel("level ANY is for writes: no hint can answer a read")
    return code


def text_of(code):
    """The name of a level, or its number as text."""
    return TEXTS.get(code, str(code))


def need(code, places, here, sets=(), copies=0):
    """The Need of a level for one key.

    places  the data centre of each replica, in the order of the replicas
    here    the coordinator's data centre
    sets    replicas as bits. The level is to be met in each set: in one, or, while a replica moves, in those
            that hold the key now and in those that will. None: all of them together
    copies  replicas in the larger set of a move. Up to this number, a level that exceeds a smaller set asks
            for all of that set
    """
    asked = [groups(min(code, among.bit_count()) if code <= copies else code, places, here, among)
             for among in dict.fromkeys(sets or [(1 << len(places)) - 1])]
    return Need([group for each in asked for group in each], code == ANY, len(asked[0]))


def groups(code, places, here, among):
    """[(replicas as bits, how many of them), ...]: what a level asks of one set."""
    if code < 1:
        raise BadLevel(f"{code} replicas are no consistency level")
    if code == EACH_QUORUM:
        return [(mask, majority(mask)) for mask in masks_by_place(places, among).values()]
    if code in LOCAL:
        mask = masks_by_place(places, among).get(here, 0)
        if mask == 0:
            raise BadLevel(f"level {text_of(code)}: no replica of this key is in data centre {here}")
        return [(mask, 1 if code == LOCAL_ONE else majority(mask))]
    count = among.bit_count()
    wanted = {QUORUM: majority(among), SERIAL: majority(among), ALL: count, ANY: 1}.get(code, code)
    if wanted > count:
        raise BadLevel(f"level {text_of(code)} cannot be met: this key has {count} replicas")
    return [(among, wanted)]


def is_majority(code, count):
    """Whether a read at this level meets every write that a QUORUM of `count` replicas has taken."""
    return code in (QUORUM, ALL, EACH_QUORUM, SERIAL) or count // 2 < code < QUORUM


def stamping_level(code: int, count: int) -> int:
    """Return the level at which a write reads first, so that its dot is above the acknowledged ones.
    It needs no more of the `count` replicas than the write at level `code` does."""
    if code == LOCAL_QUORUM:
        return code
    if code in (ALL, EACH_QUORUM):         # these also meet the LOCAL_QUORUM of every data centre
        return EACH_QUORUM
    return QUORUM if is_majority(code, count) else 1


def overwriting_read_level(read: int, write: int, count: int) -> int:
    """Return the level at which a command reads that only overwrites, such as MSET, to stamp its writes.

    It hears every data centre only if the connection's reads do, since a refill can prevent that."""
    level = stamping_level(write, count)
    return QUORUM if level == EACH_QUORUM and read not in (ALL, EACH_QUORUM) else level


def deleting_read_level(read: int, write: int, count: int) -> int:
    """Return the level at which DEL reads: enough for its count, and for its stamp."""
    level = overwriting_read_level(read, write, count)
    return read if level == 1 or (is_majority(read, count) and read != SERIAL) else level


def flushing_count(code: int, count: int) -> int:
    """Return how many of a key's `count` replicas have to take a flush at a level. It goes to all data
    centres alike, so a level that names these counts as a majority."""
    if code == ALL or code < QUORUM:
        return min(code, count)
    return 1 if code in (ANY, LOCAL_ONE) else count // 2 + 1


def implies(given: int, named: int, plan: Any, writing: bool) -> bool:
    """Return whether whatever meets the level `given` for a plan meets `named`, too. Raises BadLevel."""
    wanted, met = plan.need_of(named, writing), plan.need_of(given, writing)
    if named in (given, ANY) or given == ANY:
        return named in (given, ANY)
    is_placed = named in PLACED and plan.near != plan.everywhere
    return given == ALL if is_placed else bool(met.total >= wanted.total)


def is_leased(wanted, count):
    """Whether a write that `wanted` of `count` replicas take meets every majority of them, so that it counts
    only when the holder of its partition knows of it (leases/leases.pyx)."""
    return count >= 3 and wanted > count - (count // 2 + 1)


def is_answered_alone(code, wanted, count, is_spread, elsewhere=()):
    """Whether the holder of a partition has whatever a read at this level would find. `is_spread`: over
    several data centres; then a level that names these may be paired with writes that meet it in one of them
    alone. `elsewhere`: the replicas of each other data centre, as bits. A local level takes no lease that
    their LOCAL_QUORUM writes would have to wait for."""
    if code in LOCAL and any(is_leased(majority(mask), count) for mask in elsewhere):
        return False
    if count < 3 or (is_spread and (
            code == EACH_QUORUM or (code in LOCAL and not is_leased(wanted, count)))):
        return False
    return wanted <= count // 2 + 1


def masks_by_place(places, among):
    """Data centre -> its replicas as bits, in the order of first appearance."""
    masks = {}
    for position, place in enumerate(places):
        if among >> position & 1:
            masks[place] = masks.get(place, 0) | 1 << position
    return masks


def majority(mask):
    return mask.bit_count() // 2 + 1


def outlying(places: Sequence[str]) -> int:
    """Return, as bits, the replicas outside the data centre that has a majority of them; 0 if none has."""
    everywhere = (1 << len(places)) - 1
    for mask in masks_by_place(places, everywhere).values():
        if mask.bit_count() >= majority(everywhere):
            return int(everywhere & ~mask)
    return 0
