"""A mistyped command line ends with an exit code of its own.

The parser's is 2, which `status` and `doctor` use for "something needs attention".
"""

import contextlib
import os
import sys

import typer
from typer.core import TyperGroup

from resp_kv.cli.failure import complain
from resp_kv.cli.output import escape_lines

OF_THE_PARSER = 2


class Commands(TyperGroup):
    """Ends with EX_USAGE, 64, where the parser refuses the words. With --json it says why in JSON."""

    def make_context(self, *args, **kwargs):
        with own_exit_code():
            return super().make_context(*args, **kwargs)

    def invoke(self, ctx):
        with own_exit_code():
            return super().invoke(ctx)


@contextlib.contextmanager
def own_exit_code():
    try:
        yield
    except Exception as error:             # typer does not export the class of its usage errors
        if not isinstance(error, typer.Exit) and getattr(error, "exit_code", 0) == OF_THE_PARSER:
            if "--json" in sys.argv:
                complain(error.format_message(), as_json=True)  # type: ignore[attr-defined]
                raise typer.Exit(os.EX_USAGE) from None
            error.exit_code = os.EX_USAGE  # type: ignore[attr-defined]
            error.message = escape_lines(error.message)  # type: ignore[attr-defined]
        raise
