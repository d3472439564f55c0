"""`resp-kv import --delete`: removes from the target what the source does not have, after the copying."""

from collections.abc import Callable, Iterable, Sequence

from redis import ResponseError

from resp_kv.cli.connecting.links import fields
from resp_kv.cli.transfer.batches import BATCH_BYTES, BATCH_KEYS, scan
from resp_kv.cli.transfer.interrupts import uninterrupted
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.servers import Server, is_unknown_command
from resp_kv.cli.transfer.totals import Outcome, Result, Totals
from resp_kv.rdb.content import batched

Absent = Callable[[Sequence[bytes]], Iterable[bytes]]      # those of some keys that the source lacks


def delete_keys(target: Server, database: int, absent: Absent, totals: Totals) -> None:
    """Raises RedisError. A key that the target does not delete counts as refused."""
    for address, client in target.shards(database):
        pipeline = Pipeline(target, database, address)
        for keys in batched(scan(client), len, BATCH_KEYS, BATCH_BYTES):
            doomed = {key: [("UNLINK", key)] for key in absent(keys)}
            with uninterrupted():
                for key, [reply] in list(pipeline.run(doomed)):
                    if isinstance(reply, ResponseError):
                        totals.record(database, [Result(key, Outcome.REFUSED, f"not deleted: {reply}")])
                    else:
                        totals.deleted += reply


def absent_from(source: Pipeline | None) -> Absent:
    """None stands for a database without keys. A key stays if the source will not tell whether it has it."""
    def absent(keys: Sequence[bytes]) -> Iterable[bytes]:
        if source is None:
            return keys
        return [key for key, [reply] in source.run({key: [("EXISTS", key)] for key in keys}) if reply == 0]

    return absent


def delete_libraries(target: Server, kept: Sequence[bytes]) -> None:
    """Delete the function libraries whose code is not among `kept`. Raises RedisError."""
    is_redis_cluster = target.is_cluster and not target.is_resp_kv
    for client in [client for _, client in target.shards(0)] if is_redis_cluster else [target.client]:
        try:
            libraries = [fields(library) for library in client.function_list(withcode=True)]
        except ResponseError as error:
            if is_unknown_command(error):
                return
            raise
        for library in libraries:
            if library[b"library_code"] not in kept:
                client.function_delete(library[b"library_name"])
