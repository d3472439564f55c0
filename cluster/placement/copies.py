"""How many copies of each key there shall be, and whether members have room for them.

    3                        wherever there are machines, spread over data centres as evenly as can be
    {"dc1": 3, "dc2": 2}     so many in each data centre, and none elsewhere
"""

from collections import Counter


def copies_in(replication):
    """In all."""
    return sum(replication.values()) if isinstance(replication, dict) else replication


def machines_of(holders, distinct_servers=True):
    """(data centre, machine) of each placement.Member. Without `distinct_servers` each plays a machine."""
    return [(holder.dc, holder.server if distinct_servers else holder.name) for holder in holders]


def shown(replication):
    """As the directive replication-factor is written: 3, or dc1:3,dc2:2."""
    if isinstance(replication, dict):
        return ",".join([f"{dc}:{count}" for dc, count in replication.items()])
    return str(replication)


def shortage(machines, replication):
    """Why these cannot hold so many copies, in a sentence; "" if they can."""
    room = Counter([dc for dc, _ in dict.fromkeys(machines)])
    if not isinstance(replication, dict):
        return short("there is", sum(room.values()), replication)
    for dc, copies in replication.items():
        if not room[dc]:
            return (f"nobody is in data centre {dc}, which is to have copies: there are "
                    f"{', '.join(sorted(room))}")
        if room[dc] < copies:
            return short(f"in data centre {dc} there is", room[dc], copies)
    return ""


def short(where, room, copies):
    if room >= copies:
        return ""
    return (f"{where} room for {room} {'copy' if room == 1 else 'copies'} of each key, not for {copies}: "
            "no machine holds two")
