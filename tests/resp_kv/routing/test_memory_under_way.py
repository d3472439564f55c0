"""What the clients of a cluster's node have under way together is bounded."""

import pytest

from cluster.atomic import write_limit
from resp_kv.routing import across_slots
from resp_kv.routing.pipeline import large_commands
from tests.resp_kv.replicated import parsed
from tests.resp_kv.routing.test_large_values import MB, PatientClient, nodes

__all__ = ["nodes"]


def test_the_parts_of_a_command_start_as_others_finish(nodes, monkeypatch):
    monkeypatch.setattr(across_slots, "PARTS_MAX", 8)
    router, most = nodes[1].router, []
    run, running = router.run, set()

    def run_part(job, then):
        running.add(job)
        most.append(len(running))
        run(job, lambda *outcome: (running.remove(job), then(*outcome)))

    monkeypatch.setattr(router, "run", run_part)
    keys = [f"key:{number}" for number in range(300)]
    client = nodes.clients[1]
    assert client.run("MSET", *[word for key in keys for word in (key, key)]) == b"OK"
    assert client.run("MGET", *keys) == [key.encode() for key in keys]
    assert client.run("DEL", *keys, "absent") == 300 and max(most) == 8


def test_large_commands_take_turns(nodes, monkeypatch):
    monkeypatch.setattr(large_commands, "bytes_max", 2 * MB)
    clients = [PatientClient(nodes, nodes[1]) for _ in range(9)]
    turns = nodes[1].rig.node.traffic.large_commands
    for number, client in enumerate(clients[1:]):
        client.send("RPUSH", "queue", bytes([number]) * (MB - 100), go=False)
    assert turns.bytes <= 2 * MB and len(turns.waiting) == 6
    assert clients[0].send("PING", go=False) == b"+PONG\r\n"
    assert [parsed(client.output())[0] for client in clients[1:]] == list(range(1, 9))
    assert turns.bytes == 0 and not turns.waiting


@pytest.mark.slow
def test_a_leader_reads_more_long_strings_than_it_keeps(nodes):
    keys, client = [f"{{a}}{number}" for number in range(12)], nodes.clients[1]
    for number, key in enumerate(keys):
        client.run("SET", key, bytes([number + 1]) * MB)
    for node in nodes.nodes:
        node.rig.flush_to_tables()
    assert client.run("BITOP", "XOR", "{a}all", *keys) == MB
    assert client.run("GETRANGE", "{a}all", 0, 0) == bytes([12])
    assert client.pipeline("MULTI", *[f"APPEND {key} x" for key in keys], "EXEC")[-1] == [MB + 1] * 12
    assert client.run("DEL", *keys) == 12


def test_a_container_lowers_the_limit_on_writes(nodes):
    script = "for i = 1, 5 do redis.call('SETBIT', '{a}' .. i, 8e7, 1) end"
    write_limit.fit(400 * MB)
    try:
        reply = nodes.clients[1].run("EVAL", script, 1, "{a}")
    finally:
        write_limit.fit(0)
    assert "at most 34 MB; nothing was stored" in str(reply) and nodes.clients[1].run("EXISTS", "{a}1") == 0


@pytest.mark.parametrize("database", [0, 1])
def test_the_writes_of_a_batch_do_not_add_up(nodes, database):
    client = nodes.clients[1]
    client.run("SELECT", database)
    assert client.pipeline(*[f"SETBIT {{a}}{number} {8 * MB - 1} 1" for number in range(24)]) == [0] * 24
    assert nodes.longest_frame < 12 * MB
    assert client.run("EXISTS", *[f"{{a}}{number}" for number in range(24)]) == 24
