"""What of a cluster member touches the outside world: the document's file, connections, directives, the log.

    start      the document that is kept beside the data, if there is one; else founding (cluster-seeds)
    document   written down; from the first one on the node's commands go to replicas
    tick       the ClusterNode (cluster/node.py), the LocalMember (member/member.py), and the connections

A member counts as reachable when the detector does not say otherwise *and* this node has a
connection to it whose handshake is done.
"""

import asyncio
import contextlib
import logging
import os
import random
from pathlib import Path

from cluster.bus.wire import BadFrame
from cluster.errors import StoreError
from cluster.leases.limit import FILE as LEASE_LIMIT_FILE
from cluster.members.clock_jumps import FILE as CLOCK_STEP_FILE
from cluster.members.detector import period_of
from cluster.members.founding import Settings
from cluster.members.gossip_format import BadGossip
from cluster.members.membership import GENERATION_LEAP, Events
from cluster.members.membership import Options as GossipOptions
from cluster.members.system_time import FILE as CLOCK_REACHED_FILE
from cluster.node import ClusterNode, Options
from cluster.placement.databases import numbers_of, shown, whole_in
from cluster.placement.document import DOCUMENT_FILE, Member, from_json
from cluster.quorum import levels
from cluster.repair.anti_entropy import Options as RepairOptions
from cluster.repair.watermarks import note_lost_disk
from cluster.timing import timers
from cluster.topology.format import decode_answer
from cluster.topology.news import news
from cluster.topology.redundancy import redundancy_of
from cluster.topology.voter import FILE as VOTES_FILE
from resp_kv.config.addresses import announced_cluster_client_port, founding_version
from resp_kv.member.member import TICK_MS, LocalMember
from resp_kv.shell.busy.signals import BusySignals
from resp_kv.shell.cluster.announcing import announced_ip, seeds_of
from resp_kv.shell.cluster.callers import Callers
from resp_kv.shell.cluster.environment import ShellEnvironment
from resp_kv.shell.cluster.founder import Founder
from resp_kv.shell.cluster.holdings import Holdings
from resp_kv.shell.cluster.keeper import Keeper
from resp_kv.shell.cluster.member_host import ShellMemberHost
from resp_kv.shell.cluster.names import SHARED
from resp_kv.shell.cluster.peers import Peers
from resp_kv.shell.cluster.readiness import Readiness
from resp_kv.shell.cluster.sent_away import withdraw_if_staying
from resp_kv.shell.cluster.ticker import Ticker
from resp_kv.shell.cluster.unsynced import UnsyncedFile
from resp_kv.shell.dead_data.replicas import Replicas
from resp_kv.shell.dumps.requests import DumpRequests
from resp_kv.shell.durable_file import read_file
from resp_kv.shell.expiry.markers import MarkerFilter
from resp_kv.shell.folder_version import promised_version
from resp_kv.shell.preflight import listening
from resp_kv.shell.rollback.guard import RollbackGuard
from resp_kv.shell.shipping.carrier import ShellCarrier
from resp_kv.shell.sizing.cgroups import cpu_quota
from resp_kv.shell.sockets.link import Link
from resp_kv.shell.storage import set_aside
from resp_kv.shell.storage.cluster_items import ClusterItemFilter
from resp_kv.shell.storage.walker import Walker

log = logging.getLogger("resp_kv.cluster")

RETIRE_LOOK_S = 0.01


class ClusterShell(Events):
    """`server` is the Server; `shared` what its keyspaces share."""

    def __init__(self, server, store, shared):
        self.server, self.config, self.shared = server, server.config, shared
        self.node, self.driver, self.loop = server.node, server.driver, server.loop
        self.identity = server.identity
        self.environment = ShellEnvironment(server.clock, store, random.Random(), self.loop)
        self.environment.driver = self.driver
        self.environment.walker = Walker(self.driver, self.loop)
        self.peers = Peers(self, self.driver, self.loop, self.config.get("cluster-secret"),
                           server.tls if self.config.get("tls-cluster") else None,
                           self.config.get("cluster-old-secret"))
        self.peers.shared_port = self.config.get("shared-port")
        self.environment.peers = self.driver.peers = self.peers
        self.driver.environment = self.environment
        self.directory = server.directory
        self.environment.keeper = Keeper(server.directory, self.loop)
        self.peers_ms = 0
        self.logged_lead_ms = 0
        self.told = None                   # the last document that the log has told of
        self.readiness = None              # from the first document on
        self.first_ip = announced_ip(self.config)

    # -- start and stop -----------------------------------------------------------------------

    def open(self, recovered_sequence):
        """Become a member again, or begin to found. `recovered_sequence` is the engine's before the first
        write of this process. Raises OSError, DocumentError."""
        config, votes = self.config, self.stored_votes()       # (may rename the disk)
        self.unsynced = UnsyncedFile(self.server)
        if self.unsynced.is_restored:      # it may have got further partitions since
            self.note_lost_disk()
        self.holdings = Holdings(self.environment.keeper)
        document, promised = self.stored_document(), promised_version(self.directory)
        me = self.own_member(self.client_port_under(document, promised))
        self.cluster_node = ClusterNode(
            self.environment, me, self.identity.generation, self.options(),
            document=document, votes=votes, seeds=seeds_of(config),
            founding=Settings(config.get("cluster-partitions"), config.get("replication-factor"), True,
                              numbers_of(config.get("cluster-whole-databases"),
                                         config.get("cluster-partitions")),
                              founding_version(config.get)),
            gossip=GossipOptions(period_ms=period_of(config.get("cluster-node-timeout"))), events=self,
            promised=promised, is_suspect=self.unsynced.is_suspect,
            lease_limit=read_file(self.path_of(LEASE_LIMIT_FILE)),
            clock_step=read_file(self.path_of(CLOCK_STEP_FILE)),
            clock_reached=read_file(self.path_of(CLOCK_REACHED_FILE)))
        self.driver.timekeeper = self.cluster_node.timekeeper
        self.driver.after_jump = self.cluster_node.clock_jumps.note_jump
        self.membership, self.coordinator = self.cluster_node.membership, self.cluster_node.coordinator
        self.membership.shared_port_of = self.peers.shared_port_of
        self.rollback = RollbackGuard(self, recovered_sequence)
        self.server.background.on_synced = self.rollback.advance
        self.disk_judge = self.cluster_node.standings.disk_judge
        self.disk_judge.disk = self.server.disk_health
        self.server.disk_health.verdict = lambda: self.disk_judge.cause
        self.callers = Callers(self.server, self.membership)
        host = ShellMemberHost(self.server, self.peers, self.membership)
        self.member = LocalMember(self.node, self.cluster_node, host, self.why_unformed)
        self.member.register(DumpRequests(self.server))
        self.busy = self.member.register(BusySignals(self))
        self.carrier = ShellCarrier(self)
        self.founder = Founder(self.server, self.shared, self.membership)
        self.ticker = Ticker(self.driver.sleepers, self.node, self.cluster_node, self.tick, self.tick_lightly,
                             self.is_at_rest)
        self.loop.set_exception_handler(self.on_exception)
        self.driver.coordinator = self.coordinator
        self.coordinator.roster.centre_relay.receiver.deliver = self.driver.deliver
        self.driver.after_pause = self.coordinator.requests.discount_pause
        self.shared.store.damage.hindrance = lambda: self.cluster_node.mender.complaint
        self.server.background.garbage = self.cluster_node.garbage
        self.server.reclaimer.hasten_repair = self.cluster_node.repairer.hasten
        self.server.reclaimer.count_writes = lambda: self.coordinator.replica.stored
        self.server.estimator.replicas = Replicas(self.cluster_node, self.ticker.end_rest)
        self.cluster_node.logs.full_disks.describe_dead_data = self.server.estimator.summary
        self.server.space.held_weight = self.cluster_node.logs.full_disks.held_weight
        if self.cluster_node.document is not None:
            self.on_document(self.cluster_node.document)
        self.follow_config()

    def listen(self):
        for sock in listening(self.config, "cluster-port"):
            self.peers.listen(sock)
            log.info("bus: ready for other nodes on %s port %d", *sock.getsockname()[:2])
        self.callers.listen(self.peers.strangers)
        self.membership.start()
        self.ticker.start()
        self.driver.campaigns = self.cluster_node.logs.campaigns
        self.start(self.unsynced.follow_start(self.cluster_node.suspect_start))

    async def retire(self):
        """Others run the commands from now on; those that have begun here may end. It takes a moment."""
        document = self.cluster_node.document
        if document is None or len(document.present) < 2 or self.membership.removed:
            return
        self.member.retirement.begin()
        self.driver.flush_now()
        end_s = self.loop.time() + self.environment.timers.anywhere(timers.RETIRE_AT_MOST) / 1000
        await asyncio.sleep(self.environment.timers.anywhere(timers.RETIRE) / 1000)
        across = self.member.open_transactions.scheduler
        across.pause(b"retirement", self.environment.timers.anywhere(timers.RETIRE_AT_MOST))
        while self.loop.time() < end_s and (
                across.running or self.cluster_node.locks.running or self.coordinator.requests.under_way):
            await asyncio.sleep(RETIRE_LOOK_S)

    def stop(self):
        self.member.blocked.pending_pops.announcer.flush()    # or the replicas would put those elements back
        self.driver.flush_now()
        self.membership.stop()
        self.peers.stop()
        self.busy.stop()
        self.environment.is_stopped = True
        self.driver.campaigns = None
        self.carrier.stop()
        self.environment.walker.stop()
        self.rollback.heard.stop()
        self.environment.keeper.stop()

    def start(self, work):
        self.server.start(work)

    def on_exception(self, loop, context):
        """A timer or a turn has ended in an exception."""
        loop.default_exception_handler(context)
        self.node.others.note_fault()

    def why_unformed(self):
        """Return why this node is no member yet, with the first seed that refuses its connection."""
        complaints = self.peers.complaints | self.peers.silent_seeds
        refusals = [f"node at {host}:{port}: {complaints[host, port]}"
                    for host, port in self.membership.founding.others if (host, port) in complaints]
        return "; ".join([self.cluster_node.status(), *refusals[:1]])

    def own_member(self, cluster_client_port):
        """This node as it tells the others of itself."""
        get = self.config.get
        ip, port, bus_port = self.node.announce
        ip = ip or self.first_ip
        return Member(
            self.identity.node_id, ip, port, bus_port, get("cluster-announce-hostname"),
            get("node-server") or ip, get("node-dc"), get("node-rack"), float(get("node-weight")),
            self.identity.disk, cluster_client_port)

    def client_port_under(self, document, promised):
        """Return the port for cluster clients to announce. A version counts as soon as it is promised, so
        that the others know the port when that version begins."""
        get = self.config.get
        version = founding_version(get) if document is None else max(document.cluster_version, promised)
        return announced_cluster_client_port(get, version)

    def announce_client_port(self):
        port = self.client_port_under(self.cluster_node.document, self.cluster_node.upgrade.promised)
        if port != self.membership.me.cluster_client_port:
            self.membership.announce(self.membership.me._replace(cluster_client_port=port))
            self.membership.spread_place()

    def announce_address(self):
        self.membership.announce(self.own_member(self.membership.me.cluster_client_port))
        self.announce_client_port()

    def stored_document(self):
        text = read_file(self.path_of(DOCUMENT_FILE))
        return None if text is None else from_json(text)

    def stored_votes(self):
        """What this node has promised as a voter. Where that cannot be read it has no vote, until the others
        have agreed that its disk is another one now."""
        votes = read_file(self.path_of(VOTES_FILE)) or b""
        try:
            if votes:
                decode_answer(votes)
        except BadGossip as error:
            log.warning("%s is damaged, and left aside: %s", self.path_of(VOTES_FILE), error)
            self.identity.rename_disk()
            return b""
        return votes

    def path_of(self, name):
        return os.path.join(self.directory, name)

    # -- regular work -------------------------------------------------------------------------

    def tick(self):
        driver = self.driver
        driver.begin_outside()
        self.rollback.tick()
        self.cluster_node.tick()
        now_ms = self.environment.monotonic_ms
        if now_ms >= self.peers_ms:
            self.peers_ms = now_ms - now_ms % TICK_MS + TICK_MS
            if self.node.client_totals.active:     # their commands go first
                self.environment.call_later(1, self.tick_member)
            else:
                self.tick_member()
        driver.finish_outside()

    def tick_lightly(self):
        """Do only what counts on ten ticks a second."""
        self.driver.begin_outside()
        self.coordinator.tick_requests()
        self.driver.look_at_links()
        self.member.tick()
        self.driver.finish_outside()

    def tick_member(self):
        self.peers.tick()
        self.carrier.tick()
        self.driver.look_at_links()
        self.member.tick()
        if self.readiness is not None:
            self.readiness.tick()
        for member in self.membership.document.present if self.environment.links else ():
            self.look_at(member)

    def is_at_rest(self):
        """Return whether nothing is under way that the ticks would have to carry on.

        The failure detector has a timer of its own. A connection is given up only after seconds of
        retransmissions, and the first of them ends the rest."""
        document = self.membership.document
        return (document is not None and document.is_at_rest and not document.unsettled
                and not self.member.blocked.pending_pops.pops and self.disk_judge.is_at_rest
                and not self.cluster_node.repairer.has_work_due()
                and self.environment.steady_ms() >= self.coordinator.leases.holder.distant_ms
                and all(map(self.coordinator.roster.is_alive, self.member.others()))
                and self.peers.are_sound())

    def addresses(self):
        """Where connections should be."""
        return [self.membership.address_of(member) for member in self.member.others()]

    def make_filter(self, probe, now_ms):
        items = ClusterItemFilter(probe, len(self.cluster_node.plans), self.shared.store.was_full)
        return MarkerFilter(items, probe, self.cluster_node.marker_time())

    # -- what the membership tells ------------------------------------------------------------

    def on_document(self, document):
        """The ClusterNode goes by it already; nothing has left yet in this turn."""
        self.ticker.end_rest()
        links = self.environment.links
        links += [None] * (len(document.members) - len(links))
        for link in [*self.peers.outgoing.values(), *self.peers.incoming]:
            self.identify(link)
        if self.node.cluster is None:
            # The log must not get ahead of the first document: after a crash, the records of a member
            # without a document would count as data that this node brings to a new cluster.
            self.environment.keeper.wait()
            self.founder.joined()
            self.server.engine.schedule.make_filter = self.make_filter
            self.use_databases(document.databases)
            self.readiness = Readiness(self.cluster_node)
        self.member.on_document(document)
        if self.told is None or self.told.cluster_version != document.cluster_version:
            self.on_promise()
        self.holdings.note(document, self.membership.index)
        withdraw_if_staying(self.directory, self.told, document, self.membership.index)
        self.tell(document)
        self.config.note_cluster({
            "replication-factor": document.replication, "cluster-partitions": document.partitions,
            "cluster-whole-databases": whole_in(document.databases),
            "cluster-version": document.cluster_version,
            "node-weight": document.members[self.membership.index].weight})

    def on_promise(self):
        self.loop.call_soon(self.environment.as_turn, self.peers.close_older)
        self.loop.call_soon(self.environment.as_turn, self.announce_client_port)

    def on_unprepared(self):
        self.founder.prepare()

    def use_databases(self, numbers):
        """As the cluster was founded with; what this node would have chosen counts no more."""
        if tuple(self.identity.databases) != numbers:
            self.identity.databases = list(numbers)
            self.identity.write()
        for keyspace, number in zip(self.node.keyspaces, numbers):
            keyspace.database = number
        wanted, there = self.config.get("cluster-whole-databases"), whole_in(numbers)
        if wanted != there:
            log.warning("cluster-whole-databases is '%s' and has no effect: this cluster was founded with "
                        "'%s', which stays; for another choice found a new one, and `resp-kv import` the "
                        "data",
                        shown(wanted), shown(there))

    def tell(self, document):
        before, self.told = self.told, document
        if before is None or before.present != document.present:
            log.info("cluster %s, epoch %d: %d members, this node is number %d", document.cluster_id,
                     document.epoch, len(document.present), self.membership.index)
        me = self.membership.me
        for sentence in news(before, document):
            at = f" --at {me.ip}:{me.port}" if sentence.endswith("resp-kv cluster status") else ""
            log.info("epoch %d: %s%s", document.epoch, sentence, at)
        if before is None or (before.members, before.target, before.replication) != (
                document.members, document.target, document.replication):
            machines = {document.counted_members[number].holder.server for number in document.present}
            is_one_server = self.config.get("shared-port") and len(machines) == 1
            if not is_one_server and (shortage := redundancy_of(document).shortage):
                log.warning("epoch %d: %s", document.epoch, shortage)

    def on_change(self, member, before, now):
        self.ticker.end_rest()
        log.warning("member %s: %s, was %s", self.name_of(member), now, before)
        self.member.on_change(member, now)

    def on_address(self, member, place):
        log.info("member %s is at %s:%d now", place.node_id, place.ip, place.bus_port)
        for link in list(self.peers.outgoing.values()):
            if link.member == member and link.address != (place.ip, place.bus_port):
                self.driver.close_link(link, "the member has another address")

    def on_adopt(self, node_id, generation):
        log.warning("this node is member %s, whose data was lost here; generation %d", node_id,
                    generation)
        self.server.engine.sync()          # that all is lost here, before anybody takes this disk for full
        self.identity.adopt(node_id, generation)
        self.rollback.runs.settle(generation)
        self.node.node_id = node_id
        self.shared.actor = self.identity.actor
        self.peers.close_all("the id of this node is another one")

    def on_removed(self, document):
        log.warning("this node is no member of cluster %s any more (epoch %d) and stops; to let it join as "
                    "a new node, move %s away first", document.cluster_id, document.epoch, self.directory)
        self.server.request_stop(None)

    def on_halt(self, invariant):
        """To the other nodes and to its clients, this node looks as if it had crashed."""
        log.critical("broken invariant: %s. This node has halted: it serves no keys, and the others go on "
                     "without it. Keep this log for a bug report, and restart the node", invariant)
        self.peers.stop()
        self.member.on_halt()

    def on_store_unfit(self):
        if self.server.stopping.is_set():
            return
        try:
            set_aside.begin(self.directory)
        except OSError as error:
            self.peers.complain("damage", f"the damaged data cannot be set aside: {error}")
            return
        log.error("records of the node itself are lost, and the other replicas are whole: this node starts "
                  "again, and sets its data aside")
        self.server.request_restart(None)

    def on_rolled_back(self, generation):
        """Another node has heard of this member in that generation, and the folder is older. So it has also
        forgotten generations, votes on the topology, the length of its leases, and partitions that it got.

        The next start is made suspect last, since that settles the evidence. If a step fails, that start
        meets the evidence again."""
        self.peers.stop()
        self.server.request_restart(None)
        try:
            self.identity.outdo(max(generation, self.generation) + GENERATION_LEAP)
            self.identity.rename_disk()
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.path_of(LEASE_LIMIT_FILE))
            self.note_lost_disk()
            self.unsynced.note_rollback()
        except OSError as error:
            log.error("cannot note that the folder is an older copy: %s", error)

    def note_lost_disk(self):
        with contextlib.suppress(StoreError):
            self.environment.store.has_room_to_remove()
            note_lost_disk(self.environment.store, self.environment.clock)

    def on_outdone(self, generation):
        self.identity.outdo(generation)

    def on_refusal(self, sentence):
        self.peers.complain("gossip", sentence)

    # -- connections --------------------------------------------------------------------------

    @property
    def cluster_id(self):
        document = self.cluster_node.document
        return document.cluster_id if document is not None else ""

    @property
    def node_id(self):
        return self.identity.node_id

    @property
    def generation(self):
        return self.identity.generation

    @property
    def oldest_version(self):
        return self.cluster_node.upgrade.oldest

    def member_id_at(self, address):
        """Return the id of the member whose bus address this is, or ""."""
        return next((self.membership.place_of(member).node_id for member in self.member.others()
                     if self.membership.address_of(member) == address), "")

    def called_by(self, other, host):
        self.callers.called_by(other, host)

    def new_link(self, outgoing, address):
        return Link(self.peers, outgoing, address)

    def identify(self, link):
        """Which member is at the other end."""
        document, before = self.cluster_node.document, link.member
        link.member = -1 if document is None else document.indices.get(link.node_id, -1)
        link.far = link.member >= 0 and (
            document.members[link.member].dc != document.members[self.membership.index].dc)
        while link.member >= 0 and link.ready and link.state.round_trips_ms:
            self.environment.round_trips.note(link.member, link.state.round_trips_ms.pop())
        if link.member >= 0 and link.outgoing and link.ready and not self.is_spare(link):
            self.environment.links[link.member] = link
            self.rollback.greet(link)
            self.look_at(link.member)
            self.member.on_outgoing_up(link.member, link)
        if link.member >= 0 and link.ready and before < 0:
            # It greeted before it was a member. (Later documents must not repeat what its clock showed then.)
            # By the time of this turn, as all clocks: a turn that founds a cluster may be long.
            since_ms = self.environment.monotonic_ms - link.state.ready_ms
            self.heard_clock(link, link.state.other.clock_report.later(since_ms))

    def is_spare(self, link):
        """Return whether a link goes to a seed's name, while another one goes to the address that the same
        member announces. Requests stay on that one, which is opened again whenever it breaks."""
        used = self.environment.links[link.member]
        return used not in (None, link) and used.address == self.membership.address_of(link.member)

    def met_itself(self, address):
        """This node has answered its own call to an address."""
        founding = self.membership.founding
        if not self.is_awaited_seed(address):
            if self.member_id_at(address):
                self.peers.complain(address, "this address of another member leads to this node itself")
        elif address in self.peers.names.shared:
            self.peers.complain(address, SHARED)
        elif founding.note_self(address):
            log.info("the seed %s:%d is this node", *address)
        else:
            self.peers.complain(address, "it leads to this node, which announces another host name")

    def link_ready(self, link):
        if link.outgoing and link.address not in self.peers.names.shared:
            self.membership.founding.seeds.note_answer(link.address, link.node_id)
        if link.outgoing:
            self.busy.open_beside(link)
        self.identify(link)
        if link.member >= 0:
            self.membership.note_contact(link.member)
            self.look_at(link.member)
            if not link.outgoing:
                count = sum(other.member == link.member and other.ready for other in self.peers.incoming)
                self.member.on_incoming_up(link.member, is_only=count == 1)
            if self.environment.links[link.member] is None:
                self.peers.open_now(self.membership.address_of(link.member))

    def link_lost(self, link, reason):
        self.ticker.end_rest()
        self.busy.link_lost(link)
        self.coordinator.roster.centre_relay.receiver.link_ended(link)
        if link.member >= 0 and not link.outgoing:
            self.member.on_incoming_down(link.member, was_last=not self.peers.has_called(link.member))
        if link.member >= 0 and link.outgoing and self.environment.links[link.member] is link:
            log.warning("member %s: no connection (%s)", self.name_of(link.member), reason)
            self.environment.links[link.member] = None
            self.member.on_outgoing_down(link.member)
            self.look_at(link.member)
            self.peers.link_to(link.address)

    def is_awaited_seed(self, address):
        return self.membership.document is None and address in self.membership.founding.others

    def address_refused(self, address):
        membership = self.membership
        for member in () if membership.document is None else membership.document.present:
            if membership.address_of(member) == address:
                membership.note_refused(member)

    def look_at(self, member):
        """A connection that takes no more is as good as none, until it takes something again."""
        if member != self.membership.index:
            link = self.environment.links[member]
            self.cluster_node.connection_is(
                member, link is not None and not link.is_full() and self.is_member_to_itself(link)
                and self.peers.has_called(member))

    def is_member_to_itself(self, link):
        """Whether the node there knows that it is a member: it said so in the handshake, or has
        gossiped since the cluster was founded."""
        return link.state.other.cluster == self.cluster_id or \
            self.membership.table.rows[link.member].heartbeat > 0

    def clock_report(self):
        return self.cluster_node.clock_jumps.report()

    def heard_clock(self, link, report):
        """What the clocks of the node at the other end show."""
        document = self.cluster_node.document
        if document is not None and link.node_id in document.indices:
            self.cluster_node.clock_jumps.hear(document.indices[link.node_id], report)

    def on_clock_changed(self):
        self.member.on_clock_changed()
        clock, jumps = self.server.clock, self.cluster_node.clock_jumps
        before_ms, self.logged_lead_ms = self.logged_lead_ms, jumps.astray_ms
        if jumps.is_waking:
            log.warning("the machine was suspended for %d ms", jumps.sleep_ms)
        elif abs(jumps.astray_ms) > clock.drift_ms_max // 2:
            log.warning("the system clock is %d ms away from the cluster's time, which this node goes by; "
                        "`resp-kv status` says what to do", jumps.astray_ms)
        elif before_ms:
            log.warning("this node goes by its system clock again")
        ahead_ms = (clock.last >> 16) - clock.now_ms
        if ahead_ms > clock.drift_ms_max:
            log.error("this node has given out timestamps that are %d ms ahead, because most clocks were: "
                      "other nodes refuse its writes until it is restarted", ahead_ms)

    def take_gossip(self, link, payload):
        try:
            return self.membership.receive(link.node_id, payload)
        except BadGossip as error:
            raise BadFrame(str(error)) from None

    def name_of(self, member):
        place = self.membership.place_of(member)
        return f"{place.node_id[:8]} at {place.ip}:{place.port}"

    # -- configuration ------------------------------------------------------------------------

    def follow_config(self):
        for name in ("read-consistency", "write-consistency", "read-request-timeout",
                     "write-request-timeout", "appendfsync", "sloppy-quorum", "lease-reads",
                     "vector-clock-max-entries", "cluster-redirect", "cluster-unknown-outcome", "hint-window",
                     "hint-bytes-max", "repair-rate-limit", "repair-interval", "leader-affinity-rate",
                     "user-consistency", "sloppy-whole-databases"):
            self.config.subscribe(name, lambda _: self.use_config())
        self.config.subscribe("cluster-node-timeout", lambda ms: self.membership.use_period(period_of(ms)))
        for name in ("ip", "hostname", "port", "client-port", "bus-port"):
            self.config.subscribe(f"cluster-announce-{name}", lambda _: self.announce_address())

    def use_config(self):
        self.cluster_node.use_options(self.options())
        for client in self.node.clients.values():
            self.node.others.renew_consistency(client)

    def options(self):
        get = self.config.get
        return Options(
            read_level=levels.code_of(get("read-consistency"), writing=False),
            write_level=levels.code_of(get("write-consistency"), writing=True),
            read_timeout_ms=get("read-request-timeout"), write_timeout_ms=get("write-request-timeout"),
            sloppy=get("sloppy-quorum") != "no", wait_for_sync=get("appendfsync") == "always",
            sloppy_spread=get("sloppy-quorum") == "always", sloppy_whole=get("sloppy-whole-databases"),
            clock_entries_max=get("vector-clock-max-entries"), lease_reads=get("lease-reads"),
            hint_window_ms=get("hint-window") * 1000, hint_bytes_max=get("hint-bytes-max"),
            reviews_hints=True,
            journal_entries_max=get("conflict-journal-max-len"),
            leader_affinity_rate=get("leader-affinity-rate"), cores=min(1.0, cpu_quota(Path("/")) or 1.0),
            machine_cores=os.cpu_count() or 1,
            repair=RepairOptions(interval_ms=get("repair-interval") * 1000).at_rate(get("repair-rate-limit")))
