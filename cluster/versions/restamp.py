"""Other timestamps for versions that a wrong clock has made in the future: from then to just after a moment.

    ahead    = hlc - moment                                what is not ahead stays as it is
    hlc'     = moment + squeezed(ahead)                    within a second of it, in the same order
    squeezed = as a floating-point number: an exponent, and the first 21 bits

So all replicas come to the same result, each by itself, if all are given the same moment, and every write
that comes later wins. What the squeezing leaves out is kept as the annotation of a version without one:
of two that have got one dot now the later annotation wins, and that is the one that was later before.
Two of different nodes that were apart by less than a millionth of `ahead` may change places (an hour ahead:
by less than 4 ms).
"""

from cluster.versions.context import Context
from cluster.versions.head import Item, Origin
from cluster.versions.sibling import Sibling
from cluster.versions.state import State, from_record, state_of_head, to_record

BITS = 21


class Restamp:
    """`moment_ms`: no later than now, and later than all that clocks which were right have stamped."""

    def __init__(self, moment_ms):
        self.after_hlc = (moment_ms + 1 << 16) - 1

    def hlc(self, hlc):
        ahead = hlc - self.after_hlc
        return hlc if ahead <= 0 else self.after_hlc + squeezed(ahead)

    def annotation(self, hlc, annotation):
        if annotation or hlc <= self.after_hlc:
            return self.hlc(annotation)
        return hlc - self.after_hlc

    def version(self, hlc, actor, deadline_ms, annotation, tombstone, value):
        """The same fields, as a replica stores them."""
        if not actor & 1:
            return (self.hlc(hlc), actor, deadline_ms, self.annotation(hlc, annotation), tombstone, value)
        state = from_record(hlc, actor, deadline_ms, annotation, tombstone, value)
        state = self.state(state) if state.head is None else state_of_head(self.head(state.head))
        hlc, actor, _, _, value = to_record(state)
        return hlc, actor, deadline_ms, self.hlc(annotation), tombstone, value

    def state(self, state):
        seen = state.seen
        changed = self.distinct({seen.horizon_hlc, *[hlc for _, hlc in seen.clock],
                                 *[hlc for hlc, _ in seen.cloud], *[one.hlc for one in state.siblings]})
        return State(
            Context((changed[seen.horizon_hlc], seen.horizon_actor),
                    [(actor, changed[hlc]) for actor, hlc in seen.clock],
                    [(changed[hlc], actor) for hlc, actor in seen.cloud]),
            [Sibling(changed[one.hlc], one.actor, one.value, one.tombstone, one.expiry_word,
                     self.annotation(one.hlc, one.annotation), one.count, one.is_kept)
             for one in state.siblings])

    def head(self, head):
        items = [item for part in head.parts.values() for item in part.values()]
        origin = head.origin
        changed = self.distinct({
            *(() if origin is None else (origin.hlc, *origin.cover.values())),
            head.hlc, head.birth_hlc, head.ttl_hlc, head.ttl_birth_hlc, *head.adds.values(),
            *head.cover.values(), *[item.hlc for item in items], *[item.gone for item in items]})
        head.hlc, head.birth_hlc = changed[head.hlc], changed[head.birth_hlc]
        head.ttl_hlc, head.ttl_birth_hlc = changed[head.ttl_hlc], changed[head.ttl_birth_hlc]
        head.adds = {node: changed[hlc] for node, hlc in head.adds.items()}
        head.cover = {node: changed[hlc] for node, hlc in head.cover.items()}
        if origin is not None:
            head.origin = Origin(origin.home, changed[origin.hlc], origin.actor,
                                 {node: changed[hlc] for node, hlc in origin.cover.items()})
        head.parts = {
            tag: {subkey: Item(changed[item.hlc], item.actor, changed[item.gone], item.value, item.count)
                  for subkey, item in part.items()} for tag, part in head.parts.items()}
        return head

    def distinct(self, hlcs):
        """Within one state timestamps that differ go on to differ: what is seen depends on it."""
        changed, last = {}, -1
        for hlc in sorted(hlcs):
            last = changed[hlc] = max(self.hlc(hlc), last + 1)
        return changed


def squeezed(ahead):
    """A number of up to 64 bits as one below 2**26 that grows with it, exact up to 2**21."""
    exponent = max(0, ahead.bit_length() - BITS)
    return (exponent << BITS - 1) + (ahead >> exponent)
