"""Every row of the command table that has keys, with each key in a slot of its own: by itself, in a
transaction and in a script. A whole database with the same data gives the expected replies."""

import pytest

from resp_kv.commands.routes import Route
from resp_kv.resp.encoding import elements_of
from tests.e2e.differential.episodes import SCRIPT, keys_of
from tests.resp_kv.routing.across import twins
from tests.resp_kv.routing.across.five_nodes import five_nodes, multi
from tests.resp_kv.routing.across.twins import KEYED, SIZES, RawClient, RowCalls, resolved
from tests.sizes import seeds

pytestmark = pytest.mark.slow
ROWS = [row for row in KEYED if row.route not in (Route.SCRIPT, Route.WATCH, Route.TWO_DATABASES)]
DRAWS = 3
FORMS = {
    "alone": lambda words: [words],
    "transaction": lambda words: multi(words, ["EVAL", "return", 2, "a", "b"]),
    "script": lambda words: [["EVAL", SCRIPT, 0, *words]]}


class UntaggedCalls(RowCalls):
    def new_name(self, kind, number):
        name = super().new_name(kind, number)
        return b"%d%b" % (number, kind) + name[1:]


def reply_in(form, client, words):
    reply = client.ask_all(FORMS[form](resolved(client, words)))[-1]
    return elements_of(reply)[0] if form == "transaction" and reply.startswith(b"*") else reply


@pytest.mark.parametrize("seed", seeds(18))
@pytest.mark.parametrize("form", FORMS)
def test_it_does_what_a_whole_database_does(form, seed):
    rows = [row for row in ROWS if form != "alone" or (row.route != Route.ONE_KEY and not row.blocks)]
    wrong = []
    with five_nodes() as cluster:
        hello = ["HELLO", 2 + seed % 2]
        spread, whole = RawClient(cluster, seed % 5, hello), RawClient(cluster, 0, hello, ["SELECT", 1])
        if seed % 4 > 1:
            spread.ask_all([["CONFIG", "SET", "notify-keyspace-events", "KAm"]])
        for number, row in enumerate(rows, seed):
            calls = UntaggedCalls(seed, row)
            drawn = [calls.call() for _ in range(1 if row.route == Route.ONE_KEY else DRAWS)]
            filling = calls.filling(drawn[0], list(SIZES)[number % len(SIZES)])
            for client in spread, whole:
                client.ask_all(multi(*filling))
            for words in drawn:
                found, expected = (reply_in(form, client, words) for client in (spread, whole))
                if form == "script" and found[:1] == expected[:1] == b"*" and row.group == "set":
                    found, expected = (b"".join(sorted(elements_of(one))) for one in (found, expected))
                    wrong += [f"{words!r:.300}"] * (found != expected and row.name not in twins.UNEQUAL)
                else:
                    wrong += twins.differences([words], [found], [expected])
            if row.is_write:
                keys = dict.fromkeys(key for words in drawn for key in keys_of(words))
                wrong += twins.differences_in(spread, whole, keys)
        assert spread.node.router.across.counts["recordings"] > len(rows) // 4
    assert not wrong, "\n".join(wrong)
