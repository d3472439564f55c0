"""A member that is out of its mind against a running node: recorded frames of all kinds, changed a little.

Three real nodes talk through relays that keep what was said: reads, writes, repair, gossip. Then one of them
is killed, and a program with its id and the secret says the same to another node, damaged. That one goes
on serving, holds what was written, also after a kill -9, and nothing it met was a surprise to it.

FUZZ_SECONDS asks for more cases, FUZZ_SEED repeats the frames; a failure leaves them in the assertion.
"""

import contextlib
import os
import select

import pytest

from cluster.bus.wire import BadFrame
from tests.e2e.bus import Caller
from tests.e2e.cluster import SECRET
from tests.e2e.conftest import forking
from tests.e2e.recorded import Recorded
from tests.e2e.server import eventually
from tests.fuzz.mutations import Mutator
from tests.fuzz.rounds import rounds

__all__ = ["forking"]
SEED = os.environ.get("FUZZ_SEED", "1")
FUZZED, SWEPT = 5, 9                 # databases that the recorded frames are about


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Recorded(tmp_path_factory.mktemp("cluster")) as made:
        record(made)
        yield made


def record(cluster):
    """Have the nodes say something of every kind."""
    clients = [cluster[number].client(db=FUZZED) for number in range(3)]
    for number in range(60):
        client = clients[number % 3]
        client.set(f"fuzzed {number}", "1")
        client.incr(f"fuzzed {number}")
        client.expire(f"fuzzed {number}", 1000)
        client.get(f"fuzzed {number - 1}")
        client.delete(f"fuzzed {number - 3}")
    for node in cluster.nodes:         # only a spread database forwards a plain SET as such
        for number in range(20):
            node.client().set(f"fuzzed {number}", "1")
    flushing = cluster[0].client(db=SWEPT, single_connection_client=True)
    flushing.execute_command("KV.CONSISTENCY", "WRITE", "ONE")         # a flush outside the log is a sweep
    flushing.flushdb()
    cluster.kill(2)
    cluster.wait_for_loss(2)
    for number in range(100):
        clients[number % 2].incr(f"fuzzed {number}")
    cluster.start(2)
    eventually(lambda: (clients[0].execute_command("KV.REPAIR", "ALL"), "M" in cluster.frames)[1])
    eventually(lambda: set("WARVFOXYDGMN") <= set(cluster.frames))


@pytest.mark.slow
def test_a_mad_member(cluster):
    own_id = cluster[2].client().cluster("MYID").decode()
    client = cluster[0].client()
    for number in range(100):
        client.set(f"kept {number}", f"value {number}")
    cluster.kill(2)
    cluster.wait_for_loss(2)
    # Without greetings, gossip (which is believed of others) and sweeps, of which thousands are thousands
    # of FLUSHDB: test_coordinator_fuzz.py has those.
    frames = [frame for kind, some in cluster.frames.items() if kind not in "HICJEGD" for frame in some]
    sent = attack(cluster[0], own_id, Mutator(SEED, frames), client)
    assert "Traceback" not in cluster[0].log, (SEED, sent[-20:])
    values = [b"value %d" % number for number in range(100)]
    for node in cluster.running():
        assert node.client().mget([f"kept {number}" for number in range(100)]) == values, (SEED, sent[-20:])
    cluster.kill(0)
    cluster.start(0)
    assert cluster[0].client().mget([f"kept {number}" for number in range(100)]) == values, SEED


def attack(node, own_id, mutator, client):
    """Say mad things on one connection after another; what was said."""
    sent = []
    for _ in rounds(40, 1 / 2):
        with Caller(node.port) as caller:
            assert caller.greet(SECRET, own_id)[0] == "J", (SEED, sent[-20:])
            with contextlib.suppress(OSError, BadFrame):
                for _ in range(100):
                    sent.append(mutator.next())
                    caller.send(sent[-1])
                    drain(caller.sock)
        number = len(sent) % 100
        assert client.get(f"kept {number}") == b"value %d" % number, (SEED, sent[-20:])
    return sent


def drain(sock):
    """Take what has come; OSError when the other side has closed."""
    while select.select([sock], [], [], 0)[0]:
        if not sock.recv(1 << 20):
            raise ConnectionResetError
