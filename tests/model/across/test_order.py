"""The checker on histories whose verdict is known."""

import pytest

from tests.model.across.checker import has_order
from tests.model.across.values import NIL, Command


def command(number, verbs, replies=None, ticks=0.5, **fields):
    """Return a command that begins at the time `number`."""
    replies = replies or dict.fromkeys(verbs)
    return Command(number, verbs, number, 0, ended=number + ticks, replies=replies, **fields)


@pytest.mark.parametrize("first, second, is_right", [((), (1,), True), ((1,), (1,), True), ((1,), (), False)])
def test_no_read_sees_one_write_and_then_misses_another(first, second, is_right):
    history = [command(1, {0: "set", 1: "set"}, ticks=9),
               command(2, {0: "get"}, {0: first}), command(3, {1: "get"}, {1: second})]
    assert has_order(history) == is_right


@pytest.mark.parametrize("first, second", [((), ()), ((1,), (1,)), ((1,), ())])
def test_a_transaction_has_one_time(first, second):
    history = [command(1, {0: "lend", 1: "lend"}, {0: (), 1: ()}, deadline=5),
               command(2, {0: "get", 1: "get"}, {0: first, 1: second}, ticks=9)]
    assert has_order(history) == (first == second)


@pytest.mark.parametrize("first, second, is_right", [((), (1,), True), ((2,), (), True), ((), (), False)])
def test_write_skew_has_no_order(first, second, is_right):
    history = [command(1, {0: "get", 1: "set"}, {0: first, 1: None}, ticks=9),
               command(2, {0: "set", 1: "get"}, {0: None, 1: second}, ticks=9)]
    assert has_order(history) == is_right


@pytest.mark.parametrize("is_nil", [False, True])
@pytest.mark.parametrize("is_changed", [False, True])
def test_exec_answers_nil_exactly_if_a_key_came_and_went(is_changed, is_nil):
    watch = command(1, {0: "watch"}, {0: ()}, seen={0: None})
    changes = [command(2, {0: "set"}), command(3, {0: "del"})] if is_changed else []
    transaction = command(4, {1: "set"}, NIL if is_nil else None, watch=watch)
    assert has_order([watch, *changes, transaction]) == (is_changed == is_nil)
