"""A bad path, or a working directory that is gone, ends in a sentence and leaves nothing behind."""

import os
import subprocess

import pytest

from tests.e2e import forking
from tests.e2e.server import Node

LONG, DEEP = "a" * 300, "a/" * 1500
IN_DELETED_FOLDER = ("sh", "-c", 'cd "$(mktemp -d)" && rmdir "$PWD" && exec "$@"', "sh")


def refusal(folder, *words, inside=()):
    done = forking.run(*words, cwd=folder) if not inside else subprocess.run(
        [*inside, *forking.PROGRAM, *words], cwd=folder, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1 and done.stderr.startswith("resp-kv: "), done.stderr
    assert "Traceback" not in done.stderr and not os.listdir(folder)
    return done.stderr


@pytest.mark.parametrize("words", [
    ("serve", "--dir", "~/kv"), ("serve", "--dir", "~/kv", "--test-config"), ("serve", "~/kv"),
    ("local", "--dir", "~/kv"), ("export", "~/kv"), ("restore", ".", "~/kv"),
    ("check", ".", "--salvage", "~/kv"), ("backup", "~no-such-user/kv"),
], ids=" ".join)
def test_a_tilde_that_no_shell_has_expanded(tmp_path, words):
    said = refusal(tmp_path, *words)
    assert "/kv" in said and "write the full path" in said


@pytest.mark.parametrize("words", [
    ("serve", "--dir", LONG), ("serve", "--dir", DEEP), ("serve", "--logfile", LONG, "--test-config"),
    ("local", "--dir", DEEP), ("import", LONG), ("check", LONG), ("dump", LONG), ("restore", ".", DEEP),
], ids=lambda words: " ".join(word[:12] for word in words))
def test_a_path_that_is_too_long(tmp_path, words):
    assert "too long" in refusal(tmp_path, *words)


@pytest.mark.parametrize("words", [("serve",), ("serve", "--test-config"), ("local",)], ids=" ".join)
def test_a_relative_path_in_a_deleted_working_directory(tmp_path, words):
    assert "working directory" in refusal(tmp_path, *words, inside=IN_DELETED_FOLDER)


def test_an_absolute_path_needs_no_working_directory(tmp_path):
    with Node(tmp_path, "--logfile", "node.log", inside=IN_DELETED_FOLDER) as node:
        assert node.client().set("a", "1")
        assert node.stop() == 0
