"""`resp-kv import --follow` as a process, real sources, and a comparison that shares no code with it."""

import contextlib
import json
import signal
import threading
import time

import pytest
import redis

from resp_kv.cli.transfer.follow.target.keys import PREFIX, RECORD
from resp_kv.cli.transfer.follow.target.scripts import HOLD_MS
from tests.e2e.cluster import FEW_PARTITIONS, Cluster
from tests.e2e.conftest import PATIENT
from tests.e2e.forking import PROGRAM, ForkedProcess
from tests.e2e.moving_in.sources import VIEWS, program
from tests.e2e.server import eventually
from tests.e2e.two_servers import TIMEOUT_S, Link, redis_server

QUICK = ("--repl-diskless-sync-delay", "0", "--repl-backlog-size", "32mb", "--hz", "100")
SOON_MS = 10                     # what expires so soon is not compared
FIELD_DEADLINE_MS_MAX = (1 << 46) - 1          # as in Redis; Valkey takes later ones
GONE = -2                        # the deadline of a key or field that has expired since its value was read


@contextlib.contextmanager
def real(folder, *options, server=None, password=None):
    """Give a client, with `port` and `url`, of a real server. `None` is the machine's own Redis."""
    if server and not program(server).exists():
        pytest.skip("run tests/e2e/moving_in/install_servers first")
    folder.mkdir(exist_ok=True)
    options = (*QUICK, *options, *(("--requirepass", password) if password else ()))
    with (redis_server(folder, *options, program=program(server) if server else "redis-server") as port,
          redis.Redis(port=port, protocol=2, password=password, socket_timeout=TIMEOUT_S) as client):
        client.port, client.url, client.password = port, f"redis://127.0.0.1:{port}", password
        eventually(lambda: not client.info("persistence")["loading"])
        yield client


def three_nodes(folder, kind, *options):
    options += ("--cluster-standalone", "yes") * (kind == "standalone")
    return Cluster(folder, *PATIENT, *FEW_PARTITIONS, *options)


def wait_for_replica(master, replica):
    offset = master.info("replication")["master_repl_offset"]
    eventually(lambda: (facts := replica.info("replication"))["master_link_status"] == "up"
               and facts["slave_repl_offset"] >= offset)


def url(node, database=""):
    return f"redis://127.0.0.1:{node.port}/{database}"


class Tool:
    """One run of the command, with --json."""

    def __init__(self, folder, source_url, target_url, *options):
        number = len(list(folder.glob("tool-*.out")))
        self.output, self.errors = folder / f"tool-{number}.out", folder / f"tool-{number}.err"
        self.output.touch()
        self.target_url = target_url
        self.process = ForkedProcess(
            [*PROGRAM, "import", "--follow", source_url, "--to", target_url, "--json", *options],
            self.output, self.errors)

    def lines(self):
        return [json.loads(line) for line in self.output.read_text().split("\n")[:-1]]

    def states(self):
        return [line["state"] for line in self.lines()]

    def wait_for(self, condition):
        def holds():
            is_over = self.process.poll() is not None
            found = condition()
            assert found or not is_over, self.errors.read_text()
            return found

        return eventually(holds)

    def wait_until_safe(self):
        self.wait_for(lambda: any(line["safe_to_switch"] for line in self.lines()))
        return self

    def catch_up(self, source, target_url=None):
        """Wait until the checkpoint in the target's record has reached the source's offset."""
        def checkpoint():
            with contextlib.suppress(redis.RedisError, TypeError, IndexError):
                return json.loads(target.hget(RECORD, "state"))["positions"][0][1]
            return -1

        offset = source.info("replication")["master_repl_offset"]
        with redis.from_url(target_url or self.target_url, protocol=2) as target:
            self.wait_for(lambda: checkpoint() >= offset)

    def notes(self):
        return " ".join(line["note"] for line in self.lines())

    def succeeds(self):
        assert self.process.wait(TIMEOUT_S) == 0, self.errors.read_text()
        return self

    def switch(self):
        """A busy machine may not have reconnected yet, and the import then asks to try again."""
        def is_over():
            if (refusals := self.states().count("not switched")) > tried[-1]:
                tried.append(refusals)
                self.process.send_signal(signal.SIGUSR1)
            return self.process.poll() is not None

        tried = [-1]
        self.wait_until_safe()
        eventually(is_over)
        assert self.process.returncode == 0 and self.states()[-1] == "switched", self.errors.read_text()

    def failure(self):
        assert self.process.wait(TIMEOUT_S) == 1, self.errors.read_text()
        return json.loads(self.errors.read_text().splitlines()[-1])["error"]

    def kill(self):
        self.process.kill()
        self.process.wait(TIMEOUT_S)

    @contextlib.contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def writing(step, pause_s=0.002):
    """Call `step` with 0, 1, 2 and so on in a thread, until the block ends."""
    def run():
        number = 0
        try:
            while not done.wait(pause_s):
                step(number)
                number += 1
        except Exception as error:
            errors.append(error)

    done, errors, thread = threading.Event(), [], threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not errors


def contents(server, databases=range(4), *, is_following=False):
    """Return {(database, key): (type, value, deadline)}. While following, held deadlines count as real."""
    def real_time(time_ms):
        return time_ms - HOLD_MS if is_following and HOLD_MS <= time_ms < HOLD_MS * 1.05 else time_ms

    def is_live(time_ms):
        return time_ms != GONE and not 0 < real_time(time_ms) < 1000 * time.time() + SOON_MS

    def ask(*words):
        return link.value(*[word if isinstance(word, bytes) else str(word).encode() for word in words])

    found = {}
    with contextlib.closing(Link(server.port)) as link:
        if password := getattr(server, "password", None):
            ask("AUTH", password)
        for database in databases:
            for key in ask("KEYS", "*") if ask("SELECT", database) == b"OK" else ():
                if (is_following and key.startswith(PREFIX)) or (kind := ask("TYPE", key)) == b"none":
                    continue
                value, deadline_ms = VIEWS[kind](ask, key), ask("PEXPIRETIME", key)
                if not isinstance(deadline_ms, int):
                    (seconds, microseconds), life_ms = ask("TIME"), ask("PTTL", key)
                    now_ms = int(seconds) * 1000 + int(microseconds) // 1000
                    deadline_ms = life_ms if life_ms < 0 else About(now_ms + life_ms)
                if kind == b"string" and value.startswith(b"HYLL"):        # only Redis caches the count
                    value = value[:8] + value[16:]
                if kind == b"hash":
                    value = [(pair, min(real_time(time_ms), FIELD_DEADLINE_MS_MAX))
                             for pair, time_ms in zip(*value, strict=True) if is_live(time_ms)]
                if is_live(deadline_ms) and value != []:
                    found[database, key] = kind, value, real_time(deadline_ms)
    return found


class About(int):
    """A deadline of Redis 6, which replicates and reports only times to live."""

    def __eq__(self, other):
        return abs(self - other) < 3000

    __hash__ = int.__hash__


def assert_same(source, target, databases=range(4), *, is_following=False):
    expected, found = contents(source, databases), contents(target, databases, is_following=is_following)
    different = [key for key in expected.keys() | found.keys() if expected.get(key) != found.get(key)]
    assert not different, [(repr(key)[:80], *first_difference(expected.get(key), found.get(key)))
                           for key in different[:3]]


def first_difference(expected, found):
    """Return both as text, from a little before the place where they begin to differ."""
    texts = repr(expected), repr(found)
    places = (place for place, (one, other) in enumerate(zip(*texts, strict=False)) if one != other)
    start = max(0, next(places, 0) - 200)
    return [text[start:start + 600] for text in texts]
