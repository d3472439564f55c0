"""A node or an engine survives a broken invariant, and its callers may hide the exception. No test passes
with one: conftest.py watches those of this process, and e2e/server.py the logs of real ones."""

from contextlib import contextmanager
from unittest.mock import patch

import cluster.errors
import engine.errors

LOGGED = "broken invariant: "


@contextmanager
def no_broken_invariant():
    """Raise the first BrokenInvariant at the end, in place of whatever has followed from it. A test that
    expects one takes it out of the list that this yields."""
    broken = []

    def note(error, _text):
        broken.append(error)

    try:
        with (patch.object(cluster.errors.BrokenInvariant, "__init__", note),
              patch.object(engine.errors.BrokenInvariant, "__init__", note)):
            yield broken
    finally:
        if broken:
            raise broken[0]


def check_log(text):
    assert LOGGED not in text, text[text.find(LOGGED):][:3000]
