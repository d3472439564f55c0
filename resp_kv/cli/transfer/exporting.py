"""`resp-kv export`: backups as files of the form of dump.rdb (rdb_file.py).

Every key is as it was when it was read, while clients go on. The file does not depend on the nodes that it
came from: it goes into a cluster of another size, into one database, or into a Redis.
"""

import sys

from redis import RedisError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress
from resp_kv.cli.transfer import rdb_file
from resp_kv.cli.transfer.batches import read_batches, scan
from resp_kv.cli.transfer.interrupts import Interrupted, interruptible
from resp_kv.cli.transfer.libraries import read_libraries
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Server


def export(url, path, match=None):
    """What a node or cluster holds, or one database of it, into a file; how many keys."""
    source = Server(url)
    try:
        if not source.is_resp_kv:
            raise Failure(f"{source.name} is a Redis, which writes such files itself: redis-cli --rdb FILE")
        with interruptible(), rdb_file.written(path) as writer, progress("exporting"):
            return export_all(source, writer, match)
    except (RedisError, OSError) as error:
        raise Failure(f"stopped: {error}; {escape(path)} was not written") from None
    except Interrupted as interrupt:
        sys.exit(interrupt.exit_code)


def export_all(source, writer, match):
    for code in read_libraries(source):
        writer.library(code)
    return sum([export_keys(Pipeline(source, database, address), scan(client, match), writer)
                for database in source.databases() for address, client in source.shards(database)])


def export_keys(pipeline, keys, writer):
    total = 0
    for batch in read_batches(pipeline, keys):
        for value in batch:
            if value.error:
                raise RedisError(f"{escape(value.key)} {value.error}")
            if value.payload is not None:
                writer.key(pipeline.database, value.key, value.payload, value.deadline_ms)
                total += 1
    return total
