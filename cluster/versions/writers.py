"""The names under which a node writes: the upper halves of its actors (`actor_of` in hlc.pyx).

A collection notes only the last add of each name, and a delete or a rewrite covers all adds up to that one
(head.pyx). So whoever adds under a name must have seen all its earlier adds. But an entry of one log may be
undecided, or completed by another leader, while its node goes on in another log or without one. A node
therefore inverts one bit of its name in the log of its data centre, and another for the collections that it
writes without a log.
"""

LOCAL_NAME_BIT = 1 << 62       # of an actor
UNLOGGED_NAME_BIT = 1 << 61
NAME_BITS = LOCAL_NAME_BIT | UNLOGGED_NAME_BIT
NODE_BITS = 0xFFFFFFFF00000000 ^ NAME_BITS         # alike in all actors of a node


def names_of(actor: int) -> tuple[str, ...]:
    """Return the digits with one of which the id of an actor's node begins, the actor's own first."""
    return tuple(f"{(actor ^ bits) >> 32:08x}" for bits in (0, LOCAL_NAME_BIT, UNLOGGED_NAME_BIT, NAME_BITS))
