"""Meeting the record of another import: waiting for its lease, or asking it to switch.

An import that has switched watches the source for a moment. Then it deletes its record, or first leaves the
field `late` there for VERDICT_S. So whoever has asked for the switch ends with the same exit code.
"""

import time

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.requests import Requests
from resp_kv.cli.transfer.follow.status import SWITCHED_NOTE, Reporter, Status
from resp_kv.cli.transfer.follow.target.lease import Lease, Phase, Record
from resp_kv.cli.transfer.interrupts import Interrupted

POLL_S = 0.05
VERDICT_S = 3.0
ABSENCE_S_MAX = 10               # a flush at the source deletes the record for a moment


class Takeover:
    """`record` is what was found at first. Methods raise Failure."""

    def __init__(self, lease: Lease, record: Record, requests: Requests, reporter: Reporter) -> None:
        self.lease, self.record, self.requests, self.reporter = lease, record, requests, reporter
        self.name = lease.nodes.server.name
        self.has_switched = False

    def wait(self) -> None:
        """Take the lease when it has run out."""
        while not self.lease.take_over():
            self.requests.check_stop()
            now = self.lease.read()
            if now is None:
                raise Failure(f"another import has switched to {self.name} meanwhile")
            if now.until_ms > self.record.until_ms:
                raise Failure(f"another import follows into {self.name}: {escape(now.owner)}")
            time.sleep(POLL_S)

    def wait_or_switch(self) -> bool:
        """The same, but an import that still runs is asked to switch. Returns False if it has done so."""
        self.lease.set_field("switch", "wanted")
        try:
            return self.wait_for_answer()
        except Interrupted:
            self.lease.set_field("switch", "")     # or a frozen import would switch whenever it wakes
            raise

    def wait_for_answer(self) -> bool:
        seen_s = time.monotonic()
        while not self.lease.take_over():
            self.requests.check_stop()
            if (now := self.lease.read()) is not None:
                seen_s = time.monotonic()
                self.examine(now)
            elif self.is_over(time.monotonic() - seen_s):
                return False
            time.sleep(POLL_S)
        return True

    def examine(self, now: Record) -> None:
        if now.until_ms > self.record.until_ms:
            if now.state.detached:
                raise Failure(f"not switched: the import into {self.name} is being ended with --detach")
            if now.state.phase == Phase.SWITCHED:
                self.announce()
        if now.late:
            self.announce()
            raise Failure(escape(now.late))
        if not now.switch:
            self.lease.set_field("switch", "wanted")
        elif now.switch != b"wanted":
            raise Failure(f"not switched: {escape(now.switch)}")

    def is_over(self, absent_s: float) -> bool:
        """Judge the absence of the record."""
        state = self.record.state
        if state.phase == Phase.SWITCHED and not state.detached:
            self.announce()
        if absent_s > (VERDICT_S if self.has_switched else ABSENCE_S_MAX):
            raise Failure(f"the import into {self.name} has ended, and this command has missed how. Look at "
                          f"the output of {escape(self.record.owner)}")
        return self.has_switched

    def announce(self) -> None:
        if not self.has_switched:
            self.has_switched = True
            self.reporter.show(Status("switched", note=SWITCHED_NOTE))
