"""Numbers and options as Redis reads them from the words of a command.

Whatever one word of a command can be wrong in is said with Redis's own error text, and in Redis's
order, because clients and tests look for it: a handler checks its words in the order in which the
Redis command of that name does.
"""

from cluster.versions.unix_time import stored_deadline
from resp_kv.errors import CommandError, NotAnInteger
from resp_kv.resp.integers import integer_or_none

DEADLINES = {                    # word of an option: seconds, absolute
    b"EX": (True, False), b"PX": (False, False), b"EXAT": (True, True), b"PXAT": (False, True),
}
INT64_MAX = (1 << 63) - 1
INT64_MIN = -(1 << 63)
INT32_MAX = (1 << 31) - 1
INT32_MIN = -(1 << 31)


def integer(text, error=None):
    """The 64-bit integer in `text`; CommandError with `error` or Redis's usual text otherwise."""
    number = integer_or_none(text)
    if number is None:
        raise CommandError(error) if error else NotAnInteger()
    return number


def small_integer(text, error=None):
    """An integer of 32 bits, as database numbers are."""
    number = integer(text, error)
    if not INT32_MIN <= number <= INT32_MAX:
        raise CommandError(
            error or f"ERR value is out of range, value must between {INT32_MIN} and {INT32_MAX}"
        )
    return number


def database_index(client, text):
    """The number of an existing database."""
    return existing_database(client, small_integer(text))


def existing_database(client, index):
    """Return the number, or raise Redis's error. That names the limit where Redis might have given none."""
    count = len(client.node.keyspaces)
    if index >= count and client.node.config.lacks_databases:
        raise CommandError(f"ERR DB index is out of range: resp-kv has at most {count} databases")
    if not 0 <= index < count:
        raise CommandError("ERR DB index is out of range")
    return index


def clamped_range(start, end, length):
    """Redis's inclusive range over `length` units, negative numbers counting from the end.

    Gives (start, end) within the string, or None when nothing is left.
    """
    if start < 0:
        start += length
    if end < 0:
        end += length
    start, end = max(start, 0), min(max(end, 0), length - 1)
    return (start, end) if start <= end else None


def deadline(client, option, text, name):
    """The deadline in ms that a word of DEADLINES and its number mean; it must be positive."""
    seconds, absolute = DEADLINES[option]
    number = integer(text)
    if number <= 0 or (seconds and number > INT64_MAX // 1000):
        raise invalid_expire_time(name)
    when_ms = number * 1000 if seconds else number
    if not absolute:
        when_ms += client.node.unix_ms
    if when_ms > INT64_MAX:
        raise invalid_expire_time(name)
    return stored_deadline(client.node.clock, when_ms)


def invalid_expire_time(name):
    return CommandError(f"ERR invalid expire time in '{name}' command")


def check_attribute(what, text):
    """What CLIENT LIST shows must stay one word."""
    if any(not 0x21 <= byte <= 0x7E for byte in text):
        raise CommandError(
            f"ERR {what} cannot contain spaces, newlines or special characters.")
