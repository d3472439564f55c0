"""Record the public surface of a release: everything that a program written against it may rely on.

    python -m tests.e2e.released.surface COMMIT CHECKOUT

A surface is {subject: [name, ...]}, such as {"fields of KV.NODES[]": ["id", "address", ...]}. Commands, reply
fields, INFO fields, metrics and routes are asked of running nodes; the rest comes from names.py.

A later version may add subjects and names. Where position matters (ORDERED), it may add only at the end:
RESP2 sends a map as a flat array, and Python passes arguments by position.
"""

import argparse
import json
import re
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

import redis
from prometheus_client.parser import text_string_to_metric_families

from tests.e2e.released.release import (
    RECORDED,
    Program,
    ReleaseCluster,
    ReleaseNode,
    ask,
    maps,
    pairs,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import TIMEOUT_S, free_port

ORDERED = ("fields of ", "parameters of ")
REPLIES = ("KV.VERSIONS cart", "KV.CONFLICTS cart", "KV.WHERE cart", "KV.CONSISTENCY", "KV.RING", "KV.NODES",
           "KV.PARTITIONS", "KV.REPAIR", "KV.CLOCK", "KV.TOPOLOGY STATUS", "KV.TOPOLOGY PLAN REPLICATION 2",
           "KV.LEADERS", "HELLO 3")
ROUTES = {"metrics-port": ("/metrics", "/healthz", "/readyz"),
          "console-port": ("/", "/console.css", "/console.js", "/ask")}
# Fields of INFO whose names depend on the data or on the traffic.
VARYING = re.compile(r"db\d+|(cmdstat|errorstat|latency_percentiles_usec)_.*")
NODE_ID = re.compile(b"[0-9a-f]{40}")


def surface_of(program, folder):
    """Start a single node and a cluster of this program in the folder, and return its surface."""
    surface = json.loads(program.output(RECORDED / "names.py"))
    ports = {name: free_port() for name in ROUTES if f"directive {name}" in surface}
    options = [word for name, port in ports.items() for word in (f"--{name}", str(port))]
    with ReleaseNode(program, folder, *options) as node:
        surface |= commands(node.link())
        surface |= of_node(node, ports, "on one node")
    with ReleaseCluster(program, folder / "cluster", start=False) as cluster:
        cluster[0].options += tuple(options)
        cluster.mend()
        surface |= of_node(cluster[0], ports, "in a cluster")
        surface |= hints(cluster)
    return surface


def missing(recorded, today):
    """Return a line for everything in the recorded surface that today's lacks."""
    lines = []
    for subject, names in recorded.items():
        now = today.get(subject)
        if now is None:
            lines.append(subject)
        elif lost := [name for name in names if name not in now]:
            lines += [f"{subject}: {name}" for name in lost]
        elif subject.startswith(ORDERED):
            if [name for name in now if name in names] != names:
                lines.append(f"{subject}: the order was {', '.join(names)}")
            elif names:
                lines += [f"{subject}: {name} is not at the end"
                          for name in now[:now.index(names[-1])] if name not in names]
    return lines


def commands(link):
    """Each command and subcommand, with the keywords among its arguments."""
    def described(docs):
        for name, fields in pairs(docs).items():
            yield f"command {name}", sorted(set(tokens(pairs(fields))))
            yield from described(pairs(fields).get("subcommands", []))

    def tokens(fields):
        yield from [fields["token"]] if "token" in fields else []
        for argument in fields.get("arguments", []):
            yield from tokens(pairs(argument))

    return dict(described(ask(link, "COMMAND", "DOCS")))


def of_node(node, ports, where):
    link, client = node.link(), node.client(protocol=3)
    ask(link, "SET", "plain", "value")
    ask(link, "GET", "plain")
    for value in ("milk", "bread"):
        ask(link, "KV.SET", "cart", value, "CONTEXT", "")
    surface = dict(info_fields(link))
    client.response_callbacks.clear()
    for command in REPLIES:
        try:
            surface |= fields_in(client.execute_command(*command.split()), command)
        except redis.ResponseError:
            continue                       # this release, or a single node, does not have it
    if ask(link, "COMMAND", "INFO", "KV.BACKUP") != [None]:
        started = client.execute_command("KV.BACKUP", "START", 0)
        cut = client.execute_command("KV.BACKUP", "CUT", started[b"moment-ms"], started[b"hlc"])
        surface |= fields_in(started, "KV.BACKUP START") | fields_in(cut, "KV.BACKUP CUT")
    for name, port in ports.items():
        surface[f"routes at {name}"] = [path for path in ROUTES[name] if fetch(port, path)[0] != 404]
    if "metrics-port" in ports:
        surface |= metrics(fetch(ports["metrics-port"], "/metrics")[1])
    return {f"{subject} {where}": names for subject, names in surface.items()}


def hints(cluster):
    cluster.kill(2)
    link = cluster[0].link()
    eventually(lambda: [ask(link, "SET", f"key:{number}", "missed") for number in range(20)]
               and maps(link, "KV.HINTS"))
    return {"fields of KV.HINTS[]": list(maps(link, "KV.HINTS")[0])}


def fields_in(reply, path):
    """Return the field names of a reply's maps, at any depth. The first element stands for its array."""
    if isinstance(reply, list) and reply:
        return fields_in(reply[0], f"{path}[]")
    if not isinstance(reply, dict) or any(NODE_ID.fullmatch(name) for name in reply):
        return {}
    found = {f"fields of {path}": [name.decode() for name in reply]}
    for name, value in reply.items():
        found |= fields_in(value, f"{path}.{name.decode()}")
    return found


def info_fields(link):
    for section in ask(link, "INFO", "everything").split("# ")[1:]:
        title, *lines = section.strip().splitlines()
        names = [line.partition(":")[0] for line in lines]
        yield f"INFO {title.lower()}", [name for name in names if not VARYING.fullmatch(name)]
    yield "INFO by default", re.findall(r"^# (\w+)", ask(link, "INFO"), re.MULTILINE)
    if "cluster_enabled:1" in ask(link, "INFO", "cluster"):
        yield "CLUSTER INFO", [line.partition(":")[0] for line in ask(link, "CLUSTER", "INFO").splitlines()]


def metrics(text):
    """Each metric with its type and the names of its labels."""
    return {f"{family.type} metric {family.name}": sorted({
        label for sample in family.samples for label in sample.labels})
        for family in text_string_to_metric_families(text)}


def fetch(port, path):
    """Return (status, text)."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with direct.open(f"http://127.0.0.1:{port}{path}", timeout=TIMEOUT_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, ""


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("commit")
    parser.add_argument("checkout", type=Path)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        surface = surface_of(Program(options.checkout.resolve()), Path(scratch))
    lines = [f"{json.dumps(subject)}: {json.dumps(names)}" for subject, names in sorted(surface.items())]
    path = RECORDED / options.commit / "surface.json"
    path.parent.mkdir(exist_ok=True)
    path.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    print(f"{path}: {len(surface)} subjects, {sum(map(len, surface.values()))} names")


if __name__ == "__main__":
    main()
