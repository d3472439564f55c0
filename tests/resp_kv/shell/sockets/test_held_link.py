"""A real Link holds its frames behind a placeholder of the centre relay."""

import math
import os
import tracemalloc
from contextlib import closing
from types import SimpleNamespace

from cluster.bus.wire import frame_of
from cluster.centre_relay.format import PASSED, PLACEHOLDER
from cluster.centre_relay.receiver import Receiver
from resp_kv.resp import spool
from resp_kv.resp.buffered import limit_buffers
from resp_kv.resp.client_spool import punch_stale_extents
from resp_kv.shell.cluster.environment import ShellEnvironment
from resp_kv.shell.sockets import link as links
from tests.cluster.nodes import Nodes
from tests.resp_kv.shell.sockets.test_driver import Served


def test_messages_and_long_frames_wait_and_gossip_does_not(tmp_path, monkeypatch):
    monkeypatch.setattr(links, "UNSPLIT_BYTES_MAX", 5000)
    monkeypatch.setattr(links, "PART_BYTES", 1000)
    relayed, message, long = frame_of("W"), frame_of("B"), frame_of("T", body=bytes(9000))
    taken = []
    link = links.Link(SimpleNamespace(gossiped=lambda *_: taken.append("gossip")), False)
    link.ready, link.member = True, 0
    with closing(Nodes(tmp_path, 3, dcs="abb")) as nodes:
        coordinator = nodes[2].coordinator
        coordinator.roster.centre_relay.receiver.deliver = lambda member, link, frame: taken.append(frame)
        placeholder = frame_of("o", status=PLACEHOLDER, request=7, member=1, annotation=len(relayed))
        link.feed(placeholder + link.carry(long) + message + frame_of("G"), coordinator)
        assert taken == ["gossip"]
        coordinator.receive_bytes(1, 1, frame_of("o", body=relayed, status=PASSED, request=7, member=0))
        assert taken == ["gossip", relayed, long, message]


def test_held_frames_wait_on_disk_when_the_buffers_are_full(tmp_path, monkeypatch, request):
    def frame(number):
        return frame_of("B", body=b"%010000d" % number)

    monkeypatch.setattr(spool, "folder", str(tmp_path))
    request.addfinalizer(lambda: limit_buffers(1 << 62))
    request.addfinalizer(tracemalloc.stop)
    limit_buffers(1 << 20)
    taken = []
    link = links.Link(SimpleNamespace(relayed=lambda *parts: taken.append(int(parts[-1][-9:]))), False)
    link.ready, link.member = True, 0
    with closing(Served(tmp_path)) as served:
        env = ShellEnvironment(served.clock, served.store, None, SimpleNamespace(call_later=lambda *_: True))
        env.driver = served.driver
        receiver = Receiver(env, SimpleNamespace(running_ms=lambda: 0), served.driver.deliver)
        descriptors = len(os.listdir("/proc/self/fd"))
        tracemalloc.start()
        for number in range(0, 1000, 2):
            receiver.take_placeholder((0, 0, number), link, 1, len(frame(number)))
            receiver.hold(link, frame(number + 1))
        for number in range(998, 0, -2):
            receiver.take_frame((0, 0, number), frame(number))
        assert tracemalloc.get_traced_memory()[0] < 2 << 20
        assert len(os.listdir("/proc/self/fd")) <= descriptors + 10
        receiver.take_frame((0, 0, 0), frame(0))
        while receiver.queues:
            receiver.release(link)
        punch_stale_extents(math.inf)
        assert taken == list(range(1000)) and len(os.listdir("/proc/self/fd")) <= descriptors
