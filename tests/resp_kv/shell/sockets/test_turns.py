"""What a turn costs, and the deadlines that the driver meets without the loop's timers."""

import select
import socket
import sys
import threading
import time
from types import SimpleNamespace

import pytest
import uvloop

from cluster.bus.wire import frame_of
from resp_kv.routing.blocking.at_leader.wakeups import send_soon
from resp_kv.shell.cluster.environment import ShellEnvironment
from resp_kv.shell.sockets.link import Link
from resp_kv.shell.sockets.loop_view import LoopView
from tests.resp_kv.replicated import Replicated
from tests.resp_kv.rig import encode
from tests.resp_kv.shell.sockets.test_driver import Served, answers, read

FRAME = frame_of("G")


@pytest.fixture
def served(tmp_path):
    served = Served(tmp_path / "served")
    yield served
    served.close()


@pytest.fixture
def nodes(tmp_path):
    nodes = Replicated(tmp_path)
    yield nodes
    nodes.close()


def wakes(served, within_s):
    return bool(select.select([served.driver.epoll_fd], [], [], within_s)[0])


def linked(served):
    """Return an environment with a link to member 0, and the other end of that."""
    ours, theirs = socket.socketpair()
    served.sockets += [ours, theirs]
    ours.setblocking(False)
    link = Link(SimpleNamespace(gossiped=lambda *_: None), True)
    link.ready = True
    served.driver.add_link(link, theirs)
    environment = ShellEnvironment(None, None, None, None)
    environment.driver, environment.links = served.driver, [link]
    return environment, ours


def python_calls(work):
    names = []
    sys.setprofile(lambda frame, event, _: event == "call" and names.append(frame.f_code.co_qualname))
    try:
        work()
    finally:
        sys.setprofile(None)
    return names


def test_a_lone_get_runs_no_python(served):
    client = served.connect()
    answers(served, client, encode("SET", "a", "1") + encode("GET", "a"))
    calls = []
    for _ in range(5):                     # a stall of the machine makes an entry in the slow log
        client.send(encode("GET", "a"))
        calls.append(python_calls(served.driver.turn))
        assert read(client) == b"$1\r\n1\r\n"
    assert [] in calls and not served.loop.soon and not served.loop.timers


def test_the_frequent_tick_runs_no_python(nodes):
    nodes.clients[0].run("SET", "a", "1")
    nodes.pass_ms(10)
    assert python_calls(nodes.nodes[0].coordinator.tick_requests) == []


def test_an_unhurried_frame_leaves_without_other_traffic(served):
    environment, other = linked(served)
    send_soon(environment, 0, FRAME)
    assert read(other) == b"" and wakes(served, 10)
    served.turn()
    assert read(other) == FRAME and not wakes(served, 0) and not served.loop.timers


def test_an_unhurried_frame_that_leaves_with_an_urgent_one_wakes_nobody_later(served):
    environment, other = linked(served)
    send_soon(environment, 0, FRAME)
    environment.as_turn(lambda: environment.send_to(0, FRAME))
    assert read(other) == 2 * FRAME and not wakes(served, 0.02)


def test_an_answer_does_not_make_unhurried_frames_leave(served):
    environment, other = linked(served)

    def stays():
        other.send(FRAME)
        send_soon(environment, 0, FRAME)
        served.turn()
        return read(other) == b""

    assert any(stays() for _ in range(20))         # a stall of the machine makes them overdue


def test_a_request_times_out_without_traffic_or_timers(served, nodes):
    node = nodes.nodes[0]
    served.driver.coordinator, served.driver.campaigns = node.coordinator, {}
    nodes.clients[0].send("SET", "a", "1", go=False)
    served.turn()
    assert node.coordinator.requests.under_way
    for _ in range(10):
        if node.coordinator.requests.under_way:
            node.monotonic_ms += 60_000
            assert wakes(served, 10)
            served.turn()
    assert node.coordinator.requests.timeouts == 1
    assert not wakes(served, 0.02) and not served.loop.timers


def from_another_thread(loop, _sock):
    thread = threading.Thread(target=loop.call_soon_threadsafe, args=(int,))
    thread.start()
    thread.join()


@pytest.mark.parametrize("give_work, stays_idle", [
    (lambda loop, sock: loop.call_later(1000, int), True),
    (lambda loop, sock: (loop.call_later(0.001, int), time.sleep(0.01)), False),
    (lambda loop, sock: loop.call_soon(int), False),
    (lambda loop, sock: sock.send(b"x"), False),
    (from_another_thread, False),
])
def test_a_turn_sees_whether_the_loop_has_work(give_work, stays_idle):
    loop, seen = uvloop.new_event_loop(), []
    view = LoopView(loop)
    ours, theirs = socket.socketpair()

    def turn():
        theirs.recv(1)
        loop_was_idle = view.is_idle()
        give_work(loop, ours)
        seen.append((loop_was_idle, view.is_idle()))
        loop.remove_reader(theirs)
        loop.stop()

    with ours, theirs:
        loop.add_reader(theirs, turn)
        ours.send(b"x")
        loop.run_forever()
    loop.close()
    assert seen == [(True, stays_idle)]
