"""Background work: all that an idle node can do, what clients leave, a share of their requests at least."""

from cluster.bus.pace import BUSY, FULL, LEAST, SHARE, Pace


def done_in(pace, seconds, requests_a_second, size=1):
    """How many records go out in some seconds, one after the other as `spend` permits."""
    done, ready_ms = 0, 0.0
    for ms in range(0, seconds * 1000, 10):
        pace.refill(ms, requests_a_second * ms // 1000)
        while ready_ms <= ms:
            ready_ms = ms + pace.spend(size)
            done += size
    return done


def test_an_idle_node_works_at_full_speed_however_busy_that_makes_it():
    assert 0.8 * FULL * 5 < done_in(Pace(lambda: 1.0), 5, 0) < 1.1 * FULL * 5


def test_beside_clients_who_take_all_there_is_it_is_a_share_of_their_requests():
    load = 20_000
    done = done_in(Pace(lambda: 1.0), 60, load)
    assert done < 60 * (SHARE * load + LEAST) * 1.05 + FULL       # the first second learns
    assert done > 60 * (SHARE * load + LEAST) * 0.8


def test_beside_few_clients_it_takes_what_they_leave():
    """The loop's time goes to both: 10,000 records a second fill half of it."""
    pace = Pace(lambda: pace.rate / 10_000 * BUSY)
    done = done_in(pace, 60, 1000)
    assert 0.6 * 10_000 * 60 < done < 1.2 * 10_000 * 60


def test_beside_clients_it_begins_slowly_however_long_there_was_time_to_spare():
    pace = Pace(lambda: 0.1)
    for ms in range(0, 10_000, 10):
        pace.refill(ms, ms)
    assert pace.spend(LEAST) > 500


def test_it_never_stands_still():
    assert done_in(Pace(lambda: 1.0), 10, 5_000) > 10 * LEAST / 2


def test_a_clock_that_stands_still_or_goes_back_gives_nothing():
    pace = Pace(lambda: 0.0)
    pace.refill(1000, 0)
    pace.refill(1000, 10**9)
    pace.refill(500, 10**9)
    assert pace.load == 0 and pace.spend(0) == 0


def test_a_spender_that_does_not_wait_leaves_no_debt_that_starves_the_others():
    pace = Pace(lambda: 1.0)
    for ms in range(0, 60_000, 1000):
        pace.refill(ms, ms)
        pace.spend(100 * LEAST, patience_ms=1000)
    assert 1000 < pace.spend(10) < 1100
