"""The replica's side of Redis's replication protocol, for one shard.

    REPLCONF capa eof capa psync2      we take a snapshot of unknown length, and a new replication id
    REPLCONF version 9.2.0             or Valkey sends an old format, and fails if that cannot hold a key
    REPLCONF listening-port 65536      so that Sentinel ignores us
    PSYNC id offset+1                  or `PSYNC ? -1` without a position
        +CONTINUE [id]                 the stream goes on at that offset
        +FULLRESYNC id offset          a snapshot follows, and then the stream from that offset:
            $length, bytes             if it was written to the source's disk
            $EOF:mark, bytes, mark     if not; the stream then begins only after our first ACK
    REPLCONF ACK 1                     every second, or the source drops us after its repl-timeout

We never acknowledge our real offset. WAIT counts the replicas that have reached an offset, and FAILOVER takes
the first whose offset equals the source's. That rules out 0 as well, which a new stream begins with.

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
from resp_kv.cli.transfer.follow.source.observer import ANNOUNCED_PORT, Observer
from resp_kv.cli.transfer.follow.source.shards import ASK_TIMEOUT_S, Facts, Source
from resp_kv.cli.transfer.follow.source.spool import Spool
from resp_kv.cli.transfer.follow.source.timeline import Timeline
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import local_ms
from resp_kv.cli.transfer.wire import LinkLost, Wire
from resp_kv.config.addresses import Address

ACK_PERIOD_S, SAMPLE_PERIOD_S, RECONNECT_S = 1.0, 0.1, 0.2
VISIT_PERIOD_S = 5               # a source that we must stay away from is asked for its stream so rarely
HANG_UPS_MAX = 3
SNAPSHOT_TRIES = 5               # each costs the source a fork
VALKEY_RELEASE = b"9.2.0"        # the latest whose format we read (rdb/versions.py)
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
        self.observer = Observer()
        self.may_be_forbidden = feed is None
        self.hang_ups = self.lost_snapshots = 0
        self.readers: dict[int, Pipeline] = {}
        self.unreadable: set[int] = set()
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
                connection.disconnect()
                self.stay_away()
            except AuthenticationError as error:
                self.failure = Failure(f"cannot log in to {self.source.server.name}: {escape(error)}")
            except Failure as failure:
                self.failure = failure
            except (RedisError, LinkLost) as error:
                self.trouble = f"no link to the source: {escape(error).rstrip('.')}{self.source.if_replaced}"
            except OSError as error:
                self.failure = Failure(f"cannot spool the source's data in {tempfile.gettempdir()}: {error}. "
                                       "Set TMPDIR to a folder with room for its snapshot and its stream")
            finally:
                connection.disconnect()
            if self.failure is not None:
                self.close()
            self.closed.wait(RECONNECT_S)

    def receive(self, wire: Wire) -> None:
        """Return when the import is in the source's way, and has what the source had then."""
        feed = self.synchronize(wire)
        self.feed, self.trouble = feed, ""
        acked_s = float("-inf")
        while not self.observer.absence or feed.received < self.observer.offset:
            if time.monotonic() - acked_s > ACK_PERIOD_S:
                acked_s = time.monotonic()
                acknowledge(wire, feed)
            if text := wire.poll():
                feed.spool.append(text)
                feed.received += len(text)
                self.arrival.set()

    def stay_away(self) -> None:
        due_s = time.monotonic() + VISIT_PERIOD_S
        while self.observer.absence and self.feed is not None and not self.closed.wait(SAMPLE_PERIOD_S):
            if time.monotonic() > due_s and self.feed.received < self.observer.offset:
                return

    def synchronize(self, wire: Wire) -> Feed:
        wire.send(b"REPLCONF", b"capa", b"eof", b"capa", b"psync2")
        self.answer(wire)
        wire.send(b"REPLCONF", b"version", VALKEY_RELEASE)
        wire.line()                        # Redis answers with an error
        wire.send(b"REPLCONF", b"listening-port", b"%d" % ANNOUNCED_PORT)
        wire.line()
        feed = self.feed
        wire.send(b"PSYNC", *((feed.replid.encode(), b"%d" % (feed.received + 1)) if feed else (b"?", b"-1")))
        acknowledge(wire, feed)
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
                self.observer.absence = ""

    def current_offset(self) -> int:
        """Ask the source now. Raises RedisError, also if it is not the one that the feed comes from."""
        connection = self.new_connection()
        try:
            offset = self.sample(connection)
        finally:
            connection.disconnect()
        successor = self.observer.successor
        return offset if successor is None else self.offset_of_successor(successor)

    def offset_of_successor(self, address: Address) -> int:
        """After a failover the source lags behind the server that applications write to."""
        try:
            return self.offset_in(self.source.info(address, "replication"), self.feed)
        except RedisError as error:
            raise ResponseError(f"{str(error).rstrip('.')}: {self.observer.role_advice()}") from None

    def sample(self, connection: Any) -> int:
        feed, asked_ms = self.feed, local_ms()
        offset = self.offset_in(self.observer.look(connection), feed)
        assert feed is not None
        feed.timeline.add(offset, asked_ms, local_ms())
        return offset

    def offset_in(self, facts: Facts, feed: Feed | None) -> int:
        if facts.get("role") != "master" and facts.get("master_link_status") != "up":
            raise ResponseError(f"it is a replica that has lost its master{self.source.if_replaced}")
        if feed is None or facts.get("master_replid") != feed.replid:
            raise ResponseError("it has a new replication id")
        return int(facts["master_repl_offset"])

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


def acknowledge(wire: Wire, feed: Feed | None) -> None:
    """Send an offset that the source never has again. It may be at 1 after one write without a replica."""
    wire.send(b"REPLCONF", b"ACK", b"2" if feed is not None and feed.start == 1 else b"1")
