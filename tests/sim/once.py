"""A SET that a read of a majority has shown gets no new stamp, which would bring it back over later writes.

Cluster version 4 has one exception. In a run that begins with it, a second stamp is excused if all of these
hold:

    1. The database is spread, and the read did not go through the log.
    2. PlainWriteJob gave the stamp, in one committed entry.
    3. That was before the SET was acknowledged.
    4. The coordinator's answer had not arrived, or a logged command had missed the write.

stamps.py has these facts. Each SET is counted as judged or skipped, and so is each use of the exception.
"""

from collections import Counter

from tests.sim.checkers import Violation, quorum_of
from tests.sim.history import OK

JUDGED = "judged"
UNANSWERED, MISSED = "excused as unanswered", "excused as missed"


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
        if write.stamps.restamps:
            counts.update({check_read(key, write, read) for read in reads
                           if read.siblings[0][1] is write} - {None})
    return counts


def reason_to_skip(key, write):
    """Return which condition of docs/guarantees.md does not hold for a SET, or None. One that was hedged, or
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
    """Return why a stamp after this read of the write is excused, or None if there is no such stamp."""
    restamps = write.stamps.effective()
    later = [one for one in restamps if one.at_us > read.end_us]
    if not later:
        return None
    last = later[-1]
    if key.options.whole_database or read.is_logged:
        fault = "although the log has ordered the read"
    elif key.options.orders_plain_commands:
        fault = "although reads show only settled versions"
    elif not all(one.is_logged for one in later):
        fault = "outside the log"
    elif sum(one.is_logged for one in restamps) > 1:
        fault = "in two entries"
    elif write.result == OK and last.at_us >= write.end_us:
        fault = "after its acknowledgement"
    elif last.was_missed or last.was_unanswered:
        return MISSED if last.was_missed else UNANSWERED
    elif write.stamps.was_superseded:
        fault = "although a replica had only superseded it"
    else:
        fault = "although no answer was outstanding and no command had missed it"
    raise Violation(f"a write that was read takes effect again, {fault}", key, [write, read], last.at_us)


def summary(counts):
    counts = {JUDGED: 0, UNANSWERED: 0, MISSED: 0, **dict(sorted(counts.items()))}
    return "SETs in check_once: " + ", ".join(f"{count} {what}" for what, count in counts.items())
