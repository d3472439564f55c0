"""LATENCY: events that took long (resp_kv/node/latency.py), and histograms of every command."""

from functools import partial

from resp_kv.commands.help import help_command
from resp_kv.commands.server.introspection import every_row, row_named
from resp_kv.commands.table import arg, command, container
from resp_kv.errors import CommandError
from resp_kv.node.causes import REMEDIES
from resp_kv.resp.values import Verbatim

container("latency", group="server", since="2.8.13", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about what took long.")

latency_command = partial(command, group="server", flags="admin noscript loading stale",
                          since="2.8.13", acl_categories=("@admin", "@slow", "@dangerous"))
REPORTED = ("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
EVENT = [arg("event", "string")]
BAR_COLUMNS = 60
ADVICE = {
    "command": "Clients waited long for replies: SLOWLOG EXPLAIN says why.",
    "turn": "A turn of the event loop took long: see section Loop of INFO.",
    "fsync": "The disk was slow to sync: see the sync times in INFO. With `appendfsync everysec` clients do "
             "not wait for it, but a power cut loses about a second of acknowledged writes.",
    "flush": "Moving the memtable to disk took long: a larger memtable-bytes makes it rarer.",
    "compaction": "A compaction step took long: compaction-rate-limit makes room for others.",
}


@latency_command("latency|latest", arity=2, tips=REPORTED,
                 summary="Newest and worst sample of every event.")
def latest(client, args):
    return [[name, event.samples[-1].time_s, event.samples[-1].ms, event.max_ms]
            for name, event in client.node.latency.events.items()]


@latency_command("latency|history", arity=3, tips=REPORTED, args=EVENT,
                 summary="Time and milliseconds of the samples of one event.")
def history(client, args):
    event = client.node.latency.events.get(text_of(args[2]))
    return [list(sample) for sample in event.samples] if event else []


@latency_command("latency|reset", arity=-2,
                 tips=("request_policy:all_nodes", "response_policy:agg_sum"),
                 args=[arg("event", "string", flags=["optional", "multiple"])],
                 summary="Forgets the samples of these events, or of all; how many it forgot.")
def reset(client, args):
    names = [text_of(word) for word in args[2:]] or None
    return client.node.latency.reset(names)


@latency_command("latency|graph", arity=3, tips=REPORTED, args=EVENT,
                 summary="Draws the samples of one event.")
def graph(client, args):
    name = text_of(args[2])
    event = client.node.latency.events.get(name)
    if event is None:
        raise CommandError(f"ERR No samples available for event '{name}'")
    now_s = client.node.unix_ms // 1000
    low = min(sample.ms for sample in event.samples)
    lines = [f"{name} - high {event.max_ms} ms, low {low} ms (all time high {event.max_ms} ms)"]
    for sample in event.samples:
        bar = "#" * max(1, sample.ms * BAR_COLUMNS // max(1, event.max_ms))
        lines.append(f"{now_s - sample.time_s:>8} s ago {sample.ms:>8} ms {bar}")
    return Verbatim("\n".join(lines) + "\n")


@latency_command("latency|doctor", arity=2, tips=REPORTED,
                 summary="Says in words what took long and what may help.")
def doctor(client, args):
    lines = [*about_slow_commands(client.node), *about_events(client.node.latency)]
    return Verbatim("\n".join(lines) + "\n")


def about_slow_commands(node):
    """Yield the slow log by cause. It shows no word of a command, since its user may lack SLOWLOG."""
    by_cause = {}
    for entry in node.slowlog.entries:
        by_cause.setdefault(entry.parts()[0]._replace(usec=0), []).append(entry)
    for main, entries in sorted(by_cause.items(), key=lambda item: -max(one.usec for one in item[1])):
        yield (f"Slow commands that waited for {main.phrase}: {len(entries)}, "
               f"{max(one.usec for one in entries) // 1000} ms at worst, the last "
               f"{max(0, node.unix_ms // 1000 - entries[0].time_s)} s ago. "
               f"{REMEDIES.get(main.cause.name, '')}").rstrip()
    if node.slow_calls.left_out:
        yield f"So many commands were slow that the slow log has left out {node.slow_calls.left_out}."
    yield ("SLOWLOG EXPLAIN shows each with its key, its level and its waits." if by_cause
           else "The slow log of this node is empty.")


def about_events(monitor):
    if monitor.threshold_ms == 0:
        yield "Latency monitoring is off. CONFIG SET latency-monitor-threshold <milliseconds> turns it on."
        return
    if not monitor.events:
        yield f"No event took {monitor.threshold_ms} ms or longer so far."
    for name, event in monitor.events.items():
        times = [sample.ms for sample in event.samples]
        yield (f"{name}: {len(times)} samples, {sum(times) / len(times):.0f} ms on average, "
               f"{event.max_ms} ms at worst. {ADVICE.get(name, '')}").rstrip()


@latency_command(
    "latency|histogram", arity=-2, since="7.0.0", tips=REPORTED,
    complexity="O(N) where N is the number of commands with latency information being retrieved.",
    args=[arg("command", "string", flags=["optional", "multiple"])],
    summary="How many calls of each command took at most 1, 2, 4, ... microseconds.",
)
def histogram(client, args):
    if len(args) == 2:
        rows = every_row(client.node.commands)
    else:
        rows = (row for name in args[2:] for row in with_subcommands(row_named(name)))
    return {row.name: cumulative(row) for row in rows if any(row.usec_buckets)}


def with_subcommands(row):
    return [] if row is None else [row, *row.subcommands.values()]


def cumulative(row):
    counts, calls = {}, 0
    for power, count in enumerate(row.usec_buckets):
        if count:
            calls += count
            counts[1 << power] = calls
    return {"calls": calls, "histogram_usec": counts}


def text_of(word):
    return word.decode("utf-8", "surrogateescape")


help_command("latency", since="2.8.13", acl_categories=("@slow",))
