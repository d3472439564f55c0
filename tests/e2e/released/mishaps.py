"""What members note of two mishaps, so that a restart does no harm: a step of all their clocks that does not
count yet, and an ACL file that has lost its users."""

from cluster.members.clock_jumps import FILE as CLOCK_STEP_FILE
from resp_kv.shell.durable_file import read_file
from tests.e2e.released.release import ask
from tests.e2e.released.users import ACL_FILE
from tests.e2e.server import eventually

PAST_MS = -730 * 86_400_000
STEP_MS = 3_600_000
EMPTIED = 0                                # the node whose file it is


def empty_acl_file(cluster):
    assert cluster[EMPTIED].stop() == 0
    (cluster[EMPTIED].data / ACL_FILE).write_text("")
    cluster.start(EMPTIED)


def step_clocks(cluster, clock):
    """Leave a key that has expired by the new time of the system clocks."""
    link = cluster[0].link()
    ask(link, "KV.CONSISTENCY", "WRITE", "ALL")
    ask(link, "SET", "session", "alive", "PX", STEP_MS // 2)
    clock.shift(PAST_MS + STEP_MS)
    eventually(lambda: all(map(clock_step_of, cluster.nodes)))


def clock_step_of(node):
    """Return [how far the system clock is ahead, what it showed just after the step], or []."""
    return list(map(int, (read_file(node.data / CLOCK_STEP_FILE) or b"").split()))
