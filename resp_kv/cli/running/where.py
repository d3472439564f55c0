"""`resp-kv where KEY`: which nodes hold a key, and what each of them has of it."""

import json
from datetime import UTC, datetime

from resp_kv.cli.asking import Connection
from resp_kv.cli.output import print_table, say

COLUMNS = ("node", "dc", "state", "has")


def where(key, db, at, password, as_json):
    """Raises Failure."""
    with Connection(at, password) as node:
        if db:
            node.ask("SELECT", db)
        found = node.ask("KV.WHERE", key)
    if as_json:
        print(json.dumps(found))
        return
    say(f"slot {found['slot']}, partition {found['partition']}")
    show(found["replicas"], found["coordinator"])


def show(replicas, coordinator):
    print_table(COLUMNS, [
        (replica["address"] + " *" * (replica["id"] == coordinator), replica["dc"], replica["state"],
         holding(replica)) for replica in replicas], unwrapped=("node",))
    say("* coordinator of this key")


def holding(replica):
    """A replica's copy in words."""
    if replica["answered"] != "yes":
        return f"no answer: {replica['reason']}"
    if not replica["siblings"]:
        return "nothing"
    written = datetime.fromtimestamp(replica["time"] / 1000, UTC)
    what = "deleted" if replica["deleted"] == "yes" else "written"
    others = f", {replica['siblings']} siblings" if replica["siblings"] > 1 else ""
    return f"{what} {written:%Y-%m-%d %H:%M:%S} UTC{others}"
