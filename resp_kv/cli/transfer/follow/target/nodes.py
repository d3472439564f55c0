"""Requests to the target, which outlast a failover, a restart, and the loss of the node in its URL."""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from typing import Any, TypeVar

from redis import AuthenticationError, RedisError, ResponseError
from redis.exceptions import NoScriptError

from resp_kv.cli.connecting.links import exchange, fields
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.target.keys import RECORD
from resp_kv.cli.transfer.follow.target.scripts import Script
from resp_kv.cli.transfer.large.retries import is_transient
from resp_kv.cli.transfer.pipeline import Command, Pipeline
from resp_kv.cli.transfer.servers import Server, is_whole, log_in_as_tool
from resp_kv.config.addresses import Address, split_address

T = TypeVar("T")

RETRY_S = 0.2
REPLY_TIMEOUT_S = 5              # after that the next node is tried
PATIENT_TIMEOUT_S = 600          # for what may take long, and gains nothing from another try
STRONGER_LEVELS = (b"ALL", b"EACH_QUORUM")


class Nodes:
    """`idle` is called while a request waits for its next try, and may raise. `trouble` says why it waits."""

    def __init__(self, server: Server, idle: Callable[[], None]) -> None:
        if not server.is_resp_kv:
            raise Failure(f"--follow writes only to resp-kv. {server.name} is none, or denies INFO")
        self.server, self.idle = server, idle
        self.addresses: list[Address | None] = [None, *other_nodes(server)]
        self.pipelines: dict[tuple[int, bool], Pipeline] = {}
        self.spread: dict[int, bool] = {}
        # Asked now, since the node of the URL may be gone later.
        self.is_cluster, self.clock_offset_ms = server.is_cluster, server.clock_offset_ms
        self.may_publish = True
        self.trouble = ""

    def pipeline(self, database: int, *, is_patient: bool = False) -> Pipeline:
        if (database, is_patient) not in self.pipelines:
            self.pipelines[database, is_patient] = Pipeline(
                self.server, database, self.addresses[0], redis_connect_func=use_quorums,
                socket_timeout=PATIENT_TIMEOUT_S if is_patient else REPLY_TIMEOUT_S)
        return self.pipelines[database, is_patient]

    def is_spread(self, database: int) -> bool:
        if database not in self.spread:
            self.spread[database] = self.repeat(lambda: self.is_cluster and not is_whole(
                self.server.client_of(database, self.addresses[0])))
        return self.spread[database]

    def pair_bytes_max(self) -> int:
        return int(self.call(0, "CONFIG", "GET", "max-pair-bytes")[1])

    def repeat(self, step: Callable[[], T]) -> T:
        """Return the result of the first try without a transient error. Raises any other ResponseError."""
        while True:
            try:
                result = step()
            except RedisError as error:
                self.recover(error)
            else:
                self.trouble = ""
                return result

    def call(self, database: int, *command: str | bytes | int, key: bytes = RECORD,
             is_patient: bool = False) -> Any:
        """Repeat a command until it succeeds. `key` is one of its slot."""
        return self.repeat(lambda: self.pipeline(database, is_patient=is_patient).call(key, command))

    def call_each(self, database: int, commands: Mapping[bytes, Sequence[Command]]) -> dict[bytes, list[Any]]:
        """Repeat commands, given by their keys, until all succeed."""
        def step() -> dict[bytes, list[Any]]:
            found = dict(self.pipeline(database).run(commands))
            for reply in chain.from_iterable(found.values()):
                if isinstance(reply, ResponseError):
                    raise reply
            return found

        return self.repeat(step)

    def evaluate(self, database: int, script: Script, *arguments: str | bytes | int) -> Any:
        """Repeat a script on the record until it succeeds."""
        try:
            return self.call(database, "EVALSHA", script.sha, 1, RECORD, *arguments)
        except NoScriptError:
            return self.call(database, "EVAL", script.text, 1, RECORD, *arguments)

    def attempt(self, database: int, commands: Mapping[bytes, Command]) -> dict[bytes, Any]:
        """Send each command once, by its key. One that is missing from the result has an unknown outcome."""
        replies, errors = {}, []
        try:
            for key, [reply] in self.pipeline(database).run({key: [each] for key, each in commands.items()}):
                if isinstance(reply, RedisError) and may_pass(reply):
                    errors.append(reply)
                else:
                    replies[key] = reply
        except RedisError as error:
            errors.append(error)
        if errors:
            self.recover(errors[-1])
        else:
            self.trouble = ""
        return replies

    def recover(self, error: RedisError) -> None:
        """Prepare for another try at the next node, or raise the error if it will not pass."""
        if isinstance(error, AuthenticationError):
            raise Failure(f"cannot log in to {self.server.name}: {escape(error)}") from None
        if isinstance(error, ResponseError) and not may_pass(error):
            raise error
        self.trouble = f"waiting for the target: {escape(error)}"
        self.close()
        self.addresses.append(self.addresses.pop(0))
        self.idle()
        time.sleep(RETRY_S)

    def close(self) -> None:
        while self.pipelines:
            self.pipelines.popitem()[1].close()


def may_pass(error: RedisError) -> bool:
    return is_transient(error) or str(error).startswith(("BUSY ", "LOADING ", "CLUSTERDOWN "))


def other_nodes(server: Server) -> list[Address]:
    """Return none if the target's user may not ask."""
    with suppress(ResponseError):
        rows = map(fields, server.client.execute_command("KV.NODES"))
        return [split_address(row[b"address"].decode()) for row in rows if row[b"myself"] != b"yes"]
    return []


def use_quorums(connection: Any) -> None:
    """Log in, and choose levels at which scripts are serializable, whatever the node's defaults are."""
    log_in_as_tool(connection)
    try:
        level = fields(exchange(connection, "KV.CONSISTENCY"))[b"WRITE"].upper()
        exchange(connection, "KV.CONSISTENCY", "READ", "QUORUM",
                 "WRITE", level if level in STRONGER_LEVELS else "QUORUM")
    except ResponseError as error:
        if may_pass(error):
            raise
