"""Remembering that an import has ended, so that a repeated command cannot replace what applications use.

A mark must outlast restarts and reach every node, but show in no SCAN, DBSIZE, FUNCTION LIST or export. A
server keeps the name of a deleted library in just that way. So a mark is a library that is loaded and deleted
at once, and INFO lists such names. Its name has a digest of the source's address or replication id, and a bit
for each database of the target.
"""

from collections.abc import Iterable
from hashlib import blake2b
from urllib.parse import urlsplit

from redis import ResponseError

from resp_kv.cli.output import escape, warn
from resp_kv.cli.transfer.follow.source.shards import facts_in
from resp_kv.cli.transfer.follow.target.lease import State
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.commands.scripts.shelf import ENDED_IMPORT


def add(nodes: Nodes, state: State) -> None:
    databases = sum([1 << number for _, number in state.databases])
    for digest in digests(state.source, [replid for replid, _, _ in state.positions[:1]]):
        name = f"{ENDED_IMPORT}{digest}_{databases:x}"
        try:
            nodes.call(0, "FUNCTION", "LOAD", "REPLACE",
                       f"#!lua name={name}\nredis.register_function('{name}', function() end)")
            nodes.call(0, "FUNCTION", "DELETE", name)
        except ResponseError as error:
            if "not found" not in str(error):
                warn(f"the target cannot remember this import, so do not repeat it: {escape(error)}")
                return


def marked_databases(nodes: Nodes, source_name: str, replids: Iterable[str]) -> set[int]:
    """Return the databases into which an import from this source has ended."""
    wanted, databases = digests(source_name, replids), 0
    for mark in facts_in(nodes.call(0, "INFO", "resp_kv")).get("ended_imports", "").split():
        digest, _, bits = mark.partition("_")
        if digest in wanted:
            databases |= int(bits, 16)
    return {number for number in range(databases.bit_length()) if databases >> number & 1}


def digests(source_name: str, replids: Iterable[str]) -> list[str]:
    url = urlsplit(source_name)
    return [blake2b(text.encode(), digest_size=8).hexdigest() for text in (url.netloc or url.path, *replids)]
