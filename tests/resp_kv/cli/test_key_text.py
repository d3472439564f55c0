"""A key as the tools print it can be typed back."""

import pytest
from hypothesis import given, strategies

from resp_kv.cli.key_text import key_in, key_text

TEXTS = {
    b"bin\xff\x00": r"bin\xff\x00", rb"bin\xff": r"bin\\xff", rb"App\Models\User": r"App\Models\User",
    rb"App\notes": r"App\\notes", b"\\\n": r"\\\n", b"\\\\": "\\\\\\", b" a b ": r"\x20a b\x20",
    b"\x85": r"\x85", "\x85\xa0".encode(): r"\u0085\u00a0", "Zoë\u200b😀".encode(): r"Zoë\u200b😀",
    "\U000e0001".encode(): r"\U000e0001", rb"\ud800\UFFFFFFFF": r"\ud800\UFFFFFFFF", b"": "",
}
PIECES = [*b"\\ \n\x00\x85\xc2\xffnxuU0d8"]


@pytest.mark.parametrize("key", TEXTS)
def test_the_text_of_a_key(key):
    assert key_text(key) == TEXTS[key]
    assert key_in(TEXTS[key].encode()) == key


@given(strategies.lists(strategies.sampled_from(PIECES)).map(bytes) | strategies.binary())
def test_any_key_comes_back(key):
    text = key_text(key)
    assert text.isprintable() and key_in(text.encode()) == key
