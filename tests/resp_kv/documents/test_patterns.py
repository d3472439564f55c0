"""A regular expression finds what the regex crate finds, which is the library of Redis's module."""

import random

import pytest
from pydantic_core import SchemaError, SchemaValidator

from resp_kv.documents.patterns.searching import finds
from resp_kv.documents.text import printed
from resp_kv.documents.values import Budget
from resp_kv.errors import CommandError
from tests.sizes import seeds

LETTERS = "aabbAkK\u212asſßéÉëИиσςΣ中😀1٣²_‿\u0301\u200dⒶ  \u00a0\u2003\x0b\x1c\n\r-]&#."
SETS = [*r". \w \W \d \D \s \S \pL \p{Lu} \P{Ll} \p{Greek} \p{Emoji} \x61 \u00e9 \x{3c3} \n \. \#".split(),
        *r"[ab] [^a] [^\W\d] [\w&&[^a-k]] [\pL--\p{Latin}] [a-k~~b-s] [[:alpha:]] []a] [^]\s] [а-я-]".split(),
        "[a b]", "[a#]\nb]", r"\ "]
LOOKS = r"^ $ \A \z \b \b \B \< \> \b{start} \b{end} \b{start-half} \b{end-half}".split()
REPEATS = ["*", "+", "?", "*?", "+?", "{2}", "{0}", "{0,2}", "{2,}", "{1,3}?", "{ 1, 2 }", " +", "+ ?", "+*"]
FLAGS = ["i", "i", "m", "s", "x", "mR", "U", "-i", "is-x", "-u", "i-u"]
SIGNS = [*"[[[]]]^--&~ab \n#\\(){}|*+?,12:", "&&", r"\d", "[:alpha:]", "(?", r"\x", r"\b"]


def budget(steps=2_000_000):
    return Budget(steps, 33 << 20)


def drawn_pattern(chance, depth=2):
    parts = []
    for _ in range(chance.randint(1, 3)):
        if depth and chance.random() < 0.25:
            opening = chance.choice(["(", "(?:", f"(?{chance.choice(FLAGS)}:", f"(?<n{chance.random()}>"])
            part = f"{opening}{drawn_pattern(chance, depth - 1)})"
        else:
            part = chance.choice(chance.choice([LETTERS, SETS, SETS, LOOKS]))
        flags = f"(?{chance.choice(FLAGS)})" * (chance.random() < 0.25)
        parts += flags, part, chance.choice(REPEATS) * (chance.random() < 0.3), "|" * (chance.random() < 0.1)
    return "".join(parts)


def drawn_signs(chance):
    signs = "".join(chance.choices(SIGNS, k=chance.randint(1, 7)))
    return chance.choice(["", "(?x)"]) + chance.choice([signs, f"[{signs}]"])


@pytest.mark.parametrize("seed", seeds(20))
@pytest.mark.parametrize(("draw", "letters", "count"), [
    (drawn_pattern, LETTERS, 300), (drawn_signs, "[]^-&~ab \n#,12:A", 1500)], ids=["patterns", "signs"])
def test_drawn_patterns_agree_with_the_crate(draw, letters, count, seed):
    chance, results, shared = random.Random(seed), [], budget(10 ** 9)
    for _ in range(count):
        pattern = draw(chance)
        try:
            crate = SchemaValidator({"type": "str", "pattern": pattern})
        except SchemaError:
            finds(printed(pattern), "ab", shared)  # raises nothing
            continue
        for _ in range(20):
            text = "".join(chance.choices(letters, k=chance.randrange(6)))
            results.append(finds(printed(pattern), text, shared))
            assert results[-1] == crate.isinstance_python(text), (pattern, text)
    assert min(results.count(True), results.count(False)) > count


@pytest.mark.parametrize(("pattern", "matching", "other"), [
    (r"^\w+$", "Zoë", "Zo ë"), (r"\W", "€", "Иван"), (r"^\d$", "٣", "²"), (r"\s", "\u00a0", "\x1c"),
    (r"\bZo\b", "«Zo»", "Zoë"), (r"o\B", "Zoë", "Zo"), (r"^[^\W\d]+$", "Иван", "Иван٣"),
    (r"(?i)^οδος$", "ΟΔΟΣ", "ΟΔΟ"), (r"(?-u)^\w+$", "bob", "Zoë"), ("(?x) b o b # a name", "bob", "b o b"),
    (r"^\p{L}{2,30}$", "И" * 30, "И" * 31), (r"^[\w.]{1,64}@[\w.]{1,255}$", "zoë@bücher.de", "zoë@"),
    (r"^.{1,5000}$", "é" * 5000, "é" * 5001),
    ("(?i)^(" + "|".join(f"customer-{number}" for number in range(500)) + ")$",
     "Customer-499", "customer-500"),
    ("(?x)[a- -[]", "A", "b"),
    # Only RE2 has these forms.
    (r"^\Qa.b\E+$", "a.bb", "axb"), (r"\101[\102]", "AB", "ab"), (r"\p{^Greek}", "a", "σ"),
    (r"^[\w-.]+$", "a-b.c", "a,b"), ("^{a}$", "{a}", "a"), ("^[[(]a[)]$", "[a)", "a)"), (r"[\<]", "<", "a")],
    ids=lambda value: ascii(value[:20]))
def test_ordinary_patterns(pattern, matching, other):
    assert finds(printed(pattern), matching, budget()) and not finds(printed(pattern), other, budget())


@pytest.mark.parametrize("pattern", [
    "(a", "a)", "a|[", "*a", "a{2,1}", "a|\\", r"(a)|\1", "(?=a)", r"a|\p{No such}", "a|[b-a]", r"a\b{no}"])
def test_an_invalid_pattern_matches_nothing(pattern):
    assert not finds(printed(pattern), "aa", budget())


@pytest.mark.parametrize(("pattern", "complaint"), [
    ("a" * 70_000, "too large"), ("a{" + "9" * 5000 + "}", "too large"), ("(){999999999}", "too large"),
    ("(a{30000}" * 1000, "too large"), ("a{30000}{0}" * 1000, "too large"),
    ("(?i)[" + r"[\w\W]" * 1000 + "]", "json-max-steps"),
    ("".join(rf"[\d{number}]" for number in range(1000)), "max-expanded-bytes")],
    ids=lambda value: value[:16])
def test_a_pattern_that_would_take_long_to_compile(pattern, complaint):
    with pytest.raises(CommandError, match=complaint):
        finds(printed(pattern), "a", budget())


def test_a_cached_pattern_costs_the_same():
    def searches_until_refused():
        limited, count = budget(10_000), 0
        with pytest.raises(CommandError, match="json-max-steps"):
            while finds(printed(r"^[\w§]+\b"), "Иван", limited):
                count += 1
        return count

    assert searches_until_refused() == searches_until_refused() > 0
