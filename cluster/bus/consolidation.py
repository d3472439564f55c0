"""Whether one node shall lead all partitions, although the clients are at several nodes.

Behind a load balancer, each node divides the commands of a turn among all leaders. Each of those batches
costs a job, frames and answers of its own, however few commands it has. With one leader, a turn makes one
batch. Without pipelines, that leader then does about as much as each of three did, and the others half of it.

One core must not become the limit of the cluster, though. So consolidation ends when the leader's loop is
saturated, and no node tries again until the load has halved. Spreading takes about half as much CPU again,
so it cannot help nodes that share one machine with fewer cores than nodes.

docs/decisions/0094-one-leader-under-light-load.md has the alternatives.
"""

from typing import Any, NamedTuple

SATURATED_SHARE = 0.9          # of the processor time that a loop can get
BUSY_SHARE = 0.1               # in the latest period, so that bursts count
RETRY_SHARE = 0.5              # of the load at which a leader was saturated
REMEMBER_MS = 600_000          # that load, since the commands may become cheaper
STRAY_SHARE_MIN = 1 / 3        # a plain client of three nodes has two thirds, and a cluster client none
LOOPBACK = ("127.", "::1:")


class Counts(NamedTuple):
    """Of the commands with keys that a node's clients have sent."""

    commands: float = 0
    logged: float = 0                      # those that need a coordinator or a leader
    stray: float = 0                       # of these: the first replica of their key is another node
    ordered: float = 0                     # of these: they take the log of a spread database

    def follow_slot_map(self) -> bool:
        """Return whether the clients choose the node by the key, so that any other leader costs a hop."""
        return self.stray < STRAY_SHARE_MIN * self.logged


class Consolidation:
    """`cores` is how much of a processor this node may use, at most 1. Its machine has `machine_cores`."""

    def __init__(self, env: Any, roster: Any) -> None:
        self.env = env
        self.roster = roster
        self.cores = 1.0
        self.machine_cores = 1
        self.loopback_members = 0                          # all members, if they share this machine; else 0
        self.has_all_copies = False                        # each member has all partitions
        self.cpu_ms: int = env.cpu_ms()
        self.busy_share = 0.0                              # of a processor, fading
        self.latest_share = 0.0
        self.saturating_load = 0.0
        self.remembered_until_ms = 0

    def use_members(self, present: list[int]) -> None:
        """Otherwise batches are divided by their replicas anyway."""
        self.has_all_copies = all(plan.count == plan.readable == len(present) for plan in self.roster.plans)
        is_one_machine = all(self.roster.name_of(member).startswith(LOOPBACK) for member in present)
        self.loopback_members = len(present) if is_one_machine else 0

    def is_possible(self) -> bool:
        return self.has_all_copies and not self.roster.farthest_ms

    def measure(self, elapsed_ms: int, fading: float) -> None:
        used_ms = self.env.cpu_ms() - self.cpu_ms
        self.cpu_ms += used_ms
        self.latest_share = used_ms / elapsed_ms
        self.busy_share = fading * self.busy_share + (1 - fading) * self.latest_share

    def is_busy(self) -> bool:
        return self.latest_share > BUSY_SHARE * self.cores

    def is_saturated(self) -> bool:
        """Return whether this node has no time left, while the others could use cores of their own."""
        return self.busy_share > SATURATED_SHARE * self.cores and self.loopback_members <= self.machine_cores

    def note_saturation(self, load: float) -> None:
        """One leader could not carry this load of all nodes."""
        self.saturating_load = load
        self.remembered_until_ms = self.env.steady_ms() + REMEMBER_MS

    def may_carry(self, load: float) -> bool:
        """Return whether this node is likely to have the time for the load of all nodes."""
        return not self.is_saturated() and (
            self.env.steady_ms() >= self.remembered_until_ms or load < RETRY_SHARE * self.saturating_load)
