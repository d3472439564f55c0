"""Keeps SWAPDB and changes of functions atomic with the rest of their transaction, across a crash.

Those live in node.json and functions.json, which are replaced before the transaction's records are stored
(node/atomicity.pyx). Until the records are durable, a third file has what the two held before:

    kv-undo   {"sequence": n, "hlc": n, "files": {name: text, or null if there was no such file}}

The numbers say how far the engine had come. Nothing else is written between them and the transaction, whose
records a restart finds all or none of. So a start that finds the engine no further puts the files back. A
transaction in the log raises the sequence, and one that was ingested as a table raises the timestamp.
"""

import json
from contextlib import suppress
from pathlib import Path
from typing import Any

from cluster.errors import StoreError, StoreFault, WriteRefused
from engine.errors import EngineError
from resp_kv.shell.durable_file import read_file, remove_file, replace_file
from resp_kv.shell.identity import FILE as IDENTITY_FILE
from resp_kv.shell.library_file import FILE as LIBRARY_FILE

FILE = "kv-undo"
COVERED = IDENTITY_FILE, LIBRARY_FILE


class UndoFile:
    def __init__(self, directory: str, engine: Any) -> None:
        self.folder, self.engine = Path(directory), engine
        self.path = str(self.folder / FILE)

    def begin(self) -> None:
        """Call this before the files change. Raises WriteRefused."""
        try:
            texts = {name: read_file(str(self.folder / name)) for name in COVERED}
            replace_file(self.path, json.dumps({
                "sequence": self.engine.stats()["sequence"], "hlc": self.engine.greatest_hlc,
                "files": {name: text and text.decode("latin-1") for name, text in texts.items()}}).encode())
        except OSError as error:
            raise WriteRefused(f"MISCONF these writes are refused: {error}. Nothing was stored") from None

    def commit(self) -> None:
        """The records are stored. Raises StoreFault."""
        try:
            self.engine.sync()
            remove_file(self.path)
        except (EngineError, OSError) as error:
            raise StoreFault(f"MISCONF these writes could not be made durable ({error}), so they may or may "
                             "not be kept. Check the disk") from None

    def cancel(self) -> None:
        """The transaction was refused, and the files are as before."""
        with suppress(OSError):
            remove_file(self.path)

    def recover(self) -> None:
        """Call this at a start, before anything is written. Raises OSError and StoreError."""
        text = read_file(self.path)
        if text is None:
            return
        try:
            saved = json.loads(text)
            if self.engine.written_sequence <= saved["sequence"] and self.engine.greatest_hlc <= saved["hlc"]:
                for name in COVERED:
                    self.put_back(str(self.folder / name), saved["files"][name])
        except (ValueError, KeyError, TypeError) as error:
            raise StoreError(f"{self.path} is damaged ({error}): remove it") from None
        remove_file(self.path)

    def put_back(self, path: str, text: str | None) -> None:
        if text is None:
            remove_file(path)
        else:
            replace_file(path, text.encode("latin-1"))
