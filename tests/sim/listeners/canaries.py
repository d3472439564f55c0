"""Flaws in the product that the checkers have to catch: `--scenario tracking --canary no-notes`.

Of `tracking`:

    no-notes         replicas do not tell what they store
    no-stand-in      no note takes the place of an announcement that is lost
    no-flush         nobody is told that all keys have changed
    first-vote       clients are told of an expiry by the fastest clock
    no-redirection   invalidations for a client of another node are dropped
    no-cover         an announcement covers no note
    no-weak-readers  clients that read below a majority are told nothing
    no-writer        a node forgets which of its clients has made a change
    unregistered     clients read at once, and their node registers the partition a moment later
    no-moves         a registration outlasts a move, and is not repeated at the new replicas
    no-need          a registration ends although clients have copies

Of `expiry`:

    no-memory        a node forgets that it has announced an expiry
    ahead            timers fire a second early
    one-vote         the vote of one replica is enough
    only-verdicts    votes make no majority
    no-repetition    votes that a connection has lost are not repeated

Of `subscriptions`:

    early            a subscription is confirmed before the other nodes know of it
    nothing-kept     a node that hears late of a subscription sends nothing from before then
"""

from contextlib import contextmanager, nullcontext
from functools import partial
from unittest.mock import patch

from resp_kv.member import expiry_votes
from resp_kv.member.caching import Caching
from resp_kv.member.expiry_votes import ExpiryVotes
from resp_kv.member.interest import registrations
from resp_kv.member.interest.outbox import Outbox
from resp_kv.member.interest.registrations import Registrations
from resp_kv.member.interest.registry import Registry
from resp_kv.member.interest.scopes import Scopes
from resp_kv.member.peer_calls import PeerCalls
from resp_kv.member.redirected_tracking import RedirectedTracking
from resp_kv.messages.observers import Observers
from resp_kv.messages.tracking import Tracking

AHEAD_MS, LATER_MS = 1000, 200
count, expire_keys = ExpiryVotes.count, Observers.expire_keys
apply, invalidate = Caching.apply, Tracking.invalidate
on_document = Registrations.on_document


def apply_without_writer(caching, line, stamp, writer):
    apply(caching, line, stamp, None)


def invalidate_unless_weak(tracking, client, tracker, keys):
    if not tracker.reads_weakly:
        invalidate(tracking, client, tracker, keys)


def count_and_invalidate_first(votes, member, kind, expired):
    votes.observers.invalidate_expired([expiry[0] for expiry in expired if not votes.ballot_of(expiry)])
    votes.copies.is_needed = lambda _: False
    count(votes, member, kind, expired)


def expire_keys_ahead(observers, limit):
    clock = observers.caching.clock
    clock.now_ms += AHEAD_MS
    has_more = expire_keys(observers, limit)
    clock.now_ms -= AHEAD_MS
    return has_more


def answering(owner, method, answer=None):
    """Return a canary in which a method does nothing but return `answer`."""
    return partial(patch.object, owner, method, lambda *_: answer)


def register_later(own, client, commands):
    tracker = own.tracking.trackers[client]
    own.env.call_later(LATER_MS, partial(own.require_reads, tracker, commands))
    return False


@contextmanager
def ignoring_moves():
    def on_first_document(own, document):
        if not own.epoch:
            on_document(own, document)

    with (answering(Registry, "has_moved", False)(),
          patch.object(Registrations, "on_document", on_first_document)):
        yield


@contextmanager
def needing_nothing():
    with answering(Scopes, "needed", set())(), patch.object(registrations, "REVIEW_MS", 100):
        yield


CANARIES = {
    "": nullcontext,
    "no-notes": answering(Caching, "take_notes"),
    "no-stand-in": answering(Caching, "is_covered", True),
    "no-flush": answering(Tracking, "flushed"),
    "first-vote": partial(patch.object, ExpiryVotes, "count", count_and_invalidate_first),
    "no-redirection": answering(RedirectedTracking, "on_invalidate"),
    "no-cover": answering(Caching, "cover"),
    "no-weak-readers": partial(patch.object, Tracking, "invalidate", invalidate_unless_weak),
    "no-writer": partial(patch.object, Caching, "apply", apply_without_writer),
    "unregistered": partial(patch.object, Registrations, "must_wait", register_later),
    "no-moves": ignoring_moves,
    "no-need": needing_nothing,
    "no-memory": partial(patch.object, expiry_votes, "ANNOUNCED", 0),
    "ahead": partial(patch.object, Observers, "expire_keys", expire_keys_ahead),
    "one-vote": answering(ExpiryVotes, "has_majority", True),
    "only-verdicts": answering(ExpiryVotes, "has_majority", False),
    "no-repetition": answering(ExpiryVotes, "on_connected"),
    "early": answering(PeerCalls, "hold_replies"),
    "nothing-kept": answering(Outbox, "missed_by", []),
}
