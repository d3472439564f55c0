"""The driver over real sockets, without processes: a test decides when the loop takes a turn.

Clients are socket pairs. Whatever the driver asks of the event loop is noted, and done by `turn`.
"""

import contextlib
import socket
import time
from itertools import takewhile
from types import SimpleNamespace

import pytest

from cluster.bus.wire import frame_of
from engine import Record
from resp_kv.shell.sockets.busy import serve_while_busy
from resp_kv.shell.sockets.driver import Driver
from resp_kv.shell.sockets.link import Link, limit_backlog
from tests.resp_kv.rig import Rig, encode

ANSWERS_BYTES_MAX = 64 << 20             # as link.pxd has them
BACKLOG_BYTES_MAX, STILL_BYTES_MAX, STILL_LOOKS_MAX = 16 << 20, 64 << 20, 20


class Loop:
    """Callbacks and timers, and nothing else that a driver without disk work needs."""

    def __init__(self):
        self.soon, self.timers = [], []

    def call_later(self, delay_s, callback, *arguments):
        self.timers.append((delay_s, callback))

    def add_reader(self, fd, callback, *arguments):
        pass

    def call_soon(self, callback, *arguments):
        self.soon.append((callback, arguments))


class Background:
    """What goes to threads in a server is done by the rig, or not at all."""

    has_failed_fsync = False

    def step_soon(self):
        pass

    def note_failed_fsync(self):
        self.has_failed_fsync = True

    def on_synced(self, sequence):
        pass


class Served(Rig):
    def __init__(self, directory, **directives):
        super().__init__(directory, **directives)
        self.loop, self.background = Loop(), Background()
        self.driver = Driver(self.node, self.store, self.clock, self.node.traffic, self.index,
                             self.loop, self.background)
        self.driver.linger_ms = self.driver.budget_ns = 0     # a turn is one batch
        self.driver.share_ns = 10**12                         # however long the machine takes for it
        self.sockets = []

    def connect(self):
        ours, theirs = socket.socketpair()
        ours.setblocking(False)
        self.driver.admit(theirs, ("test", 0))
        self.sockets.append(ours)
        return ours

    def turn(self):
        """One turn of the event loop."""
        soon, self.loop.soon = self.loop.soon, []
        for callback, arguments in soon:
            callback(*arguments)
        self.driver.turn()

    def turns_until(self, happened, most=10_000):
        for number in range(1, most):
            self.turn()
            if happened():
                return number
        raise AssertionError("it never happens")

    def connection_of(self, sock):
        return self.node.clients[1 + self.sockets.index(sock)]

    def close(self):
        for sock in self.sockets:
            sock.close()
        super().close()


def read(sock):
    """Everything that has come."""
    found = b""
    while True:
        try:
            piece = sock.recv(1 << 20)
        except BlockingIOError:
            return found
        if not piece:
            return found
        found += piece


def send(sock, text):
    """What the socket takes; the rest."""
    return text[sock.send(text):]


def answers(served, sock, text):
    """Send it, and read until every command in it has had its turn."""
    connection, before = served.connection_of(sock), served.connection_of(sock).bytes_in
    sock.sendall(text)
    found = b""
    while connection.bytes_in - before < len(text) or connection.waiting or connection.output_bytes:
        served.turn()
        found += read(sock)
    return found


@pytest.fixture
def served(tmp_path):
    made = Served(tmp_path / "node")
    yield made
    made.close()


# -- fair turns -----------------------------------------------------------------------------------


@pytest.mark.parametrize("command", [b"a\n", b"PING\n", b"\n", encode("GET"), encode("SET", "a", "1")])
def test_a_busy_client_holds_nobody_up(served, command):
    """What one client sends at once takes many turns; another's PING is answered in the next one."""
    served.driver.share_ns = 0                                # one command at a time
    busy, other = served.connect(), served.connect()
    busy.send(command * (10_000 // len(command)))
    served.turn()
    for _ in range(5):
        other.send(b"PING\r\n")
        served.turn()
        assert read(other) == b"+PONG\r\n"
        assert served.connection_of(busy).query_buffer_bytes > 0


def test_busy_clients_take_turns(served):
    served.driver.share_ns = 0
    crowd = [served.connect() for _ in range(10)]
    for sock in crowd:
        sock.send(b"PING\n" * 100)
    served.turns_until(lambda: all(served.connection_of(sock).bytes_in for sock in crowd))
    early = [pongs(sock) for sock in crowd]
    for _ in range(55):
        served.turn()
    counts = [pongs(sock) for sock in crowd]
    assert min(counts) > 1 and max(counts) - min(counts) <= 1
    served.turns_until(lambda: not served.loop.soon)
    assert [a + b + pongs(sock) for a, b, sock in zip(early, counts, crowd, strict=True)] == [100] * 10


def pongs(sock):
    return read(sock).count(b"+PONG\r\n")


def test_a_client_that_is_behind_keeps_its_order(served):
    served.driver.share_ns = 0
    sock = served.connect()
    text = b"".join(encode("APPEND", "a", "x") + b"STRLEN a\r\n" for _ in range(200))
    assert answers(served, sock, text) == b"".join(b":%d\r\n" % n * 2 for n in range(1, 201))


# -- replies that nobody reads --------------------------------------------------------------------


def press(served, sock, text, most=50_000_000):
    """Send the text again and again until nobody takes more; the bytes that were taken."""
    connection, sent = served.connection_of(sock), 0
    while sent < most and not connection.closed:
        before = sent, connection.bytes_in
        with contextlib.suppress(BlockingIOError):
            sent += sock.send(text[sent % len(text):])
        served.turn()
        if (sent, connection.bytes_in) == before and not served.loop.soon:
            break
    return sent


def test_unread_replies_end_what_is_run(served):
    """The client asks and asks, and reads nothing: no more is answered than can be sent soon, and what it
    sends is taken in. Then it reads, and gets every reply."""
    sock, text = served.connect(), encode("ECHO", "x" * 9000)
    connection = served.connection_of(sock)
    sent = press(served, sock, text, most=3_000_000)
    assert sent >= 3_000_000                      # it may send its whole pipeline before it reads
    assert connection.output_bytes < 300_000 and connection.query_buffer_bytes > 1_000_000
    assert not connection.is_waiting
    got, expected = 0, sent // len(text) * len(b"$9000\r\n\r\n" + b"x" * 9000)
    while got < expected:
        got += len(read(sock))
        served.turn()
    assert (got, connection.output_bytes, connection.waiting) == (expected, 0, 0)
    assert connection.query_buffer_bytes == sent % len(text)


def test_a_client_that_reads_a_long_reply_is_not_idle(served):
    """`timeout` closes who neither sends nor reads."""
    sock = served.connect()
    connection = served.connection_of(sock)
    press(served, sock, encode("ECHO", "x" * 9000), most=3_000_000)
    connection.last_used_ms = 0
    served.turn()
    assert connection.last_used_ms == 0
    read(sock)
    served.turn()
    assert connection.last_used_ms > 0


def test_a_limit_for_unread_replies_can_be_met(served):
    """client-output-buffer-limit closes who does not read, whatever the socket itself takes."""
    served.driver.allow_unsent(1_000_000)
    served.node.host.output_too_large = lambda client: client.output_bytes > 1_000_000
    sock = served.connect()
    connection = served.connection_of(sock)
    press(served, sock, encode("ECHO", "x" * 9000), most=10_000_000)
    assert connection.closed


def test_half_closed_with_commands_that_still_wait(served):
    served.run("SET", "a", "x" * 9000)
    sock = served.connect()
    sent = press(served, sock, encode("GET", "a") * 1000, most=23_000)
    sock.shutdown(socket.SHUT_WR)
    got = 0
    while 1 + served.sockets.index(sock) in served.node.clients:
        got += len(read(sock))
        served.turn()
    assert got + len(read(sock)) == sent // len(encode("GET", "a")) * len(
        b"$9000\r\n\r\n" + b"x" * 9000)


@pytest.mark.parametrize("text", [
    b"a\n", b"PING\n", encode("AUTH", "wrong"), encode("HELLO", "3"),
    b"*10\r\n" + b"$16384\r\n%b\r\n" % (b"x" * 16384) * 9 + b"$16384\r\n"])
def test_a_stranger_gets_little_memory(tmp_path, text):
    """Without the password: whatever it sends and does not read, some kilobytes are kept of it, and it is
    closed once its socket is full."""
    served = Served(tmp_path / "node", requirepass="secret")
    sock = served.connect()
    connection = served.connection_of(sock)
    before = tracked = 0
    while not connection.closed and before < 50_000_000:
        with contextlib.suppress(BlockingIOError, ConnectionError):
            before += sock.send(text * (1 + 10_000 // len(text)))
        served.turn()
        tracked = max(tracked, connection.output_capacity + connection.query_buffer_capacity)
    assert connection.closed
    assert 0 < tracked <= 72 * 1024
    served.close()


def test_a_client_that_says_its_password_is_no_stranger(tmp_path):
    served = Served(tmp_path / "node", requirepass="secret")
    sock = served.connect()
    found = answers(served, sock, encode("AUTH", "secret") + encode("ECHO", "x" * 20_000) * 3)
    assert len(found) == len(b"+OK\r\n") + 3 * len(b"$20000\r\n\r\n") + 60_000
    served.close()


# -- other nodes ----------------------------------------------------------------------------------


@pytest.mark.parametrize("outgoing", [False, True])
def test_requests_are_not_read_while_many_answers_wait(served, outgoing):
    """Whoever asks faster than it reads is held back, and keeps its connection. Answers are always read."""
    ours, theirs = socket.socketpair()
    ours.setblocking(False)
    theirs.setblocking(False)
    heard = []
    link = Link(SimpleNamespace(gossiped=lambda link, clock_ms, payload: heard.append(payload)), outgoing)
    link.ready = True
    served.driver.add_link(link, theirs)
    while link.unsent_bytes <= ANSWERS_BYTES_MAX:
        assert served.driver.send_link(link, frame_of("G", body=b"x" * 1_000_000))
        served.driver.flush_now()
    ours.send(frame_of("G", body=b"more"))
    served.turn()
    served.turn()
    assert heard == ([b"more"] if outgoing else [])
    while link.unsent_bytes:
        read(ours)
        served.turn()
    served.turn()
    assert heard == [b"more"] and not link.closed
    ours.close()
    theirs.close()


@pytest.mark.parametrize("has_earlier_frame", [False, True])
def test_a_frame_that_is_sent_ahead_takes_none_along_before_the_log_is_written(served, has_earlier_frame):
    ours, theirs = socket.socketpair()
    served.sockets += [ours, theirs]
    link = Link(None, True)
    served.driver.add_link(link, theirs)
    served.engine.put_record(Record(b"key", b"not in the log yet", 1))
    if has_earlier_frame:
        served.driver.send_link(link, frame_of("G", body=b"tells of that write"))
    served.driver.send_ahead(link, frame_of("G"))
    assert link.bytes_out == (0 if has_earlier_frame else len(frame_of("G")))


def test_what_was_stamped_while_a_batch_took_long_is_not_from_the_future(served):
    """The clock is read after the frames, so it shows no less than the clock of whoever sent them."""
    times, sockets = [], []
    served.driver.budget_ns = 10**12                  # both frames in one turn

    def gossiped(link, clock_ms, payload):
        times.append((served.driver.clock.now_ms, int(time.time() * 1000)))
        time.sleep(0.05)

    for _ in range(2):
        ours, theirs = socket.socketpair()
        theirs.setblocking(False)
        link = Link(SimpleNamespace(gossiped=gossiped), False)
        link.ready = True
        served.driver.add_link(link, theirs)
        ours.send(frame_of("G"))
        sockets += [ours, theirs]
    served.turn()
    assert len(times) == 2 and times[1][0] >= times[0][1] + 50
    for sock in sockets:
        sock.close()


@pytest.mark.parametrize("outgoing", [True, False])
def test_without_room_answers_are_read_and_requests_wait(served, outgoing):
    heard = []
    ours, theirs = socket.socketpair()
    served.sockets += [ours, theirs]
    link = Link(SimpleNamespace(gossiped=lambda *_: heard.append(1)), outgoing)
    link.ready = True
    for number in takewhile(lambda _: served.engine.write_room(), range(1000)):        # nothing flushes here
        served.engine.put_record(Record(b"%d" % number, bytes(1 << 20), 1))
    served.driver.add_link(link, theirs)
    ours.send(frame_of("G"))
    served.turn()
    assert bool(heard) == outgoing


def test_many_deep_pipelines_wait_as_long_as_the_brake_asks_and_others_do_not(served):
    writers, reader = [served.connect() for _ in range(30)], served.connect()
    served.driver.brake.others_usec_per_kib = 1000
    for sock in writers:
        sock.sendall(b"".join(encode("SET", f"key{number}", "v" * 1000) for number in range(30)))
        served.turn()
    waited_s = 0
    while served.loop.timers:
        assert answers(served, reader, encode("STRLEN", "key0")) == b":1000\r\n"
        delay_s, callback = served.loop.timers.pop()
        waited_s += delay_s
        reader.sendall(encode("SET", "small", "v"))
        served.turn()
        callback()
        assert read(reader) == b"+OK\r\n"
    assert [read(sock) for sock in writers] == [b"+OK\r\n" * 30] * 30
    assert 0.85 < waited_s < 1             # for 900 KB


def test_answers_to_a_pipeline_of_large_reads_close_no_connection(served):
    answer = frame_of("G", body=b"x" * 1_000_000)
    link = Link(None, False)
    assert all(served.driver.send_link(link, answer) for _ in range(100)) and not link.is_full()
    link.closed = True


# -- more is written than other nodes take --------------------------------------------------------

@pytest.fixture
def lagging(served):
    """A link to another node with more unsent than writers may add to, and the other end of it."""
    ours, theirs = socket.socketpair()
    ours.setblocking(False)
    theirs.setblocking(False)
    link = Link(None, True)
    served.driver.peers = SimpleNamespace(lost=lambda link, reason: None)
    served.driver.add_link(link, theirs)
    fill(served, link, BACKLOG_BYTES_MAX)
    yield link, ours
    served.driver.close_link(link)
    ours.close()


def fill(served, link, most):
    """Until more than `most` bytes are unsent, or it takes no more."""
    while link.unsent_bytes <= most and served.driver.send_link(link, frame_of("G", body=b"x" * 1_000_000)):
        served.driver.flush_now()


def drain(served, link, ours):
    while link.unsent_bytes:
        read(ours)
        served.turn()


@pytest.mark.parametrize("end", ["it catches up", "it reads no more", "it is gone"])
def test_writers_wait_for_a_node_that_lags(served, lagging, end):
    link, ours = lagging
    writer, reader = served.connect(), served.connect()
    writer.sendall(encode("SET", "a", "1", "NX"))
    served.turn()
    served.turn()
    assert read(writer) == b"" and served.driver.waiting_counts["room"] == 1
    assert answers(served, reader, encode("GET", "a")) == b"$-1\r\n"
    if end == "it catches up":
        drain(served, link, ours)
    elif end == "it is gone":
        served.driver.close_link(link)
    else:
        for _ in range(STILL_LOOKS_MAX + 1):
            served.driver.look_at_links()
    served.turns_until(lambda: not served.driver.waiting_counts["room"])
    served.turn()
    assert read(writer) == b"+OK\r\n"
    assert answers(served, reader, encode("GET", "a")) == b"$1\r\n1\r\n"


def test_nobody_waits_for_another_data_centre(served, lagging):
    """What it does not take at once is told later."""
    link, ours = lagging
    link.far = True
    served.driver.look_at_links()
    assert answers(served, served.connect(), encode("SET", "a", "1")) == b"+OK\r\n"
    fill(served, link, 2 * STILL_BYTES_MAX)
    assert link.is_full() and STILL_BYTES_MAX < link.unsent_bytes < STILL_BYTES_MAX + 2_000_000
    read(ours)
    drain(served, link, ours)
    assert not link.is_full()


@pytest.mark.parametrize("end", ["more follow", "it reads no more", "they have left"])
def test_a_few_long_frames_do_not_fill_the_link_to_another_data_centre(served, lagging, request, end):
    """The member of a full link counts as lost, which would fail the very writes that have filled it."""
    link, ours = lagging
    link.far, frame = True, frame_of("G", body=bytes(6_000_000))
    drain(served, link, ours)
    request.addfinalizer(lambda: limit_backlog(BACKLOG_BYTES_MAX))
    limit_backlog(1 << 20)
    for _ in range(3):
        assert served.driver.send_link(link, frame)
        served.driver.flush_now()
        served.driver.look_at_links()
        assert not link.is_full()
    if end == "more follow":
        assert served.driver.send_link(link, frame)
    elif end == "it reads no more":
        for _ in range(STILL_LOOKS_MAX):
            served.driver.look_at_links()
    else:
        drain(served, link, ours)
        served.driver.look_at_links()
        fill(served, link, 4 << 20)
    assert link.is_full()


def test_a_link_is_full_only_if_the_other_side_reads_no_more(served, lagging):
    """One long command may be more than the other side takes at once."""
    link, ours = lagging
    fill(served, link, 2 * STILL_BYTES_MAX)
    assert link.unsent_bytes > 2 * STILL_BYTES_MAX and not link.is_full()
    for _ in range(3 * STILL_LOOKS_MAX):           # it reads, though slowly
        read(ours)
        served.driver.flush_now()
        served.turn()
        served.driver.look_at_links()
        assert not link.is_full()
        if link.unsent_bytes < STILL_BYTES_MAX * 3 // 2:
            break
    for _ in range(STILL_LOOKS_MAX + 1):
        served.driver.look_at_links()
    assert link.is_full() and not served.driver.send_link(link, frame_of("G"))
    drain(served, link, ours)
    served.driver.look_at_links()
    assert not link.is_full() and served.driver.send_link(link, frame_of("G"))


@pytest.mark.parametrize("before, told", [(b"PING", b"+PONG\r\n"), (b"SET a 1", b"")])
def test_replies_of_its_turn_leave_while_a_function_runs_if_the_log_owes_nothing(served, before, told):
    served.run("FUNCTION", "LOAD",
               "#!lua name=l\nredis.register_function('f', function() while 1 do end end)")
    served.run("CONFIG", "SET", "busy-reply-threshold", "1")
    other, caller, killer = [served.connect() for _ in range(3)]
    heard = []

    def meanwhile():
        killer.send(b"SCRIPT KILL\r\nFUNCTION KILL\r\n")
        serve_while_busy(served.driver, served.node)
        heard.append(read(other))

    served.node.host.serve_while_busy = meanwhile
    served.driver.budget_ns = served.driver.share_ns = 10**12
    other.send(before + b"\r\n")
    caller.send(b"FCALL f 0\r\n")
    served.turn()
    assert heard[0] == told and b"killed by user" in read(caller)
    assert b"only call FUNCTION KILL or SHUTDOWN NOSAVE.\r\n+OK" in read(killer)
