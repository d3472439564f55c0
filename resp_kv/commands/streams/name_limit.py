"""The limit on long names of groups and consumers.

Both names are stored with every pending entry, so one short command could otherwise write gigabytes.
Names of ordinary length are not counted: their cost is in proportion to that of the entries.
"""

from resp_kv.errors import CommandError

SHORT_NAME_BYTES = 256
COPIES_BYTES_MAX = 16 << 20


def has_long_name(group_name: bytes, consumer_name: bytes) -> bool:
    return max(len(group_name), len(consumer_name)) > SHORT_NAME_BYTES


def check_copies(name: bytes, pending: int, added: int) -> None:
    """Raise CommandError if a group or consumer with `pending` entries cannot take `added` more."""
    if added and len(name) > SHORT_NAME_BYTES and len(name) * (pending + added) > COPIES_BYTES_MAX:
        raise CommandError(
            f"ERR a group or consumer with a name of {len(name)} bytes may have "
            f"{COPIES_BYTES_MAX // len(name)} pending entries at most: "
            f"use a name of up to {SHORT_NAME_BYTES} bytes, or take fewer entries at a time")
