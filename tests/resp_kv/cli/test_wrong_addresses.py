"""A mistyped address is refused with the form that is wanted, before anything connects."""

import pytest
from typer.main import get_command
from typer.testing import CliRunner

from resp_kv.cli.address_options import address_list, is_address
from resp_kv.cli.app import app


@pytest.mark.parametrize(("line", "code", "advice"), [
    ("export x.rdb --from redis://:secret@localhost:1/db3", 64, "the database must be a number"),
    ("import localhost:1 --to redis://localhost:1", 1, "redis://HOST:PORT"),
])
def test_what_is_said(line, code, advice):
    done = CliRunner().invoke(app, line.split())
    said = done.output + str(done.exception)
    assert done.exception.exit_code == code and advice in said and "secret" not in said


def address_options(command, words=()):
    """Yield the words of each command, with one of its options that take an address."""
    for name, inner in getattr(command, "commands", {}).items():
        yield from address_options(inner, (*words, name))
    for option in command.params:
        if (option.metavar or "").startswith("HOST:PORT"):
            yield " ".join([*words, option.opts[0]])


@pytest.mark.parametrize("line", [*address_options(get_command(app)), "cluster leave", "cluster remove"])
def test_a_malformed_address_is_a_usage_error(line):
    done = CliRunner().invoke(app, [*line.split(), "redis://:secret@localhost:1"])
    assert done.exit_code == 64 and "HOST:PORT," in done.output and "secret" not in done.output


def test_the_forms_of_an_address():
    assert address_list("a:1, b:2,") == "a:1,b:2" and address_list("") == ""
    assert all(map(is_address, ["localhost:1", ":6379", "[::1]:6379", "::1:6379", "kv-0.kv_x.:65535"]))
    assert not any(map(is_address, ["", "localhost", "6379x", "a:", "a:0", "a:65536", "a:-1", "a:1:2",
                                    "a b:1", "a..b:1", "a:1,b:2", "user@a:1", "[::1]"]))
