"""Commands below a majority use no commit log, and still see what one has staged at the same node."""

from tests.resp_kv.replicated import nodes, parsed

__all__ = ["nodes"]


def test_an_element_is_popped_once(nodes):
    logged, unlogged = nodes.clients[0], nodes.new_client(0)
    unlogged.run("KV.CONSISTENCY", "READ", "ONE", "WRITE", "ONE")
    logged.run("RPUSH", "q", "first", "second")
    nodes.hold(0, 1)
    nodes.hold(0, 2)
    assert logged.send("LPOP", "q") == unlogged.send("LPOP", "q") == b""
    nodes.let_go()
    nodes.pass_ms(1)
    assert parsed(logged.output() + unlogged.output()) == [b"first", b"second"]
