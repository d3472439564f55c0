"""MSET and DEL run once for each slot, so a refusal of one slot says nothing about the others.

The refused parts of MSET and MGET have two keys, which makes them jobs."""

import pytest

from cluster.quorum.outcome import LEADER_CHANGES
from tests.resp_kv.replicated import nodes

__all__ = ["nodes"]


def error_of(nodes, command, refused):
    router, run = nodes[1].router, nodes[1].router.run
    router.run = lambda job, then: then(None, LEADER_CHANGES) if job.args[1] in refused else run(job, then)
    return str(nodes.clients[1].run(*command.split()))


@pytest.mark.parametrize("command, value", [("MSET a 1 b 1 {b}x 1", b"1"), ("DEL a b", None)])
def test_the_error_says_that_other_slots_were_written(nodes, command, value):
    nodes.clients[0].run("MSET", "a", "0", "b", "0")
    error = error_of(nodes, command, [b"b"])
    assert nodes.clients[0].run("MGET", "a", "b") == [value, b"0"]
    assert error.startswith(LEADER_CHANGES.code) and error.endswith("keys of other slots were written")
    assert "nothing was done" not in error


@pytest.mark.parametrize("command, refused", [("MSET a 1 {a}x 1 b 1 {b}x 1", [b"a", b"b"]),
                                              ("MGET a b {b}x", [b"b"])])
def test_nothing_was_done_if_no_slot_was_written(nodes, command, refused):
    assert error_of(nodes, command, refused) == LEADER_CHANGES


def test_a_refusal_does_not_hide_an_error_that_promises_nothing(nodes):
    nodes[1].router.run = lambda job, then: then(None, LEADER_CHANGES if job.args[1] == b"a" else "ERR bug")
    assert str(nodes.clients[1].run(*"MSET a 1 {a}x 1 b 1 {b}x 1".split())) == "ERR bug"


def test_an_error_reply_is_no_written_slot(nodes):
    nodes[1].router.run = lambda job, then: then(b"-ERR refused\r\n", None)
    assert str(nodes.clients[1].run(*"MSET a 1 {a}x 1 b 1 {b}x 1".split())) == "ERR refused"
