"""Run an episode on all servers, and find the fewest commands that cause the first difference."""

import collections
import contextlib
import time
from typing import NamedTuple

from resp_kv.rdb.streams import STREAMS
from tests.e2e.differential.episodes import (
    GO_COLD,
    ROWS,
    Blocking,
    commands_in,
    is_of_many,
    keys_of,
    name_of,
    unwrapped,
)
from tests.e2e.differential.events import (
    as_if_purged,
    first_difference,
    first_differing_event,
    keys_born_expired,
    sorts_by_pattern,
)
from tests.e2e.differential.exceptions import (
    FURTHER_MISS,
    REFUSED_DUMP,
    Exchange,
    keys_with_further_miss,
    reason_for,
)
from tests.e2e.differential.other_commands import OWN_CONTEXT, Fetched, Soon
from tests.e2e.differential.replies import essence, readers_of, wait_for_expiry, with_our_advice
from tests.e2e.differential.report import Listing, how_to_repeat, report
from tests.e2e.two_servers import Link

SHRINKING_S = 60
DATABASES = (b"0", b"1", b"2")
SCRATCH_DATABASE = b"9"
FRAMING = {"multi", "exec", "discard", "select", "watch", "script", "function", "subscribe", "unsubscribe",
           "psubscribe", "punsubscribe", "ssubscribe", "sunsubscribe"}


class Difference(NamedTuple):
    """`steps` end with the one that holds the command `words`. If events differ, `words` is None."""

    server: str
    steps: list
    words: list
    expected: object
    found: object

    @property
    def subject(self):
        """The name of the command whose replies differ, or of the first event that does."""
        return self.words[0] if self.words else first_differing_event(self.expected, self.found).name

    @property
    def keys(self):
        if self.words:
            return keys_of(unwrapped(self.words))
        return [first_differing_event(self.expected, self.found).key]


class Diverged(Exception):
    """A known difference has left the servers with different data, so the episode ends here."""


class Comparison:
    """`servers[0]` is the reference. `counts` has the number of commands and of each known difference."""

    def __init__(self, servers):
        self.servers, self.reference = servers, servers[0]
        self.counts, self.last_step = collections.Counter(), []

    def check(self, episode):
        """Return the report of a difference, or None."""
        try:
            difference = self.run(episode, episode.steps, then_all_keys=True)
            return difference and report(episode, self.shrunk(episode, difference), self.reference.name)
        except OSError as error:
            error.add_note(f"A server ended or did not answer. {how_to_repeat(episode)}")
            error.add_note("\n".join(Listing([self.last_step]).lines))
            raise

    def run(self, episode, steps, then_all_keys=False):
        """Return the first Difference, or None."""
        for server in self.servers:
            server.begin(episode)
        done = []
        with contextlib.suppress(Diverged):
            for step in self.with_readers(episode, steps) if then_all_keys else steps:
                done.append(step)
                self.last_step = step
                if (found := self.take(step)) is not None:
                    return Difference(found[0], done, *found[1:])
        return None

    def with_readers(self, episode, steps):
        """Yield the steps, and then steps that read all that is stored."""
        yield from steps
        if episode.setting.is_cold:
            yield GO_COLD
        own = b"%d" % episode.setting.database
        for database in DATABASES:
            with contextlib.closing(Link(self.reference.ports[0])) as link:
                link.ask(b"SELECT", database)
                readers = [words for key in sorted(link.value(b"KEYS", b"*")) for words in (
                    [b"PEXPIRETIME", key], *readers_of(link, key), [b"DUMP", key])]
            if database == own:
                yield from ([words] for words in [*readers, [b"KEYS", b"*"]])
            else:
                yield [[b"SELECT", database], *readers, [b"KEYS", b"*"], [b"SELECT", own]]

    def take(self, step):
        """Take one step. Return (server, command, expected, found) of a difference, or None."""
        if step is GO_COLD:
            for server in self.servers:
                server.go_cold()
            return None
        step = [type(words)(map(self.fetched, words)) for words in step if not is_move(words)]
        if not step:
            return None
        links = [server.link_for(step) for server in self.servers]
        answers = self.answers_to(step, links)
        self.counts["commands"] += len(step)
        ending = next((word for word in step[0] if type(word) is Soon), None)
        for link in links if ending else ():
            wait_for_expiry(link, ending.command)
        commands = [unwrapped(words) for words, _ in answers[0]]
        if born_expired := [key for words in commands for key in keys_born_expired(words)]:
            self.reference.look_up(born_expired, DATABASES)
        is_of_field = ending is not None and ending.command[0] == b"HEXISTS"
        events = self.events(bool(ending or born_expired), is_of_field)
        for words, reply in answers[0]:
            self.end_at_refused_dump(unwrapped(words), reply)
        expected = [self.seen(words, reply, self.reference, links[0]) for words, reply in answers[0]]
        for server, link, own in zip(self.servers[1:], links[1:], answers[1:]):
            for (words, reply), (_, right_reply), right in zip(own, answers[0], expected):
                found = self.seen(words, reply, server, link)
                if found != right and not self.is_known(unwrapped(words), right_reply, reply, server):
                    return server.name, words, right, found
        for server, own, heard in zip(self.servers[1:], answers[1:], events[1:]):
            if refusals_in(own) != refusals_in(answers[0]):        # a known difference has refused a read
                continue
            if sequences := self.differing_events(events[0], heard, server, commands):
                return server.name, None, *sequences
        return None

    def differing_events(self, expected, found, server, commands):
        has_open_order = any(sorts_by_pattern(words) or keys_born_expired(words) for words in commands)
        sequences = first_difference(expected, found, server, has_open_order)
        if sequences and len(server.ports) > 1 and (keys := keys_with_further_miss(commands)):
            self.counts[FURTHER_MISS] += 1
            expected, found = ([event for event in events
                                if event.database or event.name != b"keymiss" or event.key not in keys]
                               for events in (expected, found))
            return first_difference(expected, found, server, has_open_order)
        return sequences

    def answers_to(self, step, links):
        """Send a step to all servers. Return (command, reply) of each of its commands, for each server."""
        blocking = step[0] if type(step[0]) is Blocking else None
        own = step[1:] if blocking else step
        for server, link in zip(self.servers, links):
            commands = [spoken(words, server, link) for words in own]
            if server.listener is not None:
                server.listener.heard()
            if blocking:
                server.block(blocking)
            link.send(commands)
        answers = [list(paired(own, [link.reply() for _ in own])) for link in links]
        if blocking:
            goes_on_waiting = self.reference.is_blocked()
            for server, pairs in zip(self.servers, answers):
                if goes_on_waiting:
                    server.unblock()
                pairs.append((blocking, server.second.reply()))
        return answers

    def events(self, has_expiry, is_of_field=False):
        """Return the events of the last step, for each server. Those of an expiry come in their own time."""
        listeners = [server.listener for server in self.servers if server.listener is not None]
        if listeners and has_expiry:
            expected = listeners[0].heard_after_expiry(0)
            expected = as_if_purged(expected) if is_of_field else expected
            events = [expected, *[one.heard_after_expiry(len(expected)) for one in listeners[1:]]]
        else:
            events = [one.heard() for one in listeners]
        self.counts["events"] += sum(map(len, events[:1]))
        return events

    def fetched(self, word):
        if type(word) is not Fetched:
            return word
        reply = self.reference.links[0].ask(*word.command)
        self.end_at_refused_dump(word.command, reply)
        return (Link.parse(reply) if reply[:1] == b"$" else None) or b"0123456789abcdef"

    def seen(self, words, reply, server, link):
        words = unwrapped(words)
        if name_of(words) == "dump" and reply[:1] == b"$" and reply != b"$-1\r\n":
            return self.restored(Link.parse(reply))
        if name_of(words).startswith("kv.") and reply[:1] != b"-" and reply != b"+QUEUED\r\n":
            value = Link.parse(reply)
            if name_of(words) != "kv.get":
                return "done"
            return next(iter(value[1]), None) if server.is_ours else value
        if name_of(words) == "object" and not server.is_ours:
            reply = with_our_advice(reply)
        return essence(words, reply, link)

    def restored(self, payload):
        """Return what the reference server makes of a payload."""
        with contextlib.closing(Link(self.reference.ports[0])) as link:
            _, outcome = link.ask_all([[b"SELECT", SCRATCH_DATABASE],
                                       [b"RESTORE", b"copy", b"0", payload, b"REPLACE"]])
            return outcome, [essence(words, link.ask(*words), link) for words in readers_of(link, b"copy")]

    def end_at_refused_dump(self, words, reply):
        """Raise Diverged if this reply of Redis is the payload of a stream that Redis does not restore."""
        if self.reference.is_ours or name_of(words) != "dump" or reply[:1] != b"$":
            return
        payload = Link.parse(reply)
        if payload and payload[0] in STREAMS and self.restored(payload)[0] == b"-ERR Bad data format\r\n":
            self.counts[REFUSED_DUMP] += 1
            raise Diverged

    def is_known(self, words, expected, reply, server):
        reason = reason_for(Exchange(words, expected, reply, server))
        if reason is None:
            return False
        self.counts[reason] += 1
        may_write = ROWS[words[0].lower()].is_write or name_of(words) in ("client", "xgroup")
        if may_write and not expected[:1] == reply[:1] == b"-":
            raise Diverged
        return True

    # -- shrinking ----------------------------------------------------------------------------

    def shrunk(self, episode, difference):
        """Leave out steps, and then single commands, as long as the same command or event differs."""
        end = time.monotonic() + SHRINKING_S

        def recurrence(steps):
            again = self.run(episode, steps)
            return again if again is not None and again.subject == difference.subject else None

        def without_some(parts, steps_of):
            nonlocal difference
            size = len(parts)
            while size := size // 2 if size > 1 else 0:
                at = 0
                while at < len(parts) and time.monotonic() < end:
                    rest = parts[:at] + parts[at + size:]
                    if (again := recurrence(steps_of(rest))) is not None:
                        parts, difference = rest, again
                    else:
                        at += size

        keys = set(difference.keys)
        related = places_in(difference.steps, lambda words: not keys.isdisjoint(words))
        difference = recurrence(only(difference.steps, related)) or difference
        *earlier, last = difference.steps
        without_some([*earlier, None], lambda rest: [step for step in rest if step is not None] + [last])
        steps = difference.steps
        without_some(places_in(steps, lambda words: name_of(words) not in FRAMING),
                     lambda rest: only(steps, rest))
        return difference


def refusals_in(answers):
    return [reply[:1] == b"-" for _, reply in answers]


def places_in(steps, is_wanted):
    """Return (number of the step, place in it) of some commands."""
    return [(number, at) for number, step in enumerate(steps) for at, words in enumerate(step)
            if is_wanted(words)]


def only(steps, places):
    """Return the steps with the commands at these places, and those that frame them."""
    places = set(places)
    kept = [step if step is GO_COLD else [
        words for at, words in enumerate(step) if (number, at) in places or name_of(words) in FRAMING]
        for number, step in enumerate(steps)]
    return [step for step in kept if step or step is GO_COLD]


def spoken(words, server, link):
    """Return a command as a server understands it."""
    name = name_of(words)
    if server.is_ours and OWN_CONTEXT not in words:
        return words
    if server.is_ours and (reply := link.ask(b"KV.GET", words[1]))[:1] == b"*":
        return [Link.parse(reply)[0] if word is OWN_CONTEXT else word for word in words]
    if name.startswith("kv."):             # for Redis, or over a collection, which has no context
        at = words.index(OWN_CONTEXT) if OWN_CONTEXT in words else len(words) + 1
        return [words[0][3:], *words[1:at - 1], *words[at + 1:]]
    return [b"DELEX", words[1], b"IFEQ", words[2]] if name == "delifeq" else words


def paired(step, replies):
    """Yield (command, reply). The reply of EXEC or a script is taken apart into those of its commands."""
    queued = []
    for words, reply in zip(step, replies, strict=True):
        if words == [b"EXEC"] and reply[:1] == b"*" and reply != b"*-1\r\n":
            yield words, b"*%d\r\n" % len(Link.split(reply))
            yield from paired(queued, Link.split(reply))
        elif is_of_many(words) and reply[:1] == b"*":
            yield words, b"*%d\r\n" % len(Link.split(reply))
            yield from zip(commands_in(words), Link.split(reply))
        else:
            yield words, reply
        if reply == b"+QUEUED\r\n":
            queued.append(words)


def is_move(words):
    """Return whether a MOVE names a database. A cluster refuses that, which would end most episodes early."""
    return words[0].upper() == b"MOVE" and len(words) == 3 and words[2] in DATABASES
