"""The generated references are up to date, and write a command's arguments as the server takes them."""

import pytest

from docs import generate
from resp_kv.commands import load
from resp_kv.commands.table import row_of


def test_generated_pages_are_up_to_date():
    stale = [name for name, text in generate.pages().items() if (generate.DOCS / name).read_text() != text]
    assert stale == [], "run `make docs`"


@pytest.mark.parametrize(("command", "syntax"), [
    ("ZUNION", "[WEIGHTS weight [weight ...]]"),
    ("ZINTERSTORE", "[WEIGHTS weight [weight ...]]"),
    ("CLIENT LIST", "[ID client-id [client-id ...]]"),
    ("MIGRATE", "[KEYS key [key ...]]"),
    ("MSET", "key value [key value ...]"),
    ("SORT", "[GET get-pattern [GET get-pattern ...]]"),
    ("CLIENT TRACKING", "[PREFIX prefix [PREFIX prefix ...]]"),
    ("BITFIELD_RO", "[GET encoding offset [GET encoding offset ...]]"),
])
def test_a_token_is_repeated_only_where_the_command_wants_it(command, syntax):
    load()
    assert syntax in generate.command_line(row_of(command.encode().split()))
