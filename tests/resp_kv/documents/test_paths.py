"""Paths select what Redis's documentation says, and splicing agrees with changing a parsed document."""

import json
import random

import pytest

from resp_kv.documents.editing import outermost, without
from resp_kv.documents.paths import path_of
from resp_kv.documents.splices import changed
from resp_kv.documents.text import canonical, printed
from resp_kv.documents.values import Budget, formatted, root_of
from tests.sizes import seeds

SHOP = {
    "bikes": [{"id": 1, "model": "Ada", "price": 9.5, "tags": ["red", "kids"], "sold": False},
              {"id": 2, "model": "bert", "price": 20, "tags": [], "like": "^A", "sold": None},
              {"id": 9007199254740993, "model": "Cleo", "price": "ask", "parts": {"id": 4}}],
    "limit": 10, "2024-01": 1, "in": 2, "$ref": 3, "a.b": 4, "0": 5, 'q"\\': 6, "größe": 7, "\t": 8, "": 9}
SELECTED = {
    "$.limit": [10], ".limit": [10], "limit": [10], "$['limit']": [10], '["limit"]': [10],
    '$.["limit"]': [10],
    "bikes[0].id": [1], "$.bikes.[1] .id": [2], "$.bikes[-1].parts.id": [4], "$.bikes[-9].id": [1],
    "$.bikes[3]": [],
    "$.2024-01": [1], "$..in": [2], "$.$ref": [3], "$ref": [3], '$["a.b"]': [4], "$.0": [5], "$[0]": [],
    "$[0,1]": [],
    '$["q\\"\\\\"]': [6], "$.größe": [7], '$["\t"]': [8], '$[""]': [9], "$.limit.x": [], "$.bikes.id": [],
    "$..id": [1, 2, 9007199254740993, 4], "$.bikes[*].price": [9.5, 20, "ask"],
    "$.bikes.*.tags.*": ["red", "kids"],
    "$.bikes[1,0,1].id": [2, 1, 2], "$.bikes[0]['price','id']": [9.5, 1], "$.bikes[:2].id": [1, 2],
    "$.bikes[-2:].model": ["bert", "Cleo"], "$.bikes[::2].model": ["Ada", "Cleo"], "$.bikes[2:1]": [],
    "$.bikes[0].model[0:1]": [], "$.bikes[0].model[*]": [], "$..tags[1]": ["kids"],
    f"$.bikes[{10 ** 30}]": [],
    f"$.bikes[-{10 ** 30}:{10 ** 30}:{10 ** 30}].id": [1],
}
FILTERS = {
    "@.price < 10": ["Ada"], "@.price >= 9.5": ["Ada", "bert"], "@.price == 20.0": ["bert"],
    "@.price > $.limit": ["bert"],
    "@.price != 20": ["Ada", "Cleo"], "@.model > 'B'": ["bert", "Cleo"], "10 > @.price": ["Ada"],
    "@.id == 9007199254740993": ["Cleo"], "@.id == 9007199254740992": [], "@.id == true": [],
    "@.no == @.no": [],
    "@.sold": ["Ada", "bert"], "!@.sold": ["Cleo"], "@.sold == false": ["Ada"], "@.sold == null": ["bert"],
    "@.id == 1 || @.id == 2 && @.price < 5": ["Ada"], "(@.id == 1 || @.id == 2) && @.price > 10": ["bert"],
    "@.tags[*] == 'kids'": ["Ada"], "@..id == 4": ["Cleo"], "@.tags[?(@ == 'red')]": ["Ada"],
    "@.tags == $.bikes[1].tags": ["bert"], '@.model =~ "e"': ["bert", "Cleo"],
    '@.model =~ "(?i)^[ab]"': ["Ada", "bert"],
    "@.model =~ $.bikes[1].like": ["Ada"], '@.model =~ "("': [], '@.id =~ "1"': [],
    '@.model =~ "^\\\\w{3}$"': ["Ada"],
}
NAMES = ["a", "b", "", '"', "\\", "é,", "]" * 20 + '\\"\\\\']


def budget():
    return Budget(10 ** 7, 10 ** 8)


def found(text, path):
    return path_of(path.encode(), budget()).find(root_of(text, budget()))


@pytest.mark.parametrize(("path", "expected"), [
    *SELECTED.items(), *[(f"$.bikes[?({test})].model", models) for test, models in FILTERS.items()]])
def test_what_a_path_selects(path, expected):
    assert [json.loads(value.text) for value in found(printed(SHOP), path)] == expected


def test_a_filter_sees_scalars_and_the_members_of_an_object():
    assert [value.text for value in found(b'{"a":0,"b":"","c":7}', "$[?(@)]")] == [b"0", b'""', b"7"]
    assert [value.text for value in found(b'{"a":0,"b":"","c":7}', "$[?@ > 1]")] == [b"7"]
    assert found(b'"[1]"', "$[*]") == []


def random_value(chance, depth=4):
    if depth and chance.random() < 0.7:
        values = [random_value(chance, depth - 1) for _ in range(chance.randrange(4))]
        return values if chance.random() < 0.5 else dict(zip(chance.sample(NAMES, len(values)), values,
                                                             strict=True))
    return chance.choice([*NAMES, 0, -1.5, 1e100, True, None])


def places_in(value):
    """Yield (container, name or index) in the order of `$..*`."""
    steps = list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ()
    yield from ((value, step) for step in steps)
    for step in steps:
        yield from places_in(value[step])


@pytest.mark.parametrize("seed", seeds(5, in_ci=2))
def test_splicing_agrees_with_the_parsed_document(seed):
    chance = random.Random(seed)
    for _ in range(200):
        document = [random_value(chance)]
        text = canonical(json.dumps(document, indent=1).encode(), budget())
        root, matches, places = root_of(text, budget()), found(text, "$..*"), list(places_in(document))
        assert [json.loads(value.text) for value in matches] == [parent[step] for parent, step in places]
        pretty = json.dumps(document, indent=2, ensure_ascii=False).replace("e+", "e")
        assert formatted(text, b"  ", b"\n", b" ", 1 << 20).decode() == pretty

        numbers = chance.choices(range(len(matches)), k=chance.randrange(5))
        chosen = [matches[number] for number in numbers]
        wrapped, _ = changed(root, chosen, lambda value: (b"[%b]" % value.text, None), lambda size: None)
        for parent, step in [places[number] for number in numbers]:
            parent[step] = [parent[step]]
        assert wrapped == printed(document)

        document = json.loads(text)
        places = list(places_in(document))
        for number in sorted(set(numbers), reverse=True):
            del places[number][0][places[number][1]]
        assert without(root, outermost(chosen)) == printed(document)


def test_any_bytes_are_scanned_to_an_end():
    chance = random.Random(1)
    for _ in range(3000):
        text = bytes(chance.choices(b'[]{}",:\\a1', k=chance.randrange(40)))
        assert all(0 <= value.start <= value.end <= len(text) for value in found(text, "$..*"))
        assert all(value.end <= len(text) for path in ("$.a[1]", "$[-1].a") for value in found(text, path))
