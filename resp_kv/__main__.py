"""`python -m resp_kv`, which is the `resp-kv` command."""

import gc
import io
import os
import sys
from itertools import pairwise

from resp_kv.shell import early_signals

IMPORT_ALLOCATIONS = 1_000_000     # more than a start makes: collecting garbage would take a twentieth of it


def main() -> None:
    if sys.argv[1:2] == ["serve"]:
        early_signals.begin_server()
        gc.set_threshold(IMPORT_ALLOCATIONS)
    else:
        early_signals.begin_tool()
    from resp_kv.cli.failure import complain  # only now: a signal may come while they load
    from resp_kv.shadowing import shadowing_error

    os.umask(0o077)      # data, logs, documents with passwords: for the user of the process alone
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")      # for letters that the locale does not have
    if (problem := shadowing_error()) is not None:
        complain(problem, "--json" in sys.argv)
        sys.exit(1)
    try:
        program(sys.argv[1:])()
    except ModuleNotFoundError as error:
        print(f"resp-kv: {error.name} is not installed: run `make build` and take "
              "`.venv/bin/resp-kv`", file=sys.stderr)
        sys.exit(1)


def program(arguments):
    """What to run. A server does without the parser of options and its pictures: that is a third of the
    time that it takes to start, and ten megabytes for as long as it runs."""
    if arguments[:1] == ["serve"] and not asks_for_help(arguments):
        from resp_kv.cli.serving import main
    else:
        from resp_kv.cli.app import main
    return main


def asks_for_help(arguments):
    """Right behind a directive, `-h` is its value."""
    return "--help" in arguments or any(
        word == "-h" and (not before.startswith("--") or before in ("--json", "--test-config"))
        for before, word in pairwise(arguments))


if __name__ == "__main__":
    main()
