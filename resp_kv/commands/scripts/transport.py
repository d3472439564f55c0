"""FUNCTION DUMP and RESTORE: libraries as bytes that real Redis servers read and write as well.

    payload  =  (0xF5, string: the code of a library)*  version u16  CRC-64 u64 of all before it
"""

from functools import partial
from struct import error as StructError

from resp_kv.commands.help import wrong_subcommand
from resp_kv.commands.library_quorum import after_change, before_change
from resp_kv.commands.scripts.functions import changing, functions_of, library_command
from resp_kv.commands.table import arg
from resp_kv.errors import CommandError
from resp_kv.rdb.reader import Reader, written_string
from resp_kv.rdb.versions import FOOTER_BYTES, check_footer, sealed
from resp_kv.resp.values import OK

LIBRARY = 0xF5
POLICIES = (b"FLUSH", b"APPEND", b"REPLACE")
CODE_BYTES_MAX = 64 << 20


@library_command("function|dump", arity=2, flags="noscript",
                 complexity="O(N) where N is the number of functions",
                 summary="All libraries in the form that FUNCTION RESTORE reads.")
def dump(client, args):
    return sealed(b"".join([bytes([LIBRARY]) + written_string(code)
                            for code in functions_of(client).libraries.values()]))


@changing("function|restore", arity=-3, flags="write denyoom noscript",
          complexity="O(N) where N is the number of functions on the payload",
          args=[arg("serialized-value", "string"), arg("policy", "oneof", flags=["optional"], args=[
              arg(name.lower().decode(), "pure-token", name.decode()) for name in POLICIES])],
          summary="Adds the libraries that FUNCTION DUMP gave, here or on a Redis server.")
def restore(client, args):
    policy = args[3].upper() if len(args) > 3 else b"APPEND"
    if len(args) > 4:
        raise wrong_subcommand(args)
    if policy not in POLICIES:
        raise CommandError("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
    codes = codes_in(args[2])
    yield from before_change(client)
    functions_of(client).restore(client, codes, policy.decode().lower())
    yield from after_change(client)
    return OK


def codes_in(payload):
    check_footer(payload)
    text = payload[:-FOOTER_BYTES]
    reader, codes, total = Reader(text), [], 0
    try:
        while reader.at < len(text):
            if reader.number("B", 1) != LIBRARY:
                raise CommandError("ERR given type is not a function")
            codes.append(reader.string(partial(check_code, total)))
            total += len(codes[-1])
    except StructError:
        raise CommandError("ERR Failed loading library name and code") from None
    return codes


def check_code(before, size):
    if before + size > CODE_BYTES_MAX:
        raise CommandError(f"ERR the libraries of a payload may expand to at most {CODE_BYTES_MAX >> 20} MB")
