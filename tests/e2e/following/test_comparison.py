"""The comparison of source and target reads a hash with two commands, and a field may expire between them."""

from tests.e2e.following.harness import contents, first_difference
from tests.e2e.moving_in.sources import VIEWS, hash_view


def test_a_field_that_expires_while_it_is_read_is_left_out(node, monkeypatch):
    def view_with_expiry(ask, key):
        def ask_and_expire(*words):
            reply = ask(*words)
            client.hpexpire(key, 0, "expires")
            return reply

        return hash_view(ask_and_expire, key)

    client = node.client()
    client.hset("hash", mapping={"stays": 1, "expires": 2})
    monkeypatch.setitem(VIEWS, b"hash", view_with_expiry)
    assert contents(node) == {(0, b"hash"): (b"hash", [((b"stays", b"1"), -1)], -1)}


def test_a_difference_in_the_middle_of_long_values_is_shown():
    padding = ["same"] * 1000
    expected, found = first_difference([*padding, "one", *padding], [*padding, "other", *padding])
    assert "'one'" in expected and "'other'" in found
