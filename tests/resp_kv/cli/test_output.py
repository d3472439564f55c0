"""Users' text reaches the terminal as text: no escape code, no markup, no forged line."""

import json

import pytest

from resp_kv.cli import output
from resp_kv.cli.failure import complain


@pytest.mark.parametrize(("value", "shown"), [
    ("user:42", "user:42"), ("Zürich 東京".encode(), "Zürich 東京"), (17, "17"),
    (b"\x1b[2Ja\r\nb\x07\x7f", r"\x1b[2Ja\r\nb\x07\x7f"), (b"\xff\x9b", r"\xff\x9b"), ("\udcff", r"\xff"),
    ("\x9b31m", r"\x9b31m"), ("a\u202eb\u2028", r"a\u202eb\u2028"), ("\ud800", r"\ud800")])
def test_escape(value, shown):
    assert output.escape(value) == output.escape(shown) == shown


def test_results_and_failures_keep_only_their_line_breaks(capsys):
    output.tell(False, {}, "one\x1b[2J\ntwo\r\udcff")
    complain("no \x1b]0;title\x07", False)
    assert capsys.readouterr() == ("one\\x1b[2J\ntwo\\r\\xff\n", "resp-kv: no \\x1b]0;title\\x07\n")


def test_json_keeps_the_text_whole(capsys):
    facts = {"key": "\x1b\x7f\x9b\udcff"}
    output.tell(True, facts, "")
    assert json.loads(capsys.readouterr().out) == facts


def test_cells_are_neither_markup_nor_emoji(capsys):
    output.print_table(("dc", "key"), [("eu[/west]", b"\x1b\n"), ("[bold]x", "a:smile:b")])
    assert capsys.readouterr().out.split() == ["dc", "key", "eu[/west]", r"\x1b\n", "[bold]x", "a:smile:b"]


def test_the_title_of_a_progress_bar_is_text(capsys, monkeypatch):
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    with output.progress("[/a]\x07", 1) as advance:
        advance(1)
    assert r"[/a]\x07" in capsys.readouterr().err
