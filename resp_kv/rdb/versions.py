"""The versions of the RDB format, and the frame around a DUMP payload.

    payload  =  [attributes], type u8, value, version u16, CRC-64 u64 of all before it

    version  written by              what it added
    1 - 4    Redis up to 2.4         packed collections; times in milliseconds
    5 - 9    Redis 2.6 to 6.2        the checksum of files; quicklists, modules, streams
    10, 11   Redis 7.0, 7.2          listpacks, functions. Valkey 7 and 8 write 11
    12       Redis 7.4 to 8.4        hash fields that expire; slot sizes in files
    13, 14   Redis 8.6, 8.8          attributes of keys; idempotent producers; XNACK; arrays
    15 - 17  Redis 8.10, 8.12        hash templates; compressed bitmaps; set members that expire
    80, 81   Valkey 9.0, 9.2         hash fields that expire; slot imports in files; path hashes

The two projects number their types and opcodes independently from 22 to 243, so one byte has two meanings.
`read_type` adds VALKEY to those of Valkey, and from there on a number has one.

Sources: up to version 12, rdb.h and rdb.c of Redis. For 13, 14 and 80, what Redis 8.8 and Valkey 9.1 write.
For the later ones, key attributes and slot imports, what other readers such as RedisShake say of the format.
"""

from struct import error as StructError
from struct import pack, unpack_from

from resp_kv.errors import CommandError
from resp_kv.rdb.crc_lzf import crc64
from resp_kv.rdb.reader import Reader

VERSION = 11                     # the last one that both Redis and Valkey read
REDIS_VERSIONS, VALKEY_VERSIONS = range(18), range(80, 82)
FOOTER_BYTES = 10
VALKEY = 0x100
DIVERGED = range(22, 244)
NO_EVICT, KEY_METADATA = 241, 243
METADATA_CLASS_BYTES = 4
MODULE_END, MODULE_INTEGERS, MODULE_STRING = 0, (1, 2), 5
MODULE_FLOAT_BYTES = {3: 4, 4: 8}


def sealed(body: bytes, version: int = VERSION) -> bytes:
    """Return `body` with the footer of a payload."""
    text = body + pack("<H", version)
    return text + pack("<Q", crc64(text))


def check_footer(payload: bytes) -> None:
    """Raise CommandError unless the version is a known one and the checksum is right."""
    if not is_known(version_of(payload)) or crc64(payload[:-8]) != int.from_bytes(payload[-8:], "little"):
        raise CommandError("ERR DUMP payload version or checksum are wrong")


def version_of(payload: bytes) -> int:
    """Return the version in the footer, or -1 if there is no room for one."""
    return int(unpack_from("<H", payload, -FOOTER_BYTES)[0]) if len(payload) >= FOOTER_BYTES else -1


def is_known(version: int) -> bool:
    return version in REDIS_VERSIONS or version in VALKEY_VERSIONS


def value_in(payload: bytes) -> tuple[int, Reader]:
    """Return the type of a payload, and a reader at the start of its value. Raises StructError."""
    version, reader = version_of(payload), Reader(payload[:-FOOTER_BYTES])
    if not is_known(version):
        raise StructError
    return read_type(reader, version), reader


def read_type(reader: Reader, version: int) -> int:
    """Read the next type or opcode. The attributes of a key, which precede its type, are skipped."""
    while True:
        kind: int = reader.number("B", 1)
        if version in VALKEY_VERSIONS and kind in DIVERGED:
            return VALKEY + kind
        if kind == KEY_METADATA:
            for _ in range(reader.count()):
                reader.octets(METADATA_CLASS_BYTES)
                skip_module_fields(reader)
        elif kind != NO_EVICT:
            return kind


def skip_module_fields(reader: Reader) -> None:
    """Move past what a module has saved. Each field is tagged, so the module is not needed for that."""
    while (tag := reader.count()) != MODULE_END:
        if tag in MODULE_INTEGERS:
            reader.count()
        elif tag in MODULE_FLOAT_BYTES:
            reader.octets(MODULE_FLOAT_BYTES[tag])
        elif tag == MODULE_STRING:
            reader.skip_string()
        else:
            raise StructError
