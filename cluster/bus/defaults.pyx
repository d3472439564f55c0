"""What holds for requests that say nothing else: levels, time-outs, and when a write counts."""

from cluster.quorum import levels


cdef class Defaults:
    """Times in milliseconds, levels as quorum/levels.py numbers them."""

    def __init__(self):
        self.read_level = self.write_level = levels.QUORUM
        self.read_timeout_ms, self.write_timeout_ms = 5000, 2000
