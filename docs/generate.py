"""Writes the references of commands, directives and metrics from the rows that the server itself uses.

`make docs` runs it; a tidy test compares the result with what is in the repository.
"""

from collections import defaultdict
from pathlib import Path

import resp_kv
from resp_kv import commands
from resp_kv.config.directives import DIRECTIVES
from resp_kv.metrics import catalogue

DOCS = Path(__file__).parent
GROUPS = {
    "string": "Strings and counters", "bitmap": "Bitmaps", "hash": "Hashes", "list": "Lists", "set": "Sets",
    "sorted-set": "Sorted sets", "stream": "Streams", "json": "JSON documents",
    "hyperloglog": "HyperLogLog", "geo": "Geo", "generic": "Keys and TTL",
    "transactions": "Transactions", "scripting": "Lua scripts and functions", "pubsub": "Pub/Sub",
    "connection": "Connection", "server": "Server",
    "versions": "Versions and consistency", "cluster": "Cluster",
}


def pages():
    """file name -> text."""
    return {"commands.md": commands_page(), "configuration.md": configuration_page(),
            "metrics.md": metrics_page()}


def commands_page():
    groups = defaultdict(list)
    for row in commands.load().values():
        groups[row.group].append(row)
        groups[row.group].extend(row.subcommands.values())
    lines = [
        "# Commands", "",
        f"Replies and error texts are those of Redis {resp_kv.REDIS_VERSION}, apart from "
        "[the listed differences](compatibility.md). `COMMAND DOCS name` gives the arguments as data. "
        "`make docs` generates this page from the command table.", "",
        "The costs are those of data in memory. A string, a HyperLogLog, a JSON document or a small "
        "collection is one record: a read from disk loads all of it, and every change copies all of it at "
        "each replica. A large collection has a record for each item, and adding or removing one also "
        "updates an index in O(log N).",
    ]
    for group in sorted(groups, key=lambda group: (list(GROUPS) + [group]).index(group)):
        lines += ["", f"## {GROUPS.get(group, group.capitalize())}", "",
                  "| command | what it does | cost |", "| --- | --- | --- |"]
        lines += [command_line(row) for row in sorted(groups[group], key=lambda row: row.name)
                  if not row.is_container]
    return "\n".join(lines) + "\n"


def command_line(row):
    words = " ".join([row.name.replace("|", " ").upper(), *map(argument, row.arguments)])
    summary = row.summary.rstrip(".")
    if row.replaced_by:
        summary += f" (use {row.replaced_by.replace('`', '').replace('!', '')})"
    return f"| `{escaped(words)}` | {escaped(summary)} | {escaped(row.complexity)} |"


def argument(row):
    """One argument as Redis's manual pages write it."""
    kind, inner = row["type"], row["arguments"]
    if kind == "oneof":
        text = " | ".join(map(argument, inner))
        if "optional" not in row["flags"]:
            text = f"<{text}>"
    elif kind == "block":
        text = " ".join(map(argument, inner))
    elif kind == "pure-token":
        text = ""
    else:
        text = row["display_text"] or row["name"]
    token = row["token"]
    if isinstance(token, bytes):
        token = token.decode()
    value = text
    text = " ".join(filter(None, ['""' if token == "" else token, value]))
    if "multiple" in row["flags"]:
        repeated = text if "multiple_token" in row["flags"] else value
        text = f"{text} [{repeated} ...]"
    return f"[{text}]" if "optional" in row["flags"] else text


def escaped(text):
    return text.replace("|", "\\|")


def configuration_page():
    lines = [
        "# Configuration", "",
        "A node reads its directives from a file and from the command line, which takes precedence: "
        "`resp-kv serve my.conf --port 6380 --bind 10.0.0.5 127.0.0.1`. `conf/resp-kv.conf` is a commented "
        "file to copy. Sizes take Redis's units: `1k` is 1000 bytes, and `1kb` is 1024.", "",
        "`CONFIG SET` can change the directives marked *live*, and `CONFIG REWRITE` saves them in the file. "
        "Both apply to all [`processes`](scale.md#all-cores-of-a-machine), except for directives marked "
        "*per process*. "
        "Those marked *ours* do not exist in Redis. `make docs` generates this page from "
        "`resp_kv/config/directives.py`.",
    ]
    groups = defaultdict(list)
    for row in DIRECTIVES.values():
        groups[row.group].append(row)
    for title, rows in groups.items():
        lines += ["", f"## {title}", "", "| directive | values | default | notes | meaning |",
                  "| --- | --- | --- | --- | --- |"]
        lines += map(directive_line, rows)
    return "\n".join(lines) + "\n"


def directive_line(row):
    marks = ", ".join(filter(None, ["live" if row.mutable else "", "ours" if row.ours else "",
                                    "per process" if row.per_process else ""]))
    default = f"`{row.default}`" if row.default else "empty"
    return (f"| `{row.name}` | {escaped(row.kind.form)} | {default} | {marks} | "
            f"{escaped(row.sentence)} |")


def metrics_page() -> str:
    lines = [
        "# Metrics", "",
        "A node with a `metrics-port` serves these metrics [to Prometheus](monitor.md#prometheus), beside "
        "the standard `process_*` metrics. `make docs` generates this page from "
        "`resp_kv/metrics/catalogue.py`.", "",
        "- A request counts once, at the node that its client is connected to. Its latency leaves out the "
        "time for which a command such as `BLPOP` blocks and, on a single node, the wait for the disk.",
        "- The label `level` is the write level for writes, scripts and `EXEC`, and the read level for "
        "reads. It is `none` on a single node, and for commands such as `PING`.",
        "- Only the members of a cluster have the cluster's metrics. A [transfer](monitor.md#transfers) is "
        "shown while it lasts, by the node that drives it.",
    ]
    for title, metrics in catalogue.GROUPS.items():
        lines += ["", f"## {title}", "", "| metric | type | labels | meaning |", "| --- | --- | --- | --- |"]
        lines += map(metric_line, metrics)
    return "\n".join(lines) + "\n"


def metric_line(metric: catalogue.Metric) -> str:
    labels = ", ".join(f"`{label}`" for label in metric.labels)
    return f"| `{metric.exported_name}` | {metric.kind} | {labels} | {escaped(metric.meaning)} |"


if __name__ == "__main__":
    for name, text in pages().items():
        (DOCS / name).write_text(text)
        print(f"wrote docs/{name}")
