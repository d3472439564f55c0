"""Imports with --follow that have stopped before their switch, as `status` and `doctor` report them."""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import count
from typing import Any

from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import shell_word
from resp_kv.cli.running.advice import ASK_S, Adviser
from resp_kv.import_record import HELD_DEADLINES, RECORD

FIELDS = ("owner", "until", "state", "stopped", "failed")


def stopped_imports(adviser: Adviser, infos: Iterable[Mapping[str, str]]) -> Iterator[str]:
    """Yield a sentence for each. The search ends at the first error, as behind the last database."""
    databases = databases_in(infos)
    if not databases:
        return
    with suppress(Failure), adviser.connect(adviser.at, adviser.password, ASK_S) as node:
        for database in databases:
            owner, until_ms, state, *stopped_by = read_record(node, database, adviser)
            with suppress(TypeError, ValueError, KeyError):
                if owner and (owner in stopped_by or int(until_ms) < 1000 * int(node.ask("TIME")[0])):
                    yield sentence(json.loads(state), adviser.at, database)


def databases_in(infos: Iterable[Mapping[str, str]]) -> Iterable[int]:
    """Return those in which a node may have a record. Nodes before 0.7.0 do not say."""
    named = [info.get("import_databases") for info in infos]
    if None in named:
        return count()
    return sorted({int(number) for numbers in filter(None, named) for number in numbers.split()})


def read_record(node: Connection, database: int, adviser: Adviser) -> Any:
    try:
        return read_record_at(node, database)
    except Failure as failure:
        if not str(failure).startswith("MOVED "):
            raise
        with adviser.connect(str(failure).split()[-1], adviser.password, ASK_S) as owner:
            return read_record_at(owner, database)


def read_record_at(node: Connection, database: int) -> Any:
    node.spare_keys()
    if database:
        node.ask("SELECT", database)
    return node.ask("HMGET", RECORD.decode(), *FIELDS)


def sentence(state: dict[str, Any], at: str, database: int) -> str:
    harm = "its own keys are left" if state["phase"] == "switched" else HELD_DEADLINES
    target = f"redis://{at}/{database}" if database else f"redis://{at}"
    return (f"an import from {state['source']} into database {database} has stopped, and {harm}. Run it "
            "again, or end it, with the login and TLS settings added to --to: resp-kv import --follow "
            f"--detach {shell_word(state['source'])} --to {shell_word(target)}")
