"""The limit on what one command, transaction or script writes on a cluster.

Its writes are one entry of the commit log. Each replica holds that in memory several times, and stores it
with one commit of its engine, which takes at most 1 GB. A key or item counts with its name and value, and
VERSION_BYTES more (commits/leader.pxd).
"""

from cluster.commits.leader import ENTRY_BYTES_MAX
from cluster.quorum.failure import Failure

BYTES_MAX: int = ENTRY_BYTES_MAX
RECORD_BYTES_MAX = 60 << 20        # of one key: the engine stores no record above 64 MB
TOO_LARGE = Failure(f"ERR on a cluster one command, transaction or script writes at most {BYTES_MAX >> 20} "
                    "MB; nothing was stored", definite=True)
