"""The checker of the scenario `across` on short histories, each beside a twin with the opposite verdict."""

import pytest

from tests.sim.across.checker import check_history
from tests.sim.across.request import Request
from tests.sim.clock import EPOCH_MS
from tests.sim.history import NO, OK, UNKNOWN
from tests.sim.transactions.checker import Anomaly
from tests.sim.whole.operation import Form

BOTH = "MULTI SET s0 v1; SET s1 v2"
TRANSFER = "MULTI DECRBY n0 5; INCRBY k0 5"
DONE = ["OK", "OK"]
DEADLINE = EPOCH_MS + 10


def has_order(*lines, is_pipeline=False):
    """A line is (start ms, end ms, commands, reply or result). An EXEC is guarded by the last WATCH."""
    requests, watch = [], None
    for number, (start_ms, end_ms, text, reply) in enumerate(lines, 1):
        first, _, rest = text.partition(" ")
        form, text = (Form.TRANSACTION, rest) if first in ("MULTI", "EXEC") else (Form.COMMAND, text)
        requests.append(Request(
            number, form, [tuple(command.split()) for command in text.split(";")],
            watch=watch if first == "EXEC" else None, connection=1 if is_pipeline else number,
            start_us=1000 * start_ms, end_us=1000 * end_ms, reply=reply,
            result=reply if reply in (NO, UNKNOWN) else OK))
        watch = requests[-1] if first == "WATCH" else watch
    try:
        check_history(requests)
    except Anomaly as anomaly:
        assert anomaly.what.startswith("no order explains")
        return False
    return True


@pytest.mark.parametrize("outcome, possible", [
    ([-5, 5], [["-5", "5"]]), (NO, [[None, None]]), (UNKNOWN, [["-5", "5"], [None, None]])])
def test_a_transfer_takes_effect_once_or_not_at_all_as_its_reply_says(outcome, possible):
    for shown in ["-5", "5"], [None, None], ["-5", None], [None, "5"], ["-10", "10"]:
        audit = 2, 3, "MULTI MGET n0 k0", [shown]
        assert has_order((0, 1, TRANSFER, outcome), audit) == (shown in possible)


@pytest.mark.parametrize("beside", [[], [(0, 9, "SET s1 v3", "OK")], [(0, 9, "APPEND s1 v3", 4)]])
def test_no_plain_read_sees_one_write_and_then_misses_the_other(beside):
    history = (0, 9, BOTH, DONE), *beside, (1, 2, "GET s0", "v1")
    assert has_order(*history, (3, 4, "GET s1", "v2"))
    assert not has_order(*history, (3, 4, "GET s1", None))


def test_mget_is_atomic_only_in_a_transaction():
    assert has_order((0, 9, BOTH, DONE), (1, 2, "MGET s0 s1", ["v1", None]))
    assert not has_order((0, 9, BOTH, DONE), (1, 2, "MULTI MGET s0 s1", [["v1", None]]))


def test_two_plain_sets_keep_their_order_around_a_transaction():
    history = (0, 9, BOTH, DONE), (1, 2, "SET s0 v3", "OK"), (3, 4, "SET s1 v4", "OK")
    assert has_order(*history, (10, 11, "MGET s0 s1", ["v1", "v4"]))
    assert not has_order(*history, (10, 11, "MGET s0 s1", ["v3", "v2"]))


def test_write_skew_has_no_order():
    first = 0, 9, "MULTI GET n0; SET k0 1", [None, "OK"]
    assert has_order(first, (0, 9, "MULTI GET k0; SET n0 2", ["1", "OK"]))
    assert not has_order(first, (0, 9, "MULTI GET k0; SET n0 2", [None, "OK"]))


def test_a_set_is_not_shown_twice():
    rest = (4, 5, "SET s0 v2", "OK"), (10, 11, "GET s0", "v1")
    assert has_order((0, 9, "SET s0 v1", "OK"), *rest)
    assert not has_order((0, 9, "SET s0 v1", "OK"), (1, 2, "GET s0", "v1"), *rest)
    assert not has_order((0, 3, "SET s0 v1", "OK"), (1, 2, "GET s0", "v1"), *rest)
    assert not has_order((0, 9, "SET s0 v1", "OK"), (1, 2, "MULTI GET s0", ["v1"]), *rest)


def test_a_plain_read_does_not_go_back_behind_a_write_that_is_under_way():
    reads = (1, 2, "GET s0", "v1"), (4, 5, "GET s0", None)
    assert not has_order((0, 9, "APPEND s0 v1", 2), *reads)
    assert not has_order((0, 3, "APPEND s0 v1", 2), *reads)
    assert not has_order((0, 9, BOTH, DONE), *reads)


@pytest.mark.parametrize("between, is_changed", [
    ([], False),
    ([(2, 3, "MULTI GET n0; SET s1 v3", [None, "OK"])], False),
    ([(2, 3, TRANSFER, NO)], False),
    ([(2, 3, TRANSFER, [-5, 5])], True),
    ([(2, 3, "SET n0 1", "OK"), (4, 5, "DEL n0", 1)], True)])
def test_exec_answers_nil_exactly_if_a_watched_key_has_changed(between, is_changed):
    history = (0, 1, "WATCH s0 n0", "OK"), *between
    assert has_order(*history, (6, 7, "EXEC SET s0 v1", None)) == is_changed
    assert has_order(*history, (6, 7, "EXEC SET s0 v1", ["OK"])) != is_changed


def test_neither_a_mark_nor_a_placeholder_may_show():
    history = (0, 1, "SET s0 v3", "OK"), (2, 9, BOTH, DONE)
    assert has_order(*history, (3, 4, "PEXPIRETIME s0", -1), (3, 4, "GET s1", None))
    assert not has_order(*history, (3, 4, "PEXPIRETIME s0", 2**63 + 1))
    assert not has_order(*history, (3, 4, "GET s1", ""))


def test_a_held_key_expires_neither_early_nor_late():
    history = (0, 1, f"SET s0 v1 PXAT {DEADLINE}", "OK"), (2, 30, "MULTI GET s0; SET s1 v2", ["v1", "OK"])
    assert has_order(*history, (5, 6, "GET s0", "v1"), (15, 16, "GET s0", None))
    assert not has_order(*history, (5, 6, "GET s0", None))
    assert not has_order(*history, (15, 16, "GET s0", "v1"))


def test_no_read_finds_a_key_expired_that_is_being_renewed():
    history = (0, 1, f"SET s0 v1 PXAT {DEADLINE}", "OK"), (9, 20, "PERSIST s0", 1)
    assert not has_order(*history, (15, 16, "GET s0", None))
    assert not has_order(*history, (15, 16, "MULTI GET s0", [None]))
    assert not has_order(*history, (21, 22, "GET s0", None))


def test_a_pipeline_keeps_its_order_for_a_key():
    history = (0, 9, BOTH, DONE), (0, 9, "GET s0", None)
    assert has_order(*history)
    assert not has_order(*history, is_pipeline=True)


def test_a_transaction_sees_all_its_keys_at_one_time():
    history = [(0, 1, f"SET {key} 1 PXAT {DEADLINE}", "OK") for key in ("s0", "n0")]
    for shown in ["1", "1"], [None, None], ["1", None], [None, "1"]:
        assert has_order(*history, (5, 15, "MULTI GET s0; GET n0", shown)) == (shown[0] == shown[1])


def test_two_deletes_do_not_count_one_value():
    history = (0, 1, "SET s0 v1", "OK"), (2, 9, "DEL s0", 1)
    assert has_order(*history, (2, 9, "DEL s0", 0))
    assert not has_order(*history, (2, 9, "DEL s0", 1))


def test_a_read_shows_no_failed_set_that_a_later_read_misses():
    history = (0, 1, "SET s0 v1", "OK"), (2, 3, "SET s0 v2", UNKNOWN), (6, 7, "GET s0", "v1")
    assert has_order(*history, (4, 5, "MULTI GET s0; GET s1", ["v1", None]))
    assert not has_order(*history, (4, 5, "MULTI GET s0; GET s1", ["v2", None]))
