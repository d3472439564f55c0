"""Backups with just enough content to judge the periods between them."""

from engine.log.writer import segment_header
from resp_kv.cli.backups.manifest import as_absent
from resp_kv.cli.backups.target import Stored

SEGMENT = segment_header(1, 0) + b"some frames"
NODE = {"node_id": "n", "address": "a:1", "dc": "", "weight": "1", "disk": "d", "databases": [0, 1],
        "first_segment": 1}


def store(target, moment_ms, *changes):
    """Write a backup with a member for each dict. Its "files" are {name: content, or None for no such file},
    and one with a "reason" is absent."""
    nodes, absent = [], []
    for node in [NODE | changed for changed in changes]:
        if "reason" in node:
            absent.append(as_absent(node, node["reason"]))
            continue
        prefix, contents = f"{moment_ms}-{node['node_id']}-", {"000001.log": SEGMENT} | node.get("files", {})
        nodes.append(node | {"files": [
            Stored(name, len(content), prefix + name, target.keep("files", prefix + name, [content]))
            for name, content in contents.items() if content is not None]})
    target.write(f"{moment_ms}Z",
                 {"moment_ms": moment_ms, "hlc": moment_ms << 16, "nodes": nodes, "absent": absent})
