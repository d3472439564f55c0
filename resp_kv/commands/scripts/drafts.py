"""The code that a transaction's own commands load or delete, as its later commands have to see it.

On a cluster SCRIPT and FUNCTION run at the client's node after the leader has run the commands with keys
(routing/split_transaction.py). Until then their effects exist only as drafts, which change nothing.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from resp_kv.commands.routes import Route
from resp_kv.commands.scripts.functions import functions_of
from resp_kv.commands.scripts.libraries import Functions
from resp_kv.commands.scripts.scripts import scripts_of, with_text, without_shebang
from resp_kv.errors import CommandError
from resp_kv.scripting.lua import ScriptFailed, sha1


class DraftScripts:
    """The scripts of a node, as they will be after some commands of a transaction."""

    def __init__(self, node: Any) -> None:
        self.node = node
        self.texts: dict[bytes, bytes] = {}        # that these commands have given, by SHA-1
        self.is_flushed = False

    def follow(self, row: Any, args: list[bytes]) -> list[bytes] | None:
        """Take in the next command, and return its words for a node that may have other scripts. Return None
        for an EVALSHA whose script the transaction has flushed."""
        if row.name == "script|flush" and [word.upper() for word in args[2:]] in ([], [b"ASYNC"], [b"SYNC"]):
            self.texts, self.is_flushed = {}, True
        elif row.name == "script|load":
            self.texts[sha1(args[2])] = args[2]
        elif row.route == Route.SCRIPT and row.name.startswith("evalsha"):
            return self.spelled_out(args)
        elif row.route == Route.SCRIPT and row.name.startswith("eval"):
            self.texts[sha1(args[1])] = args[1]
        return args

    def spelled_out(self, args: list[bytes]) -> list[bytes] | None:
        text = self.texts.get(args[1].lower())
        if text is not None and self.compiles(text):
            return with_text(args, text)
        return None if self.is_flushed else scripts_of(self.node).spelled_out(args)

    def compiles(self, text: bytes) -> bool:
        try:
            scripts_of(self.node).lua.compile(without_shebang(text)[1], b"@user_script")
        except (CommandError, ScriptFailed):
            return False
        return True


class DraftShelf:
    """A copy of a Shelf's libraries that is neither saved nor shared."""

    changes = 0

    def __init__(self, libraries: dict[str, tuple[int, bytes | None]]) -> None:
        self.libraries = dict(libraries)

    def put(self, codes: dict[str, bytes | None]) -> None:
        self.libraries.update({name: (0, code) for name, code in codes.items()})

    def is_unconfirmed(self, name: str, code: bytes | None) -> bool:
        return False

    def confirm(self, names: Iterable[str]) -> None:
        """No change of a draft comes from another node."""


@contextmanager
def draft_functions(client: Any) -> Iterator[None]:
    """Let FUNCTION and FCALL use a copy of the node's libraries, which is dropped at the end."""
    real = functions_of(client)
    draft = Functions(real.scripts, DraftShelf(real.shelf.libraries))
    draft.libraries, draft.functions = dict(real.libraries), dict(real.functions)
    draft.seen = draft.shelf.changes
    real.scripts.functions = draft
    try:
        yield
    finally:
        real.scripts.functions = real
