"""A Redis or resp-kv server that a URL names, with the other nodes of its cluster."""

import inspect
import re
import ssl
import time
from collections.abc import Iterable
from contextlib import suppress
from functools import cached_property
from typing import Any

from redis import (
    AuthenticationError,
    ConnectionPool,
    Redis,
    RedisError,
    ResponseError,
    SSLConnection,
)
from redis.exceptions import AskError, NoPermissionError

from resp_kv.cli.connecting import environment
from resp_kv.cli.connecting.by_url import TLS_OPTIONS, Members, cause_of, choose_login, options_in
from resp_kv.cli.connecting.links import exchange, fields, log_in
from resp_kv.cli.connecting.urls import PERCENT_ENCODING
from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.urls import database_in, shown
from resp_kv.config.addresses import Address
from resp_kv.rdb.versions import REDIS_VERSIONS

FAR_APART = ("a", "b")           # slots 15495 and 3300
CLOCK_TOLERANCE_MS = 1000
RDB_VERSIONS = (((7, 4), 12), ((7, 2), 11), ((7, 0), 10), ((), 9))     # by the first release that reads each
# RESP2, because Redis before 6.0 speaks nothing else.
FIXED = {"protocol": 2, "decode_responses": False}


class Server:
    """`name` is the URL without its password. `database` is the one that the URL names, or None.

    The constructor raises Failure unless the server answers. Methods raise RedisError."""

    def __init__(self, url: str, *, is_source: bool = False) -> None:
        self.database, self.name = database_in(url), shown(url)
        self.options: dict[str, Any] = {}
        options: dict[str, Any] = {}
        try:
            options = tls_checks(url) | options_in(url)
            self.options = {"socket_timeout": 60} | tls_files(url) | options | FIXED
            self.options |= choose_login(self.options, is_source=is_source)
            self.members = Members(self.options)
            self.client = self.client_of(self.database or 0)
            self.client.ping()
            if self.is_resp_kv:
                self.members.options["redis_connect_func"] = log_in_as_tool
                self.client.connection_pool.disconnect()
                self.client = self.client_of(self.database or 0)
                self.client.ping()         # the login checks the release
                if is_tls(url):
                    self.members.learn_tls_ports()
        except (RedisError, OSError, ValueError, TypeError) as error:
            is_refused = isinstance(error, AuthenticationError) and "password" in options
            raise Failure(f"cannot reach {self.name}: {cause_of(error, self.options)}"
                          + f". {PERCENT_ENCODING}" * is_refused) from None

    def pool_of(self, database: int, address: Address | None = None, **more: Any) -> ConnectionPool:
        """Return connections to this server, or with the same login to the node at `address`."""
        return ConnectionPool(**self.options_of(database, address, **more))

    def options_of(self, database: int, address: Address | None = None, **more: Any) -> dict[str, Any]:
        options = self.members.options if address is None else self.members.options_for(address)
        return options | more | {"db": database}

    def client_of(self, database: int, address: Address | None = None, **more: Any) -> Any:
        return Redis(connection_pool=self.pool_of(database, address, **more))

    @cached_property
    def is_resp_kv(self) -> bool:
        return "resp_kv_version" in self.description

    @cached_property
    def description(self) -> dict[str, Any]:
        """The section of INFO about the server. It is empty if that is denied."""
        try:
            return dict(self.client.info("server"))
        except ResponseError as error:
            if not is_denied(error):
                raise
            return {}

    @cached_property
    def rdb_version(self) -> int:
        """The latest RDB version that may be sent to it. Valkey calls itself Redis 7.2, and reads that."""
        if self.is_resp_kv:
            return REDIS_VERSIONS[-1]
        if not self.description:
            return 11 if self.has_field_expiry else 10 if self.has_expire_time else 9
        release = tuple(map(int, re.findall(r"\d+", str(self.description.get("redis_version", "")))))
        return next(version for since, version in RDB_VERSIONS if release >= since)

    @cached_property
    def is_cluster(self) -> bool:
        """Asked in database 0, since resp-kv describes one Redis in a whole database."""
        return bool(self.client_of(0).info("cluster").get("cluster_enabled"))

    # -- databases ----------------------------------------------------------------------------

    def databases(self) -> list[int]:
        """Return the databases that the URL stands for and that may hold keys."""
        if self.database is not None:
            return [self.database]
        if self.is_resp_kv:                # its INFO may be old, and describes one node
            return list(range(int(self.client.config_get("databases")["databases"])))
        # Every node is asked, because a Valkey cluster has several databases.
        return sorted({int(name[2:]) for _, client in self.shards(0) for name in client.info("keyspace")})

    def check_databases(self, numbers: Iterable[int]) -> None:
        """Raise Failure unless the server has all of these databases."""
        for number in numbers:
            try:
                self.client_of(number).ping()
            except ResponseError as error:
                raise Failure(f"{self.name} has no database {number} ({error})") from None

    def count_keys(self, database: int) -> int:
        return sum([client.dbsize() for _, client in self.shards(database)])

    def shards(self, database: int) -> list[tuple[Address | None, Any]]:
        """Return (address, client) of the nodes whose SCANs together show each key of the database once."""
        if not self.is_cluster or (self.is_resp_kv and is_whole(self.client_of(database))):
            return [(None, self.client_of(database))]
        return [(address, self.shard_client(database, address)) for address in self.masters()]

    def masters(self, address: Address | None = None, **more: Any) -> list[Address]:
        """Return the masters in the map of slots of this server, or of the node at `address`."""
        client = self.shard_client(0, address, **more)
        try:
            slots = client.execute_command("CLUSTER", "SLOTS")
        finally:
            client.connection_pool.disconnect()
        return sorted({((host or b"").decode(), port) for _, _, (host, port, *_), *_ in slots})

    def shard_client(self, database: int, address: Address | None, **more: Any) -> Any:
        if self.is_resp_kv:
            more["redis_connect_func"] = ask_for_share
        return self.client_of(database, address, **more)

    # -- time ---------------------------------------------------------------------------------

    @cached_property
    def clock_offset_ms(self) -> int:
        """How far the server's clock is ahead of this machine's; 0 if they agree, or if it will not tell."""
        before_ms = local_ms()
        theirs_ms, after_ms = self.read_clock_ms(), local_ms()
        if theirs_ms is None:
            return 0
        agree = before_ms - CLOCK_TOLERANCE_MS <= theirs_ms <= after_ms + CLOCK_TOLERANCE_MS
        return 0 if agree else theirs_ms - (before_ms + after_ms) // 2

    def read_clock_ms(self) -> int | None:
        """A user may lack TIME. INFO has the clock since Redis 6.2."""
        with suppress(ResponseError):
            seconds, microseconds = self.client.time()
            return int(seconds * 1000 + microseconds // 1000)
        with suppress(ResponseError, KeyError):
            return int(self.client.info("server")["server_time_usec"]) // 1000
        return None

    def now_ms(self) -> int:
        return self.clock_offset_ms + local_ms()

    def expiry_command(self) -> tuple[str, int]:
        """Return the command that tells when a key expires, and the Unix time from which its reply counts."""
        return ("PEXPIRETIME", 0) if self.has_expire_time else ("PTTL", self.now_ms())

    @cached_property
    def has_expire_time(self) -> bool:
        """Whether PEXPIRETIME works, which came with Redis 7.0."""
        try:
            self.client.pexpiretime(FAR_APART[0])
        except ResponseError as error:
            return isinstance(error, AskError) or str(error).startswith("MOVED ")
        return True

    @cached_property
    def has_field_expiry(self) -> bool:
        """Whether it knows HPEXPIRETIME, which came with Redis 7.4 and Valkey 9."""
        try:
            self.client.execute_command("HPEXPIRETIME", FAR_APART[0], "FIELDS", 1, "")
        except ResponseError as error:
            return not is_unknown_command(error)
        return True


def source_server(url: str, database: int | None) -> Server:
    """Return the server of a URL, for the `database` of --db if that is given."""
    source = Server(url, is_source=True)
    if database is not None:
        if source.database not in (None, database):
            raise Failure(f"--db {database} contradicts {source.name}")
        source.database = database
    return source


def is_tls(url: str) -> bool:
    return url.startswith("rediss://")


def tls_files(url: str) -> dict[str, str]:
    """Return the certificates that the environment names, as for the commands that take --at."""
    return {option: file for option, file in zip(TLS_OPTIONS, environment.tls_files())
            if is_tls(url) and file}


def tls_checks(url: str) -> dict[str, Any]:
    """Return the options that accept the same authorities as the nodes do. Python 3.13 has made its default
    stricter, and older versions of redis-py have no option for that."""
    option = "ssl_exclude_verify_flags"
    is_known = option in inspect.signature(SSLConnection.__init__).parameters
    return {option: [ssl.VERIFY_X509_STRICT]} if is_tls(url) and is_known else {}


def log_in_as_tool(link: Any) -> None:
    """Its reads then count neither as a use of a key nor for a cache's hit ratio."""
    log_in(link)
    with suppress(ResponseError):          # its user may lack the right
        exchange(link, "CLIENT", "NO-TOUCH", "ON")


def ask_for_share(link: Any) -> None:
    """Log in as a tool and read the map of slots, after which resp-kv shows the node's share at any port,
    whatever `cluster-scan` says. With a library name of its own, the nodes keep its map apart from those of
    redis-py clients on this host."""
    log_in_as_tool(link)
    with suppress(ResponseError):          # its user may lack the right
        exchange(link, "CLIENT", "SETINFO", "LIB-NAME", "resp-kv")
    exchange(link, "CLUSTER", "SLOTS")


def is_whole(client: Any) -> bool:
    """Return whether resp-kv keeps all keys of the client's database together, so every node shows all."""
    with suppress(ResponseError):          # or a node with `cluster-redirect yes` answers MOVED
        client.readonly()
    first, second = [fields(client.execute_command("KV.WHERE", key))[b"partition"] for key in FAR_APART]
    return bool(first == second)


def is_unknown_command(reply: object) -> bool:
    return isinstance(reply, ResponseError) and str(reply).lower().startswith("unknown command")


def is_denied(reply: object) -> bool:
    return isinstance(reply, NoPermissionError) or is_unknown_command(reply)


def local_ms() -> int:
    return time.time_ns() // 1_000_000
