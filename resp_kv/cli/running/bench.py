"""`resp-kv bench`: load for a running node or cluster, and what its clients see of it.

For the question "how does this cluster feel, also while a node dies": clients stand at all nodes, go to the
next one when theirs is gone, and the longest silence counts as much as the rate. It is one process of Python:
what a single node can do at most `redis-benchmark` finds out.
"""

import json
import random
import select
import time
from array import array
from collections import Counter
from typing import NamedTuple

from resp_kv.cli.asking import Connection, MissingRight, Unsupported
from resp_kv.cli.failure import Failure, complain
from resp_kv.cli.output import say
from resp_kv.cli.running.status import look

PREFIX = "resp-kv-bench:"
KEPT_S = 3600                      # the keys go by themselves
READ_BYTES = 256 * 1024
RETRY_S, TRY_S = 0.1, 0.5
SILENT_S = 5.0                     # without an answer a client tries another node
SHARES = {"p50_ms": 0.5, "p95_ms": 0.95, "p99_ms": 0.99, "p99.9_ms": 0.999}


class Load(NamedTuple):
    clients: int
    seconds: float
    pipeline: int
    keys: int
    size: int
    reads: float


class Client:
    """One connection; a batch of commands at a time."""

    def __init__(self, load, addresses, password, turn):
        self.load, self.addresses, self.password, self.turn = load, addresses, password, turn
        self.link, self.unread, self.owed = None, b"", 0
        self.sent = self.heard = self.next_try = time.monotonic()
        self.silence = 0.0

    def connect(self, now):
        """True if it is connected."""
        if self.link is None and now >= self.next_try:
            self.turn += 1
            try:
                self.link = Connection(self.addresses[self.turn % len(self.addresses)], self.password, TRY_S)
                self.link.sock.settimeout(SILENT_S)
            except Failure:
                self.next_try = time.monotonic() + RETRY_S
        return self.link is not None

    def leave(self):
        self.link.__exit__()
        self.link, self.unread, self.owed = None, b"", 0

    def send(self, now):
        commands, value = [], "x" * self.load.size
        for _ in range(self.load.pipeline):
            key = f"{PREFIX}{random.randrange(self.load.keys)}"
            if random.random() < self.load.reads:
                commands.append(f"GET {key}\r\n")
            else:
                commands.append(f"SET {key} {value} EX {KEPT_S}\r\n")
        self.sent, self.owed = now, self.load.pipeline
        self.link.sock.sendall("".join(commands).encode())

    def receive(self, now):
        """(replies, errors) that are complete now. Raises OSError."""
        text = self.link.sock.recv(READ_BYTES)
        if not text:
            raise ConnectionError("the connection ended")
        replies, errors, at = 0, [], 0
        text = self.unread + text
        while (end := text.find(b"\r\n", at)) >= 0:
            following = end + 2
            if text[at:at + 1] == b"$" and text[at + 1:at + 2] != b"-":
                following += int(text[at + 1:end]) + 2
                if following > len(text):
                    break
            elif text[at:at + 1] == b"-":
                errors.append(text[at + 1:end].decode(errors="replace"))
            replies, at = replies + 1, following
        self.unread, self.owed = text[at:], self.owed - replies
        if replies > len(errors):
            self.silence, self.heard = max(self.silence, now - self.heard), now
        return replies, errors


class Outcome:
    """Of all clients together."""

    def __init__(self):
        self.done, self.lost, self.errors, self.took = 0, 0, Counter(), array("d")

    def note(self, replies, errors):
        self.done += replies - len(errors)
        self.errors.update(errors)


def bench(at, password, load, as_json):
    """Raises Failure where nobody answers at the beginning, or no command succeeds."""
    try:
        sight = look(at, password)
    except (MissingRight, Unsupported):    # it takes GET and SET all the same
        addresses = [at]
    else:
        addresses = list(sight.members) if sight.told else [at]
        for sentence in sight.left_out("reached"):
            complain(sentence, as_json)
    clients = [Client(load, addresses, password, turn) for turn in range(load.clients)]
    poll, by_fd = select.poll(), {}
    outcome, began, busy = Outcome(), time.monotonic(), time.process_time()
    shown = began
    while (now := time.monotonic()) < began + load.seconds:
        for client in clients:
            if client.owed == 0 or now - client.sent > SILENT_S:
                go_on(client, outcome, now, poll, by_fd)
        for fd, _ in poll.poll(100 if by_fd else 10):
            hear(by_fd[fd], outcome, poll, by_fd)
        if now - shown >= 1 and not as_json:
            say(f"{now - began:4.0f} s  {outcome.done / (now - began):9,.0f} commands/s  "
                  f"{sum(outcome.errors.values()) + outcome.lost} failed")
            shown = now
    seconds = time.monotonic() - began
    for client in clients:
        client.silence = max(client.silence, now - client.heard)
        if client.link is not None:
            client.leave()
    report(outcome, seconds, max(client.silence for client in clients),
           (time.process_time() - busy) / seconds, as_json)
    if not outcome.done and (outcome.errors or outcome.lost or load.seconds >= SILENT_S):
        raise Failure(f"no command has succeeded: {next(iter(outcome.errors), 'no node answered in time')}")


def go_on(client, outcome, now, poll, by_fd):
    """Let a client send its next batch, from another node if this one is silent."""
    if not client.connect(now):
        return
    if client.link.sock.fileno() not in by_fd:
        by_fd[client.link.sock.fileno()] = client
        poll.register(client.link.sock, select.POLLIN)
    try:
        if client.owed:
            raise TimeoutError
        client.send(now)
    except OSError:
        part(client, outcome, poll, by_fd)


def hear(client, outcome, poll, by_fd):
    now = time.monotonic()
    try:
        outcome.note(*client.receive(now))
        if client.owed == 0:
            outcome.took.append(now - client.sent)
    except OSError:
        part(client, outcome, poll, by_fd)


def part(client, outcome, poll, by_fd):
    outcome.lost += client.owed
    poll.unregister(client.link.sock)
    del by_fd[client.link.sock.fileno()]
    client.leave()


def report(outcome, seconds, silence, of_a_core, as_json):
    took = sorted(outcome.took)
    found = {
        "commands": outcome.done, "commands_a_second": round(outcome.done / seconds),
        **{name: round(took[int(share * len(took))] * 1000, 3) if took else None
           for name, share in SHARES.items()},
        "max_ms": round(took[-1] * 1000, 3) if took else None,
        "longest_silence_ms": round(silence * 1000), "unanswered": outcome.lost, "errors": outcome.errors,
        "bench_cpu": round(of_a_core, 2)}
    if as_json:
        print(json.dumps(found))
        return
    for name, value in found.items():
        if name != "errors":
            say(f"{name.replace('_', ' '):>20}  {value:,}" if value is not None else f"{name:>20}  -")
    for error, count in outcome.errors.most_common(5):
        say(f"{count:>20,}  {error}")
    if of_a_core > 0.9:
        say("The load generator was the bottleneck: run several, or redis-benchmark.")
