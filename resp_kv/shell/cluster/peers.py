"""Connections to the other nodes: opening, greeting, losing them. Who is let in: handshake.py.

A node opens one connection to every member, and tries again when it breaks: at once, then at most
once a second. A refused connection is evidence that the process is gone, so nothing is routed to it
from that moment on (Membership.note_refused). Such an address is tried four times a second, because a node
that returns there without its disk listens only briefly before it founds a cluster (callers.py).

Where packets vanish nothing is ever refused, and TCP would go on for minutes, at intervals that double: too
long while they vanish, since requests wait for answers that cannot come, and too long afterwards. So a
connection ends when the same bytes were sent RETRANSMITS_MAX times more without a word from the other
machine (about 3 s), and one that is being opened is begun anew after CONNECT_MS_MAX. A process that is frozen
or busy loses no connection by that: its kernel acknowledges. A connection also ends when the other side has
taken nothing for UNTAKEN_MS_MAX. Neither limit applies to a member that signals that it is busy (`spare`).

Beside each connection that it opens, a node opens a channel for such signals. After the handshake that is
handed to shell/busy/signals.py. Connections for table transfers begin as channels too, and go to
shell/shipping/carrier.py.

A member that starts first only asks the others what they have heard of it (shell/rollback/inquiry.py). Until
then every connection ends with its handshake, so that neither side takes the other for alive.

**Strangers** are connections that have not proved themselves yet. There are few of them, for a short time,
and only so many are accepted at once; when there are too many, the oldest from the address that has the most
goes. So whoever holds connections open, or opens them without end, takes neither descriptors nor places from
the members, and those that are connected already notice nothing.
"""

import errno
import json
import logging
import socket
import time
from collections import Counter, deque
from contextlib import suppress

from cluster.bus.wire import BadFrame, frame_of
from cluster.members.clock_report import ClockReport
from resp_kv.config.addresses import BUS_PORT_OFFSET
from resp_kv.shell.cluster.handshake import (
    BadGreeting,
    Greeting,
    Identity,
    OlderCluster,
    OtherCluster,
    Purpose,
    Refusal,
    SameId,
)
from resp_kv.shell.cluster.names import Names
from resp_kv.shell.host import is_loopback

log = logging.getLogger("resp_kv.peers")

RETRY_MS_MIN, RETRY_MS_MAX = 50, 1000
REFUSED_RETRY_MS_MAX = 250
CONNECT_MS_MAX = 2000
GREETING_MS_MAX = 3000
RETRANSMITS_MAX = 4
UNTAKEN_MS_MAX = 30_000
SPARED_MS = 10_000               # after a member's last busy signal, for it to read what has piled up
STREAM_BYTES, STREAM_MS = 128 << 10, 1000        # a link streams for so long after each such amount
TCP_INFO_RETRANSMITS = 2         # where it stands in linux/tcp.h, struct tcp_info
STRANGERS_MAX = 64
ACCEPTS_AT_ONCE, ACCEPT_PAUSE_S = 16, 0.01       # so a stranger has 40 ms at least, whatever others do
NO_DESCRIPTOR_PAUSE_S = 0.5
LINKS_OF_A_NODE_MAX = 4          # that it may have opened to this one
CLOCKS_APART_MS = 500
COMPLAINTS_MAX = 1000            # remembered, so that each is logged once
REFUSAL_SHOWN_MS = 5000          # a node that is refused tries again every second
REFUSALS_SHOWN_MAX = 5
STILL_ASKING = "it is starting, and takes connections in a moment"


class Peers:
    """`shell` is the ClusterShell; `driver` owns the sockets."""

    def __init__(self, shell, driver, loop, secret, tls=None, old_secret=""):
        self.shell, self.driver, self.loop, self.tls = shell, driver, loop, tls
        self.secret, self.old_secret = secret.encode(), old_secret.encode()
        self.shared_port = 0         # of this node, if it is one of the `processes` of a server
        self.outgoing = {}           # (host, bus port) -> Link
        self.retries = {}            # (host, bus port) -> [next try ms, wait ms]
        self.incoming = {}           # Link -> when it came, ms
        self.strangers = {}          # those of them that have not proved themselves, oldest first
        self.channels = {}           # Link of a channel that is being opened -> the Link beside it
        self.transfers = {}          # Link of a transfer connection that is being opened -> its Pull
        self.spared = {}             # Link to a busy member -> until when, ms
        self.inflows = {}            # outgoing Link -> (its bytes_in, ms) when it last gained STREAM_BYTES
        self.listeners = []
        self.is_stopped = False
        self.names = Names()
        self.complaints = {}
        self.complained_ms = {}      # when each of them last happened
        self.silent_seeds = {}       # (host, port) -> advice, of seeds that are no bus port
        self.turned_away = deque(maxlen=REFUSALS_SHOWN_MAX)      # (ms, sentence) of incoming connections
        self.past_traffic = Counter(), Counter()         # of connections that have ended

    # -- listening ----------------------------------------------------------------------------

    def listen(self, sock):
        self.listeners.append(sock)
        self.loop.add_reader(sock.fileno(), self.accept, sock)

    def accept(self, listener):
        for _ in range(ACCEPTS_AT_ONCE):
            try:
                sock, address = listener.accept()
            except OSError as error:
                if error.errno in (errno.EMFILE, errno.ENFILE):
                    self.pause(listener, NO_DESCRIPTOR_PAUSE_S)
                return
            self.let_in(sock, tuple(address[:2]))
        self.pause(listener, ACCEPT_PAUSE_S)

    def pause(self, listener, seconds):
        """Leave who else wants to come to the kernel for a while."""
        self.loop.remove_reader(listener.fileno())
        self.loop.call_later(seconds, self.go_on_accepting, listener)

    def go_on_accepting(self, listener):
        if listener in self.listeners:
            self.loop.add_reader(listener.fileno(), self.accept, listener)

    def let_in(self, sock, address):
        if not self.secret and not is_loopback(address[0]):
            self.complain(address[0], "refused: without a cluster-secret only this machine is let in")
            sock.close()
            return
        if len(self.strangers) >= STRANGERS_MAX:
            self.driver.close_link(self.least_welcome(), "others wait")
        prepare(sock)
        link = self.shell.new_link(False, address)
        link.state = Greeting(self.secret, opens=False, old_secret=self.old_secret,
                              heard=self.shell.rollback.heard.positions)
        self.incoming[link] = self.now_ms
        self.strangers[link] = None
        self.driver.add_link(link, sock)
        if self.tls is not None:
            self.secure(link, self.tls.server, True)

    def secure(self, link, context, is_server):
        try:
            self.driver.secure_link(link, context, is_server)
        except OSError:
            self.driver.close_link(link, "the connection ended")

    def least_welcome(self):
        """The oldest stranger from the address that has the most."""
        counts = Counter(link.address[0] for link in self.strangers)
        most = max(counts.values())
        return next(link for link in self.strangers if counts[link.address[0]] == most)

    def stop(self):
        self.is_stopped = True
        for listener in self.listeners:
            self.loop.remove_reader(listener.fileno())
            listener.close()
        self.listeners.clear()
        self.close_all("this node stops")

    def close_all(self, reason):
        """Every connection; they are opened again while this node runs."""
        for link in [*self.outgoing.values(), *self.incoming, *self.channels, *self.transfers]:
            self.driver.close_link(link, reason)
        self.retries.clear()

    def secrets_in_use(self):
        """Return the secrets on which links to members rest."""
        return {link.state.secret for link in [*self.outgoing.values(), *self.incoming]
                if link.ready and link.member >= 0}

    def close_older(self):
        """End the links whose version is too old by now. The next handshake says why."""
        for link in [*self.outgoing.values(), *self.incoming]:
            if link.ready and link.state.version < self.shell.oldest_version:
                self.driver.close_link(link, "the cluster version has been raised")

    # -- opening ------------------------------------------------------------------------------

    @property
    def now_ms(self):
        return time.monotonic_ns() // 1_000_000

    def link_to(self, address):
        """The connection to an address, opened if it is time to; None: not now."""
        link = self.outgoing.get(address)
        if link is not None:
            return link
        due = self.retries.get(address)
        if (due is not None and self.now_ms < due[0]) or not self.shell.rollback.inquiry.wants(address):
            return None
        return self.open(address)

    def open_now(self, address):
        """Whoever is there has just called: no need to wait for the next try."""
        self.retries.pop(address, None)
        self.link_to(address)

    def open(self, address):
        host, port = address
        self.put_off(address)
        try:
            numeric(host)
        except OSError:
            self.shell.start(self.resolve(address))
            return None
        return self.connect(address, host, port)

    async def resolve(self, address):
        """The host is a name."""
        try:
            found = await self.loop.getaddrinfo(*address, type=socket.SOCK_STREAM)
        except OSError as error:
            self.complain(address, f"cannot resolve {address[0]}: {error.strerror or error}")
            return
        except ValueError:
            self.complain(address, f"cannot resolve {address[0]}: it is not a valid host name")
            return
        if address not in self.outgoing:
            listening = [listener.getsockname()[0] for listener in self.listeners]
            host = self.names.choose(address, [entry[4][0] for entry in found], listening)
            self.connect(address, host, address[1])

    def open_channel(self, beside):
        """Begin to open a channel to the node at the other end of a link, unless that is under way."""
        if beside.closed or beside in self.channels.values():
            return
        if (link := self.connect_beside(beside, Purpose.CHANNEL)) is not None:
            self.channels[link] = beside

    def open_transfer(self, beside, pull):
        """Begin to open a transfer connection to the node at the other end of a link."""
        if (link := self.connect_beside(beside, Purpose.TRANSFER)) is not None:
            self.transfers[link] = pull

    def connect_beside(self, beside, purpose):
        """Return a new connection to the node at the other end of a link, or None if that has failed."""
        with suppress(OSError):                # the link has just broken
            host, port = self.driver.socket_of(beside).getpeername()[:2]
            return self.connect(beside.address, host, port, purpose)
        return None

    def connect(self, address, host, port, purpose=Purpose.LINK):
        if self.is_stopped:
            return None
        try:
            sock = socket.socket(numeric(host), socket.SOCK_STREAM)
        except OSError as error:
            self.complain(address, f"not connected to: {error.strerror} (raise the limit of open files)")
            return None
        prepare(sock)
        link = self.shell.new_link(True, address)
        link.connecting = True
        link.state = Greeting(self.secret, opens=True, purpose=purpose, old_secret=self.old_secret,
                              heard=self.shell.rollback.heard.positions)
        if purpose is Purpose.LINK:
            self.outgoing[address] = link
        try:
            sock.connect((host, port))
        except BlockingIOError:
            pass
        except OSError as error:
            sock.close()
            link.closed = True
            self.refused(link, error)
            return None
        self.driver.add_link(link, sock)
        return link

    def has_called(self, member):
        """Whether a member has a connection to this node, too: it can ask others, and be asked."""
        return any(link.member == member and link.ready for link in self.incoming)

    def has_left(self, link):
        """Return whether the node there was a member and is none any more. Its commands get no answer: it
        stops in a moment, and its clients cope better with a closed connection than with an error."""
        document = self.shell.cluster_node.document
        return link.member < 0 and document is not None and any(
            member.node_id == link.node_id for member in document.members)

    def put_off(self, address):
        """When the next try may be: each one waits longer, up to a second."""
        wait_ms = self.retries.get(address, (0, 0))[1]
        wait_ms = min(RETRY_MS_MAX, max(RETRY_MS_MIN, 2 * wait_ms))
        self.retries[address] = (self.now_ms + wait_ms, wait_ms)

    def connected(self, link, sock):
        """The socket of a connection being opened has something to tell."""
        error = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if error:
            self.driver.close_link(link, "connecting failed")
            self.refused(link, OSError(error, "connecting failed"))
            return
        link.connecting = False
        self.shell.rollback.inquiry.note_connection(link.address, True)
        if self.tls is not None:
            self.secure(link, self.tls.client, False)
            if link.closed:
                return
        self.greet(link, *link.state.hello())

    def refused(self, link, error):
        if link.state.purpose is not Purpose.LINK:
            return
        self.outgoing.pop(link.address, None)
        self.shell.rollback.inquiry.note_connection(link.address, False)
        if isinstance(error, ConnectionRefusedError) or getattr(error, "errno", 0) == 111:
            self.silent_seeds.pop(link.address, None)
            if link.address in self.retries:
                due_ms, wait_ms = self.retries[link.address]
                self.retries[link.address] = (min(due_ms, self.now_ms + REFUSED_RETRY_MS_MAX), wait_ms)
            self.shell.address_refused(link.address)

    def lost(self, link, reason):
        """A connection has ended, whatever the cause."""
        add_traffic(link, *self.past_traffic)
        self.incoming.pop(link, None)
        self.strangers.pop(link, None)
        self.channels.pop(link, None)
        self.transfers.pop(link, None)
        self.spared.pop(link, None)
        self.inflows.pop(link, None)
        if link.outgoing and self.outgoing.get(link.address) is link:
            del self.outgoing[link.address]
            if link.member >= 0:
                self.retries.pop(link.address, None)
            elif self.listeners and link.state.expected == "I" and not link.connecting:
                self.complain_of_seed(link.address)
        self.shell.link_lost(link, reason)

    def complain_of_seed(self, address):
        """Something has accepted a connection there, and has not answered the greeting."""
        if self.shell.is_awaited_seed(address) and address not in self.silent_seeds:
            self.silent_seeds[address] = (
                "does not answer as a bus port. If it is a client port, name the bus port in cluster-seeds, "
                f"by default {address[1] + BUS_PORT_OFFSET}; otherwise check that tls-cluster is the same")
            log.warning("node at %s:%d: %s", *address, self.silent_seeds[address])

    def tick(self):
        """Ten times a second: connections to every member; none that greets for ever, or is dead."""
        self.look_at_inquiry()
        for address in self.shell.addresses():
            self.link_to(address)
        for link in [link for link, until_ms in self.spared.items() if until_ms < self.now_ms]:
            del self.spared[link]
            limit_untaken(self.driver.socket_of(link), UNTAKEN_MS_MAX)
        for link in [*self.outgoing.values(), *self.incoming, *self.channels, *self.transfers]:
            if link.ready:
                if link not in self.spared and self.retransmits(link) >= RETRANSMITS_MAX:
                    self.driver.close_link(link, "nothing sent arrives there")
            elif self.now_ms - link.state.began_ms > (
                    CONNECT_MS_MAX if link.connecting else GREETING_MS_MAX):
                self.driver.close_link(link, "the handshake took too long")
        for link in self.outgoing.values():
            if link.bytes_in >= self.inflows.get(link, (0, 0))[0] + STREAM_BYTES:
                self.inflows[link] = link.bytes_in, self.now_ms

    def is_streaming(self, link):
        return link in self.inflows and self.now_ms < self.inflows[link][1] + STREAM_MS

    def spare(self, member):
        """Keep the connections to a busy member, although it reads nothing and their buffers may be full."""
        for link in [*self.outgoing.values(), *self.incoming]:
            if link.member == member:
                if link not in self.spared:
                    limit_untaken(self.driver.socket_of(link), 0)
                self.spared[link] = self.now_ms + SPARED_MS

    def are_sound(self):
        """Return whether all connections are ready, and none waits for a retransmission."""
        return all(link.ready and not self.retransmits(link)
                   for link in [*self.outgoing.values(), *self.incoming])

    def traffic(self):
        """Bytes sent and bytes received since the start, each by member number."""
        sent, received = map(Counter, self.past_traffic)
        for link in [*self.outgoing.values(), *self.incoming]:
            add_traffic(link, sent, received)
        return sent, received

    def retransmits(self, link):
        """How often the kernel has sent the same bytes again, in vain."""
        sock = self.driver.socket_of(link)
        return 0 if sock is None else sock.getsockopt(
            socket.IPPROTO_TCP, socket.TCP_INFO, TCP_INFO_RETRANSMITS + 1)[TCP_INFO_RETRANSMITS]

    # -- the handshake ------------------------------------------------------------------------

    def greet(self, link, kind, body):
        link.state.sent_ms = self.now_ms
        self.driver.send_link(link, frame_of(kind, body=body))
        self.driver.flush_now()

    def identity_for(self, link):
        shell, clocks = self.shell, self.shell.clock_report()
        return Identity(shell.cluster_id, shell.node_id, shell.generation, clocks.time_ms,
                        shell.member_id_at(link.address) if link.outgoing else "", shell.oldest_version,
                        system_ms=clocks.system_ms, clock_flags=clocks.flags, run=shell.rollback.runs.run,
                        only_asks=shell.rollback.inquiry.is_open, shared_port=self.shared_port)

    def shared_port_of(self, node_id):
        """Return the shared port of this node, or the one that a connected node has named last; else 0."""
        if node_id == self.shell.node_id:
            return self.shared_port
        greetings = [link.state for link in [*self.outgoing.values(), *self.incoming]
                     if link.ready and link.node_id == node_id]
        return max(greetings, key=lambda each: each.ready_ms).other.shared_port if greetings else 0

    def greeted(self, link, kind, body):
        """A frame of the handshake. Raises BadFrame."""
        self.silent_seeds.pop(link.address, None)
        if link.state.sent_ms is not None:
            link.state.round_trips_ms.append(self.now_ms - link.state.sent_ms)
        try:
            if kind == "E" and link.outgoing:
                self.refused_by(link, complaint_in(body))
                return
            answer = link.state.take(kind, body, self.identity_for(link))
        except BadGreeting as error:
            raise BadFrame(str(error)) from None
        except Refusal as refusal:
            if isinstance(refusal, SameId) and self.end_call_to_self(link):
                return
            self.refuse(link, str(refusal))
            if isinstance(refusal, OtherCluster | OlderCluster):
                self.shell.called_by(refusal.other, link.address[0])
            return
        other = link.state.other
        if answer is not None and other is not None and link.state.only_asks and not other.run:
            answer = "E", json.dumps({"error": STILL_ASKING}).encode()     # 0.6.0 would take J for a link
        if answer is not None:
            self.greet(link, *answer)
        if other is None:
            return
        is_about_me = link.outgoing or other.expects == self.shell.node_id
        if other.heard is not None and is_about_me:
            self.shell.rollback.compare(other.node, other.heard)
        if link.closed:
            return
        if link.state.only_asks:
            self.end_question(link, is_about_me or not other.cluster)
        elif link.state.purpose is Purpose.LINK:
            self.ready(link)
        else:
            self.hand_over(link)

    def end_question(self, link, is_answer):
        """The handshake is done, and one of the two sides makes no link yet."""
        inquiry, other = self.shell.rollback.inquiry, link.state.other
        self.shell.called_by(other, link.address[0])
        self.driver.close_link(link, "one side is still starting")
        if is_answer:
            inquiry.note_answer(other.node, link.address if link.outgoing else None, self.now_ms)
        self.look_at_inquiry()
        if link.outgoing and not other.only_asks and not inquiry.is_open:      # it has ended meanwhile
            self.open_now(link.address)

    def look_at_inquiry(self):
        if self.shell.rollback.inquiry.try_to_end(self.now_ms):
            for address in self.shell.addresses():
                self.open_now(address)

    def end_call_to_self(self, accepted):
        """If this process has opened a connection that it has accepted, close both ends and return True."""
        opened = next((link for link in self.outgoing.values()
                       if link.state.nonce == accepted.state.other_nonce), None)
        if accepted.outgoing or opened is None:
            return False
        for link in (opened, accepted):
            self.driver.close_link(link, "it leads to this node itself")
        self.shell.met_itself(opened.address)
        return True

    def hand_over(self, link):
        """The handshake of a channel or of a transfer connection is done."""
        sock, keys = self.driver.release_link(link), link.state.channel_keys()
        if link.state.purpose is Purpose.TRANSFER:
            owner, opening = self.shell.carrier, self.transfers
        else:
            owner, opening = self.shell.busy, self.channels
            sock = socket.socket(fileno=sock.detach())         # without TLS
        if link.outgoing:
            owner.opened(opening.pop(link), sock, keys)
        else:
            del self.incoming[link], self.strangers[link]
            owner.accepted(link.state.other.node, sock, keys)

    def ready(self, link):
        other = link.state.other
        link.ready, link.node_id, link.state.ready_ms = True, other.node, self.now_ms
        self.strangers.pop(link, None)
        self.drop_surplus(link)
        apart_ms = other.clock_ms - self.shell.clock_report().time_ms
        if abs(apart_ms) > CLOCKS_APART_MS:
            self.complain(link.node_id, f"its clock is {apart_ms} ms off ours; writes may be refused "
                                        "(directive max-clock-drift)")
        self.shell.heard_clock(link, other.clock_report)
        if link.outgoing:
            self.retries.pop(link.address, None)
            self.complaints.pop(link.address, None)
        self.shell.called_by(other, link.address[0])
        self.shell.link_ready(link)

    def drop_surplus(self, link):
        """A node has one connection to this one, and for a moment a second: after a restart, or a cut."""
        same = [other for other in self.incoming if other.ready and other.node_id == link.node_id]
        if len(same) > LINKS_OF_A_NODE_MAX:
            self.driver.close_link(same[0], "newer connections of the same node are there")

    def refuse(self, link, complaint):
        if link.outgoing:
            self.complain(link.address, complaint)
        else:
            self.complain(link.address[0], complaint)        # (its port is another one each time)
            self.turned_away.append((self.now_ms, f"a node at {link.address[0]} is refused: {complaint}"))
            self.greet(link, "E", json.dumps({"error": complaint}).encode())
        self.driver.close_link(link, complaint)

    def refused_by(self, link, sentence):
        link.state.expected = ""
        self.complain(link.address, f"refuses this node: {sentence}")
        self.driver.close_link(link, sentence)

    def refusal_at(self, address):
        """Return why the last attempts to connect to an address have failed, or "" if that is not known."""
        is_recent = self.complained_ms.get(address, 0) > self.now_ms - REFUSAL_SHOWN_MS
        return self.complaints.get(address, "") if is_recent else ""

    def refused_lately(self):
        """Return a sentence for each node that keeps calling, and is refused."""
        since_ms = self.now_ms - REFUSAL_SHOWN_MS
        return list(dict.fromkeys([sentence for at_ms, sentence in self.turned_away if at_ms > since_ms]))

    def complain(self, about, sentence):
        """Once for each cause. `about` is an address or a node id."""
        if about not in self.complained_ms and len(self.complained_ms) >= COMPLAINTS_MAX:
            self.complaints.clear()
            self.complained_ms.clear()
        self.complained_ms[about] = self.now_ms
        if self.complaints.get(about) == sentence:
            return
        self.complaints[about] = sentence
        place = about if isinstance(about, str) else f"{about[0]}:{about[1]}"
        log.warning("node at %s: %s", place, sentence)

    # -- gossip -------------------------------------------------------------------------------

    def send_gossip(self, address, payload):
        """False: there is no connection to that address now."""
        link = self.link_to(address)
        if link is None or not link.ready:
            return False
        sent = self.driver.send_link(link, self.gossip_frame(payload))
        self.driver.flush_now()
        return sent

    def gossiped(self, link, header, payload):
        if not payload and link.state.other.run:
            self.shell.rollback.receive(link, header["annotation"])
            return
        if time_ms := header["sent_hlc"] >> 16:
            self.shell.heard_clock(link, ClockReport(time_ms, header["hlc"] >> 16, header["flags"]))
        reply = self.shell.take_gossip(link, payload)
        if reply is not None and not link.closed:
            self.driver.send_link(link, self.gossip_frame(reply))

    def relayed(self, link, kind, header, key, body):
        """About clients there, or for clients here."""
        self.shell.member.receive(link.member, kind, header, key, body)

    def gossip_frame(self, payload):
        time_ms, system_ms, flags = self.shell.clock_report()
        return frame_of("G", sent_hlc=time_ms << 16, hlc=system_ms << 16, flags=flags, body=payload)


def add_traffic(link, sent, received):
    if link.member >= 0:
        sent[link.member] += link.bytes_out
        received[link.member] += link.bytes_in


def complaint_in(body):
    """The sentence with which another node refuses this one."""
    try:
        return str(json.loads(body)["error"])
    except (ValueError, KeyError, TypeError, RecursionError):
        raise BadGreeting("a damaged refusal") from None


def prepare(sock):
    sock.setblocking(False)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    limit_untaken(sock, UNTAKEN_MS_MAX)


def limit_untaken(sock, limit_ms):
    """Let the kernel end a connection whose other side takes nothing for so long; with 0, never."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, limit_ms)


def numeric(host):
    """The family of a numeric address. Raises OSError for a name."""
    try:
        socket.inet_pton(socket.AF_INET6, host)
        return socket.AF_INET6
    except OSError:
        socket.inet_pton(socket.AF_INET, host)
        return socket.AF_INET
