"""How each plain SET got its stamps: the facts by which once.py judges a second one.

Why a write went on in the log is taken from the frames that arrived and from what commands were shown. The
flags of its request would repeat the product's own mistakes.
"""

from collections import Counter
from dataclasses import dataclass, field

LOG_ACTORS = 3 << 30           # LOG_ACTOR and LOCAL_LOG_ACTOR of cluster/versions/row.pxd


@dataclass(slots=True)
class Restamp:
    dot: tuple
    at_us: int
    is_logged: bool = False                # a run of PlainWriteJob gave it
    is_stored: bool = False                # a replica was seen with it, so that run was committed
    was_unanswered: bool = False           # the write went to the log without its coordinator's answer
    was_missed: bool = False               # a logged command had overtaken the write without seeing it


@dataclass(slots=True)
class Stamps:
    """Of one SET. The sets hold timestamps that it has had."""

    restamps: list = field(default_factory=list)
    last_run: Restamp | None = None        # of PlainWriteJob while the client waited, if it has written
    forwarded: set = field(default_factory=set)        # a coordinator has received it
    answered: set = field(default_factory=set)         # its node has received that one's answer
    unanswered: set = field(default_factory=set)       # it has entered the log between the two
    arrivals: Counter = field(default_factory=Counter)         # (node, frame) of its requests
    was_superseded: bool = False           # a replica has answered that it has something newer
    had_no_leader: bool = False            # it was to go on in the log, which could not take it
    is_hedged_or_paired: bool = False

    def enter_log(self, hlc):
        if hlc in self.forwarded and hlc not in self.answered:
            self.unanswered.add(hlc)

    def run_in_log(self, first, dot, at_us, is_awaited, logged_runs):
        """Note that PlainWriteJob has replaced the dot `first`, and return the Restamp. If it has written
        nothing, both `dot` and the result are None."""
        restamp = None
        if dot is not None:
            was_missed = any(hlc >= first[0] and not seen.covers(*first) for hlc, seen in logged_runs)
            restamp = Restamp(dot, at_us, is_logged=True, was_unanswered=first[0] in self.unanswered,
                              was_missed=was_missed)
            self.restamps.append(restamp)
        if is_awaited:
            self.last_run = restamp
        return restamp

    def effective(self):
        """Return the Restamps, without those of runs that were not committed."""
        return [one for one in self.restamps if not one.is_logged or one.is_stored or one is self.last_run]
