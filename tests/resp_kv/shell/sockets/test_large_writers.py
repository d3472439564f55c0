"""While flushes fall behind, a writer of large values waits for its own debt and others do not."""

import contextlib

from tests.resp_kv.rig import encode
from tests.resp_kv.shell.sockets.test_driver import Served

VALUE = bytes(1 << 20)


def ask(served, sock, request):
    """(the reply or None, what is left to send) after enough turns for a megabyte."""
    for _ in range(200):
        with contextlib.suppress(BlockingIOError):
            request = request[sock.send(request):] if request else request
        served.turn()
        with contextlib.suppress(BlockingIOError):
            return sock.recv(100), request
    return None, request


def test_small_writes_pass_a_large_writer_that_is_held_back(tmp_path):
    served, timers = Served(tmp_path, max_pair_bytes="16mb", memtable_bytes="32mb"), []
    served.loop.call_later = lambda delay_s, action: timers.append(action)
    large, small = served.connect(), served.connect()
    for number in range(30):                   # nothing is flushed here
        reply, rest = ask(served, large, encode("SET", number, VALUE))
        if reply is None:
            break
    assert reply is None and served.driver.brake.stalled_writes == 0
    assert ask(served, small, encode("SET", "small", "1"))[0] == b"+OK\r\n"
    for let_go in timers:
        let_go()
    assert ask(served, large, rest)[0] == b"+OK\r\n"
    served.close()
