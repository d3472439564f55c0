"""Three nodes whose databases 1 to 7 are whole. Node 1 leads database 1, node 2 leads 2, node 0 leads 3."""

import pytest

from cluster.placement.databases import numbers_of
from tests.resp_kv.replicated import Replicated, parsed
from tests.resp_kv.rig import encode

PARTITIONS = 16
LEADER, FOLLOWER, OTHER = 1, 0, 2


@pytest.fixture
def nodes(tmp_path):
    made = Replicated(tmp_path, 3, [[(partition + i) % 3 for i in range(3)]
                                    for partition in range(PARTITIONS)])
    for node in made:
        for keyspace, number in zip(node.rig.node.keyspaces, numbers_of(range(1, 8), PARTITIONS)):
            keyspace.database = number
    for client in made.clients:
        client.run("SELECT", "1")
    yield made
    made.close()


def transaction(*commands):
    """Return MULTI, the commands and EXEC as bytes. A command is a line, or a list of words."""
    return b"".join([encode(*(words.split() if isinstance(words, str) else words))
                     for words in ("MULTI", *commands, "EXEC")])


def executed(client, *commands):
    """Return the reply of EXEC."""
    replies = parsed(client.raw(transaction(*commands)))
    assert len(replies) == len(commands) + 2, replies
    return replies[-1]
