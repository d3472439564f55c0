"""Whether cluster clients in all data centres get the same map of slots.

At the level of a majority, commands go to the leader wherever their client is, and a client has to know the
nodes of other data centres to outlast the loss of its own. Each data centre keeps a map of its own where its
nodes may answer alone, and where it is one of several full sites, of which none has a majority. Half of what
its clients send would otherwise cross to the other side and back.

Only the topology and the configuration decide, and no measured distance, since all nodes have to agree.
"""

from collections import Counter
from collections.abc import Collection
from typing import Any

from cluster.placement.cluster_version import ONE_LOG_ACROSS_CENTRES
from cluster.placement.document import Document
from cluster.quorum.levels import LOCAL, code_of, is_majority, outlying

DEFAULT_LEVELS = "read-consistency", "write-consistency"
LEVEL_DIRECTIVES = *DEFAULT_LEVELS, "user-consistency"


def deciding_levels(config: Any) -> set[int]:
    """Return the default levels, and the LOCAL levels of users, whose clients have to stay in their site."""
    users = config.get("user-consistency").values()
    levels = {level for choices in users for level in (choices.read, choices.write) if level in LOCAL}
    return levels | {code_of(config.get(name), writing=True) for name in DEFAULT_LEVELS}


def common_ranks(document: Document, levels: Collection[int]) -> list[list[int]] | None:
    """Return the replicas of each partition in the order in which they lead, if several data centres share
    a map at these levels. Otherwise return None."""
    dcs = [member.dc for member in document.members]
    if document.cluster_version < ONE_LOG_ACROSS_CENTRES or len(set(dcs)) == 1 or not levels:
        return None
    ranks = []
    for replicas in document.placement:
        places = [dcs[member] for member in replicas]
        behind = outlying(places)
        has_full_sites = not behind and 1 < min(Counter(places).values()) < len(places)
        if has_full_sites or not all(is_majority(level, len(replicas)) for level in levels):
            return None
        tiers = {member: behind >> position & 1 for position, member in enumerate(replicas)}
        ranks.append(sorted(replicas, key=tiers.__getitem__))
    return ranks
