"""For how long after its stamp the log can tell whether a command has seen a plain write.

Leaders leave receipts for young writes (atomic/seen_writes.pyx), and an older write in doubt has an unknown
outcome. A distant failover takes longer than that usual window, so with several data centres it is longer by
EXTRA_MS. A leader may rely on that only if all earlier leaders have kept to it, so no measurement decides:

    it leaves receipts for longer   once the cluster has had two data centres (`Document.has_had_several_dcs`)
    it relies on them               for the time since it saw readable replicas of the partition in two data
                                    centres. No leader with a document that lacks the second centre has
                                    committed since then
"""

from typing import Any

from cluster.placement.document import Document
from cluster.settling.settled import EXTRA_MS


class SeenWindow:
    """`logged_extra_ms` is by how much this node prolongs the window when it leaves receipts."""

    def __init__(self, env: Any) -> None:
        self.env, self.logged_extra_ms = env, 0
        self.since_ms: dict[int, int] = {}                 # partition -> since when all its leaders do so

    def use_document(self, document: Document) -> None:
        self.logged_extra_ms = EXTRA_MS if document.has_had_several_dcs else 0
        if not document.has_had_several_dcs:
            self.since_ms.clear()
        else:
            dcs = [member.dc for member in document.members]
            for partition, where in enumerate(document.assignments):
                if partition not in self.since_ms and len({dcs[member] for member in where.readable}) > 1:
                    self.since_ms[partition] = self.env.steady_ms()

    def trusted_extra_ms(self, partition: int) -> int:
        """Return by how much all leaders of a partition are known to have prolonged the window."""
        now_ms: int = self.env.steady_ms()
        return min(EXTRA_MS, now_ms - self.since_ms.get(partition, now_ms))
