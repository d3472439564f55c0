"""The two names under which a node writes: the upper halves of its actors (`actor_of` in hlc.pyx).

A collection notes only the last add of each name, and a delete or a rewrite covers all adds up to that one
(head.pyx). But the log of a data centre goes on while an entry of the log over all replicas is undecided, and
the other way round. If one node led both under one name, that entry's adds could be covered before anybody
had seen them. So in the log of its data centre a node inverts one bit of its name. Release 0.4 takes that for
a node that has left.
"""

LOCAL_NAME_BIT = 1 << 62       # of an actor


def names_of(actor: int) -> tuple[str, str]:
    """Return the digits with one of which the id of an actor's node begins."""
    return f"{actor >> 32:08x}", f"{(actor ^ LOCAL_NAME_BIT) >> 32:08x}"
