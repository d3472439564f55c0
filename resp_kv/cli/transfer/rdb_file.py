"""Files of the form of Redis's dump.rdb: a backup that any node, any cluster and a Redis can take in.

    file   =  "REDIS" and four digits | "VALKEY" and three   entry*   0xFF   [CRC-64 of all before it]
    entry  =  0xFA name value | 0xFE database | 0xF5 code of a library | [0xFC ms | 0xFD s] type key value
           |  0xF2 id of a hash template, its names | what only Redis needs: sizes, slots, data of modules

Files have the checksum since version 5; 0 means that it was not computed. `redis-cli --rdb -` leaves the 40
characters behind it with which the server has marked the end of the transfer.

Values are those of DUMP (commands/keys/dump.py), so a small one is only framed. A large collection is encoded
and decoded item by item (rdb/encoding.py, contents/).

rdb/versions.py lists the versions, and the sources for their formats.
"""

import contextlib
import os
import re
import shutil
import sys
import tempfile
from functools import partial
from pathlib import Path
from struct import error as StructError
from struct import pack

from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer import other_files
from resp_kv.cli.transfer.export_file import replacing
from resp_kv.cli.transfer.file_reader import FileReader, FileText
from resp_kv.cli.transfer.values import Value
from resp_kv.commands.scripts.transport import CODE_BYTES_MAX
from resp_kv.rdb import versions
from resp_kv.rdb.content import Unreadable, spooled
from resp_kv.rdb.crc_lzf import crc64
from resp_kv.rdb.decoding import decoded
from resp_kv.rdb.documents import MODULE
from resp_kv.rdb.encoding import payload_of_items
from resp_kv.rdb.expansion import skip_value
from resp_kv.rdb.hashes import (
    BY_TEMPLATE,
    EXPIRING_READERS,
    PACKED_BY_TEMPLATE,
    words_by_template,
)
from resp_kv.rdb.packed import grouped
from resp_kv.rdb.unsupported import module_name, skip_unsupported
from resp_kv.rdb.values import STRING
from resp_kv.rdb.versions import (
    VALKEY,
    read_type,
    sealed,
)
from resp_kv.rdb.writer import DATABASE, END, LIBRARY, MILLISECONDS, EntryWriter, header_of

HEADER, HEADER_BYTES = re.compile(rb"REDIS(\d{4})|VALKEY(\d{3})"), 9
SECONDS, SIZES, NOTE, USES, IDLE, MODULE_DATA, SLOT_SIZES, TEMPLATE = 253, 251, 250, 249, 248, 247, 244, 242
SLOT_IMPORT = VALKEY + 243
CHECKSUM_VERSION, CHECKSUM_BYTES = 5, 8
MARK_BYTES = 40
AFTER_THE_END = re.compile(rb"([0-9a-f]{%d})?\s*" % MARK_BYTES)
AOF_NOTES = (b"aof-base", b"aof-preamble")
CHUNK_BYTES = 1 << 20
PAYLOAD_BYTES_MAX = 1 << 20      # a larger collection stays in the file until its items are needed
FROM_A_SERVER = "Start a server of its version on it, and import from there: resp-kv import redis://HOST:PORT"


@contextlib.contextmanager
def written(path):
    """A Writer of a file that has its name only when all is in it and on the disk."""
    with replacing(Path(path)) as file:
        writer = Writer(file, os.path.dirname(path) or ".")
        yield writer
        writer.finish()


class Writer(EntryWriter):
    """The file gets the oldest version that can hold its values. That is known only at the end, and the
    checksum covers it, so the file is read once more for that. `folder` takes temporary files."""

    def __init__(self, file, folder):
        super().__init__(file)
        self.file, self.folder = file, folder
        file.write(header_of(self.version))

    def collection(self, database, name, content, deadline_ms):
        """All items are read before the first is written, so the file is unchanged if reading them raises."""
        with spooled(content, self.folder) as stable:
            super().collection(database, name, stable, deadline_ms)

    def finish(self):
        self.file.write(bytes([END]))
        self.file.seek(0)
        self.file.write(header_of(self.version))
        text = FileText(self.file)
        crc = checksum(text, len(text))
        self.file.seek(len(text))
        self.file.write(crc)
        self.file.flush()
        os.fsync(self.file.fileno())


@contextlib.contextmanager
def opened(path):
    """An RdbFile. It stays the same file, even if Redis saves a new one under its name meanwhile.

    A pipe, or standard input for `-`, is copied to a temporary file, since it is read twice."""
    with contextlib.ExitStack() as afterwards:
        with failures(path):
            if path != "-" and os.path.isdir(path):
                raise other_files.no_file(path)
            other_files.check_base(path)
            file = sys.stdin.buffer if path == "-" else afterwards.enter_context(open(path, "rb"))
            if not file.seekable():
                pipe, file = file, afterwards.enter_context(tempfile.TemporaryFile())
                shutil.copyfileobj(pipe, file)
            snapshot = RdbFile(path, FileText(file))
        yield snapshot


def failures(path):
    return as_failure(OSError, ValueError, prefix=f"cannot read {escape(path)}: ")


class RdbFile:
    """Raises Failure for what is damaged or no snapshot. `step` hears how many bytes are done. `advice`
    is for a file in a newer format."""

    def __init__(self, path, text, advice=FROM_A_SERVER):
        self.path, self.text, self.size, self.advice = path, text, len(text), advice
        self.version = version_in(path, text[0:other_files.START_BYTES], advice)
        self.reader, self.templates = FileReader(text), {}
        self.ends = {}                     # of large collections by their start, to walk over each only once
        self.modules, self.is_aof_base = set(), False
        self.stream_database = 0           # for a replica: the one that is selected where its stream begins
        self.unsupported = {}              # by database, the first key of a type that resp-kv does not have

    def survey(self, now_ms, step):
        """Check every byte. Gives the databases that have a key which has not expired at that time, and the
        code of each library."""
        live, codes = set(), []
        with failures(self.path):
            for database, value in self.entries(step, with_payloads=False):
                if database is None:
                    codes.append(value)
                    if sum(map(len, codes)) > CODE_BYTES_MAX:
                        raise ValueError(f"its libraries have more than {CODE_BYTES_MAX >> 20} MB of code")
                elif not 0 < value.deadline_ms <= now_ms:
                    live.add(database)
                    if value.unsupported:
                        self.unsupported.setdefault(database, value)
            self.check_end(self.reader.at)
        return live, codes

    def warnings(self):
        """What the survey has found that an import cannot bring along, apart from keys."""
        if self.is_aof_base:
            yield f"{escape(self.path)} is the base of an append-only file: later writes are not in it"
        if self.modules:
            yield ("data that modules keep outside of keys, such as search indexes, is not copied: "
                   + ", ".join(sorted(self.modules)))

    def keys(self, step):
        """(database, Value) of each key, in the order of the file."""
        with failures(self.path):
            yield from (entry for entry in self.entries(step, with_payloads=True) if entry[0] is not None)

    def entries(self, step, *, with_payloads):
        """(database, Value) of each key, and (None, code) of each library."""
        reader, database, deadline_ms, told = self.reader, 0, 0, 0
        reader.at = start = HEADER_BYTES
        try:
            while (kind := read_type(reader, self.version)) != END:
                if kind == DATABASE:
                    database = reader.count()
                elif kind == LIBRARY:
                    yield None, reader.string()
                elif kind == MILLISECONDS:
                    deadline_ms = max(reader.number("<q", 8), 1)
                elif kind == SECONDS:
                    deadline_ms = max(reader.number("<i", 4) * 1000, 1)
                elif not self.read_bookkeeping(kind):
                    yield database, self.read_key(kind, deadline_ms, with_payloads)
                    deadline_ms = 0
                    step(reader.at - told)
                    told = reader.at
                start = reader.at
        except StructError:
            raise self.unreadable(start) from None
        step(self.size - told)

    def read_key(self, kind, deadline_ms, with_payload):
        reader = self.reader
        name, start = reader.string(), reader.at
        if type_name := skip_unsupported(reader, kind):
            return Value(name, None, deadline_ms, unsupported=type_name)
        if kind in (BY_TEMPLATE, PACKED_BY_TEMPLATE):
            words = words_by_template(reader, kind, self.templates)
            fields = [(field, text, 0) for field, text in grouped(words, 2)]
            payload = payload_of_items("hash", fields, self.version) if with_payload else None
            return Value(name, payload, deadline_ms)
        size = self.pass_value(kind)
        if not with_payload:
            return Value(name, None, deadline_ms)
        if start not in self.ends and kind not in EXPIRING_READERS:
            # A string stays compressed: the target decides whether it is too large.
            payload = sealed(bytes([kind % VALKEY]) + self.text[start:reader.at], self.version)
            return Value(name, payload, deadline_ms, estimated_bytes=size)
        try:
            content = decoded(kind, partial(FileReader, self.text, start))
        except Unreadable as error:
            return Value(name, None, deadline_ms, error=str(error))
        return Value(name, None, deadline_ms, content=content)

    def pass_value(self, kind):
        """Move past a value. Gives its size when it is unpacked, or 0 for a large one that was met before."""
        reader = self.reader
        start, reader.unpacked_bytes = reader.at, 0
        if start in self.ends:
            reader.at = self.ends[start]
            return 0
        skip_value(reader, kind)
        if kind not in (STRING, MODULE) and reader.at - start > PAYLOAD_BYTES_MAX:
            self.ends[start] = reader.at
        return reader.at - start + reader.unpacked_bytes

    def read_bookkeeping(self, kind):
        """Read an entry that holds none of the user's data. False if `kind` is not one of those."""
        reader = self.reader
        if kind in (IDLE, SIZES, SLOT_SIZES):
            for _ in range({IDLE: 1, SIZES: 2, SLOT_SIZES: 3}[kind]):
                reader.count()
        elif kind == USES:
            reader.number("B", 1)
        elif kind == NOTE:
            if (name := reader.string()) in AOF_NOTES:
                self.is_aof_base = reader.string() == b"1"
            elif name == b"repl-stream-db":
                text = reader.string()
                self.stream_database = int(text) if text.isdigit() else 0
            else:
                reader.skip_string()
        elif kind == MODULE_DATA:
            self.modules.add(module_name(reader.count()))
            versions.skip_module_fields(reader)
        elif kind == SLOT_IMPORT:
            reader.skip_string()
            for _ in range(2 * reader.count()):
                reader.count()
        elif kind == TEMPLATE:
            number = reader.count()
            self.templates[number] = [reader.string() for _ in range(reader.count())]
        else:
            return False
        return True

    def check_end(self, end):
        """Raises Failure unless the checksum at `end` is right, and no data follows it."""
        if self.version >= CHECKSUM_VERSION:
            stored = self.text[end:end + CHECKSUM_BYTES]
            if stored != bytes(CHECKSUM_BYTES) and stored != checksum(self.text, end):
                raise Failure(f"{escape(self.path)} is damaged: its checksum is wrong")
            end += CHECKSUM_BYTES
        rest = self.text[end:end + other_files.START_BYTES]
        if other_files.COMMANDS.match(rest):
            raise other_files.append_only(self.path)
        if not AFTER_THE_END.fullmatch(rest) or end + len(rest) < self.size:
            raise Failure(f"{escape(self.path)} has {self.size - end} bytes of other data after its end")

    def unreadable(self, offset):
        """The Failure for an entry that makes no sense. Only the checksum tells damage from a new format."""
        ends = [self.size - CHECKSUM_BYTES - mark for mark in (0, MARK_BYTES)]
        if any(end > offset and self.text[end:end + CHECKSUM_BYTES] == checksum(self.text, end)
               for end in ends):
            return Failure(f"{escape(self.path)} is intact, but resp-kv cannot read the entry of type "
                           f"{self.text[offset:offset + 1][0]} at byte {offset}. {self.advice}")
        return Failure(f"{escape(self.path)} is damaged or cut short: the entry at byte {offset} of "
                       f"{self.size} cannot be read, and its checksum is wrong or missing")


def checksum(text, end):
    crc = 0
    for start in range(0, end, CHUNK_BYTES):
        crc = crc64(text[start:min(start + CHUNK_BYTES, end)], crc)
    return pack("<Q", crc)


def version_in(path, start, advice):
    """The version of a file that begins with these bytes; Failure unless it is one that we read."""
    header = HEADER.match(start)
    if header is None:
        raise other_files.no_snapshot(path, start)
    version = int(header[1] or header[2])
    known = versions.REDIS_VERSIONS if header[1] else versions.VALKEY_VERSIONS
    if version not in known:
        raise Failure(f"{escape(path)} has version {version}, known are those up to {known[-1]}. {advice}")
    return version
