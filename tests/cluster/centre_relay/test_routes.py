"""The choice of a centre relay."""

from types import SimpleNamespace

from cluster.centre_relay.routes import AVOID_MS_MAX, Routes


def routes_of(member):
    return Routes(SimpleNamespace(monotonic_ms=1), SimpleNamespace(me=member))


def test_senders_begin_with_different_relays():
    assert {routes_of(member).choose([5, 3, 4])[0] for member in range(3)} == {3, 4, 5}


def test_a_relay_that_has_failed_is_not_tried_while_another_serves():
    routes = routes_of(0)
    routes.note_failure(3, 4)
    routes.note_failure(4, 3)
    assert routes.choose([3, 4])[1] == []
    routes.env.monotonic_ms += AVOID_MS_MAX
    assert routes.choose([3, 4, 5]) == (5, [3, 4]) and routes.choose([3, 4]) == (3, [4])


def test_a_route_is_avoided_for_longer_after_each_relapse():
    routes = routes_of(0)
    for seconds in 2, 4, 8, 16, 32, 60, 60:
        routes.note_failure(3, 4)
        routes.env.monotonic_ms += 1000 * seconds - 1
        assert not routes.serves(3, 4)
        routes.env.monotonic_ms += 1
        assert routes.serves(3, 4)
