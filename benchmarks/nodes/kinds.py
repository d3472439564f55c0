"""Which frames count as background. docs/internals/wire-format.md explains the letters."""

from collections import Counter

OF_REQUESTS = "WTKARVFOXYpqabdvw"
BY_THE_CLOCK = {*"lgmncrtGLufsMN", "B8", "B16", "B64", "B66", "B71", "B72"}


def background(frames: Counter[str]) -> Counter[str]:
    """Return all that a load of reads and writes has not asked for itself."""
    return Counter({kind: count for kind, count in frames.items() if kind not in OF_REQUESTS})


def foreground(frames: Counter[str]) -> Counter[str]:
    """Return all that commands may have caused, so a kind in neither list counts both here and there."""
    return Counter({kind: count for kind, count in frames.items() if kind not in BY_THE_CLOCK})
