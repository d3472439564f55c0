"""After its start a node asks each other member, once, for the lines of all partitions (watermarks.py).

A line above its own proof shows that it was started from an old backup. A round would show that, too, but
only after a minute, and until then commands would read and build on keys that the others have purged.
"""

from functools import partial
from typing import Any

from cluster.repair.format import LINES, decode_lines

RETRY_MS = 200


class LineCheck:
    def __init__(self, repairer: Any) -> None:
        self.repairer, self.roster = repairer, repairer.coordinator.roster
        others = {member for part in repairer.parts.values() for member in part.others}
        self.due_ms = dict.fromkeys(sorted(others), 0)     # the members that are still to be asked

    def tick(self, now_ms: int) -> None:
        for member, due_ms in list(self.due_ms.items()):
            if now_ms >= due_ms and self.roster.is_alive(member):
                del self.due_ms[member]
                self.repairer.questions.ask_at_once(member, 0, LINES, b"", partial(self.hear, member))

    def hear(self, member: int, message: Any, error: str | None) -> None:
        """Raises BadRepair. A line counts only under the same epoch of its partition."""
        must_repeat = error is not None
        for partition, since, line_hlc in [] if error else decode_lines(message.content):
            part = self.repairer.parts.get(partition)
            if part is None or part.refilling or line_hlc <= part.verified_hlc:
                continue
            must_repeat = must_repeat or since > part.where.since
            if since == part.where.since:
                self.repairer.check_past(line_hlc)
                self.repairer.meet_line(part, line_hlc)
        if must_repeat:
            self.due_ms[member] = self.repairer.env.monotonic_ms + RETRY_MS
