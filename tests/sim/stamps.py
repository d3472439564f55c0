"""How each plain SET got its stamps: the facts by which once.py judges a second one."""

from collections import Counter
from dataclasses import dataclass, field


@dataclass(slots=True)
class Restamp:
    dot: tuple
    at_us: int
    is_logged: bool = False                # a run of PlainWriteJob gave it
    is_stored: bool = False                # a replica was seen with it, so that run was committed


@dataclass(slots=True)
class Stamps:
    """Of one SET."""

    restamps: list = field(default_factory=list)
    last_run: Restamp | None = None        # of PlainWriteJob while the client waited, if it has written
    arrivals: Counter = field(default_factory=Counter)         # (node, frame) of its requests
    was_superseded: bool = False           # a replica has answered that it has something newer
    had_no_leader: bool = False            # it was to go on in the log, which could not take it
    is_hedged_or_paired: bool = False

    def run_in_log(self, dot, at_us, is_awaited):
        """Note that PlainWriteJob has given a new dot, and return the Restamp. If it has written nothing,
        both `dot` and the result are None."""
        restamp = None
        if dot is not None:
            restamp = Restamp(dot, at_us, is_logged=True)
            self.restamps.append(restamp)
        if is_awaited:
            self.last_run = restamp
        return restamp

    def effective(self):
        """Return the Restamps, without those of runs that were not committed."""
        return [one for one in self.restamps if not one.is_logged or one.is_stored or one is self.last_run]
