"""DUMP and RESTORE: a value as bytes that real Redis servers read and write as well.

resp_kv/rdb has the codec. We write the format of Redis 7.0, which every current Redis and Valkey reads, and
never pack. It lacks the times at which consumers were last active. Only a hash with field deadlines needs the
format of Redis 7.4, and a stream with a value of a disputed size (rdb/packed.py) that of Redis 8.8. We read
what all versions of both write.
"""

from functools import partial
from struct import error as StructError

from cluster.collections.document import Document
from cluster.collections.expiring_hash import ExpiringHash, replace_with_deadlines
from cluster.versions.unix_time import stored_deadline, unix_deadline
from cluster.versions.value_types import HASH, LIST, SET, SORTED_SET
from resp_kv.commands import parsing
from resp_kv.commands.hashes.field_options import DEADLINE_MS_MAX
from resp_kv.commands.json.access import budget_of
from resp_kv.commands.keys.stream_values import content_of, stream_in
from resp_kv.commands.limits import check_pair
from resp_kv.commands.strings.registers import SKETCH_BYTES, is_sketch
from resp_kv.commands.table import KEY, arg, command
from resp_kv.commands.whole_values import whole_value
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.rdb import values
from resp_kv.rdb.documents import MODULE, document_in, written_document
from resp_kv.rdb.encoding import COUNTERS_VERSION, encoded, payload_of_items, payload_of_string
from resp_kv.rdb.expansion import Expansion, skip_value
from resp_kv.rdb.hashes import EXPIRING_READERS
from resp_kv.rdb.streams import STREAMS
from resp_kv.rdb.unsupported import skip_unsupported
from resp_kv.rdb.versions import FOOTER_BYTES, check_footer, sealed, value_in
from resp_kv.resp.values import OK

payload_command = partial(command, group="generic", keys=(1, 1, 1), since="2.6.0",
                          complexity="O(N), N the length of the value")

FRAME_BYTES_MAX = 1 + 9 + FOOTER_BYTES      # what a payload is longer than an unpacked string
BAD_FORMAT = "ERR Bad data format"
DUMP_VERSION = COUNTERS_VERSION

ITEMS = {                                   # as rdb/content.py describes them
    LIST.name: lambda list_: list_.slice(0, len(list_)),
    SET.name: lambda set_: set_.members(),
    SORTED_SET.name: lambda zset: zset.slice(0, len(zset)),
    HASH.name: lambda hash_: [(field, text, 0) for field, text in hash_.items()],
}


def payload_of(value, clock):
    if isinstance(value, bytes):
        return payload_of_string(value, DUMP_VERSION)
    if isinstance(value, ExpiringHash):
        fields = [(field, text, unix_deadline(clock, value.deadline(field) or 0))
                  for field, text in value.items()]
        return payload_of_items(HASH.name, fields, DUMP_VERSION)
    if items_of := ITEMS.get(value.name):
        return payload_of_items(value.name, items_of(value), DUMP_VERSION)
    if isinstance(value, Document):
        return sealed(written_document(value.text), DUMP_VERSION)
    return encoded(content_of(value, clock), DUMP_VERSION).payload()


def check_string(client, key, size):
    """Refuse what is too large, before it is there; up to the size of a sketch it may be one."""
    if size > SKETCH_BYTES:
        check_pair(client, key, size)


def _value_in(client, key, payload):
    """What a payload holds: bytes, a collection, or the list of a hash's fields with their deadlines.
    Raises PairTooLarge before a string is built."""
    if payload[:1] == bytes([values.STRING]):
        check_string(client, key, len(payload) - FRAME_BYTES_MAX)
    check_footer(payload)
    try:
        kind, reader = value_in(payload)
        if kind == values.STRING:
            value = reader.string(lambda size: check_string(client, key, size))
            if not is_sketch(value):
                check_pair(client, key, len(value))
            return value
        if name := skip_unsupported(reader, kind):
            raise CommandError(f"{BAD_FORMAT}: resp-kv does not have the type {name}")
        if kind == MODULE:
            return Document.of(document_in(reader, budget_of(client), partial(check_pair, client, key)))
        return _collection_in(client, key, kind, reader)
    except StructError:
        raise CommandError(BAD_FORMAT) from None


def _collection_in(client, key, kind, reader):
    """Refuses what expands too far: compressed parts at once, and the entries of a stream one by one, since
    they may share their fields."""
    bytes_max, start = client.node.config.get("max-expanded-bytes"), reader.at
    skip_value(reader, kind, Expansion(bytes_max))
    reader.at = start
    if kind in EXPIRING_READERS:
        return _checked_fields(list(EXPIRING_READERS[kind](reader)), client.node.clock)
    if kind not in STREAMS:
        return values.collection(kind, reader, client.keyspace.stamp)
    entries = Expansion(bytes_max)
    entries.add(-2 * len(reader.text))     # a word is counted with 4 bytes more, and packed with 2 or more

    def check_entry(size):
        check_pair(client, key, size)
        entries.add(size)

    return stream_in(reader, kind, check_entry, client.node.clock)


def _checked_fields(fields, clock):
    if not fields or len({field for field, _, _ in fields}) < len(fields):
        raise StructError
    return [(field, value, min(stored_deadline(clock, deadline_ms), DEADLINE_MS_MAX))
            for field, value, deadline_ms in fields]


@payload_command(
    "dump", arity=2, flags="readonly", args=[KEY],
    acl_categories=("@keyspace", "@read", "@slow"), tips=("nondeterministic_output",),
    summary="Gives the value of a key in the form that RESTORE reads.",
)
def dump(client, args):
    value = whole_value(client, args[1])
    return None if value is None else payload_of(value, client.node.clock)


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
    if not options.replace and client.keyspace.exists(key):
        raise CommandError("BUSYKEY Target key name already exists.")
    life_ms = parsing.integer(args[2])
    if life_ms < 0:
        raise CommandError("ERR Invalid TTL value, must be >= 0")
    value = _value_in(client, key, args[3])
    deadline_ms = life_ms
    if life_ms and not options.absolute:
        deadline_ms = min(life_ms + client.node.unix_ms, parsing.INT64_MAX)
    deadline_ms = stored_deadline(client.node.clock, deadline_ms)
    if not deadline_ms or deadline_ms > client.node.now_ms:
        if isinstance(value, bytes):
            client.keyspace.put(key, value, deadline_ms, exempt=is_sketch(value))
        elif isinstance(value, list):
            replace_with_deadlines(client.keyspace, key, value, deadline_ms)
        else:
            client.keyspace.replace(key, value, deadline_ms)
    elif client.keyspace.has_value(key):
        client.keyspace.delete(key)
    return OK
