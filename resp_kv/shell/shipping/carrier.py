"""The threads and connections of table transfers: the Carrier of cluster/shipping/ports.py.

No byte of a table passes the event loop. The threads have a much lower priority than that.
Each kind of work has a pool of its own, because a pull waits for another node's export.
A connection is opened when a pull finds none, and closed when it has not been used for a moment.
"""

import logging
import socket
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import partial
from typing import Any

from cluster.errors import StoreError
from cluster.repair.format import BadRepair
from cluster.shipping.ports import Job, Write
from cluster.shipping.shipping import slowing_rate
from cluster.shipping.source import Reply
from resp_kv.shell.shipping.connection import BrokenConnection, Connection, Kind
from resp_kv.shell.shipping.tables import EngineTables
from resp_kv.shell.storage.background import step_back

log = logging.getLogger("resp_kv.shipping")

PULLS_MAX, JOBS_MAX, EXPORTS_MAX = 4, 4, 3     # threads: small partitions pass a large one
NICER = 10                     # a dozen of them together get the share of one event loop
IDLE_MS, SERVED_IDLE_MS = 2000, 30_000         # the opener closes first
CONNECTIONS_OF_A_NODE_MAX = 16                 # that it may have opened to this one
LOOK_S = 0.1

Done = Callable[[Any, str | None], None]


class Pull:
    def __init__(self, link: Any, request: bytes, write: Write, done: Done) -> None:
        self.link, self.request, self.write, self.done = link, request, write, done
        self.connection: Connection | None = None
        self.is_cancelled = False

    def cancel(self) -> None:
        self.is_cancelled = True
        if self.connection is not None:
            self.connection.interrupt()

    def run(self, connection: Connection) -> bytes:
        connection.send(Kind.REQUEST, self.request)
        while not self.is_cancelled:
            kind, payload = connection.receive()
            if kind == Kind.ANSWER:
                return payload
            if kind not in (Kind.KEYS, Kind.ITEMS):
                raise BrokenConnection("a frame of an unknown kind")
            self.write(kind, payload)
        raise BrokenConnection("the transfer was given up")


class ShellCarrier:
    """`shell` is the ClusterShell."""

    def __init__(self, shell: Any) -> None:
        self.shell, self.loop, self.env = shell, shell.loop, shell.environment
        self.shipping, self.background = shell.cluster_node.shipping, shell.server.background
        self.pullers, self.workers, self.exporters = self.pools = [
            ThreadPoolExecutor(count, "transfer", partial(step_back, NICER))
            for count in (PULLS_MAX, JOBS_MAX, EXPORTS_MAX)]
        self.opening: list[Pull] = []
        self.idle: dict[Connection, int] = {}          # that this node has opened -> until when, ms
        self.served: dict[Connection, int] = {}        # the same of other nodes, between their requests
        self.busy: set[Connection] = set()
        self.jobs: set[Job] = set()
        self.is_stopped = False
        self.shipping.use(self, EngineTables(self.env.store, self.hurry, lambda: shell.server.copies.saves))
        if sentence := slowing_rate(shell.config.get("repair-rate-limit")):
            log.warning("%s", sentence)

    def tick(self) -> None:
        now_ms = self.shell.peers.now_ms
        for pull in [pull for pull in self.opening if pull not in self.shell.peers.transfers.values()]:
            self.opening.remove(pull)
            self.env.call_later(0, partial(pull.done, None, "takes no connection for tables"))
        for connection, until_ms in [*self.idle.items(), *self.served.items()]:
            if until_ms < now_ms:
                self.close(connection)

    def stop(self) -> None:
        self.is_stopped = True
        for job in self.jobs:
            job.abort()
        for connection in self.busy:
            connection.interrupt()
        for pool in self.pools:
            pool.shutdown(cancel_futures=True)
        for job in self.jobs:
            job.close()
        for connection in [*self.idle, *self.served, *self.busy]:
            self.close(connection)

    def hurry(self) -> None:
        engine = self.shell.server.engine
        if engine.schedule.due_ingestions():
            self.background.step_soon()
        elif not self.background.driver.syncer.is_running and engine.schedule.ingesting is None:
            self.loop.call_soon(self.background.sync_soon)

    # -- threads ------------------------------------------------------------------------------

    def submit(self, pool: ThreadPoolExecutor, work: Callable[[], Any], then: Done) -> None:
        def finish(future: Future[Any]) -> None:
            error = future.exception()
            if error is not None and not isinstance(error, (OSError, StoreError, BadRepair)):
                log.error("a table transfer has failed", exc_info=error)
            then(*(future.result(), None) if error is None else (None, str(error) or type(error).__name__))

        def hand_over(future: Future[Any]) -> None:
            if not self.is_stopped:
                self.loop.call_soon_threadsafe(self.env.as_turn, partial(finish, future))

        pool.submit(work).add_done_callback(hand_over)

    def ask_loop(self, start: Callable[[Future[Any]], None]) -> Any:
        """In a thread: call `start` in a turn of the loop, and return the result that the Future gets."""
        future: Future[Any] = Future()
        self.loop.call_soon_threadsafe(self.env.as_turn, partial(start, future))
        while not wait([future], LOOK_S).done:
            if self.is_stopped:
                raise BrokenConnection("this node stops")
        return future.result()

    def pay(self, count: int) -> None:
        if self.shipping.rate_bytes:
            self.ask_loop(lambda future: self.shipping.pay(count, partial(future.set_result, None)))

    def run(self, job: Job, done: Done) -> None:
        def ended(result: Any, error: str | None) -> None:
            self.close_job(job)
            done(result, error)

        self.jobs.add(job)
        self.submit(self.workers, job.run, ended)

    def close_job(self, job: Job) -> None:
        self.jobs.remove(job)
        job.close()

    # -- connections --------------------------------------------------------------------------

    def adopt(self, sock: socket.socket, node_id: str, keys: tuple[bytes, ...]) -> Connection:
        # A receiver that keeps to its rate takes nothing for a while, and SILENCE_S_MAX ends a dead one.
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 0)
        return Connection(sock, node_id, keys, self.pay, lambda: self.shipping.rate_bytes)

    def close(self, connection: Connection) -> None:
        if self.served.pop(connection, None) is not None:
            self.loop.remove_reader(connection.sock.fileno())
        self.idle.pop(connection, None)
        self.busy.discard(connection)
        connection.close()

    # -- receiving ----------------------------------------------------------------------------

    def pull(self, member: int, request: bytes, write: Write, done: Done) -> Callable[[], None]:
        link = self.env.links[member] if self.shell.member.is_connected(member) else None
        pull = Pull(link, request, write, done)
        connection = next((one for one in self.idle if pull.link and one.node_id == pull.link.node_id), None)
        if connection is not None:
            del self.idle[connection]
            self.begin(pull, connection)
        else:
            self.opening.append(pull)
            if pull.link is not None:
                self.shell.peers.open_transfer(pull.link, pull)
        return pull.cancel

    def opened(self, pull: Pull, sock: socket.socket, keys: tuple[bytes, ...]) -> None:
        if pull.link.closed:               # another node may have that address by now
            sock.close()
            return
        self.opening.remove(pull)
        self.begin(pull, self.adopt(sock, pull.link.node_id, keys))

    def begin(self, pull: Pull, connection: Connection) -> None:
        def ended(answer: Any, error: str | None) -> None:
            pull.connection = None
            self.busy.remove(connection)
            if error is None and not pull.is_cancelled:
                self.idle[connection] = self.shell.peers.now_ms + IDLE_MS
            else:
                connection.close()
            if error is not None and not pull.is_cancelled:
                self.shell.peers.complain(connection.node_id, f"a table transfer has failed: {error}")
            pull.done(answer, error and f"has not sent its tables: {error}")

        pull.connection = connection
        self.busy.add(connection)
        self.submit(self.pullers, partial(pull.run, connection), ended)

    # -- serving ------------------------------------------------------------------------------

    def accepted(self, node_id: str, sock: socket.socket, keys: tuple[bytes, ...]) -> None:
        if sum(one.node_id == node_id for one in [*self.served, *self.busy]) >= CONNECTIONS_OF_A_NODE_MAX:
            sock.close()
        else:
            self.await_request(self.adopt(sock, node_id, keys))

    def await_request(self, connection: Connection) -> None:
        self.served[connection] = self.shell.peers.now_ms + SERVED_IDLE_MS
        self.loop.add_reader(connection.sock.fileno(), self.request_comes, connection)

    def request_comes(self, connection: Connection) -> None:
        def ended(sent_bytes: Any, error: str | None) -> None:
            for reply in replies:
                self.close_job(reply)
            self.busy.remove(connection)
            if error is None:
                self.shipping.repairer.sent_bytes += sent_bytes
                self.await_request(connection)
            else:
                connection.close()

        replies: list[Reply] = []
        self.loop.remove_reader(connection.sock.fileno())
        del self.served[connection]
        self.busy.add(connection)
        self.submit(self.exporters, partial(self.serve, connection, replies), ended)

    def serve(self, connection: Connection, replies: list[Reply]) -> int:
        """In a thread, which the snapshot does not have to wait for. Return the bytes that were sent."""
        def begin_reply(future: Future[Any]) -> None:
            document = self.shell.cluster_node.document
            try:
                if document is None or connection.node_id not in document.indices:
                    raise BadRepair("a request of a node that is no member")
                replies.append(self.shipping.source.serve(
                    document.indices[connection.node_id], request, connection.send_table))
            except BadRepair as error:
                future.set_exception(error)
            else:
                self.jobs.add(replies[0])
                future.set_result(replies[0])

        before = connection.sent_bytes
        kind, request = connection.receive()
        if kind != Kind.REQUEST:
            raise BrokenConnection("a frame that is no request")
        connection.send(Kind.ANSWER, self.ask_loop(begin_reply).run())
        return connection.sent_bytes - before
