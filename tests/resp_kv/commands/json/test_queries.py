"""Filters and reads that Redis answers in milliseconds are not refused, and give the same."""

import json

import pytest

NAMES = ["Zoë", "bob", "Иван"]
ORDER = json.dumps({"items": [{"id": number, "name": "tea", "price": 4.5, "tags": ["a", "b"], "paid": True}
                              for number in range(80)]})
PRICES = b"[%b]" % b",".join([b"4.5"] * 80)


def test_ordinary_filters(server):
    people = {"names": NAMES, "ids": [7, 499, 500], "word": r"^\w+$", "letters": r"^\p{L}{2,30}$"}
    server("JSON.SET d $", json.dumps(people))
    listed = "$.ids[?(" + "||".join(f"@=={number}" for number in range(500)) + ")]"
    for path, expected in {"$.names[?(@ =~ $.word)]": NAMES, "$.names[?(@ =~ $.letters)]": NAMES,
                           '$.names[?(@ =~ "(?x) b o b")]': ["bob"], listed: [7, 499],
                           listed.replace("||", "&&").replace("==", "!="): [500]}.items():
        assert json.loads(server("JSON.GET d", path)) == expected, path
    assert server("JSON.DEL d", listed) == 2 and server("JSON.GET d .ids") == b"[500]"


@pytest.mark.parametrize("path", ["$..price", "$.items[*].price", "$..[?(@.paid == true)].price"])
def test_each_document_of_mget_brings_the_steps_for_an_ordinary_path(alone, path):
    keys = [f"order:{number}" for number in range(100)]
    alone("JSON.MSET", *[word for key in keys for word in (key, "$", ORDER)])
    alone("CONFIG SET json-max-steps 1000")
    assert alone("JSON.MGET", *keys, path) == [PRICES] * 100
    assert "json-max-steps" in alone("JSON.MGET", *keys[:1] * 100, path)
    assert "json-max-steps" in alone("JSON.MGET", *keys, "$..*..*..*")
