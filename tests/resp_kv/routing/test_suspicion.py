"""A leader that the Sentinels' heartbeats show to be frozen gets no further command."""

from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


def test_commands_avoid_a_suspected_leader_until_it_answers(nodes):
    assert nodes.clients[1].run_patiently("INCR", "a") == 1
    for other in (1, 2):
        nodes.hold(other, 0)
        nodes.hold(0, other)
    nodes.pass_ms(1250)
    for other in (1, 2):
        nodes[other].coordinator.remote.suspect(0, 1250)
    assert nodes.clients[1].run_patiently("INCR", "a") == 2
    nodes.let_go()
    nodes.run()
    assert nodes[1].coordinator.roster.is_responsive(0)
