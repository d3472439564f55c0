"""The names of the files in an engine's directory.

    NNNNNN.log   a segment of the commit log        NNNNNN.sst        a table
    MANIFEST-NNNNNN, named by CURRENT: which tables and segments count
    LOCK         held by the process that has the directory open
    NNNNNN-SEQUENCE.ingested   elsewhere, beside old segments: a table that was ingested after that write

All numbers come from one counter, so a greater number is a younger file.
"""

import re

CURRENT = "CURRENT"
LOCK = "LOCK"
NUMBERED = re.compile(r"MANIFEST-([0-9]{6}|[1-9][0-9]{6,})|([0-9]{6}|[1-9][0-9]{6,})\.(?:log|sst)")
INGESTED = re.compile(r"([0-9]{6,})-([0-9]+)\.ingested")


def segment_name(number):
    return f"{number:06d}.log"


def table_name(number):
    return f"{number:06d}.sst"


def manifest_name(number):
    return f"MANIFEST-{number:06d}"


def ingested_name(number: int, sequence: int) -> str:
    return f"{number:06d}-{sequence}.ingested"


def ingested_after(name: str) -> int | None:
    """Return the sequence in the name of an ingested table, or None for another name."""
    match = INGESTED.fullmatch(name)
    return int(match[2]) if match else None


def log_number_of(name: str) -> int:
    """Return the number of a segment or of an ingested table, which orders them; 0 for another name."""
    match = INGESTED.fullmatch(name)
    return int(match[1]) if match else int(number_of(name)) * name.endswith(".log")


def number_of(name):
    """The number in a file's name, 0 if the engine writes no such name."""
    match = NUMBERED.fullmatch(name)
    return int(match[1] or match[2]) if match else 0


def numbers_of(names, suffix):
    """The numbers of all files with that suffix, ascending."""
    return sorted(number_of(name) for name in names if name.endswith(suffix) and number_of(name))
