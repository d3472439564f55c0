"""What an import may do to the keys that its target has already. The check comes before the first write.

    no flag      nothing: each of them must equal the source's, as after an import that was interrupted
    --merge      overwrite those that the source has, and keep the others
    --delete     overwrite or delete them, in the databases that the command names. Without a number that is
                 database 0, unless the source uses only other ones

The keys themselves show whether an import is being resumed. So the target needs no record of it, which could
outlast the moment at which applications begin to write there.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from redis import ResponseError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress
from resp_kv.cli.transfer.batches import BATCH_BYTES, BATCH_KEYS, scan
from resp_kv.cli.transfer.large.staging_key import PREFIX as STAGING
from resp_kv.cli.transfer.lost_masters import await_masters
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN
from resp_kv.rdb.content import batched

# Those of some keys in a database of the target that the source lacks, or has with another value.
Differing = Callable[[int, Sequence[bytes]], Iterable[bytes]]

NAME_A_DATABASE = "Name one with --to URL/N, or add --all-databases to replace all"


@dataclass(frozen=True)
class Flags:
    delete: bool = False
    merge: bool = False
    all_databases: bool = False


class TargetKeys:
    """`chosen` is the one database of the source that is imported, or None. Methods raise RedisError."""

    def __init__(self, target: Server, chosen: int | None, flags: Flags) -> None:
        self.target, self.flags = target, flags
        self.named = chosen if target.database is None else target.database

    def databases(self) -> list[int]:
        """Return those that the command is about."""
        return self.target.databases() if self.named is None else [self.named]

    def deletable(self, destinations: Collection[int]) -> list[int]:
        """Return the databases from which --delete removes keys, if the import writes to `destinations`."""
        if self.named is not None or self.flags.all_databases:
            return self.databases()
        return sorted(destinations) or [0]

    def check(self, destinations: Collection[int], differing: Differing) -> None:
        """Raise Failure if the import would change or leave a key without the flag that allows it."""
        if self.flags.merge or (self.flags.delete and (self.named is not None or self.flags.all_databases)):
            return
        allowed = {0} & set(self.deletable(destinations)) if self.flags.delete else set()
        numbers = set(destinations)
        with suppress(ResponseError):      # the user may lack the right to list the others
            numbers |= set(self.databases())
        try:
            found = self.first_differences(numbers - allowed, differing)
        except ResponseError as error:
            raise Failure(f"cannot tell whether {self.target.name} has keys: {escape(error)}. Nothing was "
                          "changed. To keep any that it has, add --merge") from None
        if not found:
            return
        places = ", ".join([f"{escape(key[:NAME_BYTES_SHOWN])} in database {number}"
                            for number, key in found.items()])
        way = (f"--delete changes only the databases that you name. {NAME_A_DATABASE}" if self.flags.delete
               else "Add --delete to make it a copy of the source, which also resumes an import, or --merge "
                    "to overwrite keys of the same name and keep the others")
        raise Failure(f"{self.target.name} has keys that the source lacks or that differ there, such as "
                      f"{places}. Nothing was changed. {way}")

    def first_differences(self, numbers: Iterable[int], differing: Differing) -> dict[int, bytes]:
        if self.target.is_resp_kv:
            await_masters(self.target)
        with progress("checking the target"):
            firsts = {number: self.first_difference(number, differing) for number in sorted(numbers)}
        return {number: key for number, key in firsts.items() if key is not None}

    def first_difference(self, number: int, differing: Differing) -> bytes | None:
        """The staging keys of a killed import do not count, since they expire."""
        keys = (key for _, client in self.target.shards(number) for key in scan(client) if STAGING not in key)
        batches = batched(keys, len, BATCH_KEYS, BATCH_BYTES)
        return next((key for batch in batches for key in differing(number, batch)), None)


def check_destination(source_url_database: int | None, target: Server) -> None:
    """Raise Failure if only the source's URL has a number. That is how the way back looks after an import
    into another database, where keeping the number would replace the wrong one."""
    if source_url_database is not None and target.database is None:
        raise Failure(f"the source's URL names database {source_url_database}, but {target.name} names none, "
                      "so --delete might empty the wrong one. Nothing was changed. Name the database that "
                      "is to be replaced, as in --to redis://HOST:PORT/0")
