"""Payloads for RESTORE that no command could have stored."""

from resp_kv.commands.keys.dump import DUMP_VERSION
from resp_kv.rdb.encoding import payload_of_items


def payload_of_fields(fields):
    """Return that of a hash, from [(name, value, deadline or 0), ...]."""
    return payload_of_items("hash", fields, DUMP_VERSION)
