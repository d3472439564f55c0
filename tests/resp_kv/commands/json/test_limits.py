"""Bad input names its position, and what would take too much time or memory is refused. Nothing changes."""

import json

import pytest

STEPS, MEMORY, PAIR = "json-max-steps", "max-expanded-bytes", "ERR key plus value are"
WIDE = json.dumps(list(range(30_000)))


def nested(depth, inner="1"):
    return '{"a":' * depth + inner + "}" * depth


@pytest.mark.parametrize(("text", "position"), [
    (b'{"a":\n  x}', "line 2 column 3"), (b"[1,]", "line 1 column 3"), (b"", "line 1 column 1"),
    (b'["\xc3\xa9\xff"]', "line 1 column 4"), (b'"\\ud800"', "line 1 column 2"), (b"1 2", "line 1 column 3"),
    (b"NaN", "line 1 column 1"), (b"[1e999]", "line 1 column 2"), (b"[" * 1_000_000, "line 1 column 129")],
    ids=lambda value: str(value)[:20])
def test_bad_json(alone, text, position):
    alone("JSON.SET d $ []")
    for line in ("SET d $", "MERGE d $", "MSET d $[0] 1 e $", "ARRAPPEND d $ 1", "ARRINDEX d $",
                 "NUMINCRBY d $"):
        assert alone(f"JSON.{line}", text).endswith(f" at {position}"), line
    assert alone("JSON.GET d") == b"[]"


@pytest.mark.parametrize(("path", "position"), [
    ("$.a[", 4), ("$.a b", 4), (".a[x]", 3), ("a.", 2), ("$[1:2:0]", 2), ("$[?(@.a=1)]", 7), ("$['a]", 2),
    ("$[?(__import__('os'))]", 4), ("$[?(@.a == 1e999)]", 11), (b"$.\xff", 2), ("$[01]", 3), ("$..", 3),
    ("", 0),
    ("$[?(@.a\r\n+OK)]", 9), ("$['\\ud800']", 2)])
def test_bad_path(alone, path, position):
    alone('JSON.SET d $ {"a":[1]}')
    for name, *words in ("GET",), ("DEL",), ("TYPE",), ("SET", "1"), ("ARRPOP",), ("MGET",):
        assert alone(f"JSON.{name} d", path, *words).startswith(f"ERR invalid path at position {position}: ")
    assert alone("JSON.GET d") == b'{"a":[1]}'


def test_nesting(server):
    deepest = "$" + ".a" * 127
    assert "recursion limit exceeded" in server("JSON.SET d $", nested(129))
    assert server("JSON.SET d $", nested(127, "[]")) == b"OK"
    for line in ("SET d {} [[]]", "MERGE d {} [[]]", "MSET d {} [[]]", "ARRAPPEND d {} []",
                 "ARRINSERT d {} 0 {{}}"):
        assert "recursion limit exceeded" in server("JSON." + line.format(deepest)), line
    assert "recursion limit exceeded" in server(f"JSON.SET d {deepest[:-1]}b [[]]")
    assert server(f"JSON.ARRAPPEND d {deepest} 1") == [1]
    assert len(server("JSON.TYPE d $..*")) == 128 and server("JSON.RESP d")[:2] == [b"{", b"a"]
    assert server("RESTORE copy 0", server("DUMP d")) == b"OK"
    assert server("JSON.GET copy") == nested(127, "[1]").encode()


@pytest.mark.parametrize("line", [
    "SET d $[*] {text}", "MERGE d $[*] {text}", "MSET d $[*] {text}", "STRAPPEND d $..s {text}",
    "ARRAPPEND d $..a {text}", "ARRINSERT d $..a 0 {text}"])
def test_a_result_beyond_the_size_of_a_pair(alone, line):
    """It would have 10 GB."""
    document = json.dumps([{"s": "", "a": []}] * 10_000, separators=(",", ":")).encode()
    alone("JSON.SET d $", document)
    assert alone("JSON." + line.format(text=json.dumps("x" * 1_000_000))).startswith(PAIR)
    assert alone("JSON.GET d") == document


@pytest.mark.parametrize(("document", "path"), [
    (nested(100), "$" + "..*" * 20), (nested(100), "$" + '["a","a"]' * 60 + ".no"),
    (WIDE, "$[?(@ < -1 || $[*] == $[*].no || @ > $[?(@ < 0)] || $[*] < -1)]"),
    (WIDE, "$[" + ",".join(["29999"] * 5000) + "]"), (nested(100), "$" + "..[?(@" * 10 + ".no" + ")]" * 10),
    (WIDE, "$[?(" + " && ".join(["1 == 1"] * 100) + ")]"),
    (json.dumps([{}] * 30_000), "$[*][" + ",".join(["0"] * 5000) + "]"),
    (json.dumps(["ab" * 500_000]), '$[?(@ =~ "a[ab]{900}c")]'),
    (json.dumps([f"^a{{{number}}}$" for number in range(900)]), "$[?(@ =~ $[*])].no"),
    (WIDE, '$[?($[*] =~ "x")]'),
    (json.dumps([""]), "$[?(" + " || ".join(f'@ =~ "[\\\\pL{number}]"' for number in range(100)) + ")]"),
    (json.dumps([f"[\\pL{number}z-a]" for number in range(100)]), "$[?(@ =~ $[*])]")],
    ids=["descents", "unions", "comparisons", "indexes", "filters", "literals", "selectors", "search",
         "patterns", "no strings", "literal patterns", "invalid patterns"])
def test_a_path_that_would_run_for_long(alone, document, path):
    alone(f"CONFIG SET {STEPS} 200000")
    alone("JSON.SET d $", document)
    assert STEPS in alone("JSON.DEL d", path)
    assert json.loads(alone("JSON.GET d")) == json.loads(document)


def test_a_regular_expression_does_not_backtrack(alone):
    alone("JSON.SET d $", json.dumps(["a" * 5000 + "!"]))
    assert alone("JSON.GET d", '$[?(@ =~ "^(a+)+$")]') == b"[]"
    assert alone("JSON.GET d", '$[?(@ =~ "((a{99}){99}){99}")]') == "ERR the regular expression is too large"


@pytest.mark.slow
def test_all_paths_of_a_command_share_its_steps(alone):
    alone("JSON.SET d $", WIDE)
    assert alone("JSON.GET d $[29999]") == b"[29999]"
    assert STEPS in alone("JSON.GET d", *[f"$[{number}]" for number in range(10_000, 30_000)])


@pytest.mark.parametrize("path", [
    "$[?" + "(" * 20_000 + "@" + ")" * 20_000 + "]", "$[?(" + "!" * 20_000 + "@)]", "$" + ".a" * 40_000],
    ids=["parentheses", "negations", "length"])
def test_a_path_of_too_many_parts(alone, path):
    alone("JSON.SET d $ [1]")
    assert alone("JSON.GET d", path) in ("ERR the path has too many parts",
                                         "ERR a path has at most 65536 bytes")


def test_paths_that_cannot_match_take_little_work(alone):
    alone("JSON.SET d $", WIDE)
    assert alone("JSON.GET d", "$" + ".*" * 32_767) == b"[]"
    assert alone("JSON.GET d", "$[?($[*] == @.no)]") == b"[]"


def test_the_values_of_a_reply_count_together(alone):
    alone("JSON.SET d $", f"[{WIDE}]")
    assert MEMORY in alone("JSON.RESP d", "$[" + ",".join(["0"] * 14) + "]")


def test_rounding_floats_takes_steps(alone):
    alone(f"CONFIG SET {STEPS} 100000")
    assert STEPS in alone("JSON.SET d $", WIDE, "FPHA", "FP32")


def test_memory(alone):
    assert MEMORY in alone("JSON.MERGE d $", "[" + "{}," * 1_000_000 + "0]")
    alone("JSON.SET d $", WIDE)
    alone(f"CONFIG SET {MEMORY} 1mb")
    assert MEMORY in alone("JSON.GET d $[*]") and MEMORY in alone("JSON.RESP d")
    assert alone("RESTORE copy 0", alone("DUMP d")) == alone("JSON.SET copy $", WIDE) == b"OK"
    assert alone("JSON.ARRAPPEND d . 1") == 30_001


def test_replies(alone):
    alone("JSON.SET d $", json.dumps([nested(100, json.dumps("x" * 2_000_000)), json.loads(nested(100))]))
    alone("CONFIG SET max-reply-bytes 1mb")
    assert len(alone("JSON.GET d")) > 2_000_000
    for words in ("GET d $[0,0]",), ("MGET d d .",), ("RESP d $[0,0]",), ("GET d $[1] INDENT", " " * 100_000):
        assert "max-reply-bytes" in alone(f"JSON.{words[0]}", *words[1:]), words[0]


def test_mset_with_a_key_that_is_too_long_stores_nothing(alone):
    assert "has at most" in alone("JSON.MSET a $ 1", "k" * 65_200, "$", "1")
    assert alone("DBSIZE") == 0
