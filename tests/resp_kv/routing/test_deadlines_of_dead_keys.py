"""EXPIRE at a leader changes a record in its bytes, and must not bring back a key that is gone."""

import pytest

from tests.resp_kv.replicated import Replicated


@pytest.mark.parametrize("write", ["SET k 1", "INCR k", "HSET k f v"])
def test_expire_does_not_revive_a_key(tmp_path, write):
    nodes = Replicated(tmp_path)
    client = nodes.clients[1]
    for ending in ("DEL k", "SET k 1 PXAT 1"):
        assert client.pipeline("MULTI", write, ending, "EXPIRE k 100", "EXISTS k", "EXEC")[-1][2:] == [0, 0]
        assert client.pipeline("EXPIRE k 100", "EXISTS k") == [0, 0]
    assert client.pipeline(write, "PEXPIRE k 10")[1] == 1
    nodes.pass_ms(20)
    assert client.pipeline("EXPIRE k 100", "EXISTS k") == [0, 0]
    nodes.close()
