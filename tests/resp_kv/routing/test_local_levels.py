"""Commands at LOCAL_QUORUM never wait for the other data centre, although that uses the same partition."""

from contextlib import closing

import pytest

from tests.resp_kv.faulty import STEP_MS, FaultyNodes

LOCAL = "KV.CONSISTENCY READ LOCAL_QUORUM WRITE LOCAL_QUORUM"


@pytest.mark.sampled
@pytest.mark.parametrize("dcs", ["aab", "abb", "aabb", "aaab", "aaabb", "aaabbb"])
@pytest.mark.parametrize("command, reply", [("SET s 1", b"OK"), ("INCR n", 2)])
def test_writes_wait_for_no_lease_of_the_other_data_centre(tmp_path, dcs, command, reply):
    with closing(FaultyNodes(tmp_path, len(dcs), dcs=dcs)) as nodes:
        for _ in range(20):
            nodes.ask(0, LOCAL, "GET other", "INCR another")
            nodes.wait_ms(STEP_MS)
        writer = dcs.index("b")
        nodes.ask(writer, LOCAL, command)
        nodes.lose_frames(lambda frame: dcs[frame.source] != dcs[frame.target])
        pending = nodes.begin(writer, LOCAL, command)
        assert pending.is_done()
        assert nodes.finish(pending) == reply
