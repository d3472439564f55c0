"""A text that is parsed in pieces gives what it gives whole, wherever it is cut."""

import json
import random
import tracemalloc

import pytest

from resp_kv.documents import text as texts
from resp_kv.documents.values import Budget
from resp_kv.errors import CommandError

LETTERS = 'ab,:[]{}"\\u+\n\0é퀀😀'


def drawn(chance, depth=0):
    def string():
        return "".join(chance.choices(LETTERS, k=chance.choice([0, 1, 2, 12])))

    kind, count = chance.randrange(4 if depth < 3 else 2), chance.randrange(5)
    if kind < 2:
        return string() if kind else chance.choice([None, True, 0, -0.0, 1e22, 2 ** 64 - 1, chance.random()])
    children = [drawn(chance, depth + 1) for _ in range(count)]
    return children if kind == 2 else {string(): child for child in children}


def in_pieces(text):
    """Without any memory for values it cannot fall back on parsing the whole."""
    try:
        return texts.canonical_document(text, Budget(0, 0), lambda size: None)
    except CommandError:
        return None


@pytest.mark.parametrize("size", [1, 3, 20])
def test_valid_and_damaged_texts(monkeypatch, size):
    monkeypatch.setattr(texts, "PIECE_BYTES", size)
    chance, ample = random.Random(size), Budget(0, 1 << 30)
    for _ in range(200):
        style = {"ensure_ascii": chance.random() < 0.5, "indent": chance.choice([None, 1])}
        text = json.dumps(drawn(chance), **style).encode()
        stored = texts.canonical(text, ample)
        assert in_pieces(text) == stored and in_pieces(stored) is stored
        for _ in range(5):
            at = chance.randrange(len(stored) + 1)
            damaged = stored[:at] + chance.choice(["", *LETTERS]).encode() + stored[at + chance.randrange(2):]
            if (result := in_pieces(damaged)) is not None:
                assert result == texts.canonical(damaged, ample)


@pytest.mark.parametrize("size", [1, 8, 100])
def test_a_repeated_name_is_noticed(monkeypatch, size):
    monkeypatch.setattr(texts, "PIECE_BYTES", size)
    text = rb'[{"a\"":1,"b":{"b":2},"\u0061\"":[3,4]}]'
    assert in_pieces(text) is None
    whole = texts.canonical_document(text, Budget(0, 2000), lambda size: None)
    assert whole == rb'[{"a\"":[3,4],"b":{"b":2}}]'


@pytest.mark.parametrize("text", [b"[%b0]" % (b"{}," * 100_000), '"😀{}"'.format("x" * 4_000_000).encode()],
                         ids=["values", "string"])
def test_memory_is_that_of_one_piece(text):
    in_pieces(b"0")                        # loads the libraries
    tracemalloc.start()
    try:
        assert in_pieces(text) is text
        assert tracemalloc.get_traced_memory()[1] < 3 << 20
    finally:
        tracemalloc.stop()
