"""Files of the form of Redis's dump.rdb: a backup that any node, any cluster and a Redis can take in.

    file   =  "REDIS" version, four digits   entry*   0xFF   CRC-64 of all before it, 0: not checked
    entry  =  0xFA name value | 0xFE database | 0xF5 code of a library | [0xFC ms | 0xFD s] type key value

Values are those of DUMP (commands/keys/dump.py), so both ways only frame what a server gave or takes.

Source: rdb.h and rdb.c of Redis 7.2 name the entries and their numbers.
"""

import contextlib
import os
import tempfile
from struct import error as StructError
from struct import pack, unpack

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.values import Value
from resp_kv.commands.keys.dump import FOOTER_BYTES, VERSION, VERSION_MAX
from resp_kv.commands.keys.rdb_bytes import crc64
from resp_kv.commands.keys.rdb_expansion import skip_value
from resp_kv.commands.keys.rdb_reader import Reader, written_length
from resp_kv.commands.scripts.transport import CODE_BYTES_MAX

MAGIC = b"REDIS"
END, DATABASE, SECONDS, MILLISECONDS, SIZES, NOTE, USES, IDLE, LIBRARY = (
    255, 254, 253, 252, 251, 250, 249, 248, 245)
CHUNK_BYTES = 1 << 20


@contextlib.contextmanager
def written(path):
    """A Writer of a file that has its name only when all is in it and on the disk."""
    check_replaceable(path)
    folder, name = os.path.split(path)
    descriptor, part = tempfile.mkstemp(".part", f"{name[:100]}.", folder or ".")
    try:
        with open(descriptor, "wb") as file:
            writer = Writer(file)
            yield writer
            writer.finish()
        os.replace(part, path)
    except BaseException:
        with contextlib.suppress(OSError):
            os.unlink(part)
        raise


def check_replaceable(path):
    """Raises Failure unless the path is free, an empty file or an earlier export."""
    if not os.path.lexists(path):
        return
    if os.path.isfile(path):
        with open(path, "rb") as file:
            start = file.read(len(MAGIC))
        if start == MAGIC or not (start or os.path.islink(path)):
            return
    raise Failure(f"{escape(path)} exists and is no RDB file: choose another name, or remove it first")


class Writer:
    def __init__(self, file):
        self.file, self.crc, self.database = file, 0, None
        self.add(MAGIC + b"%04d" % VERSION)

    def add(self, text):
        self.crc = crc64(text, self.crc)
        self.file.write(text)

    def library(self, code):
        self.add(bytes([LIBRARY]) + string(code))

    def key(self, database, name, payload, deadline_ms):
        """`payload` as DUMP gave it; `deadline_ms` since 1970, 0: none."""
        if database != self.database:
            self.add(bytes([DATABASE]) + written_length(database))
            self.database = database
        life = pack("<BQ", MILLISECONDS, deadline_ms) if deadline_ms else b""
        self.add(life + payload[:1] + string(name) + payload[1:-FOOTER_BYTES])

    def finish(self):
        self.add(bytes([END]))
        self.file.write(pack("<Q", self.crc))
        self.file.flush()
        os.fsync(self.file.fileno())


def string(text):
    return written_length(len(text)) + text


@contextlib.contextmanager
def opened(path):
    """An RdbFile. It stays the same file, even if Redis saves a new one under its name meanwhile."""
    with contextlib.ExitStack() as afterwards:
        with failures(path):
            file = RdbFile(path, FileText(afterwards.enter_context(open(path, "rb"))))
        yield file


@contextlib.contextmanager
def failures(path):
    try:
        yield
    except (OSError, ValueError) as error:
        raise Failure(f"cannot read {escape(path)}: {error}") from None
    except StructError:
        raise Failure(f"{escape(path)} is damaged, or holds what only modules of Redis can read") from None


class RdbFile:
    """Raises Failure for what is damaged. `step` hears how many bytes are done."""

    def __init__(self, path, text):
        self.path, self.text, self.size = path, text, len(text)
        self.version = check(escape(path), text)

    def survey(self, now_ms, step):
        """The databases that have a key which has not expired at that time, and the code of each library."""
        live, codes = set(), []
        with failures(self.path):
            for kind, database, name, _, deadline_ms in entries(self.text, step):
                if kind == LIBRARY:
                    codes.append(name)
                    if sum(map(len, codes)) > CODE_BYTES_MAX:
                        raise ValueError(f"its libraries have more than {CODE_BYTES_MAX >> 20} MB of code")
                elif not 0 < deadline_ms <= now_ms:
                    live.add(database)
        return live, codes

    def keys(self, step):
        """(database, Value) of each key, in the order of the file."""
        with failures(self.path):
            for kind, database, name, place, deadline_ms in entries(self.text, step):
                if kind != LIBRARY:
                    yield database, Value(name, payload_of(kind, self.text[place], self.version), deadline_ms)


class FileText:
    """A file that is sliced like bytes. Unlike a memory map, it takes no memory for what was read before."""

    def __init__(self, file):
        self.file, self.size = file, file.seek(0, os.SEEK_END)

    def __len__(self):
        return self.size

    def __getitem__(self, place):
        self.file.seek(place.start)
        return self.file.read(place.stop - place.start)


class FileReader(Reader):
    def number(self, form, octets):
        return unpack(form, self.octets(octets))[0]


def check(path, text):
    """The version; Failure unless every byte is as it was written."""
    if not len(text):
        raise ValueError("it is empty")
    digits = text[len(MAGIC):len(MAGIC) + 4]
    if text[0:len(MAGIC)] != MAGIC or not digits.isdigit():
        raise Failure(f"{path} is no dump.rdb")
    if int(digits) > VERSION_MAX:
        raise Failure(f"{path} has version {int(digits)}, known are those up to {VERSION_MAX}")
    stored, crc = unpack("<Q", text[len(text) - 8:len(text)])[0], 0
    for start in range(0, len(text) - 8, CHUNK_BYTES) if stored else ():
        crc = crc64(text[start:min(start + CHUNK_BYTES, len(text) - 8)], crc)
    if crc != stored:
        raise Failure(f"{path} is damaged: its checksum is wrong")
    return int(digits)


def entries(text, step):
    """(type, database, name, slice of the value, deadline_ms). A library has its code for a name."""
    reader, database, deadline_ms, told = FileReader(text), 0, 0, 0
    reader.at = len(MAGIC) + 4
    while True:
        kind = reader.number("B", 1)
        if kind == END:
            step(len(text) - told)
            return
        if kind == DATABASE:
            database = reader.count()
        elif kind == SIZES:
            reader.count(), reader.count()
        elif kind == NOTE:
            reader.skip_string(), reader.skip_string()
        elif kind == LIBRARY:
            yield kind, None, reader.string(), None, 0
        elif kind == MILLISECONDS:
            deadline_ms = max(reader.number("<q", 8), 1)
        elif kind == SECONDS:
            deadline_ms = max(reader.number("<i", 4) * 1000, 1)
        elif kind == USES:
            reader.number("B", 1)
        elif kind == IDLE:
            reader.count()
        else:
            name, start = reader.string(), reader.at
            skip_value(reader, kind)       # still compressed: the target decides whether it is too large
            yield kind, database, name, slice(start, reader.at), deadline_ms
            deadline_ms = 0
            step(reader.at - told)
            told = reader.at


def payload_of(kind, value, version):
    """As RESTORE takes it."""
    text = bytes([kind]) + value + pack("<H", version)
    return text + pack("<Q", crc64(text))
