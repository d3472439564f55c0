"""The replica's side of Redis's replication protocol, for one shard.

    REPLCONF capa eof capa psync2      we take a snapshot of unknown length, and a new replication id
    REPLCONF version 9.2.0             or Valkey sends an old format, and fails if that cannot hold a key
    PSYNC id offset+1                  or `PSYNC ? -1` without a position
        +CONTINUE [id]                 the stream goes on at that offset
        +FULLRESYNC id offset          a snapshot follows, and then the stream from that offset:
            $length, bytes             if it was written to the source's disk
            $EOF:mark, bytes, mark     if not; the stream then begins only after our first ACK
    REPLCONF ACK offset                every second, or the source drops us after its repl-timeout

While the source prepares a snapshot, it sends bare newlines. Source: replication.c of Redis and Valkey.

One thread receives, and connects again from the last byte that it has. So a broken link costs nothing while
the source's backlog reaches back. A second thread samples the source's offset for the timeline.
"""

import tempfile
import threading
import time
from dataclasses import dataclass, field
from typing import IO, Any

from redis import AuthenticationError, RedisError, ResponseError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape
from resp_kv.cli.transfer.follow.source.shards import ASK_TIMEOUT_S, Source
from resp_kv.cli.transfer.follow.source.spool import Spool
from resp_kv.cli.transfer.follow.source.timeline import Timeline
from resp_kv.cli.transfer.follow.source.wire import LinkLost, Wire
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Address, local_ms

ACK_PERIOD_S, SAMPLE_PERIOD_S, RECONNECT_S = 1.0, 0.1, 0.2
DELETING = ("del", "unlink", "getdel", "delex", "delifeq", "hdel", "hgetdel", "spop")
HANG_UPS_MAX = 3
SNAPSHOT_TRIES = 5               # each costs the source a fork
VALKEY_RELEASE = b"9.2.0"        # the latest whose format we read (commands/keys/rdb_versions.py)
TEMPORARY = (b"-LOADING", b"-NOMASTERLINK", b"-BUSY", b"-MASTERDOWN", b"-ERR max number of clients")


@dataclass
class Feed:
    """An unbroken part of a shard's stream, with the snapshot that it follows unless it was resumed.

    The spool has the replication offsets from `start` to `received`, and the target has all before `applied`.
    A new `replid` is valid for earlier offsets too. An earlier process may have applied up to `reached`."""

    replid: str
    start: int
    received: int
    applied: int
    snapshot: IO[bytes] | None = None
    spool: Spool = field(default_factory=Spool)
    timeline: Timeline = field(default_factory=Timeline)
    owes_ack: bool = False
    reached: int = 0

    def close(self) -> None:
        self.spool.close()
        if self.snapshot is not None:
            self.snapshot.close()


class Link:
    """`feed` is None until there is one, and becomes another when the source can no longer continue it.
    `trouble` says why nothing is received now, and `failure` why nothing ever will be. `doubt` says why the
    source's offset is not known."""

    def __init__(self, source: Source, shard: int, feed: Feed | None, arrival: threading.Event) -> None:
        self.source, self.shard, self.feed, self.arrival = source, shard, feed, arrival
        self.address: Address | None = None
        self.trouble = "connecting to the source"
        self.doubt = ""
        self.failure: Failure | None = None
        self.is_replica = True             # until it is known to be a master
        self.may_be_forbidden = feed is None
        self.hang_ups = self.lost_snapshots = 0
        self.readers: dict[int, Pipeline] = {}
        self.unreadable: set[int] = set()
        self.deletion_calls: list[str] | None = None
        self.deleted_s = float("-inf")     # when a client was last seen to delete something
        self.counting = threading.Lock()
        self.closed = threading.Event()
        for work in self.keep_receiving, self.keep_sampling:
            threading.Thread(target=work, daemon=True).start()

    def close(self) -> None:
        self.closed.set()

    # -- the stream ---------------------------------------------------------------------------

    def keep_receiving(self) -> None:
        while not self.closed.is_set():
            self.address = self.source.address_of(self.shard)
            connection = self.new_connection()
            try:
                connection.connect()
                self.receive(Wire(connection, self.closed))
            except AuthenticationError as error:
                self.failure = Failure(f"cannot log in to {self.source.server.name}: {escape(error)}")
            except Failure as failure:
                self.failure = failure
            except (RedisError, LinkLost) as error:
                self.trouble = f"no link to the source: {escape(error)}"
            except OSError as error:
                self.failure = Failure(f"cannot spool the source's data in {tempfile.gettempdir()}: {error}. "
                                       "Set TMPDIR to a folder with room for its snapshot and its stream")
            finally:
                connection.disconnect()
            if self.failure is not None:
                self.close()
            self.closed.wait(RECONNECT_S)

    def receive(self, wire: Wire) -> None:
        feed = self.synchronize(wire)
        self.feed, self.trouble = feed, ""
        acked_s = float("-inf")
        while True:
            if feed.owes_ack or time.monotonic() - acked_s > ACK_PERIOD_S:
                feed.owes_ack, acked_s = False, time.monotonic()
                wire.send(b"REPLCONF", b"ACK", b"%d" % feed.applied)
            if text := wire.poll():
                feed.spool.append(text)
                feed.received += len(text)
                self.arrival.set()

    def synchronize(self, wire: Wire) -> Feed:
        wire.send(b"REPLCONF", b"capa", b"eof", b"capa", b"psync2")
        self.answer(wire)
        wire.send(b"REPLCONF", b"version", VALKEY_RELEASE)
        wire.line()                        # Redis answers with an error
        feed = self.feed
        wire.send(b"PSYNC", *((feed.replid.encode(), b"%d" % (feed.received + 1)) if feed else (b"?", b"-1")))
        match self.answer(wire).decode("ascii", "replace").split():
            case ["+CONTINUE", *replid] if feed is not None:
                if replid and replid != [feed.replid] and feed.received < feed.reached:
                    # The new master may lack those writes, and have others at their offsets.
                    self.feed = None
                    raise LinkLost("it has failed over")
                feed.replid = replid[0] if replid else feed.replid
                return feed
            case ["+FULLRESYNC", new_id, offset] if offset.isdecimal():
                self.may_be_forbidden = False
                self.feed, self.trouble = None, "waiting for the source's snapshot"
                return Feed(new_id, int(offset), int(offset), 0, self.try_snapshot(wire))
            case words:
                raise self.source.forbids(f"it answers PSYNC with {' '.join(words)}")

    def answer(self, wire: Wire) -> bytes:
        """A proxy may hang up instead of refusing."""
        try:
            line = wire.line()
        except LinkLost as error:
            self.hang_ups += self.may_be_forbidden
            if self.hang_ups == HANG_UPS_MAX:
                raise self.source.forbids(error) from None
            raise
        if line.startswith(TEMPORARY):
            raise LinkLost(line[1:].decode(errors="replace"))
        if line.startswith(b"-"):
            raise self.source.forbids(line[1:])
        return line

    def try_snapshot(self, wire: Wire) -> IO[bytes]:
        try:
            file = self.receive_snapshot(wire)
        except LinkLost as error:
            self.lost_snapshots += 1
            if self.lost_snapshots == SNAPSHOT_TRIES:
                raise Failure(f"{self.source.server.name} has failed {SNAPSHOT_TRIES} times to send a "
                              f"snapshot: {escape(error)}. Its log has the reason, such as a lack of memory "
                              "or its client-output-buffer-limit for replicas") from None
            self.closed.wait(self.lost_snapshots)
            raise
        self.lost_snapshots = 0
        return file

    def receive_snapshot(self, wire: Wire) -> IO[bytes]:
        header = wire.line()
        if not (header.startswith(b"$EOF:") or (header.startswith(b"$") and header[1:].isdigit())):
            raise LinkLost(f"it has sent no snapshot, but {escape(header)}")
        self.trouble = "receiving the source's snapshot"
        file = tempfile.TemporaryFile()  # noqa: SIM115
        try:
            if header.startswith(b"$EOF:"):
                wire.copy_until(header.removeprefix(b"$EOF:"), file)
            else:
                wire.copy(int(header[1:]), file)
            file.flush()
        except BaseException:
            file.close()
            raise
        return file

    # -- the source's offset ------------------------------------------------------------------

    def keep_sampling(self) -> None:
        connection, address = None, None
        while not self.closed.wait(SAMPLE_PERIOD_S):
            if self.trouble:
                continue
            if connection is None or address != self.address:
                connection, address = self.new_connection(), self.address
            try:
                self.sample(connection)
                self.doubt = ""
            except RedisError as error:
                self.doubt = f"the source cannot confirm its offset: {escape(error)}"

    def current_offset(self) -> int:
        """Ask the source now. Raises RedisError, also if it is not the one that the feed comes from."""
        connection = self.new_connection()
        try:
            return self.sample(connection)
        finally:
            connection.disconnect()

    def sample(self, connection: Any) -> int:
        feed, asked_ms = self.feed, local_ms()
        facts = info(connection, "replication")
        self.is_replica = facts.get("role") != "master"
        if self.is_replica and facts.get("master_link_status") != "up":
            raise ResponseError("it is a replica that has lost its master")
        if feed is None or facts.get("master_replid") != feed.replid:
            raise ResponseError("it has a new replication id")
        offset = int(facts["master_repl_offset"])
        feed.timeline.add(offset, asked_ms, local_ms())
        if not self.is_replica:
            self.count_deletions(connection)
        return offset

    def count_deletions(self, connection: Any) -> None:
        """In the stream, a client's deletion looks like an expiry. Only a master's statistics tell them."""
        with self.counting:
            facts = info(connection, "commandstats")
            calls = [facts.get(f"cmdstat_{name}", "").partition(",")[0] for name in DELETING]
            if self.deletion_calls not in (None, calls):
                self.deleted_s = time.monotonic()
            self.deletion_calls = calls

    def life_of(self, database: int, key: bytes) -> int:
        """Return the PTTL of a key at the source, or a negative number if that is not to be had."""
        if self.trouble or self.doubt or database in self.unreadable:
            return -1
        if database not in self.readers:
            self.readers[database] = Pipeline(self.source.server, database, self.address,
                                              socket_timeout=ASK_TIMEOUT_S)
        try:
            return int(self.readers[database].call(key, ("PTTL", key)))
        except ResponseError:              # the user lacks the right to PTTL or SELECT
            self.unreadable.add(database)
            return -1
        except RedisError:
            self.readers.pop(database).close()
            return -1

    def new_connection(self) -> Any:
        return self.source.server.pool_of(0, self.address, socket_timeout=ASK_TIMEOUT_S).make_connection()


def info(connection: Any, section: str) -> dict[str, str]:
    connection.send_command("INFO", section)
    lines = connection.read_response().decode(errors="replace").splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)
