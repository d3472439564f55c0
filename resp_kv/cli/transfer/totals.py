"""What became of each key of an import or a restore, and the report of it, also after an abort.

A key may be met several times, in later passes or twice in one SCAN, and must count once. The outcomes are
therefore kept by key, in a temporary SQLite database that moves to disk when it outgrows its cache.
"""

import contextlib
import sqlite3
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from enum import IntEnum
from hashlib import blake2b
from typing import Any, NamedTuple

from redis import RedisError

from resp_kv.cli.failure import Failure, complain
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.interrupts import Interrupted, interruptible

RUN_AGAIN = "It is safe to run the same command again"
REASONS_SHOWN = 10
KEYS_SHOWN = 100                 # of each type that resp-kv does not have
NAME_BYTES_SHOWN = 200


class Outcome(IntEnum):
    COPIED = 1
    UNCHANGED = 2                # the target had it already
    EXPIRED = 3                  # or was deleted, before it could be copied
    REFUSED = 4
    UNCONFIRMED = 5              # sent without an acknowledgement: it may have been written


class Result(NamedTuple):
    key: bytes
    outcome: Outcome
    reason: str = ""
    type: str = ""               # of a key that was refused because resp-kv does not have its type


def unsupported(key: bytes, type: str) -> Result:
    return Result(key, Outcome.REFUSED, type=type)


# The latest outcome counts, except that a key which this run has written stays copied unless it fails later.
RECORD = f"""
    INSERT INTO keys VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET
    reason = excluded.reason, type = excluded.type, name = excluded.name, outcome = CASE
        WHEN excluded.outcome = {Outcome.UNCHANGED} AND outcome = {Outcome.UNCONFIRMED} THEN {Outcome.COPIED}
        WHEN excluded.outcome <= {Outcome.EXPIRED} AND outcome = {Outcome.COPIED} THEN outcome
        ELSE excluded.outcome END"""


class Totals:
    def __init__(self) -> None:
        self.keys = sqlite3.connect("")
        self.keys.execute("CREATE TABLE keys (id BLOB PRIMARY KEY, outcome INT, reason TEXT, type TEXT, "
                          "name TEXT) WITHOUT ROWID")
        self.libraries = self.deleted = 0
        self.library_errors: list[str] = []

    def record(self, database: int, results: Iterable[Result]) -> None:
        rows = [(id_of(database, key), int(outcome),
                 f"{escape(key[:NAME_BYTES_SHOWN])}: {escape(reason)}" if reason else None,
                 *((escape(type), escape(key[:NAME_BYTES_SHOWN])) if type else (None, None)))
                for key, outcome, reason, type in results]
        with self.keys:                    # commit, or a full disk would roll back all earlier batches too
            self.keys.executemany(RECORD, rows)

    def not_met(self, database: int, keys: Iterable[bytes]) -> list[bytes]:
        """Return those of the keys that the source has not had, or only with a deadline that has passed."""
        query = f"SELECT 1 FROM keys WHERE id = ? AND outcome != {Outcome.EXPIRED}"
        return [key for key in keys if not self.keys.execute(query, [id_of(database, key)]).fetchone()]

    def is_copied(self, database: int, key: bytes) -> bool:
        query = f"SELECT 1 FROM keys WHERE id = ? AND outcome = {Outcome.COPIED}"
        return bool(self.keys.execute(query, [id_of(database, key)]).fetchone())

    def counts(self) -> Counter[Outcome]:
        rows = self.keys.execute("SELECT outcome, count(*) FROM keys GROUP BY outcome")
        return Counter({Outcome(outcome): count for outcome, count in rows})

    def facts(self) -> dict[str, Any]:
        """Return the totals as fields for --json."""
        counts = self.counts()
        return {**{outcome.name.lower(): counts[outcome] for outcome in Outcome},
                "libraries": self.libraries, "libraries_refused": len(self.library_errors),
                "unsupported": [{"type": type, "count": count, "keys": names}
                                for type, count, names in self.unsupported_types()]}

    def unsupported_types(self) -> list[tuple[str, int, list[str]]]:
        """Return each type that resp-kv does not have, with the number of its keys and their first names."""
        names = "SELECT name FROM keys WHERE type = ? ORDER BY name LIMIT ?"
        counts = self.keys.execute("SELECT type, count(*) FROM keys WHERE type NOT NULL GROUP BY type")
        return [(type, count, [name for [name] in self.keys.execute(names, [type, KEYS_SHOWN])])
                for type, count in counts.fetchall()]

    def details(self) -> str:
        """Return the totals besides the copied keys, as clauses to append to a sentence."""
        counts = self.counts()
        clauses = (
            (counts[Outcome.UNCHANGED], "unchanged"), (counts[Outcome.EXPIRED], "expired"),
            (self.deleted, "deleted from the target"), (counts[Outcome.REFUSED], "refused"),
            (counts[Outcome.UNCONFIRMED], "unconfirmed, which may have been written"),
            (self.libraries, "function libraries copied"),
            (len(self.library_errors), "function libraries refused"))
        return "".join([f"; {count} {what}" for count, what in clauses if count])

    def check(self, verb: str) -> None:
        """Raise Failure, with the first reasons, if a key or a library did not arrive."""
        counts = self.counts()
        missing = ((counts[Outcome.REFUSED] + counts[Outcome.UNCONFIRMED], "keys"),
                   (len(self.library_errors), "function libraries"))
        if what := " and ".join([f"{count} {things}" for count, things in missing if count]):
            rows = self.keys.execute("SELECT reason FROM keys WHERE reason NOT NULL LIMIT ?", [REASONS_SHOWN])
            reasons = sorted([reason for [reason] in rows]) + self.library_errors[:REASONS_SHOWN]
            types = [f"{count} of the type {type}, which resp-kv does not have: {', '.join(names)}"
                     + f" and {count - len(names)} more" * (count > len(names))
                     for type, count, names in self.unsupported_types()]
            raise Failure("\n  ".join([f"{what} were not {verb}:", *types, *reasons]))


def id_of(database: int, key: bytes) -> bytes:
    return blake2b(b"%d %b" % (database, key), digest_size=12).digest()


@contextlib.contextmanager
def reporting_aborts(totals: Totals, report: Callable[[], None], as_json: bool,
                     how_to_go_on: str = RUN_AGAIN) -> Iterator[None]:
    """If the block is interrupted or fails, call `report` and then end the command.

    A Failure before the first write is a refusal of the request, which has no totals."""
    try:
        with interruptible():
            yield
    except (Interrupted, Failure, RedisError, OSError, sqlite3.Error) as error:
        counts = totals.counts()
        if isinstance(error, Failure) and not (counts or totals.libraries or totals.deleted):
            raise
        report()
        text = (f"stopped after writing {counts[Outcome.COPIED]} keys: {str(error).rstrip('.')}. "
                f"{how_to_go_on}")
        if isinstance(error, Interrupted):
            complain(text, as_json)
            sys.exit(error.exit_code)
        raise Failure(text) from None
