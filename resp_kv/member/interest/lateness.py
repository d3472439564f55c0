"""By how much a member's frame has taken longer than the quickest of its recent ones.

Frames carry their sender's hardware clock. That minus the receiver's is greatest for the quickest frame, so
the clocks need not agree. They may run at different rates, so an older sample counts as a slower one. The
result is therefore less than the frame's time on its way: what has happened here within it is later than the
sending of the frame.
"""

DRIFT_PPM = 200                    # between two crystals
SAMPLE_US_MAX = 12_000_000         # a machine that was suspended misleads for no longer


class Lateness:
    def __init__(self) -> None:
        self.quickest: dict[int, tuple[int, int]] = {}     # member -> how far ahead it seemed, and when

    def measure(self, member: int, sent_us: int, now_us: int) -> int:
        """Take a frame that arrives now as a sample, and return its lateness in microseconds."""
        ahead_us = sent_us - now_us
        if member in self.quickest:
            best_us, at_us = self.quickest[member]
            late_us = best_us - ahead_us - (now_us - at_us) * DRIFT_PPM // 1_000_000
            if late_us > 0 and now_us - at_us < SAMPLE_US_MAX:
                return late_us
        self.quickest[member] = ahead_us, now_us
        return 0

    def forget(self, member: int) -> None:
        self.quickest.pop(member, None)
