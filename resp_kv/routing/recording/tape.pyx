"""The calls that one run of some jobs makes, by key, and the replies that it gets.

A reply is *known* as long as a key's calls are those of its last trial. Any other is a guess:

    the trial has sent the key's record    the command runs on that, which *foresees* its reply
    the trial had the same call            that call's reply, or the last one of these for a further call. So
                                           a loop that pops from a large list gets twice as far in each round
    otherwise                              the command runs on this node's own small value, or on none
"""

cimport cython
from cluster.atomic.marking cimport is_same_version
from cluster.bus.roster cimport Roster
from cluster.placement.keys cimport KEY_BYTES_MAX, PREFIX_BYTES, stored_key
from cluster.storage.database cimport Database
from cluster.versions.state cimport State
from resp_kv.commands.row cimport VERSIONED
from resp_kv.resp.encoding cimport behind_reply, write_command
from resp_kv.resp.writer cimport ReplyBuffer
from resp_kv.routing.across.parts cimport new_part, new_share
from resp_kv.routing.across.trials cimport decoded_finding, stamped_ms
from resp_kv.routing.execute.command_keys cimport known_row

from cluster.errors import StoreError
from resp_kv.errors import CommandError
from resp_kv.resp.encoding import encoded_commands
from resp_kv.routing.across.commands import ONLY, PREFACE
from resp_kv.routing.execute.command_keys import KEY_TOO_LONG

cdef enum:
    REPEATS_MIN = 8                    # of a call that its trial has had less often

cdef bytes NULL_REPLY = b"$-1\r\n"
cdef frozenset BY_CHANCE = frozenset(("xadd", "spop", "srandmember", "hrandfield", "zrandmember"))
cdef tuple ABOUT_STORAGE = ("object|", "memory|", "json.debug|")
cdef ReplyBuffer out = ReplyBuffer()


@cython.final
cdef class Trial:
    """What a leader has answered to the calls of one key."""

    cdef bytes earlier_reply(self, bytes call, Py_ssize_t repeats):
        """Return a likely reply to a call that the run has made so often before, or None."""
        if self.replies_by_call is None:
            self.replies_by_call = {}
            for one, reply in zip(self.calls, self.replies):
                self.replies_by_call.setdefault(one, []).append(reply)
        cdef list replies = self.replies_by_call.get(call)
        if replies is None or repeats >= max(REPEATS_MIN, 2 * len(replies)):
            return None
        return replies[min(repeats, len(replies) - 1)]


@cython.final
cdef class Track:
    """The calls of one key."""

    @property
    def name(self):
        return self.key[PREFIX_BYTES:]

    @property
    def finding(self):
        """What the last TRY has found of the key, or None."""
        return None if self.trial is None else self.trial.finding

    @property
    def may_write(self):
        return bool(self.writes)

    cdef Share share(self, Py_ssize_t count):
        """Return the request for the first calls."""
        cdef Share share = new_share(self.key, self.db)
        share.commands = b"".join(self.calls if count == len(self.calls) else self.calls[:count])
        return share


@cython.final
cdef class Tape:
    """`trials` is {stored key: its last Trial}, and outlasts the tape. All commands run at `time_ms`."""

    def __init__(self, router, dict trials, uint64_t time_ms):
        self.router, self.trials, self.time_ms = router, trials, time_ms
        self.keyspaces, self.tells_events = router.node.keyspaces, router.node.observers.events.wanted
        self.tracks, self.messages, self.scratch = {}, [], Scratch(router)
        self.scratch.clock.now_ms = time_ms

    # -- recording ----------------------------------------------------------------------------

    cpdef bytes call(self, client, int db, bytes name, list words, int resp=2, list events=None,
                     Command row=None):
        """Record a client's command on the key `name`, and return its encoded reply. With `events`, which are
        [(class, event), ...], it has those in place of its own. Raises CommandError for too long a key."""
        if len(name) > KEY_BYTES_MAX:
            raise CommandError(KEY_TOO_LONG)
        cdef bytes key = stored_key((<Database>self.keyspaces[db]).database, name), call, reply
        cdef Track track = self.tracks.get(key) or self.new_track(db, key)
        cdef Py_ssize_t at = len(track.calls)
        row = row or known_row(words)
        out.truncate(0)
        if events is not None and self.tells_events:
            write_command(out, [PREFACE, b"%d" % resp, ONLY,
                                *[word.encode() for event in events for word in event]])
        elif resp != 2:
            write_command(out, [PREFACE, b"%d" % resp])
        write_command(out, [words[0].lower(), *words[1:]])
        call = out.take()
        track.is_known &= track.trial is not None and at < len(track.trial.calls) and (
            track.trial.calls[at] == call)
        reply = track.trial.replies[at] if track.is_known else self.guess(
            client, track, call, row, words, resp)
        track.calls.append(call)
        track.replies.append(reply)
        if row.is_write:
            track.writes.append((resp, row, words))
            self.may_add |= row.may_add
        self.size += len(call)
        return reply

    def publish(self, Command row, list words):
        self.messages.append((row, words))
        self.size += sum(map(len, words))

    cdef Track new_track(self, int db, bytes key):
        cdef Track track = Track.__new__(Track)
        cdef Trial trial = self.trials.get(key)
        track.key, track.db, track.trial, track.applied = key, db, trial, -1
        track.partition = (<Roster>self.scratch.coordinator.roster).plan_of(key).partition
        track.calls, track.replies, track.writes = [], [], []
        track.is_known = trial is not None and trial.time_ms == self.time_ms
        track.is_foreseen = trial is not None and trial.finding is not None and (
            trial.finding.state is not None)
        self.tracks[key] = track
        self.size += len(key)
        return track

    # -- guessing -----------------------------------------------------------------------------

    cpdef note_guess(self):
        if not self.guesses:
            self.first_guess_position = self.position
        self.guesses += 1

    cdef bytes guess(self, client, Track track, bytes call, Command row, list words, int resp):
        cdef bytes reply = None
        cdef Py_ssize_t repeats
        if not self.guesses:
            self.first_guess, self.calls_to_first_guess = track, len(track.calls) + 1
        self.note_guess()
        cdef bint is_opaque = row.route == VERSIONED or row.name.startswith(ABOUT_STORAGE)
        track.is_foreseen &= not (is_opaque or row.name in BY_CHANCE)
        if track.trial is not None and not track.is_foreseen:
            if track.counts is None:
                track.counts = {}
                for earlier in track.calls:
                    track.counts[earlier] = track.counts.get(earlier, 0) + 1
            repeats = track.counts.get(call, 0)
            track.counts[call] = repeats + 1
            reply = track.trial.earlier_reply(call, repeats)
        return reply or (NULL_REPLY if is_opaque else self.run_on_scratch(client, track, row, words, resp))

    cdef bytes run_on_scratch(self, client, Track track, Command row, list words, int resp):
        """Run a command behind the earlier writes of its key. A collection that grows large begins anew,
        since each command would take as long as all its items."""
        cdef Scratch scratch = self.scratch
        cdef State state
        cdef bytes reply = NULL_REPLY
        if track.applied < 0:
            finding = track.finding
            state = scratch.coordinator.replica.known(track.key) if finding is None else (
                (<Finding>finding).state)
            is_large = state is not None and state.head is not None and state.head.spread
            scratch.reset(track.key, None if is_large else state)
            track.applied = 0
        for resp, row, words in [*track.writes[track.applied:], (resp, row, words)]:
            track.is_foreseen &= row.route != VERSIONED and row.name not in BY_CHANCE
            try:
                reply = NULL_REPLY if row.route == VERSIONED else scratch.run(
                    client, track.db, resp, row, words)
            except StoreError:
                track.is_foreseen = False
            if scratch.has_overgrown:
                scratch.has_overgrown = track.is_foreseen = False
                scratch.reset(track.key, None)
        track.applied = len(track.writes) + row.is_write
        return reply

    # -- trials -------------------------------------------------------------------------------

    def requests(self, bint with_foreseen, bint with_known=False):
        """Return {partition: the request of a TRY} for the keys whose replies are uncertain, and others."""
        cdef dict parts = {}
        cdef Track track
        for track in self.tracks.values():
            if with_known or not (track.is_known or (track.is_foreseen and not with_foreseen)):
                part_in(parts, track.partition, self.time_ms).shares.append(track.share(len(track.calls)))
        return parts

    def first_request(self):
        """Return the request for the first guess alone, which rests on no other; None if that is no key's."""
        cdef Track track = self.first_guess
        if track is None:
            return None
        cdef Part part = part_in({}, track.partition, self.time_ms)
        part.shares.append(track.share(self.calls_to_first_guess))
        return part

    def take_trials(self, Part request, Part answer):
        """Keep a leader's answer to a TRY. Return the keys that have changed since their last one, and the
        earliest time at which the commands could run on what it has found."""
        cdef list changed = []
        cdef uint64_t earliest_ms = self.time_ms
        cdef Share asked, seen
        cdef Trial before, trial
        for asked, seen in zip(request.shares, answer.shares, strict=True):
            before, trial = self.trials.get(asked.key), self.take(asked, seen)
            trial.finding, trial.since_hlc = decoded_finding(seen.watch), answer.since_hlc
            if before is not None and not is_same_version(before.seen.version, seen.version):
                changed.append(asked.key)
            earliest_ms = max(earliest_ms, stamped_ms(seen.version))
            if 0 < seen.deadline_ms <= answer.time_ms:
                earliest_ms = max(earliest_ms, answer.time_ms)
        return changed, earliest_ms

    def take_holds(self, parts):
        """Keep the replies that the held parts have got, and return the keys whose replies were others."""
        cdef list changed = []
        cdef Part part
        cdef Share share
        cdef Track track
        cdef Trial before
        for part in parts:
            for share in part.shares:
                if (track := self.tracks.get(share.key)) is not None:
                    before = track.trial
                    self.take(share, share).finding = None if before is None else before.finding
                    if not track.is_known:
                        changed.append(share.key)
        return changed

    cdef Trial take(self, Share asked, Share seen):
        cdef Track track = self.tracks[asked.key]
        cdef Trial trial = Trial.__new__(Trial)
        trial.replies, trial.seen, trial.time_ms = split_replies(seen.replies), seen, self.time_ms
        trial.calls = track.calls[:len(trial.replies)]
        self.trials[asked.key] = track.trial = trial
        track.is_known, track.is_foreseen = trial.replies == track.replies, False
        self.is_outdated |= not track.is_known
        return trial

    # -- the end ------------------------------------------------------------------------------

    cdef bint has_effects(self, Track track) except -1:
        """A key that its commands leave as it is gets no mark, which would wake the clients that wait for it.
        Some of those commands have events even so, unless it is missing."""
        cdef Finding finding = track.finding
        if track.is_known and finding is not None and len(track.calls) == len(track.trial.calls):
            return finding.has_written or (self.tells_events and finding.was_live and len(track.writes) != 0)
        if track.is_foreseen and not track.is_known and not self.tells_events:
            return track.key in self.scratch.overlay.written
        return len(track.writes) != 0

    def has_any_effect(self):
        return bool(self.messages) or any([self.has_effects(track) for track in self.tracks.values()])

    def shares(self):
        """Return a Share with the commands of each key, and one with those that have none."""
        cdef list shares = []
        cdef Track track
        cdef Share share
        for track in self.tracks.values():
            share = track.share(len(track.calls))
            share.has_effects = self.has_effects(track)
            shares.append(share)
        if self.messages:
            share = new_share(b"", 0)
            share.commands, share.has_effects = encoded_commands([words for _, words in self.messages]), True
            shares.append(share)
        return shares

    def validations(self, bint heeds_expiry):
        """Return the requests that ask whether all keys still are as their trials have found them."""
        cdef dict parts = {}
        cdef Track track
        cdef Part part
        cdef Share share
        cdef uint64_t changes_ms
        for track in self.tracks.values():
            if not track.is_known:
                self.router.coordinator.env.halt("a guess is taken for the reply of a trial")
            part, share = part_in(parts, track.partition, 0), new_share(track.key, track.db)
            share.version, changes_ms = track.trial.seen.version, track.trial.seen.deadline_ms
            if not part.shares or track.trial.since_hlc < part.since_hlc:
                part.since_hlc = track.trial.since_hlc
            if heeds_expiry and changes_ms and not 0 < part.changes_ms < changes_ms:
                part.changes_ms = changes_ms
            part.compares_reads = True
            part.shares.append(share)
        return list(parts.values())


cdef Part part_in(dict parts, int partition, uint64_t time_ms):
    cdef Part part = parts.get(partition)
    if part is None:
        part = parts[partition] = new_part(partition, [])
        part.time_ms = time_ms
    return part


cdef list split_replies(bytes text):
    cdef const char* at = text
    cdef const char* end = at + len(text)
    cdef const char* behind
    cdef list replies = []
    while at < end:
        if (behind := behind_reply(at, end)) == NULL:
            raise ValueError("a leader has answered other commands")
        replies.append(at[:behind - at])
        at = behind
    return replies
