"""A mistyped command line ends with an exit code of its own.

The parser's is 2, which `status` and `doctor` use for "something needs attention".

`-h HOST`, as redis-cli takes it, is such a mistake. Here `-h` shows the help and ends with 0, which a script
would take for a healthy cluster.
"""

import contextlib
import itertools
import os
import sys

import typer
from typer.core import TyperGroup

from resp_kv.cli.connecting.urls import PERCENT_ENCODING
from resp_kv.cli.failure import complain
from resp_kv.cli.output import escape_lines
from resp_kv.cli.url_passwords import may_be_split, without_passwords

OF_THE_PARSER = 2
SPLIT_URL = ("the command line has a mistake, which is not shown because it may be a part of a password. "
             f"{PERCENT_ENCODING}, and %20 for a space")


class Commands(TyperGroup):
    """Ends with EX_USAGE, 64, where the parser refuses the words. With --json it says why in JSON."""

    def make_context(self, *args, **kwargs):
        with own_exit_code():
            return super().make_context(*args, **kwargs)

    def parse_args(self, ctx, args):
        if hint := hint_for_host(self, args):
            ctx.fail(hint)
        return super().parse_args(ctx, args)

    def invoke(self, ctx):
        with own_exit_code():
            return super().invoke(ctx)


def hint_for_host(command, words):
    """Return what to write in place of `-h HOST`, or None if the words have no such thing."""
    given = dict(itertools.pairwise(words))
    remaining = iter(words)
    for word in remaining:
        inner = getattr(command, "commands", {})
        options = {name: option for option in command.params for name in option.opts if name[0] == "-"}
        if word in inner:
            command = inner[word]
        elif word in options and not options[word].is_flag:
            next(remaining, None)
        elif word == "--":
            break
        elif word == "-h":
            host = next(remaining, "-")
            if host.startswith("-") or host in inner:
                break
            address = host if ":" in host else f"{host}:{given.get('-p', 6379)}"
            if command.name == "serve":
                return f"-h shows the help. To listen on an address, write --bind {host}"
            if "--at" in options or inner:
                return f"-h shows the help. To name a node, write --at {address} behind the command"
            if command.name in ("import", "export", "restore"):
                return f"-h shows the help. Name a node by its URL, such as redis://{address}"
    return None


@contextlib.contextmanager
def own_exit_code():
    try:
        yield
    except Exception as error:             # typer does not export the class of its usage errors
        if not isinstance(error, typer.Exit) and getattr(error, "exit_code", 0) == OF_THE_PARSER:
            hide_passwords(error)
            if "--json" in sys.argv:
                complain(error.format_message(), as_json=True)  # type: ignore[attr-defined]
                raise typer.Exit(os.EX_USAGE) from None
            error.exit_code = os.EX_USAGE  # type: ignore[attr-defined]
            error.message = escape_lines(error.message)  # type: ignore[attr-defined]
        raise


def hide_passwords(error):
    """The parser's errors repeat the words that it refuses."""
    error.message = without_passwords(error.message, sys.argv[1:])
    if may_be_split(sys.argv[1:]):
        error.format_message = lambda: SPLIT_URL
