"""Counters: integers of 64 bits and long doubles, kept as text in ordinary string values.

An absent key counts as 0. The deadline of the key stays. INCRBYFLOAT adds in C's long double and
prints 17 decimals without trailing zeros, as Redis does on this processor (long_double.pyx).
"""

from functools import partial

from resp_kv.commands.strings import string_bodies
from resp_kv.commands.table import KEY, arg, command

counter_command = partial(
    command, group="string", keys=(1, 1, 1), flags="write denyoom fast",
    acl_categories=("@write", "@string", "@fast"),
)


counter_command("incr", arity=2, args=[KEY], summary="Adds one to the integer in a key.",
                body=string_bodies.INCR)
counter_command("decr", arity=2, args=[KEY], summary="Takes one from the integer in a key.",
                body=string_bodies.DECR)
counter_command("incrby", arity=3, args=[KEY, arg("increment", "integer")],
                summary="Adds an integer to the integer in a key.", body=string_bodies.INCRBY)
counter_command("decrby", arity=3, args=[KEY, arg("decrement", "integer")],
                summary="Takes an integer from the integer in a key.", body=string_bodies.DECRBY)
counter_command("incrbyfloat", arity=3, since="2.6.0", args=[KEY, arg("increment", "double")],
                summary="Adds a floating point number to the number in a key.",
                body=string_bodies.INCRBYFLOAT)
