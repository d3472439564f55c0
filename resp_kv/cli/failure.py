"""The one way in which a command of the command line fails."""

import contextlib
import json
import os
import sys
from collections.abc import Iterator

from resp_kv.cli.output import escape, say
from resp_kv.cli.url_passwords import without_passwords


class Failure(Exception):
    """A line or more for the person at the terminal; the process then ends with `exit_code`."""

    exit_code = 1


class UsageFailure(Failure):
    """The command line has a mistake that its parser cannot see."""

    exit_code = os.EX_USAGE


class Rejected(Failure):
    """The server runs, but the login, its rights or the TLS settings do not fit. Waiting does not help."""


@contextlib.contextmanager
def as_failure(*errors: type[Exception], prefix: str = "", kind: type[Failure] = Failure) -> Iterator[None]:
    """Turn these errors of the block into a Failure with their text."""
    try:
        yield
    except errors as error:
        raise kind(f"{prefix}{error}") from None


@contextlib.contextmanager
def told(as_json=False):
    """A Failure ends the process in its own words, without a traceback. So does a path that the system
    refuses, wherever a command first touches it."""
    try:
        yield
    except Failure as failure:
        complain(str(failure), as_json)
        sys.exit(failure.exit_code)
    except OSError as error:
        if not isinstance(error.filename, str | os.PathLike):
            raise
        complain(f"cannot use {escape(error.filename)}: {error.strerror}", as_json)
        sys.exit(1)


def complain(text, as_json):
    """On standard error."""
    text = without_passwords(text, sys.argv[1:])
    say(json.dumps({"error": text}) if as_json else f"resp-kv: {text}", file=sys.stderr)
