"""The files that a flush or a compaction has replaced are removed later, by a thread of low priority."""

from tests.e2e.damage.rig import flushed_segments
from tests.e2e.server import eventually


def wait_for_cleanup(node):
    """Wait until no compaction runs, and the node's folder has only the tables and segments in use."""
    def is_clean():
        engine = client.info("engine")
        return (not engine["compactions_running"] and len(list(node.data.glob("*.sst"))) == engine["tables"]
                and not flushed_segments(node.data))

    with node.client() as client:
        eventually(is_clean)
