"""What somebody wants to know of commands beyond their replies: events of keys, MONITOR, client-side caching.

While anybody does, `traffic.observed` is set, and every command is run from here, or for caching every write;
else nothing of this costs anything. A command may be run again when the disk has answered, so that nobody is
told before it has ended.

On a cluster, tracking and the monitors of other nodes concern only the jobs that this node runs. It observes
those for as long as they run, and adds what it sees to their reports (reports.py).
"""

from typing import Any

from cluster.collections.stream import Stream
from cluster.errors import StoreError
from cluster.placement.keys import named_in
from resp_kv.errors import CommandError
from resp_kv.messages.at_replicas import Changes, Interests, Votes
from resp_kv.messages.bundles import JobMessages
from resp_kv.messages.changes import EACH_MENTION, Look, changes_of, events_of, forecast_events
from resp_kv.messages.channels import EVENTS_KIND, Channels
from resp_kv.messages.departures import Departures, reads_weakly
from resp_kv.messages.events import Events
from resp_kv.messages.key_events import KeyEvents
from resp_kv.messages.misses import has_looked_up, missed_keys
from resp_kv.messages.monitors import SCRIPTS, Monitors, is_shown
from resp_kv.messages.reports import CHANGED, FLUSHED, READ, REWRITTEN, SELECTED, SHOWN, Reports
from resp_kv.messages.tracking import Tracking

OVERWRITING = frozenset(("mset", "psetex", "setex"))
SWEEPING = frozenset(("flushall", "flushdb"))
MONITORED = b"monitored"                  # the key of an EVENTS_KIND frame of a node with monitors
WRITES, EVERYTHING = 1, 2                 # as node/traffic.pxd has them
MAKE_CONSUMERS = frozenset(("xreadgroup", "xclaim", "xautoclaim"))
DATABASE_AT = 3                           # in a stored key
EXPIRED_AT_ONCE, EXPIRED_BEFORE_COMMAND = 200, 20    # timers


class Observers:
    """`node` is the Node whose clients' commands these are."""

    def __init__(self, node):
        self.node = node
        self.channels = Channels()
        self.key_events = KeyEvents(node, self.channels)
        self.events, self.chosen_here, self.chosen_elsewhere = Events(self.key_events.publish), "", {}
        self.monitors = Monitors(node)
        self.monitored_elsewhere = set()           # members
        self.away_for_expiry = set()               # members that wanted `expired` when they were last heard
        self.tracking = Tracking(node.clients, lambda *timer: node.host.call_later(*timer))
        self.field_events = None         # set by the handler that runs: see events_of
        self.expiry = node.keyspaces[0].shared.store.expiry        # shell/expiry/tracker.pyx
        self.expiry.start(node.keyspaces[0].shared)
        self.expiry_votes: Votes | None = None     # on a cluster, as are the next two
        self.caching: Changes | None = None
        self.registrations: Interests | None = None
        self.others_track = False        # clients of other nodes keep copies
        self.is_tracked = False          # clients of any node do
        self.departures, self.reports = Departures(node, self), Reports(node, self)
        self.report: Any = None          # of the job that is running
        self.job_messages = JobMessages(node, self)
        self.channels.position = lambda: self.report.position
        self.observed_in_jobs = 0        # what `traffic.observed` is while a job runs; 0: as always
        self.expects_reports = False     # the end of a job matters here even if it brings no report

    def choose_events(self, chosen):
        """The value of notify-keyspace-events. Commands of a client may run at any node of a cluster, and
        whoever listens may be connected to another one: so all tell of what is chosen at any."""
        self.chosen_here = chosen
        self.unite_events()
        self.share_choices()

    @property
    def choices(self):
        """The key and the body of the frame that tells other nodes what is observed here."""
        return MONITORED if self.monitors.clients else b"", self.chosen_here.encode()

    def share_choices(self):
        self.node.others.publish(*self.choices, EVENTS_KIND)

    def others_choose(self, member, chosen, is_monitored=False):
        """The same of another node; "" when it is gone."""
        self.chosen_elsewhere[member] = chosen
        self.away_for_expiry.discard(member)
        if is_monitored:
            self.monitored_elsewhere.add(member)
        else:
            self.monitored_elsewhere.discard(member)
        self.unite_events()

    def member_is_away(self, member):
        """Forget what a member has chosen, but go on collecting expired keys for its return."""
        wants_expiry = "x" in self.chosen_elsewhere.get(member, "") or member in self.away_for_expiry
        self.others_choose(member, "")
        if wants_expiry:
            self.away_for_expiry.add(member)
            self.update()

    def unite_events(self):
        self.events.chosen = "".join(sorted({*self.chosen_here, *"".join(self.chosen_elsewhere.values())}))
        self.update()

    def update(self):
        before = self.node.traffic.observed
        if self.events.wanted or self.monitors.clients:
            self.node.traffic.observed = EVERYTHING
        else:
            self.node.traffic.observed = WRITES if self.tracking.trackers and not self.is_cluster else 0
        self.is_tracked = bool(self.tracking.trackers or self.others_track)
        self.observed_in_jobs = EVERYTHING if self.monitored_elsewhere else (
            max(WRITES, self.node.traffic.observed) if self.is_tracked else 0)
        if self.report is not None:      # a client was served while a job's script is busy
            self.node.traffic.observed = max(self.node.traffic.observed, before)
        self.expects_reports = bool(self.tracking.trackers or self.monitors.clients)
        wants_expired = self.events.wanted and "x" in self.events.chosen
        self.expiry.keeps_keys = wants_expired or self.is_tracked or bool(self.away_for_expiry)

    @property
    def is_cluster(self):
        """Whether replicas tell which keys have changed."""
        return self.expiry_votes is not None

    def add_monitor(self, client):
        self.monitors.clients[client] = None
        self.update()
        self.share_choices()

    def leave(self, client):
        """A client is gone, or starts anew."""
        self.channels.leave(client)
        if client in self.monitors.unshown and not client.replies.count:
            self.monitors.show_postponed(client, [])
        if client in self.monitors.clients:
            del self.monitors.clients[client]
            self.update()
            if not self.monitors.clients:
                self.monitors.unshown.clear()
                self.share_choices()
        if client in self.tracking.trackers:
            self.track(client, None)

    def may_tell(self, client):
        """Whether it gets messages without having asked for them just now."""
        return bool(client.subscriptions) or client.tracked or client in self.monitors.clients

    def track(self, client, tracker):
        """`tracker` None: no more."""
        if tracker is None:
            self.tracking.leave(client)
        else:
            self.tracking.join(client, tracker)
        client.tracked = tracker is not None
        client.listen()
        self.update()
        if self.caching is not None:
            self.caching.on_listeners_changed()
            if tracker is not None and reads_weakly(client):
                self.tracking.note_weak_reader(client)

    # -- one command --------------------------------------------------------------------------

    def run(self, client, row, args):
        """What the handler of a row answers: its reply value, or its generator."""
        if self.expiry.has_work and self.expiry.keeps_keys and not self.is_cluster:
            self.expire_keys(EXPIRED_BEFORE_COMMAND)
        is_told = row.is_write and self.tells_changes(client)
        if is_told and not self.events.wanted and always_changes(row, args):
            return self.run_overwrite(client, row, args)
        is_wanted = row.is_write and (self.events.wanted or is_told) and row.name not in SCRIPTS
        places = places_of(client, row, args) if is_wanted else ()
        if row.name not in EACH_MENTION:
            places = list(dict.fromkeys(places))
        missed = missed_keys(client, row, args) if "m" in self.events.chosen else ()
        before = [self.look(client, place) for place in places]
        forecast = forecast_events(client, row, args) if places else None
        side_event = side_event_of(row, args) if "t" in self.events.chosen else None
        counts = self.count(side_event, client, places)
        if row.name in SCRIPTS:            # before what it calls; it runs once when its keys are at hand
            client.keyspace.need(row.keys_of(args))
            self.show(client, row, args)
            if self.is_tracked and (report := self.report_of(client)) is not None:
                report.add(READ, [])
        self.field_events = None
        try:
            value = row.handler(client, args)
        except (CommandError, StoreError) as error:
            self.note_ended(client, row, args)
            if has_looked_up(row, error):
                self.tell_misses(client, missed)
            raise
        self.tell_misses(client, missed)
        if row.is_generator:
            return self.run_on(value, client, row, args, places, before)
        self.tell(client, row, args, value, places, before, forecast)
        for place, old, new in zip(places, counts, self.count(side_event, client, places)):
            if new > old:
                self.events.notify("t", side_event, *place)
        return value

    def run_overwrite(self, client, row, args):
        """Run a command whose keys need no look, so that a plain SET reads nothing."""
        try:
            value = row.handler(client, args)
        except (CommandError, StoreError):
            self.note_ended(client, row, args)
            raise
        self.tell(client, row, args, value, (), ())
        for key in row.keys_of(args):
            self.note_change(client, client.db, key, True)
        return value

    def run_on(self, steps, client, row, args, *looked):
        try:
            value = yield from steps
        except (CommandError, StoreError):
            self.note_ended(client, row, args)
            raise
        self.tell(client, row, args, value, *looked)
        return value

    def report_of(self, client):
        """Return the Report that a command belongs to, or None. Connections may be served while a job's
        script is busy."""
        return self.report if hasattr(client, "is_guest") else None

    def look(self, client, place):
        db, key = place
        keyspace = client.node.keyspaces[db]
        return Look(keyspace.deadline(key), keyspace.dot(key))

    def count(self, side_event, client, places):
        """For each key a number that grows when the event happens; () for no event."""
        if side_event is None:
            return ()
        return self.node.keyspaces[0].shared.on_the_spot(
            lambda: [count_in(client.keyspace, key, side_event) for _, key in places])

    def note_ended(self, client, row, args):
        """Show a command, unless that was done when it began or began to wait, and track what it has read. As
        in Redis, one that has failed counts, too."""
        if row.name in SCRIPTS:
            return
        if (self.monitors.clients or self.monitored_elsewhere) and not getattr(client, "queued", False):
            self.show(client, row, args)
        if self.is_tracked and "readonly" in row.flags:
            self.note_read(client, row.keys_of(args))

    def show(self, client, row, args):
        """To MONITOR, which sees commands that failed as well. The node of a job's clients shows the job."""
        if not (self.monitors.clients or self.monitored_elsewhere) or not is_shown(row) or (
                getattr(client, "is_guest", False)):
            return
        if (report := self.report_of(client)) is not None:
            report.add(SHOWN, [b"%d" % client.db, *args])
        elif self.monitors.clients:
            self.monitors.show(client.db, client.source, args)

    def tell(self, client, row, args, reply, places, before, forecast=None):
        if self.expiry.has_work and not self.is_cluster:
            self.expire_keys(0)            # what the command has overwritten comes before its own events
        self.note_ended(client, row, args)
        if self.is_tracked and row.name in SWEEPING:
            self.note_flush(client, row)
        if not places:
            return
        after = self.node.keyspaces[0].shared.on_the_spot(
            lambda: [self.look(client, place) for place in places])
        changes = changes_of(row, args, reply, places, before, after, forecast)
        for change in changes if self.tells_changes(client) else ():
            self.note_change(client, *change.place, change.is_visible)
        named = self.field_events if row.group == "hash" else forecast
        for name, place in events_of(row, args, changes, named) if self.events.wanted else ():
            self.events.notify(*name, *place)

    def tell_misses(self, client, keys):
        for key in keys:
            self.events.notify("m", "keymiss", client.db, key)

    def last_field_expired(self, client, key):
        """A hash was deleted that commands have not seen since then, so `tell` finds no change."""
        self.events.notify("h", "hexpired", client.db, key)
        self.events.notify("g", "del", client.db, key)
        if self.tells_changes(client):
            self.note_change(client, client.db, key, True)

    # -- client-side caching ------------------------------------------------------------------

    def tells_changes(self, client):
        """The replicas tell of the writes of a job that takes no commit log."""
        return self.is_tracked and ((report := self.report_of(client)) is None or report.is_logged)

    def note_read(self, client, keys):
        """The reads of a job were remembered when it left, except for those of its scripts."""
        report = self.report_of(client)
        if report is None and client.tracked:
            owner = getattr(client, "home", client)      # of a script: who runs it
            if self.tracking.trackers[owner].remembers:
                self.when_stored(self.tracking.read, owner, keys)
        elif report is not None and keys and not client.is_guest:
            report.add(READ, keys)
            if client.db != client.home.db:
                report.add(SELECTED, [b"%d" % client.keyspace.database, *keys])

    def note_change(self, client, db, key, is_visible):
        report = self.report_of(client)
        if report is not None:
            self.reports.unstamped = report
            report.add(CHANGED if is_visible else REWRITTEN, [b"%d" % self.node.keyspaces[db].database, key],
                       not getattr(client, "serves_other", False))
        elif is_visible:
            self.when_stored(self.tracking.changed, key, getattr(client, "home", client))

    def when_stored(self, call, *arguments):
        """A transaction that is refused must leave the table of readers as it was."""
        if self.node.traffic.postponed is None:
            call(*arguments)
        else:
            self.node.traffic.postponed.add(call, *arguments)

    def note_flush(self, client, row):
        """A flush that is a command of its own may be a job for each database: see `flush_ended`."""
        report = self.report_of(client)
        if report is None:
            self.when_stored(self.tracking.flushed)
        elif not client.may_wait:
            keyspaces = self.node.keyspaces if row.name == "flushall" else [client.keyspace]
            self.reports.unstamped = report
            report.add(FLUSHED, [b"%d" % keyspace.database for keyspace in keyspaces])

    def flush_ended(self, databases):
        """A client of this node has flushed these logical databases of a cluster."""
        if self.is_tracked and self.caching is not None:
            self.caching.announce_flush([self.node.keyspaces[db].database for db in databases])

    def command_ended(self, client, row):
        """CLIENT CACHING applies to the next command alone, or to the next transaction."""
        if client.transaction is None and (row is None or row.name != "client|caching"):
            self.tracking.trackers[client].caching = None

    # -- time ---------------------------------------------------------------------------------

    def expire_keys(self, count=EXPIRED_AT_ONCE):
        """Count and announce up to so many keys that have expired. Return whether more are due."""
        if self.node.pause_mode is not None:
            return False
        if self.expiry_votes is None:
            expired = [stored for stored, _ in self.expiry.take(count)]
            traffic = self.node.traffic
            postponed, traffic.postponed = traffic.postponed, None     # whatever becomes of a transaction
            try:
                self.announce_expired(expired)
                self.invalidate_expired(expired)
            finally:
                traffic.postponed = postponed
        else:
            self.expiry_votes.vote(self.expiry.take(count if self.expiry_votes.has_room else 0))
        return self.expiry.has_work

    def announce_expired(self, stored_keys):
        """Publish `expired` to the clients of this node."""
        if not stored_keys:
            return
        numbers = {keyspace.database: db for db, keyspace in enumerate(self.node.keyspaces)}
        for stored in stored_keys:
            if stored[DATABASE_AT] in numbers:
                self.events.notify("x", "expired", numbers[stored[DATABASE_AT]], named_in(stored),
                                   self.key_events.publish_here)

    def channels_of_expiry(self, stored_keys):
        """Return for each key the channels on which `announce_expired` would publish it."""
        numbers = {keyspace.database: db for db, keyspace in enumerate(self.node.keyspaces)}
        return [self.events.channels_of("x", "expired", numbers[stored[DATABASE_AT]], named_in(stored))
                if stored[DATABASE_AT] in numbers else [] for stored in stored_keys]

    def invalidate_expired(self, stored_keys):
        for stored in stored_keys if self.tracking.trackers else ():
            self.tracking.changed(named_in(stored), None)

    def end_batch(self):
        """What is told of a whole batch of commands at once."""
        if self.tracking.broadcasts.changes:
            self.tracking.end_batch()
        self.node.others.end_batch()


def always_changes(row, args):
    """Return whether a command changes all of its keys unless it fails."""
    return row.name in OVERWRITING or (row.name == "set" and (
        len(args) == 3 or (len(args) == 5 and args[3].upper() in (b"EX", b"PX"))))


def side_event_of(row, args):
    """What a command may do to a stream on the way, or None."""
    if row.name == "xadd" and any(word.upper() in (b"MAXLEN", b"MINID") for word in args[2:7]):
        return "xtrim"
    if row.name in ("xackdel", "xdelex"):
        return "xdel"
    return "xgroup-createconsumer" if row.name in MAKE_CONSUMERS else None


def count_in(keyspace, key, side_event):
    if keyspace.type(key) != "stream":
        return 0
    stream = keyspace.collection(key, Stream)
    if side_event in ("xtrim", "xdel"):
        return stream.entries_added - len(stream)
    return sum(len(group.consumers) for group in stream.groups.values())


def places_of(client, row, args):
    """[(logical database, key), ...] that a command names."""
    return places_in(client.db, row, args, len(client.node.keyspaces))


def places_in(db, row, args, databases):
    """The same of one that runs in a database, of so many."""
    places = [(db, key) for key in row.keys_of(args)]
    if row.name == "move" and args[2].isdigit():
        places.append((int(args[2]), args[1]))
    elif row.name == "copy":
        words = [word.upper() for word in args[3:-1]]
        if b"DB" in words and args[4 + words.index(b"DB")].isdigit():
            places[1] = (int(args[4 + words.index(b"DB")]), args[2])
    return [place for place in places if place[0] < databases]
