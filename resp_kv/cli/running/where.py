"""`resp-kv where KEY`: which nodes hold a key, and what each of them has of it."""

import json
import os

from resp_kv.cli.asking import Connection
from resp_kv.cli.key_text import key_in, key_text
from resp_kv.cli.output import print_table, say, time_text

COLUMNS = ("node", "dc", "state", "has")


def where(key, db, at, password, as_json):
    """Raises Failure."""
    with Connection(at, password) as node:
        node.spare_keys()
        if db:
            node.ask("SELECT", db)
        name, found = find(node, os.fsencode(key))
    if as_json:
        print(json.dumps(found | {"database": db, "key": key_text(name)}))
        return
    say(f'"{key_text(name)}" in database {db}: slot {found["slot"]}, partition {found["partition"]}')
    show(found["replicas"], found["coordinator"])
    if all(replica.get("siblings") == 0 for replica in found["replicas"]):
        flush = f" It was last flushed at {time_text(found['flushed'])}." if found.get("flushed") else ""
        say(f"Database {db} has no such key.{flush} To look in another database, add --db.")


def find(node, text):
    """Return the key that a text with escapes stands for, and its reply to KV.WHERE. If there is no such
    key, but one that has those very backslashes, return that."""
    places = [(key, node.ask("KV.WHERE", os.fsdecode(key))) for key in dict.fromkeys((key_in(text), text))]
    return max(places, key=lambda place: max(map(presence, place[1]["replicas"])))


def presence(replica):
    """A sort key: nothing, then the remains of a key, then a value."""
    return bool(replica.get("siblings")), replica.get("deleted") == "no"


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
    what = "deleted" if replica["deleted"] == "yes" else "written"
    expiry = ", now expired" if replica.get("expired") == "yes" else ""
    others = f", {replica['siblings']} siblings" if replica["siblings"] > 1 else ""
    return f"{what} {time_text(replica['time'])}{expiry}{others}"
