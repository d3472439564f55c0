"""PFADD, PFCOUNT, PFMERGE: how many different elements there were, in 12 KB at most.

A sketch is an ordinary string, the same that Redis keeps: GET gives it and SET takes it.
"""

from resp_kv.commands.strings.registers import DENSE, Registers, is_sketch, registers_in, with_more
from resp_kv.commands.table import KEY, KEYS, arg, family
from resp_kv.errors import CommandError
from resp_kv.resp.values import OK

sketch_command = family("hyperloglog", "@hyperloglog", since="2.8.9")

INTERNAL = ("@hyperloglog", "@admin", "@slow", "@dangerous")
ENCODING_AT = 4
SPARSE_BYTES_MAX = 3000        # Redis's default for hll-sparse-max-bytes
NO_SKETCH = "WRONGTYPE Key is not a valid HyperLogLog string value."
DAMAGED = "INVALIDOBJ Corrupted HLL object detected"


def sketch_in(record):
    """The registers of a record; None for an absent key."""
    if record is None:
        return None
    if not is_sketch(record.value):
        raise CommandError(NO_SKETCH)
    try:
        return registers_in(record.value)
    except ValueError:
        raise CommandError(DAMAGED) from None


def merged(client, keys):
    """The registers of all keys as one."""
    if len(keys) == 1:
        return sketch_in(client.keyspace.get(keys[0])) or Registers()
    whole = Registers()
    for key in keys:
        sketch = sketch_in(client.keyspace.get(key))
        if sketch is not None:
            whole.merge(sketch)
    return whole


def store(client, key, sketch, record):
    client.keyspace.put(key, sketch.stored(SPARSE_BYTES_MAX), 0 if record is None else record.deadline_ms,
                        exempt=True)


@sketch_command("pfadd", arity=-2, flags="write denyoom fast",
                args=[KEY, arg("element", "string", flags=["optional", "multiple"])],
                summary="Counts elements in, each once; tells whether the estimate may have changed.")
def pfadd(client, args):
    record = client.keyspace.get(args[1])
    if record is not None and is_sketch(record.value) and record.value[ENCODING_AT] == DENSE:
        value = with_more(record.value, args[2:])
        if value is record.value:
            return 0
        client.keyspace.put(args[1], value, record.deadline_ms, exempt=True)
        return 1
    sketch = sketch_in(record) or Registers()
    changed = sum([sketch.add(element) for element in args[2:]])
    if record is not None and not changed:
        return 0
    store(client, args[1], sketch, record)
    return 1


@sketch_command("pfcount", arity=-2, flags="readonly", keys=(1, -1, 1), args=[KEYS],
                complexity="O(N), N the number of keys",
                summary="Estimates how many different elements were added, under all of the keys.")
def pfcount(client, args):
    client.keyspace.need(args[1:])
    return merged(client, args[1:]).estimate()


@sketch_command("pfmerge", arity=-2, flags="write denyoom", keys=(1, -1, 1),
                args=[arg("destkey", "key", key_spec=0),
                      arg("sourcekey", "key", key_spec=1, flags=["optional", "multiple"])],
                complexity="O(N), N the number of keys",
                summary="Stores under a key what was counted under it and others.")
def pfmerge(client, args):
    client.keyspace.need(args[1:])
    whole = merged(client, args[1:])
    store(client, args[1], whole, client.keyspace.get(args[1]))
    return OK


@sketch_command("pfdebug", arity=3, flags="write denyoom admin", keys=(2, 2, 1), doc_flags=("syscmd",),
                acl_categories=("@write", *INTERNAL), args=[arg("subcommand", "string"), KEY],
                summary="Refused: it is for Redis's own tests.")
@sketch_command("pfselftest", arity=1, flags="admin", keys=(0, 0, 0), doc_flags=("syscmd",),
                acl_categories=INTERNAL, summary="Refused: it is for Redis's own tests.")
def internal(client, args):
    raise CommandError(f"ERR {args[0].decode().upper()} is not supported by resp-kv: it is for Redis's own "
                       "tests; GET gives the registers in Redis's format")
