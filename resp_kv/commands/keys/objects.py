"""OBJECT: what Redis would say of the inside of a value.

A value here has no encoding and no reference count. Clients ask nevertheless, mostly in tests, so the
answers are those of a Redis 7.2 with the same thresholds that has just stored the same value.
"""

from cluster.collections.document import Document
from cluster.collections.expiring_hash import ExpiringHash
from resp_kv.commands import parsing
from resp_kv.commands.help import help_command
from resp_kv.commands.table import arg, command, container
from resp_kv.commands.whole_values import whole_value
from resp_kv.errors import CommandError

EMBEDDED_BYTES_MAX = 44
LISTPACK_BYTES_MIN = 4096       # of a list; each step of list-max-listpack-size below -1 doubles it
LISTPACKS = {                   # entries, bytes of one
    "hash": ("hash-max-listpack-entries", "hash-max-listpack-value"),
    "set": ("set-max-listpack-entries", "set-max-listpack-value"),
    "zset": ("zset-max-listpack-entries", "zset-max-listpack-value"),
}
LARGE = {"hash": b"hashtable", "set": b"hashtable", "zset": b"skiplist"}
SHARED_INTEGERS = 10_000        # Redis keeps one object for each of these numbers
SHARED_REFERENCES = parsing.INT32_MAX
HLC_LOGICAL_BITS = 16
NO_FREQUENCIES = (
    "ERR An LFU maxmemory policy is not selected, access frequency not tracked. resp-kv has no such policy: "
    "find hot keys with HOTKEYS TOP, or with HOTKEYS START METRICS 2 CPU NET and then HOTKEYS GET."
)

container("object", acl_categories=("@slow",), group="generic", since="2.2.3",
          complexity="Depends on the subcommand",
          summary="Tells about the inside of a value.")


def object_command(name, since, summary):
    return command(
        f"object|{name}", arity=3, flags="readonly", keys=(2, 2, 1), group="generic", since=since,
        acl_categories=("@keyspace", "@read", "@slow"), tips=("nondeterministic_output",),
        args=[arg("key", "key", key_spec=0)], summary=summary,
    )


@object_command("encoding", "2.2.3", "Names the form in which Redis would keep the value.")
def encoding(client, args):
    value = whole_value(client, args[2])
    if value is None:
        return None
    if not isinstance(value, bytes):
        return encoding_of(value, client.node.config.get)
    if parsing.integer_or_none(value) is not None:
        return b"int"
    return b"embstr" if len(value) <= EMBEDDED_BYTES_MAX else b"raw"


def encoding_of(collection, threshold):
    """`threshold`: directive -> its value."""
    name, size = collection.name, len(collection)
    if name == "stream":
        return b"stream"
    if name == Document.name:
        return b"raw"
    if name == "list":
        return b"listpack" if is_small(collection, threshold("list-max-listpack-size")) else b"quicklist"
    if name == "set" and size <= threshold("set-max-intset-entries") and None not in map(
            parsing.integer_or_none, collection.members()):
        return b"intset"
    entries_max, bytes_max = map(threshold, LISTPACKS[name])
    if size > entries_max or any(len(word) > bytes_max for word in words_of(collection)):
        return LARGE[name]
    return b"listpackex" if isinstance(collection, ExpiringHash) else b"listpack"


def is_small(elements, limit):
    """Whether a list fits into one listpack: so many elements, or bytes where the limit is negative."""
    size = len(elements)
    if limit >= 0:
        return size <= limit
    bytes_max = LISTPACK_BYTES_MIN << -limit - 1
    return size <= bytes_max and sum(map(len, elements.slice(0, size))) + 2 * size <= bytes_max


def words_of(collection):
    if collection.name == "set":
        return collection.members()
    pairs = collection.items()
    if collection.name == "zset":
        return [member for member, _ in pairs]
    return [word for pair in pairs for word in pair]


@object_command("refcount", "2.2.3", "Gives the number of references Redis would hold.")
def refcount(client, args):
    record = client.keyspace.record(args[2])
    if record is None:
        return None
    number = parsing.integer_or_none(record.value) if record.type == "string" else None
    shared = number is not None and 0 <= number < SHARED_INTEGERS
    return SHARED_REFERENCES if shared else 1


@object_command("idletime", "2.2.3", "Gives the seconds since the last write.")
def idletime(client, args):
    written_hlc = client.keyspace.written_hlc(args[2])
    if written_hlc is None:
        return None
    return max(client.node.now_ms - (written_hlc >> HLC_LOGICAL_BITS), 0) // 1000


@object_command("freq", "4.0.0", "Access counts are not kept; an error, as in Redis without LFU.")
def freq(client, args):
    if not client.keyspace.exists(args[2]):
        return None
    raise CommandError(NO_FREQUENCIES)


help_command("object", since="6.2.0", acl_categories=("@keyspace", "@slow"))
