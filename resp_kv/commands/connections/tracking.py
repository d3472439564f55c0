"""CLIENT TRACKING and its kin: a client is told when what it has read is changed (messages/tracking.py)."""

from resp_kv.commands.connections.client import on_off, own_command
from resp_kv.commands.other_nodes import has_client
from resp_kv.commands.parsing import integer
from resp_kv.commands.table import arg
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.messages.tracking import Tracker
from resp_kv.resp.values import OK, SetOf

FLAGS = {b"BCAST": "broadcast", b"OPTIN": "opt_in", b"OPTOUT": "opt_out", b"NOLOOP": "no_loop"}
OTHER_MODE = (
    "ERR You can't switch {} mode{} before disabling tracking for this client, and then re-enabling it with "
    "a different mode.")
OVERLAP = "ERR Prefix '{}' overlaps with {} prefix '{}'. Prefixes for a single client must not overlap."
NO_CACHING = (
    "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT "
    "mode enabled")


def tracker_of(client):
    return client.node.observers.tracking.trackers.get(client)


@own_command("client|getredir", arity=2, since="6.0.0",
             summary="The client that hears what this one would be told: -1 without tracking, 0 itself.")
def getredir(client, args):
    return redirect_of(tracker_of(client))


def redirect_of(tracker):
    return -1 if tracker is None else tracker.redirect


@own_command("client|trackinginfo", arity=2, since="6.2.0",
             summary="The state of client-side caching of this connection.")
def trackinginfo(client, args):
    return described(tracker_of(client))


def described(tracker):
    if tracker is None:
        return {"flags": SetOf(["off"]), "redirect": -1, "prefixes": []}
    return {"flags": flags_of(tracker), "redirect": tracker.redirect, "prefixes": list(tracker.prefixes)}


def flags_of(tracker):
    return SetOf([name for name, holds in (
        ("on", True), ("bcast", tracker.broadcast), ("optin", tracker.opt_in),
        ("caching-yes", tracker.opt_in and tracker.caching is True), ("optout", tracker.opt_out),
        ("caching-no", tracker.opt_out and tracker.caching is False), ("noloop", tracker.no_loop),
        ("broken_redirect", tracker.broken)) if holds])


@own_command(
    "client|caching", arity=3, since="6.0.0",
    args=[arg("mode", "oneof", args=[arg("yes", "pure-token", "YES"), arg("no", "pure-token", "NO")])],
    summary="Whether the keys of the next command are tracked, after OPTIN or OPTOUT.",
)
def caching(client, args):
    return choose_caching(tracker_of(client), args[2])


def choose_caching(tracker, word):
    if tracker is None:
        raise CommandError(NO_CACHING)
    word = word.lower()
    if word not in (b"yes", b"no"):
        raise SyntaxFault()
    if word == b"yes" and not tracker.opt_in:
        raise CommandError("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
    if word == b"no" and not tracker.opt_out:
        raise CommandError("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
    tracker.caching = word == b"yes"
    return OK


@own_command(
    "client|tracking", arity=-3, since="6.0.0",
    complexity="O(1). Some options may introduce additional complexity.",
    args=[
        arg("status", "oneof", args=[arg("on", "pure-token", "ON"),
                                     arg("off", "pure-token", "OFF")]),
        arg("client-id", "integer", "REDIRECT", flags=["optional"]),
        arg("prefix", "string", "PREFIX", flags=["optional", "multiple", "multiple_token"]),
        *(arg(name.lower(), "pure-token", name, flags=["optional"])
          for name in ("BCAST", "OPTIN", "OPTOUT", "NOLOOP")),
    ],
    summary="Tells this client when keys that it has read are changed, so that it can keep copies.",
)
def tracking(client, args):
    options = options_in(args[3:])
    if "redirect" in options and not (yield from has_client(client, options["redirect"])):
        raise CommandError("ERR The client ID you want redirect to does not exist")
    if not on_off(args[2]):
        client.node.observers.track(client, None)
        return OK
    client.node.observers.track(client, continued(Tracker(**options), tracker_of(client)))
    # No read may follow before the other nodes tell of changes.
    yield from client.node.others.begin_tracking(client, tracker_of(client))
    return OK


def continued(tracker, before):
    """Return a new Tracker with what it takes over from the one before, if any. Raises CommandError."""
    check(tracker, before)
    if tracker.broadcast and not tracker.prefixes:
        tracker.prefixes = (b"",)
    if before is not None:
        tracker.prefixes = tuple(dict.fromkeys((*before.prefixes, *tracker.prefixes)))
        tracker.reads_weakly = before.reads_weakly
        tracker.partitions = before.partitions
        tracker.whole_partitions = before.whole_partitions
    return tracker


def options_in(words):
    """Return the arguments of a Tracker. Raises CommandError."""
    chosen, prefixes, words = {}, [], iter(words)
    for word in words:
        token = word.upper()
        if token in FLAGS:
            chosen[FLAGS[token]] = True
            continue
        value = next(words, None)
        if value is None or token not in (b"REDIRECT", b"PREFIX"):
            raise SyntaxFault()
        if token == b"PREFIX":
            prefixes.append(value)
            continue
        if "redirect" in chosen:
            raise CommandError("ERR A client can only redirect to a single other client")
        chosen["redirect"] = integer(value)
    return chosen | {"prefixes": prefixes}


def check(tracker, before):
    """Raises CommandError for what cannot go together, or with how the client is tracked already."""
    if tracker.prefixes and not tracker.broadcast:
        raise CommandError("ERR PREFIX option requires BCAST mode to be enabled")
    if before is not None and before.broadcast != tracker.broadcast:
        raise CommandError(OTHER_MODE.format("BCAST", " on/off"))
    if tracker.broadcast and (tracker.opt_in or tracker.opt_out):
        raise CommandError("ERR OPTIN and OPTOUT are not compatible with BCAST")
    if tracker.opt_in and tracker.opt_out:
        raise CommandError("ERR You can't specify both OPTIN mode and OPTOUT mode")
    if before is not None and ((tracker.opt_in and before.opt_out) or (tracker.opt_out and before.opt_in)):
        raise CommandError(OTHER_MODE.format("OPTIN/OPTOUT", ""))
    existing = before.prefixes if before is not None else ()
    suspects = overlapping([*existing, *tracker.prefixes])
    for number, prefix in enumerate(tracker.prefixes):
        if prefix in suspects:
            check_overlap(prefix, existing, "an existing")
            check_overlap(prefix, tracker.prefixes[number + 1:], "another provided")


def overlapping(prefixes):
    """Return those that begin with another one, or with which another one begins."""
    found, shortest = set(), None
    for prefix in sorted(prefixes):
        if shortest is not None and prefix.startswith(shortest):
            found.update((shortest, prefix))
        else:
            shortest = prefix
    return found


def check_overlap(prefix, others, which):
    for other in others:
        if prefix.startswith(other) or other.startswith(prefix):
            raise CommandError(OVERLAP.format(
                prefix.decode(errors="surrogateescape"), which, other.decode(errors="surrogateescape")))
