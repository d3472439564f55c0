"""The ids of stream entries tell which replica has made them."""

from tests.resp_kv.replicated import Replicated


def test_another_replica_gives_entries_ids_of_its_own(tmp_path):
    nodes = Replicated(tmp_path)
    nodes.lose(0)
    nodes.clients[1].run_patiently("INCR", "n")
    ids = nodes.clients[1].pipeline("XADD s * f v", "XADD s NOMKSTREAM * f v", "XADD s MAXLEN 5 * f v")
    assert [int(id.split(b"-")[1]) for id in ids] == [100_000, 10_100_000, 20_100_000]
    nodes.close()
