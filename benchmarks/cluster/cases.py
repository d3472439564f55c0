"""What is measured, in groups: the first case of a group is what the others are compared with.

    plain       redis-benchmark, all clients at one node, which forwards and gathers
    --cluster   redis-benchmark --cluster: a thread per node. Its keys are of one slot per node only
"""

from dataclasses import dataclass

LEVELS = ("ONE", "QUORUM", "SERIAL", "ALL")
PIPELINES = (1, 16)
CLIENTS, VALUE_BYTES = 50, 100


@dataclass(frozen=True)
class Case:
    """`kind` is set, get or a load of applications.py; `tool` plain, --cluster, workload or bullmq;
    `level` is None for a peer."""

    store: str
    kind: str
    pipeline: int
    tool: str = "plain"
    level: str | None = None
    database: int = 0

    @property
    def name(self):
        tool = "" if self.tool == "plain" else f" {self.tool}"
        return f"{self.store} {self.level or self.kind.upper()}{tool}"


def groups():
    """{title: [Case]}"""
    found = {}
    for pipeline in PIPELINES:
        for kind in ("set", "get"):
            found[f"{kind.upper()} P={pipeline}, redis-benchmark"] = [
                Case("redis", kind, pipeline),
                *(Case("resp-kv", kind, pipeline, tool, level)
                  for tool in ("plain", "--cluster") for level in LEVELS)]
    return found
