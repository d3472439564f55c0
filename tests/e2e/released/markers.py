"""Strings that expire while a replica is absent, so that the others keep their markers in tables and hints.

The absent replica has an older value of each, which comes back unless the marker is understood.
"""

import shutil
import time

from tests.e2e.server import eventually
from tests.e2e.test_marker_copies import MARGIN_MS, has_shrunk

DATABASES = 0, 1
OPTIONS = {"blind:expired": (), "causal:expired": ("XX",)}
OLDER_VALUE = "older than the marker"
LIFE_MS = 500


def write_older_values(write):
    for database in DATABASES:
        write.select(database)
        for key in OPTIONS:
            write("SET", key, OLDER_VALUE)


def leave_markers(nodes, write):
    for database in DATABASES:
        write.select(database)
        for key, options in OPTIONS.items():
            write("SET", key, "session " * 500, "PX", LIFE_MS, *options)
    time.sleep((LIFE_MS + MARGIN_MS) / 1000)
    for node in nodes:
        eventually(lambda node=node: has_shrunk(node))
        shutil.rmtree(node.folder / "copy")
