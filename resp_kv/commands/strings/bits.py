"""Bits of string values: bit 0 is the highest bit of the first byte.

A value may have megabytes, so the loops over all its bits are compiled (bit_loops.pyx).
SETBIT, GETBIT and BITCOUNT are compiled altogether (bit_bodies.pyx).
"""

from functools import partial

from resp_kv.commands import parsing
from resp_kv.commands.strings import bit_bodies
from resp_kv.commands.strings.bit_loops import AGAINST_OTHERS, combine, find_bit
from resp_kv.commands.table import KEY, arg, command
from resp_kv.errors import CommandError, SyntaxFault

bitmap_command = partial(command, group="bitmap")

UNIT = arg("unit", "oneof", flags=["optional"], since="7.0.0", args=[
    arg("byte", "pure-token", "BYTE"), arg("bit", "pure-token", "BIT")])
OPERATIONS = (b"AND", b"OR", b"XOR", b"NOT", *AGAINST_OTHERS, b"ONE")
UNIT_HISTORY = (("7.0.0", "BYTE and BIT"),)


def bit_offset(client, text, field_bits=0):
    """The offset of a bit; with `field_bits` also '#n', the n-th field of that width."""
    error = "ERR bit offset is not an integer or out of range"
    if field_bits and text[:1] == b"#":
        offset = parsing.integer(text[1:], error) * field_bits
    else:
        offset = parsing.integer(text, error)
    if not 0 <= offset >> 3 < client.node.config.get("proto-max-bulk-len"):
        raise CommandError(error)
    return offset


bitmap_command(
    "setbit", arity=4, flags="write denyoom", keys=(1, 1, 1), since="2.2.0",
    args=[KEY, arg("offset", "integer"), arg("value", "integer")],
    acl_categories=("@write", "@bitmap", "@slow"),
    complexity="O(N), N the length of the entire value",
    summary="Sets or clears one bit of a value, which grows when needed.",
    body=bit_bodies.SETBIT,
)
bitmap_command(
    "getbit", arity=3, flags="readonly fast", keys=(1, 1, 1), since="2.2.0",
    args=[KEY, arg("offset", "integer")], acl_categories=("@read", "@bitmap", "@fast"),
    summary="Gives one bit of a value; 0 past its end.",
    body=bit_bodies.GETBIT,
)


def _unit_is_bit(word):
    if word.upper() == b"BIT":
        return True
    if word.upper() == b"BYTE":
        return False
    raise SyntaxFault()


def _bits_within(value, start, end, in_bits):
    """The range as bit numbers, or None when it is empty."""
    within = parsing.clamped_range(start, end, len(value) * 8 if in_bits else len(value))
    if within is None or in_bits:
        return within
    return within[0] * 8, within[1] * 8 + 7


bitmap_command(
    "bitcount", arity=-2, flags="readonly", keys=(1, 1, 1), since="2.6.0", complexity="O(N)",
    acl_categories=("@read", "@bitmap", "@slow"), history=UNIT_HISTORY,
    summary="Counts the bits that are 1, in a value or in a part of it.",
    args=[KEY, arg("range", "block", flags=["optional"], args=[
        arg("start", "integer"), arg("end", "integer"), UNIT])],
    body=bit_bodies.BITCOUNT,
)


@bitmap_command(
    "bitpos", arity=-3, flags="readonly", keys=(1, 1, 1), since="2.8.7", complexity="O(N)",
    acl_categories=("@read", "@bitmap", "@slow"), history=UNIT_HISTORY,
    summary="Finds the first bit that is 1, or 0, in a value or in a part of it.",
    args=[KEY, arg("bit", "integer"), arg("range", "block", flags=["optional"], args=[
        arg("start", "integer"),
        arg("end-unit-block", "block", flags=["optional"], args=[arg("end", "integer"), UNIT])])],
)
def bitpos(client, args):
    bit = parsing.integer(args[2])
    if bit not in (0, 1):
        raise CommandError("ERR The bit argument must be 1 or 0.")
    start, end, in_bits = 0, -1, False
    if len(args) > 6:
        raise SyntaxFault()
    if len(args) > 3:
        start = parsing.integer(args[3])
        in_bits = len(args) == 6 and _unit_is_bit(args[5])
    if len(args) > 4:
        end = parsing.integer(args[4])
    record = client.keyspace.get(args[1])
    if record is None:
        return -bit
    within = _bits_within(record.value, start, end, in_bits)
    if within is None:
        return -1
    return _first(record.value, within, bit, open_end=len(args) <= 4)


def _first(value, within, bit, *, open_end):
    """The number of the first such bit, or -1.

    A value without an end given is followed by endless zeros, so a search for 0 ends just past it.
    """
    start, end = within
    found = find_bit(value, start, end, bit)
    return end + 1 if found < 0 and bit == 0 and open_end else found


@bitmap_command(
    "bitop", arity=-4, flags="write denyoom", keys=(2, -1, 1), since="2.6.0", complexity="O(N)",
    acl_categories=("@write", "@bitmap", "@slow"),
    summary="Combines values bit by bit and stores the result.",
    args=[
        arg("operation", "oneof", args=[
            arg(name.decode().lower(), "pure-token", name.decode()) for name in OPERATIONS]),
        arg("destkey", "key", key_spec=0),
        arg("key", "key", key_spec=1, flags=["multiple"]),
    ],
)
def bitop(client, args):
    operation, target, sources = args[1].upper(), args[2], args[3:]
    if operation not in OPERATIONS:
        raise SyntaxFault()
    if operation == b"NOT" and len(sources) != 1:
        raise CommandError("ERR BITOP NOT must be called with a single source key.")
    if operation in AGAINST_OTHERS and len(sources) < 2:
        raise CommandError(f"ERR BITOP {operation.decode()} must be called with at least two source keys.")
    client.keyspace.need(args[2:])
    records = map(client.keyspace.get, sources)
    result = combine(operation, (b"" if record is None else record.value for record in records))
    if result:
        client.keyspace.put(target, result)
    elif client.keyspace.has_value(target):
        client.keyspace.delete(target)
    return len(result)
