"""The clients during a transfer: INCR at a fixed rate, in a process of its own (see failure/load.py)."""

import multiprocessing
import signal
import time
from multiprocessing.connection import Connection
from statistics import quantiles
from typing import Any

from benchmarks.failure.load import ERROR, OK, Load, Result, Spec

RATE = 1000
CONNECTIONS, COUNTERS_EACH = 20, 500
SECONDS_MAX = 7200


class Increments(Load):
    def send(self, connection: Any, due: float, now: float) -> None:
        key = self.random.choice(connection.keys)
        connection.busy, connection.due, connection.expires = True, due, now + 5
        try:
            connection.sock.send(b"*2\r\n$4\r\nINCR\r\n$%d\r\n%s\r\n" % (len(key), key))
        except OSError as error:
            self.move(connection, str(error))

    def answered(self, connection: Any, reply: bytes) -> None:
        connection.received = b""
        self.end(connection, OK if reply.startswith(b":") else ERROR, reply.decode(errors="replace").strip())
        self.idle.append(connection)


def serve(spec: Spec, results: Connection, other_end: Connection) -> None:
    other_end.close()                      # or it would wait for ever for a parent that has gone
    load = Increments(spec)
    signal.signal(signal.SIGTERM, lambda *_: setattr(load, "stopping", True))
    load.start()
    result = load.run()
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    results.send(result)


class Clients:
    """They run while the `with` lasts. Times are those of time.monotonic()."""

    def __init__(self, ports: list[int]) -> None:
        spec = Spec([("127.0.0.1", port) for port in ports], SECONDS_MAX, time.monotonic_ns(), RATE,
                    CONNECTIONS, COUNTERS_EACH, prefix="counter")
        self.results, sending = multiprocessing.Pipe(duplex=False)
        self.process = multiprocessing.Process(target=serve, args=(spec, sending, self.results))
        self.result = Result(0.0)

    def __enter__(self) -> "Clients":
        self.process.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        if self.results.poll(10):
            self.result = self.results.recv()
        self.process.join()

    def p99_ms(self, from_s: float, to_s: float) -> float:
        """Of the commands that were due in that time."""
        result = self.result
        latencies = [latency for ended, latency in zip(result.ended_s, result.latency_s)
                     if from_s <= result.began + ended - latency < to_s]
        return float(1000 * quantiles(latencies, n=100)[-1])

    @property
    def errors(self) -> list[str]:
        return [text for *_, text in self.result.texts]
