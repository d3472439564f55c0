"""A real Link holds its frames behind a placeholder of the centre relay."""

from contextlib import closing
from types import SimpleNamespace

from cluster.bus.wire import frame_of
from cluster.centre_relay.format import PASSED, PLACEHOLDER
from resp_kv.shell.sockets import link as links
from tests.cluster.nodes import Nodes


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
