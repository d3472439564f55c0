"""KEYS, SCAN, DBSIZE and RANDOMKEY in a recorded job.

All nodes are asked once, as for a plain client, so a scan is complete but not isolated from other writers.
The recorded writes are not stored yet, and each answer is corrected by those that precede its command.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from cluster.errors import StoreError
from cluster.placement.keys import stored_key
from cluster.quorum.failure import as_failure, refusal
from resp_kv.commands.scan_words import ScanOptions, matching, scan_cursor
from resp_kv.commands.table import COMMANDS
from resp_kv.resp.encoding import elements_of, encoded_reply
from resp_kv.routing.recording.tape import Tape, Track
from resp_kv.routing.recording.whole_values import string_in
from resp_kv.routing.scan.all_nodes import ClusterScan, CursorScan

Question = tuple[int, tuple[bytes, ...]]       # database and words
GUESSES = {b"keys": b"*0\r\n", b"scan": b"*2\r\n$1\r\n0\r\n*0\r\n", b"dbsize": b":0\r\n",
           b"randomkey": b"$-1\r\n"}
PAGES_MAX = 1024


class Scans:
    """The scans of one group. As a step of that, it asks all nodes the `wanted` questions."""

    def __init__(self, router: Any) -> None:
        self.router = router
        self.answers: dict[Question, tuple[bytes | None, Any]] = {}    # a reply or an error
        self.wanted: dict[Question, Any] = {}                          # -> the client that asks
        self.pages = 1                     # or random keys that are read ahead; twice as many in each round
        self.draws = 0                     # of random keys, in the present run
        self.running = 0

    # -- for a run ----------------------------------------------------------------------------

    def begin_run(self) -> None:
        self.wanted.clear()
        self.draws = 0

    def call(self, tape: Tape, client: Any, row: Any, args: list[bytes]) -> bytes:
        """Return the encoded reply of a command. Raises its error, or StoreError if a node has failed."""
        run = Scan(self, tape, client)
        value = (run.keys(args[1]) if row.name == "keys" else run.page(args) if row.name == "scan"
                 else run.size() if row.name == "dbsize" else run.any_key(self.draws))
        self.draws += row.name == "randomkey"
        return encoded_reply(value, client.resp == 3)

    def answer(self, tape: Tape, client: Any, *words: bytes) -> bytes:
        reply, error = self.answers.get((client.db, words), (None, None))
        if error is not None:
            failure = as_failure(error)
            raise StoreError(failure if failure.endswith("nothing was done") else refusal(failure))
        if reply is None:
            self.wanted[client.db, words] = Asker(client, client.db)
            tape.note_guess()
            tape.is_outdated = True
        return reply or GUESSES[words[0]]

    # -- asking -------------------------------------------------------------------------------

    def start(self, then: Callable[[], object]) -> None:
        wanted, self.wanted = self.wanted, {}
        self.pages = min(2 * self.pages, PAGES_MAX)
        draws = [(question, asker) for question, asker in wanted.items() if question[1][0] == b"randomkey"]
        for (db, (name, number)), asker in draws[-1:]:
            wanted.update({(db, (name, b"%d" % (int(number) + more))): asker for more in range(self.pages)})
        self.running = len(wanted)
        for question, asker in wanted.items():
            self.ask(question, asker, self.pages, then)

    def ask(self, question: Question, asker: Any, pages: int, then: Callable[[], object]) -> None:
        words = question[1][:1] if question[1][0] == b"randomkey" else question[1]
        scan_class: Any = CursorScan if words[0] == b"scan" else ClusterScan
        scan_class(self.router.scans, asker, COMMANDS[words[0]], list(words), None,
                   partial(self.hear, question, asker, pages, then)).start()

    def hear(self, question: Question, asker: Any, pages: int, then: Callable[[], object],
             reply: bytes | None, error: Any) -> None:
        self.answers[question] = reply, error
        db, words = question
        cursor = string_in(elements_of(reply)[0]) if reply and words[0] == b"scan" and pages > 1 else b"0"
        if cursor != b"0":
            following = db, (b"scan", cursor, *words[2:])
            self.router.coordinator.env.call_later(0, partial(self.ask, following, asker, pages - 1, then))
            return
        self.running -= 1
        if not self.running:
            then()


class Asker:
    """A client as it is while its script or transaction has selected a database."""

    resp = 2

    def __init__(self, client: Any, db: int) -> None:
        while hasattr(client, "is_guest"):
            client = client.home
        self.client, self.db, self.keyspace = client, db, client.node.keyspaces[db]

    def __getattr__(self, name: str) -> Any:
        return getattr(self.client, name)


class Scan:
    """One command."""

    def __init__(self, scans: Scans, tape: Tape, client: Any) -> None:
        self.tape, self.client = tape, client
        self.answer = partial(scans.answer, tape, client)

    def keys(self, pattern: bytes) -> list[bytes]:
        written = self.written()
        found = [name for name in names_in(self.answer(b"keys", pattern)) if name not in written]
        return found + [name for name in matching(pattern, list(written)) if self.type_of(name)]

    def page(self, args: list[bytes]) -> list[Any]:
        """The written keys that the nodes may not list stand on the first page, since the client may fetch
        the others after the job. With TYPE, such a key may come twice."""
        start, options = scan_cursor(args[1]), ScanOptions(args[2:])
        cursor, page = elements_of(self.answer(b"scan", b"%d" % start, *args[2:]))
        names = names_in(page)
        if not start:
            names += options.chosen([name for name, track in self.written().items()
                                     if options.type is not None or not self.was_live(track)])
        found = [name for name in dict.fromkeys(names) if self.is_there(name, options.type)]
        return [string_in(cursor), found]

    def size(self) -> int:
        return max(0, int(self.answer(b"dbsize")[1:]) + sum(
            bool(self.type_of(name)) - self.was_live(track) for name, track in self.written().items()))

    def any_key(self, number: int) -> bytes | None:
        """Each call of a run has a number, and so an answer of its own."""
        reply = self.answer(b"randomkey", b"%d" % number)
        if not reply.startswith(b"$-") and self.is_there(string_in(reply)):
            return string_in(reply)
        return next(iter(self.keys(b"*")), None) if self.written() else None

    def written(self) -> dict[bytes, Track]:
        """Return the keys of its database that earlier commands may have changed, by name."""
        return {track.name: track for track in self.tape.tracks.values()
                if track.may_write and track.db == self.client.db}

    def is_there(self, name: bytes, wanted_type: str | None = None) -> bool:
        """Return whether a key that was found, or written, is there after the earlier commands."""
        track = self.tape.tracks.get(stored_key(self.client.keyspace.database, name))
        if track is None or not track.may_write:
            return True
        kind = self.type_of(name)
        return bool(kind) and wanted_type in (None, kind.lower())

    def type_of(self, name: bytes) -> str:
        """Return "" for a missing key."""
        reply = self.tape.call(self.client, self.client.db, name, [b"type", name], events=[])
        return "" if reply == b"+none\r\n" else reply[1:-2].decode()

    def was_live(self, track: Track) -> bool:
        """Return whether a key was there before the first job. That is a guess until it has had a trial."""
        self.tape.is_outdated |= track.finding is None
        return track.finding is not None and bool(track.finding.was_live)


def names_in(reply: bytes) -> list[bytes]:
    return list(map(string_in, elements_of(reply)))
