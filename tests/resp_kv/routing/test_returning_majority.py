"""A command that was routed around the commit log takes the log after all if a majority is back in time."""

from contextlib import closing

from tests.resp_kv.faulty import FaultyNodes


def test_it_builds_on_the_entry_that_it_has_waited_for(tmp_path):
    with closing(FaultyNodes(tmp_path)) as nodes:
        nodes[0].coordinator.defaults.sloppy = nodes[0].coordinator.defaults.sloppy_spread = True
        assert nodes.ask(0, "APPEND k a") == 1
        nodes.lose_frames(lambda frame: frame.kind == "a")
        nodes.begin(0, "APPEND k b")
        for member in (1, 2):
            nodes[0].coordinator.roster.set_gone(member, True)
            nodes[0].coordinator.roster.set_alive(member, False)
        waiting = nodes.begin(0, "APPEND k c")
        nodes.heal()
        assert nodes.finish(waiting) == 3 and nodes.ask(1, "GET k") == b"abc"
