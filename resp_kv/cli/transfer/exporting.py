"""`resp-kv export`: backups as files of the form of dump.rdb (rdb_file.py).

Clients go on meanwhile. The keys come from the dump that SYNC gives, so no transaction is split. With --scan
they are scanned: a small key is then as it was when it was read, and a large one is read in portions
(large/scanning.py). The file does not depend on the nodes that it came from: it goes into a cluster of
another size, into one database, or into a Redis.
"""

import os
import sqlite3
import sys
from functools import partial
from typing import Any

from redis import RedisError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress, warn
from resp_kv.cli.transfer import rdb_file
from resp_kv.cli.transfer.batches import for_each_batch, scan
from resp_kv.cli.transfer.file_reader import FileText
from resp_kv.cli.transfer.interrupts import Interrupted, interruptible
from resp_kv.cli.transfer.libraries import read_libraries
from resp_kv.cli.transfer.lost_masters import await_masters
from resp_kv.cli.transfer.own_values import read_own_values
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.syncing import NoDump, fetched_dump
from resp_kv.pattern import matches
from resp_kv.rdb.content import Unreadable
from resp_kv.rdb.versions import VERSION


def export(url, path, match=None, scans=False):
    """What a node or cluster holds, or one database of it, into a file; how many keys."""
    source = Server(url)
    try:
        if not source.description:
            raise Failure(f"{source.name} denies INFO, which an export needs")
        if not source.is_resp_kv:
            raise Failure(f"{source.name} is a Redis, which writes such files itself: redis-cli --rdb FILE")
        with interruptible(), rdb_file.written(path) as writer, progress("exporting"):
            (export_scanned if scans else export_dump)(source, writer, match)
    except NoDump as error:
        raise Failure(f"{source.name} gives no dump by SYNC, so {escape(path)} was not written: "
                      f"{str(error).rstrip('.')}. --scan reads key by key instead, but the file can then "
                      "have half of a transaction") from None
    except (RedisError, OSError, sqlite3.Error) as error:
        raise Failure(f"stopped: {error}; {escape(path)} was not written") from None
    except Interrupted as interrupt:
        sys.exit(interrupt.exit_code)
    if writer.disputed_key is not None:
        warn(f"the stream {escape(writer.disputed_key)} has a value of a size that old and new servers pack "
             "differently, so Redis before 8.8 and Valkey refuse this file. Load it into those with "
             "resp-kv import FILE --to URL")
    return writer.keys


def export_dump(source: Server, writer: Any, match: str | None) -> None:
    """Raises NoDump."""
    with fetched_dump(source, writer.folder) as file:
        copy_dump(rdb_file.RdbFile(f"the dump of {source.name}", FileText(file)), writer, source.database,
                  None if match is None else os.fsencode(match))


def copy_dump(dump: Any, writer: Any, wanted: int | None, pattern: bytes | None) -> None:
    """The values of a dump in a later RDB version are encoded anew. Those that are wanted may not need it."""
    for database, value in dump.entries(lambda _: None, with_payloads=True):
        if database is None:
            writer.library(value)
        elif wanted in (None, database) and (pattern is None or matches(pattern, value.key)):
            export_batch(writer, database, [value.decoded() if dump.version > VERSION else value])
    dump.check_end(dump.reader.at)


def export_scanned(source, writer, match):
    await_masters(source)
    for code in read_libraries(source):
        writer.library(code)
    for database in source.databases():
        for address, client in source.shards(database):
            for_each_batch(Pipeline(source, database, address), scan(client, match), read_own_values,
                           partial(export_batch, writer, database))


def export_batch(writer, database, batch):
    for value in batch:
        try:
            if value.error:
                raise Unreadable(value.error)
            if value.content is not None:
                writer.collection(database, value.key, value.content, value.deadline_ms)
            elif value.payload is not None:
                writer.key(database, value.key, value.payload, value.deadline_ms)
        except Unreadable as error:
            raise RedisError(f"{escape(value.key)} {error}") from None
