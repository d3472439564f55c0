"""Types that resp-kv does not have. They are only named and skipped, so that the rest of a file can be read.

    7    a module's type    id, tagged fields (versions.py). The id is a name of 9 x 6 bits, and 10 more.
                            JSON documents are the one such type that we have (documents.py)
    28   array              count, 0 | 1 insert position, (index, tag, string | 8 bytes)*
    33   bitmap             length, string
    34   set with expiry    earliest deadline u64, listpack
    35   set with expiry    earliest deadline u64, count, (time to live, member)*
    36   rate limiter       time
    23   Valkey's path hash count, (path, count, (field, value)*)*
"""

from collections.abc import Callable
from string import ascii_lowercase, ascii_uppercase, digits
from struct import error as StructError

from resp_kv.rdb.documents import MODULE, is_document
from resp_kv.rdb.reader import Reader
from resp_kv.rdb.versions import VALKEY, skip_module_fields

NAME_LETTERS = ascii_uppercase + ascii_lowercase + digits + "-_"
ARRAY_STRINGS, ARRAY_NUMBERS = (0, 3), (1, 2)
NUMBER_BYTES = 8


def skip_unsupported(reader: Reader, kind: int) -> str | None:
    """If resp-kv does not have the type `kind`, move past the value and return the type's name.

    Raises StructError where the bytes are no such value."""
    if kind == MODULE:
        start, module_id = reader.at, reader.count()
        if is_document(module_id):
            reader.at = start
            return None
        skip_module_fields(reader)
        return module_name(module_id)
    if kind not in BUILT_IN:
        return None
    name, skip = BUILT_IN[kind]
    skip(reader)
    return name


def module_name(module_id: int) -> str:
    """Return the name that TYPE gives to the values of a module."""
    return "".join([NAME_LETTERS[module_id >> shift & 63] for shift in range(58, 9, -6)])


def _skip_array(reader: Reader) -> None:
    count = reader.count()
    if reader.count():
        reader.count()
    for _ in range(count):
        reader.count()
        tag = reader.count()
        if tag in ARRAY_STRINGS:
            reader.skip_string()
        elif tag in ARRAY_NUMBERS:
            reader.octets(NUMBER_BYTES)
        else:
            raise StructError


def _skip_number_and_string(reader: Reader) -> None:
    reader.count()
    reader.skip_string()


def _skip_packed_set(reader: Reader) -> None:
    reader.octets(NUMBER_BYTES)
    reader.skip_string()


def _skip_set(reader: Reader) -> None:
    reader.octets(NUMBER_BYTES)
    for _ in range(reader.count()):
        _skip_number_and_string(reader)


def _skip_path_hash(reader: Reader) -> None:
    for _ in range(reader.count()):
        reader.skip_string()
        for _ in range(2 * reader.count()):
            reader.skip_string()


BUILT_IN: dict[int, tuple[str, Callable[[Reader], object]]] = {
    28: ("array", _skip_array), 33: ("bitmap", _skip_number_and_string),
    34: ("set with expiring members", _skip_packed_set), 35: ("set with expiring members", _skip_set),
    36: ("gcra", Reader.count), VALKEY + 23: ("path hash", _skip_path_hash)}
