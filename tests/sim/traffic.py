"""Counts of the frames and bytes that simulated nodes send each other."""

from collections import Counter

GOSSIP_FRAME_BYTES = 94         # around the payload, which the simulator carries without its frame


class Traffic:
    """`frames` and `sizes` count by (sender, receiver, the frame's letter)."""

    def __init__(self, dcs):
        self.dcs, self.frames, self.sizes = dcs, Counter(), Counter()

    def note(self, source, target, kind, size):
        self.frames[source, target, kind] += 1
        self.sizes[source, target, kind] += size

    def frame_count(self, **choice):
        """Return how many frames fit a choice, as `by_kind` takes it."""
        return self.by_kind(self.frames, **choice).total()

    def byte_count(self, **choice):
        return self.by_kind(self.sizes, **choice).total()

    def by_kind(self, counts, kinds=None, source=None, target=None, far=None):
        """Sum `frames` or `sizes` by letter. `far` chooses what crosses between centres, or what does not."""
        sums = Counter()
        for (one, other, kind), count in counts.items():
            is_far = bool(self.dcs) and self.dcs[one] != self.dcs[other]
            if kind in (kinds or kind) and source in (None, one) and target in (None, other) and (
                    far in (None, is_far)):
                sums[kind] += count
        return sums

    def __repr__(self):
        return f"frames {dict(self.by_kind(self.frames))}, bytes {dict(self.by_kind(self.sizes))}"
