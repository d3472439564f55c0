"""A SET that a read of a majority has shown gets no new stamp, which would bring it back over later writes.

stamps.py has the facts. Each SET is counted as judged or skipped.
"""

from collections import Counter

from tests.sim.checkers import Violation, quorum_of
from tests.sim.history import OK

JUDGED = "judged"


def check_once(key):
    """Return the Counter of what became of the key's SETs. Raises Violation."""
    counts = Counter()
    reads = [read for read in key.reads
             if read.result == OK and read.siblings and read.need >= quorum_of(key)]
    for write in [write for write in key.writes if write.kind == "SET" and write.dots]:
        if reason := reason_to_skip(key, write):
            counts[f"skipped {reason}"] += 1
            continue
        counts[JUDGED] += 1
        for read in reads if write.stamps.restamps else ():
            if read.siblings[0][1] is write:
                check_read(key, write, read)
    return counts


def reason_to_skip(key, write):
    """Return which condition of docs/levels.md does not hold for a SET, or None. One that was hedged, or
    that a replica of three has forwarded at QUORUM, keeps its stamp without a leader's help."""
    options, stamps = key.options, write.stamps
    if options.has_fallbacks:
        return "with fallbacks"
    if options.doubles and any(count > 1 for count in stamps.arrivals.values()):
        return "with a doubled frame"
    if stamps.is_hedged_or_paired:
        return None
    if write.level != "QUORUM":
        return "at other levels"
    if not options.lease_reads:
        return "without read leases"
    return "without a leader" if stamps.had_no_leader else None


def check_read(key, write, read):
    for restamp in write.stamps.effective():
        if restamp.at_us > read.end_us:
            raise Violation("a write that was read takes effect again", key, [write, read], restamp.at_us)


def summary(counts):
    counts = {JUDGED: 0, **dict(sorted(counts.items()))}
    return "SETs in check_once: " + ", ".join(f"{count} {what}" for what, count in counts.items())
