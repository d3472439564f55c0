"""The drawn rounds of `make bench NAME=memory`."""

from benchmarks.memory import drawing, rounds
from benchmarks.memory.templates import LEFT_OUT, TEMPLATES
from resp_kv import commands


def test_each_command_with_keys_has_a_template_or_a_reason():
    rows = [one for row in commands.load().values() for one in (row, *(row.subcommands or {}).values())]
    drawn = {row.name for template in TEMPLATES for row in drawing.rows_in(template)}
    with_keys = {row.name for row in rows if row.handler and (row.first_key or row.movable_keys)}
    assert with_keys - drawn == set(LEFT_OUT)


def test_a_seed_draws_the_same_rounds():
    def first_rounds(seed):
        draw = drawing.Drawing(seed, drawing.all_keys(0.1), is_spread=True)
        return [draw.next_round([drawing.ALONE, drawing.SCRIPT]).clients for _ in range(5)]

    assert first_rounds(1) == first_rounds(1) != first_rounds(2)


def test_a_refusal_or_another_value_is_a_difference():
    drawn = drawing.Round("GET {string}", drawing.ALONE, 10, True, [[drawing.Command("", (b"GET", b"k"))]])
    right = [[rounds.digest("", bytes(100))]]
    assert not rounds.first_difference(drawn, right, right)
    for wrong in (bytes(99) + b"x", None, Exception("OOM")):
        assert rounds.first_difference(drawn, [[rounds.digest("", wrong)]], right)
    assert rounds.digest("~", Exception("OOM")) != rounds.digest("~", 1)
