"""Compiled paths select what python-jsonpath selects in the parsed document.

The library has its own lexer, parser and selectors here. Only Redis's comparisons and indexes are added.
"""

import json
import operator
import random

import pytest
from jsonpath import JSONPath, JSONPathEnvironment
from jsonpath.filter import RelativeFilterQuery
from jsonpath.match import JSONPathMatch
from jsonpath.parse import Parser

from resp_kv.documents.editing import outermost, without
from resp_kv.documents.paths import path_of
from resp_kv.documents.splices import changed
from resp_kv.documents.text import printed
from resp_kv.documents.values import DEPTH_MAX, Budget, array_of, root_of
from resp_kv.errors import CommandError
from tests.sizes import seeds

NAMES = ["a", "a", "b", "b", "ab", "é", "", '"', "\\", "😀", '"a":[{', "==1]", "]" * 20 + '\\"\\\\']
STRINGS = [*NAMES, "a ", "a!", "a\n", "a#", "\0", "\x7f", "\uffff", "'", "1"]
NUMBERS = ["0", "-0.0", "1", "1.0", "10E-1", "-1", "2", "0.1", "0.3", "0.30000000000000004", "-4.95",
           "1.5e-7", "1.0e+100", "5e-324", "999999999999999", "99999999999.9999", "9007199254740992",
           "9007199254740993", "9007199254740992.0", "18446744073709551615", "1.8446744073709552e19",
           "-9223372036854775808"]
SCALARS = [*NUMBERS, *map(json.dumps, STRINGS), *["true", "false", "null"] * 2]
ORDERS = {"==": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


class AllMatches(RelativeFilterQuery):
    def __init__(self, path, start):
        super().__init__(path)
        self.start = start

    def evaluate(self, context):
        return tuple(match.obj for match in resolved(self.path, getattr(context, self.start), context.root))


class ReferenceParser(Parser):
    def parse_relative_query(self, stream):
        start = "current" if stream.next().value == "@" else "root"
        return AllMatches(JSONPath(env=self.env, segments=self.parse_query(stream)), start)

    parse_absolute_query = parse_relative_query

    def parse_integer_literal(self, stream):
        exact, literal = int(stream.current().value), super().parse_integer_literal(stream)
        literal.value = exact
        return literal


class Reference(JSONPathEnvironment):
    parser_class = ReferenceParser
    max_recursion_depth = DEPTH_MAX + 2

    def getitem(self, obj, key):
        if isinstance(obj, str):           # the library would slice it
            return []
        return obj[max(key, -len(obj)) if isinstance(key, int) else key]

    def compare(self, left, symbol, right):
        if symbol in ("&&", "||"):
            return super().compare(left, symbol, right)
        if symbol == "!=":
            return not self.compare(left, "==", right)
        left, right = [side if isinstance(side, tuple) else (side,) for side in (left, right)]
        return any(compares(one, symbol, other) for one in left for other in right)


REFERENCE = Reference(strict=True, well_typed=False, filter_caching=False)


def compares(one, symbol, other):
    if type(one) is not type(other) and {type(one), type(other)} != {int, float}:
        return False
    if isinstance(one, list | dict):
        return symbol == "==" and json.dumps(one, sort_keys=True) == json.dumps(other, sort_keys=True)
    return "=" in symbol if one is None else ORDERS[symbol](one, other)


def resolved(path, start, root):
    matches = [JSONPathMatch(filter_context={}, obj=start, parent=None, path="$", parts=(), root=root)]
    for segment in path.segments:
        matches = segment.resolve(matches)
    return list(matches)


def drawn_value(chance, depth):
    if not depth or chance.random() < 0.2:
        return json.loads(chance.choice(SCALARS))
    values = [drawn_value(chance, depth - 1) for _ in range(chance.randrange(5))]
    return values if chance.random() < 0.5 else {chance.choice(NAMES): value for value in values}


def drawn_segments(chance, depth, least):
    segments = []
    for _ in range(least + chance.choice([0, 0, 1, 1, 2])):
        selectors = ",".join(drawn_selector(chance, depth) for _ in range(chance.choice([1, 1, 2, 3])))
        name = chance.choice("ab**é")
        segments.append(chance.choice([f"[{selectors}]", f"..[{selectors}]"] * 2 + [f".{name}", f"..{name}"]))
    return "".join(segments)


def drawn_selector(chance, depth):
    if depth and chance.random() < 0.4:
        return "?" + drawn_condition(chance, depth)
    start, stop = chance.randint(-5, 3), chance.choice(["", 0, 1, 3, -1, -9, 2 ** 40])
    return chance.choice([json.dumps(chance.choice(NAMES), ensure_ascii=chance.random() < 0.5), "*",
                          str(start), f"{start}:{stop}", f"{start}:{stop}:{chance.choice([1, 2, 2 ** 40])}"])


def drawn_condition(chance, depth):
    def query():
        return chance.choice("@@@$") + drawn_segments(chance, depth - 1, 0)

    kind = chance.random()
    if kind < 0.25:
        joined = chance.choice(["&&", " || "]).join(drawn_condition(chance, depth) for _ in range(2))
        return chance.choice([joined, f"({joined})", f"!({joined})"])
    if kind < 0.4:
        return chance.choice(["", "!"]) + query()
    sides = [query(), chance.choice(SCALARS) if kind < 0.85 else query()]
    return chance.choice([*ORDERS, " == ", "!="]).join(sides[::chance.choice([1, 1, -1])])


def compiled(path):
    return path_of(path.encode(), Budget(10 ** 7, 10 ** 8))


def check(text, path):
    """Compare reading, setting and deleting. Return whether the path has a match."""
    root, document = root_of(text, Budget(10 ** 9, 10 ** 9)), json.loads(text)
    matches, expected = compiled(path).find(root), resolved(REFERENCE.compile(path), document, document)
    assert array_of(matches) == printed([match.obj for match in expected]), (text, path)
    assert [value.depth for value in matches] == [len(match.parts) for match in expected], (text, path)
    for match in expected:
        step = match.parts[-1]
        match.parent.obj[step if isinstance(step, str) else max(step, 0)] = "new"
    replaced, _ = changed(root, matches, lambda _: (b'"new"', None), lambda size: None)
    assert replaced == printed(document), (text, path)
    assert without(root, outermost(matches)) == printed(without_new(document)), (text, path)
    return bool(matches)


def without_new(value):
    if isinstance(value, dict):
        return {name: without_new(member) for name, member in value.items() if member != "new"}
    return [without_new(one) for one in value if one != "new"] if isinstance(value, list) else value


@pytest.mark.parametrize("seed", seeds(20))
def test_drawn_paths_in_drawn_documents(seed):
    chance = random.Random(seed)
    cases = [(printed([drawn_value(chance, 3), drawn_value(chance, 2)]), "$" + drawn_segments(chance, 2, 1))
             for _ in range(800)]
    assert sum(check(*case) for case in cases) > 200


@pytest.mark.parametrize("symbol", [*ORDERS, "!="])
def test_every_pair_of_scalars(symbol):
    text = printed(list(map(json.loads, SCALARS)))
    assert sum(check(text, f"$[?(@{symbol}{literal})]") for literal in SCALARS) > len(SCALARS) // 2


@pytest.mark.parametrize("path", ["$..*", "$..a[-1]", "$..[?@.a[1]==7]", "$" + ".*" * DEPTH_MAX],
                         ids=lambda path: path[:16])
def test_the_deepest_document(path):
    assert check(b'{"a":[0,' * (DEPTH_MAX // 2) + b"7" + b"]}" * (DEPTH_MAX // 2), path)


def test_filters_that_differ_in_their_values_are_parsed_once():
    one = compiled("$[?(@.a == 'é' && 0<@.b && @.b<2)]")
    other = compiled('$[?(@.a ==1e2 && 0<@.b && @.b<"")]')
    assert one.query.segments is other.query.segments
    assert one.query.literals == ('"é"'.encode(), b"0", b"2")
    assert other.query.literals == (b"100.0", b"0", b'""')
    assert check(b'[{"==1]":2},{"==1]":1}]', '$[?(@["==1]"]==2)]')
    with pytest.raises(CommandError, match="position 15"):
        compiled("$[?(@.a==12345)!]")
