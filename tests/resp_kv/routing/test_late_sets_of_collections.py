"""A SET that has failed arrives after logged commands have gone on writing the collection that it missed.

It has no effect then, as it has none on a string. In particular, it does not remove the older items.
"""

import pytest

from tests.resp_kv.faulty import nodes

__all__ = ["nodes"]

AT_ONE = "KV.CONSISTENCY READ ONE WRITE ONE"
TYPES = {"hash": ("HSET", "HLEN", 2), "set": ("SADD", "SCARD", 1), "list": ("RPUSH", "LLEN", 1),
         "zset": ("ZADD", "ZCARD", 2)}


def fail_at_cut_off_node(nodes, *command):
    nodes.split([0, 1], [2])
    nodes.ask(2, AT_ONE, command)          # leaves what a write to a majority leaves when it fails
    nodes.wait_ms(50)


def counts(nodes, command):
    nodes.repair()
    nodes.repair()
    at_leader = nodes.ask(0, command)
    nodes.split([0], [1], [2])
    return {at_leader, *[nodes.ask(number, AT_ONE, command) for number in range(3)]}


@pytest.mark.parametrize("size", [3, 100])
@pytest.mark.parametrize("kind", TYPES)
def test_the_older_items_stay(nodes, kind, size):
    add, count, words = TYPES[kind]
    nodes.ask(0, (add, "k", *range(size * words)))
    fail_at_cut_off_node(nodes, "SET", "k", "text")
    nodes.ask(0, (add, "k", *[-1] * words))
    assert counts(nodes, f"{count} k") == {size + 1}


def test_they_stay_if_the_string_has_expired(nodes):
    nodes.ask(0, "SADD k a b")
    fail_at_cut_off_node(nodes, "SET", "k", "text", "PX", 10)
    nodes.ask(0, "SADD k c")
    assert counts(nodes, "SCARD k") == {3}


def test_they_stay_if_only_the_deadline_has_changed(nodes):
    nodes.ask(0, "SADD k a b")
    fail_at_cut_off_node(nodes, "SET", "k", "text")
    nodes.ask(0, "EXPIRE k 1000")
    assert counts(nodes, "SCARD k") == {2}


def test_a_delete_below_a_majority_still_removes_them(nodes):
    nodes.ask(0, "SADD k a b")
    fail_at_cut_off_node(nodes, "DEL", "k")
    nodes.ask(0, "SADD k c")
    assert counts(nodes, "SCARD k") == {1}
