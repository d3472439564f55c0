"""What of a member touches the outside world, piece by piece."""

from types import SimpleNamespace

from cluster.members.timekeeper import Timekeeper
from resp_kv.shell.cluster.cluster_shell import ClusterShell
from resp_kv.shell.cluster.handshake import Identity
from tests.cluster.topology import document_of, member_of

HOUR_MS = 3_600_000


def greeted_shell(clock_ms):
    """(a shell, its Timekeeper, links to two others that have greeted it at 0 with this time)."""
    document = document_of([member_of(number) for number in range(3)], [(0, 1, 2)])
    keeper = Timekeeper(3, 0, 500)
    shell = object.__new__(ClusterShell)
    shell.cluster_node = SimpleNamespace(document=document)
    shell.membership = SimpleNamespace(index=0)
    shell.peers, shell.environment = SimpleNamespace(now_ms=0), SimpleNamespace(monotonic_ms=0)
    shell.heard_clock = lambda link, report: keeper.heard(
        document.indices[link.node_id], report.time_ms, shell.environment.monotonic_ms)
    links = [SimpleNamespace(
        node_id=member_of(number).node_id, member=-1, outgoing=False, ready=True,
        state=SimpleNamespace(ready_ms=0, round_trips_ms=[], other=Identity("", "", 1, clock_ms)))
        for number in (1, 2)]
    return shell, keeper, links


def test_a_turn_that_takes_long_does_not_make_others_look_ahead():
    """As one that founds a cluster on a busy machine: all go by the time at which it began."""
    shell, keeper, links = greeted_shell(HOUR_MS)
    keeper.now_ms(HOUR_MS, 0)
    shell.peers.now_ms = 600
    for link in links:
        shell.identify(link)
    assert keeper.agreed and keeper.correction_ms == 0


def test_a_new_document_does_not_bring_back_the_time_of_long_ago():
    """All clocks were an hour ahead when the nodes greeted each other, and have been set right since."""
    shell, keeper, links = greeted_shell(2 * HOUR_MS)
    keeper.now_ms(2 * HOUR_MS, 0)
    for link in links:
        shell.identify(link)
    assert keeper.agreed and keeper.correction_ms == 0
    shell.peers.now_ms = shell.environment.monotonic_ms = HOUR_MS
    keeper.now_ms(2 * HOUR_MS, HOUR_MS)
    for member in (1, 2):
        keeper.heard(member, 2 * HOUR_MS, HOUR_MS)
    assert keeper.correction_ms == 0
    for link in links:
        shell.identify(link)
    assert keeper.correction_ms == 0
