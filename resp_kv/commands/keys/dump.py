"""DUMP and RESTORE: a value as bytes that real Redis servers read and write as well.

    payload  =  type u8, value, version u16, CRC-64 u64 of all before it

What values look like stands in rdb_values.py. We write version 11, Redis 7.2's, and never pack; we read up to
version 12, since nothing that we know has changed in it.
"""

from functools import partial
from struct import error as StructError
from struct import pack, unpack_from

from resp_kv.commands import parsing
from resp_kv.commands.keys import rdb_values
from resp_kv.commands.keys.rdb_bytes import crc64
from resp_kv.commands.keys.rdb_expansion import Expansion, skip_value
from resp_kv.commands.keys.rdb_reader import Reader
from resp_kv.commands.limits import check_pair
from resp_kv.commands.strings.registers import SKETCH_BYTES, is_sketch
from resp_kv.commands.table import KEY, arg, command
from resp_kv.commands.whole_values import whole_value
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

payload_command = partial(command, group="generic", keys=(1, 1, 1), since="2.6.0",
                          complexity="O(N), N the length of the value")

VERSION, VERSION_MAX = 11, 12
FOOTER_BYTES = 10
FRAME_BYTES_MAX = 1 + 9 + FOOTER_BYTES      # what a payload is longer than an unpacked string
BAD_FORMAT = "ERR Bad data format"


def payload_of(value):
    text = rdb_values.written(value) + pack("<H", VERSION)
    return text + pack("<Q", crc64(text))


def check_string(client, key, size):
    """Refuse what is too large, before it is there; up to the size of a sketch it may be one."""
    if size > SKETCH_BYTES:
        check_pair(client, key, size)


def _value_in(client, key, payload):
    """What a payload holds, bytes or a collection; PairTooLarge before a string is built."""
    text, footer = payload[:-FOOTER_BYTES], payload[-FOOTER_BYTES:]
    is_string = text[:1] == bytes([rdb_values.STRING])
    if is_string:
        check_string(client, key, len(payload) - FRAME_BYTES_MAX)
    if len(footer) < FOOTER_BYTES or unpack_from("<H", footer)[0] > VERSION_MAX \
            or crc64(payload[:-8]) != unpack_from("<Q", footer, 2)[0]:
        raise CommandError("ERR DUMP payload version or checksum are wrong")
    reader = Reader(text[1:])
    try:
        if is_string:
            value = reader.string(lambda size: check_string(client, key, size))
            if not is_sketch(value):
                check_pair(client, key, len(value))
            return value
        return _collection_in(client, key, text[0] if text else None, reader)
    except StructError:
        raise CommandError(BAD_FORMAT) from None


def _collection_in(client, key, kind, reader):
    """Refuses what expands too far: compressed parts at once, and the entries of a stream one by one, since
    they may share their fields."""
    bytes_max = client.node.config.get("max-expanded-bytes")
    skip_value(Reader(reader.text), kind, Expansion(bytes_max))
    entries = Expansion(bytes_max)
    entries.add(-len(reader.text))

    def check_entry(size):
        check_pair(client, key, size)
        entries.add(size)

    return rdb_values.collection(kind, reader, client.keyspace.stamp, check_entry)


@payload_command(
    "dump", arity=2, flags="readonly", args=[KEY],
    acl_categories=("@keyspace", "@read", "@slow"), tips=("nondeterministic_output",),
    summary="Gives the value of a key in the form that RESTORE reads.",
)
def dump(client, args):
    value = whole_value(client, args[1])
    return None if value is None else payload_of(value)


class RestoreOptions:
    """IDLETIME and FREQ are checked and then forgotten: no access times are kept here."""

    __slots__ = ("replace", "absolute")

    def __init__(self, words):
        self.replace = self.absolute = False
        other = {b"IDLETIME": b"FREQ", b"FREQ": b"IDLETIME"}
        words, seen = iter(words), set()
        for word in words:
            token = word.upper()
            if token == b"REPLACE":
                self.replace = True
            elif token == b"ABSTTL":
                self.absolute = True
            else:
                text = next(words, None)
                if token not in other or other[token] in seen or text is None:
                    raise SyntaxFault()
                seen.add(token)
                _check_access(token, parsing.integer(text))


def _check_access(token, number):
    if token == b"IDLETIME" and number < 0:
        raise CommandError("ERR Invalid IDLETIME value, must be >= 0")
    if token == b"FREQ" and not 0 <= number <= 255:
        raise CommandError("ERR Invalid FREQ value, must be >= 0 and <= 255")


restore_command = partial(
    payload_command, arity=-4, acl_categories=("@keyspace", "@write", "@slow", "@dangerous"),
    history=(("3.0.0", "REPLACE"), ("5.0.0", "ABSTTL"), ("5.0.0", "IDLETIME and FREQ")),
    args=[
        KEY, arg("ttl", "integer"), arg("serialized-value", "string"),
        arg("replace", "pure-token", "REPLACE", flags=["optional"], since="3.0.0"),
        arg("absttl", "pure-token", "ABSTTL", flags=["optional"], since="5.0.0"),
        arg("seconds", "integer", "IDLETIME", flags=["optional"], since="5.0.0"),
        arg("frequency", "integer", "FREQ", flags=["optional"], since="5.0.0"),
    ],
)


@restore_command("restore-asking", flags="write denyoom asking", since="3.0.0", doc_flags=("syscmd",),
                 summary="RESTORE, as a node of a Redis Cluster sends it for MIGRATE.")
@restore_command("restore", flags="write denyoom",
                 summary="Stores a value from the bytes that DUMP gave, here or on a Redis server.")
def restore(client, args):
    key = args[1]
    options = RestoreOptions(args[4:])
    exists = client.keyspace.exists(key)
    if exists and not options.replace:
        raise CommandError("BUSYKEY Target key name already exists.")
    life_ms = parsing.integer(args[2])
    if life_ms < 0:
        raise CommandError("ERR Invalid TTL value, must be >= 0")
    value = _value_in(client, key, args[3])
    deadline_ms = life_ms
    if life_ms and not options.absolute:
        deadline_ms = min(life_ms + client.node.now_ms, parsing.INT64_MAX)
    if not deadline_ms or deadline_ms > client.node.now_ms:
        if isinstance(value, bytes):
            client.keyspace.put(key, value, deadline_ms, exempt=is_sketch(value))
        else:
            client.keyspace.replace(key, value, deadline_ms)
    elif exists:
        client.keyspace.delete(key)
    return OK
