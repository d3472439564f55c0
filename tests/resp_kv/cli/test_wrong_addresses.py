"""A mistyped address is refused with the form that is wanted, before anything connects."""

import pytest
from typer.testing import CliRunner

from resp_kv.cli.app import app


@pytest.mark.parametrize(("line", "advice"), [
    ("status --at redis://:secret@localhost:1", "write the address as HOST:PORT"),
    ("status --at localhost", "write the address as HOST:PORT"),
    ("status --at localhost:65537", "write the address as HOST:PORT"),
    ("export x.rdb --from redis://:secret@localhost:1/db3", "the database must be a number"),
    ("import localhost:1 --to redis://localhost:1", "redis://HOST:PORT"),
])
def test_what_is_said(line, advice):
    done = CliRunner().invoke(app, line.split())
    said = done.output + str(done.exception)
    assert done.exit_code == 1 and advice in said and "secret" not in said
