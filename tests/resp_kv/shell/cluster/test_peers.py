"""Connections between two nodes whose links are joined by hand. (The greetings: test_handshake.py.)"""

import logging
import time
from types import SimpleNamespace

import pytest

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.members.clock_report import STEADY, ClockReport
from resp_kv.shell.cluster.handshake import Greeting
from resp_kv.shell.cluster.peers import (
    COMPLAINTS_MAX,
    CONNECT_MS_MAX,
    LINKS_OF_A_NODE_MAX,
    SPARED_MS,
    STRANGERS_MAX,
    STREAM_BYTES,
    STREAM_MS,
    UNTAKEN_MS_MAX,
    Peers,
)
from resp_kv.shell.rollback.inquiry import Inquiry
from resp_kv.shell.sockets.link import Link


class Shell:
    oldest_version = 1

    def __init__(self, node_id, cluster_id="", generation=7):
        self.node_id, self.cluster_id, self.generation = node_id, cluster_id, generation
        self.ready, self.lost, self.gossip, self.clocks = [], [], [], []
        self.now_ms = time.time_ns() // 1_000_000
        self.rollback = SimpleNamespace(runs=SimpleNamespace(run=1), heard=SimpleNamespace(positions={}),
                                        inquiry=Inquiry(dict))

    def clock_report(self):
        return ClockReport(self.now_ms, self.now_ms + 7, STEADY)

    def heard_clock(self, link, report):
        self.clocks.append((link.node_id, report))

    def member_id_at(self, address):
        return ""

    def called_by(self, other, host):
        pass

    def link_ready(self, link):
        self.ready.append(link.node_id)

    def link_lost(self, link, reason):
        self.lost.append(reason)

    def take_gossip(self, link, payload):
        self.gossip.append(payload)
        return b"answer to " + payload


class Driver:
    def __init__(self):
        self.sent, self.peers = [], None

    def send_link(self, link, frame):
        self.sent.append(frame)
        return True

    def flush_now(self):
        pass

    def close_link(self, link, reason=""):
        if not link.closed:
            link.closed = True
            self.peers.lost(link, reason)


class Side:
    """One node and its end of the connection."""

    def __init__(self, outgoing, node_id, secret="secret", **shell):
        self.shell, self.driver = Shell(node_id, **shell), Driver()
        self.peers = self.driver.peers = Peers(self.shell, self.driver, None, secret)
        self.link = Link(self.peers, outgoing, ("10.0.0.1", 17001))
        self.link.state = Greeting(secret.encode(), outgoing)
        if outgoing:
            self.peers.outgoing[self.link.address] = self.link
        else:
            self.peers.incoming[self.link] = 0
            self.peers.strangers[self.link] = None

    def greet(self):
        self.peers.greet(self.link, *self.link.state.hello())


def pair(**acceptor):
    return Side(True, "a" * 40), Side(False, acceptor.pop("node_id", "b" * 40), **acceptor)


def talk(opener, acceptor):
    """Carry frames to and fro; the kinds that were sent."""
    kinds, sides = "", [opener, acceptor]
    opener.greet()
    while any(side.driver.sent for side in sides):
        for side, other in (sides, sides[::-1]):
            sent, side.driver.sent = side.driver.sent, []
            for frame in sent:
                kinds += split_frame(frame)[1]
                if not other.link.closed:
                    other.link.feed(frame)
    return kinds


def test_two_who_know_the_secret():
    opener, acceptor = pair()
    assert talk(opener, acceptor) == "HICJ"
    assert opener.link.ready and acceptor.link.ready
    assert (opener.shell.ready, acceptor.shell.ready) == (["b" * 40], ["a" * 40])
    assert acceptor.link.state.other.generation == 7 and not acceptor.peers.strangers


class Socket:
    """The kernel of a connection that has sent the same bytes again so many times."""

    def __init__(self, retransmits):
        self.retransmits = retransmits

    def getsockopt(self, level, option, size):
        return bytes([1, 0, self.retransmits, 0])[:size]


@pytest.mark.parametrize(("retransmits", "closed"), [(0, False), (3, False), (4, True)])
def test_a_connection_ends_on_which_nothing_arrives(retransmits, closed):
    opener, acceptor = pair()
    talk(opener, acceptor)
    for side in (opener, acceptor):
        side.shell.addresses = list
        side.driver.socket_of = lambda link: Socket(retransmits)
        side.peers.tick()
        assert side.link.closed == closed


def test_a_busy_members_connections_are_spared_for_a_while():
    opener, acceptor = pair()
    talk(opener, acceptor)
    opener.link.member, opener.shell.addresses, limits = 1, list, []
    opener.driver.socket_of = lambda link: SimpleNamespace(
        getsockopt=Socket(4).getsockopt, setsockopt=lambda level, option, limit_ms: limits.append(limit_ms))
    opener.peers.spare(1)
    opener.peers.tick()
    assert not opener.link.closed and limits == [0]
    opener.peers.spared[opener.link] -= SPARED_MS + 1
    opener.peers.tick()
    assert opener.link.closed and limits == [0, UNTAKEN_MS_MAX]


def test_a_link_streams_only_while_much_arrives(monkeypatch):
    opener, acceptor = pair()
    talk(opener, acceptor)
    opener.shell.addresses, opener.driver.socket_of = list, lambda link: Socket(0)
    for now_ms, size, is_streaming in [(0, 100, False), (1, STREAM_BYTES, True), (1 + STREAM_MS, 100, False)]:
        monkeypatch.setattr(Peers, "now_ms", now_ms)
        opener.link.feed(frame_of("G", body=bytes(size)))
        opener.peers.tick()
        assert opener.peers.is_streaming(opener.link) == is_streaming


def test_a_proof_for_a_link_opens_no_channel():
    opener, acceptor = pair()
    opener.link.state.hello = lambda: ("H", b'{"channel": true, ' + Greeting.hello(opener.link.state)[1][1:])
    assert talk(opener, acceptor) == "HICE"


def test_one_that_is_being_opened_is_begun_anew():
    opener, _ = pair()
    opener.shell.addresses = list
    opener.link.connecting = True
    opener.peers.tick()
    assert not opener.link.closed
    opener.link.state.began_ms -= CONNECT_MS_MAX + 1
    opener.peers.tick()
    assert opener.link.closed


def test_another_secret_is_noticed_by_both_and_told_nobody_else(caplog):
    opener, acceptor = pair(secret="other")
    assert talk(opener, acceptor) == "HICE"
    assert opener.link.closed and acceptor.link.closed and not acceptor.shell.ready
    assert "node at 10.0.0.1: the cluster-secret differs" in caplog.text
    assert "node at 10.0.0.1:17001: refuses this node: the cluster-secret differs" in caplog.text


def test_who_is_refused_is_told_why(caplog):
    opener = Side(True, "a" * 40, cluster_id="c" * 40)
    acceptor = Side(False, "b" * 40, cluster_id="d" * 40)
    assert talk(opener, acceptor) == "HICE"
    sentence = f"this node belongs to cluster {'d' * 40}, the other one to {'c' * 40}"
    assert f"refuses this node: {sentence}" in caplog.text


def test_an_acceptor_takes_no_complaints():
    _, acceptor = pair()
    with pytest.raises(BadFrame):
        acceptor.link.feed(frame_of("E", body=b'{"error": "no"}'))


def test_the_handshake_and_gossip_carry_both_clocks():
    opener, acceptor = pair()
    talk(opener, acceptor)
    acceptor.link.feed(opener.peers.gossip_frame(b"round"))
    assert acceptor.shell.clocks == [("a" * 40, opener.shell.clock_report())] * 2


def test_a_clock_that_is_off_is_worth_a_line(caplog):
    opener, acceptor = pair()
    opener.shell.now_ms += 60_000
    talk(opener, acceptor)
    assert "directive max-clock-drift" in caplog.text and acceptor.link.ready


@pytest.mark.parametrize("kind", "ICJGWEX")
def test_kinds_out_of_turn(kind):
    _, acceptor = pair()
    with pytest.raises(BadFrame):
        acceptor.link.feed(frame_of(kind, body=b"{}"))
    assert not acceptor.shell.ready


def test_a_second_greeting_is_out_of_turn():
    opener, acceptor = pair()
    talk(opener, acceptor)
    with pytest.raises(BadFrame, match="greeting H out of turn"):
        opener.greet()
        acceptor.link.feed(opener.driver.sent.pop())


def test_gossip_is_taken_and_answered_after_the_handshake():
    opener, acceptor = pair()
    talk(opener, acceptor)
    acceptor.link.feed(frame_of("G", body=b"news"))
    assert acceptor.shell.gossip == [b"news"]
    assert split_frame(acceptor.driver.sent.pop())[4] == b"answer to news"


def test_a_stranger_may_not_send_much():
    _, acceptor = pair()
    with pytest.raises(BadFrame, match="a frame is too long"):
        acceptor.link.feed(frame_of("H", body=b"{" + b" " * 5000)[:4500])


def test_the_same_complaint_is_made_once(caplog):
    caplog.set_level(logging.WARNING)
    opener, _ = pair()
    for _ in range(3):
        opener.peers.complain(("10.0.0.9", 1), "it is late")
    assert caplog.text.count("it is late") == 1
    opener.peers.complain(("10.0.0.9", 1), "it is early")
    opener.peers.complain(("10.0.0.9", 1), "it is late")
    assert caplog.text.count("it is late") == 2


def test_complaints_are_forgotten_before_there_are_too_many():
    opener, _ = pair()
    for number in range(3 * COMPLAINTS_MAX):
        opener.peers.complain(f"10.0.0.{number}", "no")
    assert len(opener.peers.complaints) <= COMPLAINTS_MAX


def strange(peers, host):
    """A connection that says nothing."""
    link = Link(peers, False, (host, 5))
    link.state = Greeting(b"", opens=False)
    peers.incoming[link] = peers.strangers[link] = None
    return link


def test_many_strangers_leave_room_for_one_from_elsewhere():
    """Who holds the most places loses the oldest one."""
    _, acceptor = pair()
    peers = acceptor.peers
    peers.driver.close_link(acceptor.link)
    lonely = strange(peers, "10.0.0.1")
    crowd = [strange(peers, "10.0.0.66") for _ in range(STRANGERS_MAX - 1)]
    for number in range(10):
        assert peers.least_welcome() is crowd[number]
        peers.driver.close_link(crowd[number])
    assert not lonely.closed


def test_one_node_has_few_connections():
    opener, acceptor = pair()
    talk(opener, acceptor)
    for _ in range(3 * LINKS_OF_A_NODE_MAX):
        newer = strange(acceptor.peers, "10.0.0.1")
        newer.state.other = opener.peers.identity_for(opener.link)
        acceptor.peers.ready(newer)
    assert acceptor.link.closed and not newer.closed
    assert len(acceptor.peers.incoming) == LINKS_OF_A_NODE_MAX


def test_retries_wait_longer_and_longer():
    opener, _ = pair()
    waits = []
    for _ in range(8):
        opener.peers.put_off("somewhere")
        waits.append(opener.peers.retries["somewhere"][1])
    assert waits == [50, 100, 200, 400, 800, 1000, 1000, 1000]
