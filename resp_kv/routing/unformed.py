"""Stands in for the router while a node is no member of a cluster yet."""

from collections.abc import Callable
from typing import Any

from resp_kv.commands.connections import transactions
from resp_kv.commands.routes import ROUTES, Route
from resp_kv.errors import CommandError
from resp_kv.routing.pipeline.reply_queue import LOCAL

# Commands without keys that an empty founder would answer as if the cluster had no data.
NEED_DATA = frozenset({*ROUTES[Route.SCAN].split(), "exec", "function|list", "function|dump"})


class Unformed:
    """`why()` returns the reason that clients are told."""

    def __init__(self, why: Callable[[], str]) -> None:
        self.why = why

    def new_pipeline(self, client: Any) -> None:
        return None

    def start(self, client: Any, row: Any, args: list[bytes]) -> object:
        if row.first_key == 0 and not (row.is_write or row.movable_keys) and row.name not in NEED_DATA:
            return LOCAL
        if row.name == "exec":
            transactions.end(client)
        raise CommandError(f"CLUSTERDOWN the cluster is not formed yet: {self.why()}")
