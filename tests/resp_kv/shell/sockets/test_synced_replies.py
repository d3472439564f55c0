"""With `appendfsync always`, which replies wait for which sync. The test decides when a sync ends."""

import errno
import select
import threading
import time

import pytest

from engine.files.disk_faulty import FaultyDisk
from resp_kv.shell.sockets.busy import serve_while_busy
from tests.resp_kv.rig import encode
from tests.resp_kv.shell.sockets.test_driver import Served, read

PATIENCE_S = 60
SLOW_SYNC_S = 0.02


class Gated(Served):
    def __init__(self, directory):
        self.begun, self.allowed = threading.Semaphore(0), threading.Semaphore(0)
        self.error, self.sync_count = None, 0
        disk = FaultyDisk()
        super().__init__(directory, disk=disk)
        self.engine.sync()
        self.driver.use_sync_policy(True)
        self.driver.bystander_gap_ns = 1 << 60         # the loop never syncs by itself
        disk.instant, disk.fault = True, self.gate
        self.disk = disk

    def gate(self, operation, path, count):
        if operation == "sync" and path.endswith(".log") and threading.current_thread().name == "sync":
            self.sync_count += 1
            self.begun.release()
            assert self.allowed.acquire(timeout=PATIENCE_S)
            if self.error is not None:
                raise self.error

    def send(self, sock, *words):
        """Run a command, and return what has come back without a further sync."""
        sock.send(encode(*words))
        self.turn()
        return read(sock)

    def await_sync(self):
        assert self.begun.acquire(timeout=PATIENCE_S)

    def end_sync(self):
        self.allowed.release()
        assert select.select([self.driver.syncer.fd], [], [], PATIENCE_S)[0]
        self.turn()

    def run_sync(self):
        self.await_sync()
        self.end_sync()

    def close(self):
        self.disk.fault = None
        self.allowed.release(10)
        self.driver.syncer.shutdown()
        super().close()


@pytest.fixture
def served(tmp_path):
    made = Gated(tmp_path / "node")
    yield made
    made.close()


def test_each_reply_leaves_with_the_sync_that_covers_it(served):
    writer = served.connect()
    assert served.send(writer, "INCR", "a") == b""
    for number in range(1, 5):
        served.await_sync()
        assert served.send(writer, "INCR", "a") == b""
        served.end_sync()
        assert read(writer) == b":%d\r\n" % number


def test_so_does_each_message(served):
    writer, subscriber = served.connect(), served.connect()
    assert b"subscribe" in served.send(subscriber, "SUBSCRIBE", "news")
    served.send(writer, "SET", "a", "0")
    served.send(writer, "PUBLISH", "news", "first")
    served.await_sync()
    served.send(writer, "SET", "a", "1")
    served.send(writer, "PUBLISH", "news", "second")
    assert read(subscriber) == b""
    served.end_sync()
    assert read(subscriber).endswith(b"first\r\n")


@pytest.mark.parametrize("write, shows, reply", [
    (("SET", "a", "2"), ("GET", "a"), b"$1\r\n2\r\n"),
    (("DEL", "a"), ("EXISTS", "b", "a"), b":0\r\n"),
    (("EXPIRE", "a", "100"), ("TTL", "a"), b":100\r\n"),
    (("SET", "b", "2"), ("KEYS", "b"), b"*1\r\n$1\r\nb\r\n"),
    (("SET", "a", "2"), ("EVAL_RO", "return redis.call('GET', 'a')", "0"), b"$1\r\n2\r\n"),
    (("HSET", "large", "7", "new"), ("HGET", "large", "7"), b"$3\r\nnew\r\n"),
    (("FLUSHDB",), ("GET", "a"), b"$-1\r\n"),
], ids=lambda value: value[0] if isinstance(value, tuple) else "")
def test_a_read_waits_only_if_it_may_show_an_unsynced_write(served, write, shows, reply):
    writer, reader, bystander = served.connect(), served.connect(), served.connect()
    served.run("MSET", "a", "1", "other", "x")
    served.run("HSET", "large", *[word for number in range(2000) for word in (number, "old")])
    served.send(writer, "SET", "c", "1")
    served.run_sync()
    served.send(writer, *write)
    served.await_sync()
    assert served.send(reader, *shows) == b""
    assert served.send(bystander, "PING") == b"+PONG\r\n"
    assert served.send(bystander, "GET", "other") == (b"" if write == ("FLUSHDB",) else b"$1\r\nx\r\n")
    served.end_sync()
    assert read(reader) == reply


def test_a_read_keeps_its_place_behind_a_held_reply(served):
    client = served.connect()
    served.send(client, "SET", "a", "1")
    assert served.send(client, "GET", "b") == b""
    served.run_sync()
    assert read(client) == b"+OK\r\n$-1\r\n"


def test_a_connection_closes_only_after_its_held_replies(served):
    client = served.connect()
    served.send(client, "SET", "a", "1")
    connection = served.connection_of(client)
    assert served.send(client, "QUIT") == b"" and not connection.closed
    served.run_sync()
    assert read(client) == b"+OK\r\n+OK\r\n" and connection.closed


def test_no_sync_begins_for_writes_that_nobody_waits_for(served):
    served.run("SET", "a", "1")
    assert served.send(served.connect(), "GET", "b") == b"$-1\r\n"
    assert not served.driver.syncer.is_running and served.sync_count == 0


def test_after_a_failed_sync_no_held_reply_leaves(served):
    client = served.connect()
    served.send(client, "SET", "a", "1")
    served.run_sync()
    assert read(client) == b"+OK\r\n"
    served.send(client, "SET", "a", "2")
    served.await_sync()
    served.send(client, "SET", "a", "3")
    served.error = OSError(errno.EIO, "Input/output error")
    served.end_sync()
    assert read(client).startswith(b"-MISCONF the log could not be synced")
    assert served.send(served.connect(), "SET", "a", "4").startswith(b"-MISCONF") and served.sync_count == 2


def test_a_busy_script_lets_no_reply_leave_before_its_sync(served):
    writer = served.connect()
    served.send(writer, "SET", "a", "1")
    writer.send(b"MULTI\r\n")
    serve_while_busy(served.driver, served.node)
    assert read(writer) == b""


def test_a_write_is_withdrawn_if_a_sync_fails_within_its_batch(served):
    writer, other = served.connect(), served.connect()

    def fail_sync():
        served.engine.commit()
        served.engine.note_failed_sync(OSError(errno.EIO, "Input/output error"))

    served.store.before_commit(fail_sync)
    assert served.send(writer, "SET", "a", "1").startswith(b"-MISCONF an fsync of the log failed")
    assert served.send(other, "GET", "b") == b"$-1\r\n"


def test_a_reply_behind_a_cold_read_waits_for_the_write_that_it_shows(served):
    writer, reader, reads = served.connect(), served.connect(), []
    served.run("SET", "cold", "1")
    served.engine.flush()
    served.disk.never_cached = True
    served.background.read = lambda *work: reads.append(work)
    served.engine.sync()
    served.send(writer, "SET", "a", "new")
    served.await_sync()
    reader.send(encode("GET", "cold") + encode("GET", "a"))
    served.turn()
    assert reads
    for work, waiters in reads:            # a block may need another one
        work.run()
        served.driver.disk_done(work, waiters)
    assert not served.connection_of(reader).waiting and b"new" not in read(reader)
    served.end_sync()
    assert read(reader).endswith(b"new\r\n")


def test_a_sync_that_has_failed_elsewhere_is_reported(served):
    """A transfer of tables syncs the log by itself."""
    served.engine.note_failed_sync(OSError(errno.EIO, "Input/output error"))
    served.driver.sync_soon()
    assert served.background.has_failed_fsync


def write_through_slow_sync(served, clients):
    served.driver.budget_ns = PATIENCE_S * 10**9       # one batch takes all clients
    for client in clients:
        client.send(encode("INCR", "a"))
    served.turn()
    served.await_sync()
    time.sleep(SLOW_SYNC_S)
    served.end_sync()
    assert all(read(client) for client in clients)


def test_the_loop_leaves_a_slow_disk_to_the_thread_even_for_a_lone_client(served):
    client = served.connect()
    write_through_slow_sync(served, [client])
    served.driver.bystander_gap_ns = 0
    write_through_slow_sync(served, [client])
    assert served.sync_count == 2


def test_the_loop_syncs_a_quick_disk_for_writers_but_not_beside_a_reader(served):
    writer, other = served.connect(), served.connect()
    served.allowed.release(1000)
    while not 0 < served.driver.syncer.usual_usec < 500:
        served.send(writer, "INCR", "a")
        served.end_sync()
    served.turns_until(lambda: time.sleep(0.001) or not served.driver.syncer.is_running)
    served.driver.bystander_gap_ns, count = time.monotonic_ns() // 2, served.sync_count
    while not served.send(other, "SET", "b", "1"):     # a busy machine can make the batch too long for that
        served.end_sync()
        read(other)
        count += 1
    assert served.sync_count == count
    assert served.send(other, "GET", "c") == b"$-1\r\n"
    assert served.send(writer, "GET", "c").endswith(b"$-1\r\n")
    served.send(other, "SET", "b", "2")
    served.turns_until(lambda: time.sleep(0.001) or served.sync_count > count)


def test_on_a_slow_disk_those_who_come_back_share_one_sync(served):
    clients = [served.connect() for _ in range(10)]
    write_through_slow_sync(served, clients)       # the first sync of a segment is a job
    served.driver.syncer.gather_ns_max = PATIENCE_S * 10**9
    served.driver.syncer.gather_percent = 10**6
    write_through_slow_sync(served, clients)
    for client in clients:
        assert served.send(client, "INCR", "a") == b""
    served.driver.syncer.gather_ns_max = 0
    served.run_sync()
    assert all(read(client) for client in clients) and served.sync_count == 3


def test_those_who_do_not_come_back_are_waited_for_only_a_moment(served):
    clients = [served.connect() for _ in range(10)]
    for some in (clients, clients, clients[:4]):
        write_through_slow_sync(served, some)
    assert served.sync_count == 3
