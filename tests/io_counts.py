"""What the kernel has counted of a process's reads."""

from pathlib import Path


def read_bytes(pid="self"):
    """Return the bytes that its system calls have read, also from the page cache."""
    counts = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counts["rchar"])
