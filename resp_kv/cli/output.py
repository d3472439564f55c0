"""How commands speak: results on standard output, as text or JSON; progress on standard error.

Keys, labels, paths and error messages come from users, so nothing that is printed may act as an escape code
or as rich markup. All text therefore goes through `say`, `tell`, `print_table` or `progress`. These keep
line breaks, so a caller passes a name through `escape` before it puts the name into a line.
"""

import contextlib
import json
import shlex
import sys
from datetime import UTC, datetime
from typing import Any

from resp_kv.printable import printable

WIDTH = 160                      # of tables where there is no terminal


def escape(value: object) -> str:
    r"""Return bytes, text or any other value as one line for a terminal, with escapes such as \n and \x1b."""
    return printable(value)


def shell_word(value: object) -> str:
    """Return a path or other text as one argument of a command that the reader is told to run."""
    return shlex.quote(str(value))


def time_text(unix_ms: int) -> str:
    return f"{datetime.fromtimestamp(unix_ms / 1000, UTC):%Y-%m-%d %H:%M:%S} UTC"


def say(text: object = "", *, file=None, end: str = "\n") -> None:
    """Print `text` with each of its lines escaped, on standard output unless `file` is given."""
    print(escape_lines(text), file=file, end=end, flush=True)


def warn(text: str) -> None:
    say(f"resp-kv: warning: {text}", file=sys.stderr)


def escape_lines(text: object) -> str:
    return "\n".join(map(escape, str(text).split("\n")))


def tell(as_json, facts, text):
    """One result: `facts` as a line of JSON, or `text` for people."""
    say(json.dumps(facts) if as_json else text)


def console(*, stderr=False):
    """Return a rich Console that interprets neither markup nor emoji codes in what it prints."""
    from rich.console import Console

    plain = {"stderr": stderr, "markup": False, "emoji": False, "highlight": False}
    found = Console(**plain)
    return found if found.is_terminal else Console(width=WIDTH, **plain)


def print_table(columns, rows, *, right=(), unwrapped=(), boxed=False):
    """Print `rows` with each cell escaped. `right` and `unwrapped` name columns that are aligned right, and
    that are never wrapped."""
    from rich.table import Table

    table = Table() if boxed else Table(box=None, pad_edge=False)
    for column in columns:
        table.add_column(column, justify="right" if column in right else "left", no_wrap=column in unwrapped,
                         overflow="fold")
    for row in rows:
        table.add_row(*map(escape, row))
    console().print(table)


def above(renderable: Any, lines: list[str]) -> Any:
    """Return what rich draws as a bar or a table with these lines, escaped, below it."""
    from rich.console import Group
    from rich.text import Text

    return Group(renderable, *[Text(escape(line)) for line in lines])


@contextlib.contextmanager
def progress(title, total=None):
    """A bar while the block runs, if standard error is a terminal. Gives `advance(count)`, for any thread.

    Without a total it shows that work goes on, and for how long."""
    if not sys.stderr.isatty():
        yield lambda count: None
        return
    from rich.progress import Progress, TextColumn, TimeElapsedColumn

    _, *columns = Progress.get_default_columns()          # the first one reads the title as markup
    with Progress(TextColumn("{task.description}", markup=False), *columns, TimeElapsedColumn(),
                  console=console(stderr=True), transient=True, redirect_stdout=False) as bars:
        bar = bars.add_task(escape(title), total=total)
        yield lambda count: bars.advance(bar, count)
