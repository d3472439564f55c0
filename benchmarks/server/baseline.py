"""The earlier release that benchmarks of a cluster run beside."""

from pathlib import Path

from benchmarks.server.revisions import REPOSITORY, tree

BASELINE_COMMIT = "9b1d401b"


def built(baseline: str) -> Path:
    """Return the folder of a clone, or of a revision, which is compiled the first time."""
    folder = Path(baseline).resolve()
    return folder if folder.is_dir() else tree(REPOSITORY / "build" / "baselines", baseline)
