"""PFADD, PFCOUNT, PFMERGE: how many different elements there were, in 12 KB at most.

A sketch is an ordinary string, the same that Redis keeps: GET gives it and SET takes it.
"""

from resp_kv.commands.strings import sketch_bodies
from resp_kv.commands.strings.registers import SPARSE_BYTES_MAX, Registers, is_sketch, registers_in
from resp_kv.commands.strings.sketch_bodies import DAMAGED, NO_SKETCH
from resp_kv.commands.table import KEY, KEYS, arg, family
from resp_kv.errors import CommandError
from resp_kv.messages.misses import lookups_of
from resp_kv.resp.values import OK

sketch_command = family("hyperloglog", "@hyperloglog", since="2.8.9")

INTERNAL = ("@hyperloglog", "@admin", "@slow", "@dangerous")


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
    whole = Registers()
    for key in keys:
        sketch = sketch_in(client.keyspace.get(key))
        if sketch is not None:
            whole.merge(sketch)
    return whole


@lookups_of("pfcount", "pfmerge")
def lookups(client, args):
    client.keyspace.need(args[1:])
    for key in args[1:]:
        yield key
        sketch_in(client.keyspace.get(key))


sketch_command("pfadd", arity=-2, flags="write denyoom fast",
               args=[KEY, arg("element", "string", flags=["optional", "multiple"])],
               complexity="O(N), N the number of elements",
               summary="Adds elements to a HyperLogLog; tells whether the estimate may have changed.",
               body=sketch_bodies.PFADD)
sketch_command("pfcount", arity=-2, flags="readonly", keys=(1, -1, 1), args=[KEYS],
               complexity="O(N), N the number of keys",
               summary="Estimates how many different elements were added, under all of the keys.",
               body=sketch_bodies.PFCOUNT)


@sketch_command("pfmerge", arity=-2, flags="write denyoom", keys=(1, -1, 1),
                args=[arg("destkey", "key", key_spec=0),
                      arg("sourcekey", "key", key_spec=1, flags=["optional", "multiple"])],
                complexity="O(N), N the number of keys",
                summary="Stores under a key what was counted under it and others.")
def pfmerge(client, args):
    client.keyspace.need(args[1:])
    whole = merged(client, args[1:])
    record = client.keyspace.get(args[1])
    client.keyspace.put(args[1], whole.stored(SPARSE_BYTES_MAX), 0 if record is None else record.deadline_ms,
                        exempt=True)
    return OK


@sketch_command("pfdebug", arity=3, flags="write denyoom admin", keys=(2, 2, 1), doc_flags=("syscmd",),
                acl_categories=("@write", *INTERNAL), args=[arg("subcommand", "string"), KEY],
                summary="Refused: it is for Redis's own tests.")
@sketch_command("pfselftest", arity=1, flags="admin", keys=(0, 0, 0), doc_flags=("syscmd",),
                acl_categories=INTERNAL, summary="Refused: it is for Redis's own tests.")
def internal(client, args):
    raise CommandError(f"ERR {args[0].decode().upper()} is not supported by resp-kv: it is for Redis's own "
                       "tests; GET gives the registers in Redis's format")
