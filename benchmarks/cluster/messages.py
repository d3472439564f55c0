"""CPU for a message through XADD, XREADGROUP and XACK, on three nodes and on a Redis with two replicas.

    python -m benchmarks.cluster.messages [--messages N] [--rounds N] [--port PORT]

Each client in turn adds P messages in a pipeline, reads P as a consumer of one group, and acknowledges them.
All clients have a request under way at the same time. The stream is capped at 5,000 entries.
"""

import argparse
import statistics
from contextlib import ExitStack
from typing import Any

import hiredis

from benchmarks.cluster.stores import both

CLIENTS, PIPELINES, DATABASE = 50, (1, 16), 1
ADD = ("XADD", "messages", "MAXLEN", "~", 5000, "*", "field", "v" * 100)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--messages", type=int, default=16_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--port", type=int, default=7300)
    options = parser.parse_args()
    print("| | CPU ratio | CPU us a message |\n| --- | ---: | ---: |")
    with both(options.port, ()) as stores:
        for pipeline in PIPELINES:
            costs = [[cost_usec(store, pipeline, options.messages) for store in stores]
                     for _ in range(options.rounds)]
            ours, theirs = (statistics.median(column) for column in zip(*costs, strict=True))
            ratio = statistics.median(one / other for one, other in costs)
            print(f"| P={pipeline} | {ratio:.2f} | {ours:.0f} / {theirs:.0f} |", flush=True)


def cost_usec(store: Any, pipeline: int, messages: int) -> float:
    with ExitStack() as opened:
        links = [opened.enter_context(store.servers[0].connect()) for _ in range(CLIENTS)]
        exchange(links, [[("SELECT", DATABASE)]] * CLIENTS)
        exchange(links[:1], [[("DEL", "messages"), *[ADD] * 5000]])
        exchange(links[:1], [[("XGROUP", "CREATE", "messages", "g", "$")]])
        store.settle()
        before, turns = sum(store.cpu_seconds()), max(1, messages // (CLIENTS * pipeline))
        for _ in range(turns):
            exchange(links, [[ADD] * pipeline] * CLIENTS)
            read = exchange(links, [
                [("XREADGROUP", "GROUP", "g", number, "COUNT", 1, "STREAMS", "messages", ">")] * pipeline
                for number in range(CLIENTS)])
            acknowledged = exchange(links, [
                [("XACK", "messages", "g", reply[0][1][0][0]) for reply in replies] for replies in read])
            assert acknowledged == [[1] * pipeline] * CLIENTS
        store.settle()
        return float(sum(store.cpu_seconds()) - before) / (turns * CLIENTS * pipeline) * 1e6


def exchange(links: list[Any], pipelines: list[list[Any]]) -> list[list[Any]]:
    """Send each link its commands, and then return the replies of each. Raises the first error."""
    for link, commands in zip(links, pipelines, strict=True):
        link.sendall(b"".join(hiredis.pack_command(words) for words in commands))
    return [replies_of(link, len(commands)) for link, commands in zip(links, pipelines, strict=True)]


def replies_of(link: Any, count: int) -> list[Any]:
    reader, replies = hiredis.Reader(), list[Any]()
    while len(replies) < count:
        if (reply := reader.gets()) is False:
            reader.feed(link.recv(1 << 20) or b"-the server has gone\r\n")
        elif isinstance(reply, Exception):
            raise reply
        else:
            replies.append(reply)
    return replies


if __name__ == "__main__":
    main()
