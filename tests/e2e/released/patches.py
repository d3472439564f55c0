"""JSON documents and long values, whose small changes are logged as patches, and a way to find those.

A patch needs a base in its own segment. So each stage of a fixture changes each value more than once.
"""

import json
import random
from contextlib import closing

from engine.files.disk import Disk
from engine.log.reader import LogReader
from engine.log.records import read_records

PATCHED_KEYS = ("patched:text", "patched:document")        # only a cluster also patches the list
TEXT = random.Random(0).randbytes(1500).hex()
DOCUMENTS = {
    "document:object": {"z": None, "a": [True, 8192.0, 0.1, -2**63, 1e300], "é\n": "\U0001f600", "empty": {}},
    "document:scalar": 7,
    "document:large": [{"number": number} for number in range(5000)],
    "patched:document": {"changes": 0, "text": TEXT, "stages": []}}


def write_long_values(write):
    for key, document in DOCUMENTS.items():
        write("JSON.SET", key, "$", json.dumps(document))
    write("SET", "patched:text", TEXT)
    write("RPUSH", "patched:list", *[TEXT[start:start + 50] for start in range(0, 2000, 50)])


def change_long_values(write, stage):
    for turn in range(3):
        write("APPEND", "patched:text", stage)
        write("SETRANGE", "patched:text", 100 * turn, stage)
        write("RPUSH", "patched:list", stage)
        write("JSON.NUMINCRBY", "patched:document", "$.changes", 1)
        write("JSON.ARRAPPEND", "patched:document", "$.stages", json.dumps(stage))


def has_patch_of(name, segments):
    """Return whether one of these log files holds a patch of the key with this name, in any database."""
    for path in segments:
        with closing(Disk().open(str(path))) as file:
            if any(value is None and name.encode() in key
                   for frame in LogReader(file) for key, _, value, *_ in read_records(frame.records)):
                return True
    return False


def format_of(segment):
    """Return the format in the header of a log file, which changes from 1 to 2 with its first patch."""
    return int.from_bytes(segment.read_bytes()[8:12], "little")
