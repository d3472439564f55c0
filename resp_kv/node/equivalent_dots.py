"""The dots that a key has had at this leader while no client could see it change.

A watch compares dots, and some writes give a key a new dot without changing it: a flush for a key that is
absent (absent_keys.py), and a purge for a hash whose fields have expired.

All this is in memory only, and bounded. Dots that are not known here count as different, which is always
safe. A run that is never committed adds a dot that nobody will see.
"""

from collections import OrderedDict
from collections.abc import Hashable

from resp_kv.node.watches import Place

KEYS_MAX, KEY_BYTES_MAX, DOTS_MAX = 1000, 1024, 32


class EquivalentDots:
    """`dots` has the last ones of each key, with only such writes between them."""

    def __init__(self) -> None:
        self.dots: OrderedDict[Place, list[Hashable]] = OrderedDict()      # the last to be noted at the end

    def note(self, place: Place, before: Hashable, after: Hashable) -> None:
        """Note that a key with the dot `after` is what it was with the dot `before`."""
        if len(place[1]) > KEY_BYTES_MAX:
            return
        dots = self.dots.pop(place, [])
        if before not in dots:
            dots = [before]
        if after not in dots:
            dots.append(after)
        self.dots[place] = dots[-DOTS_MAX:]
        if len(self.dots) > KEYS_MAX:
            self.dots.popitem(last=False)

    def are_equivalent(self, place: Place, one: Hashable, other: Hashable) -> bool:
        dots = self.dots.get(place, ())
        return one in dots and other in dots
