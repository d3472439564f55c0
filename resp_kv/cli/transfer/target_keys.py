"""What an import may do to the keys that its target has already. The check comes before the first write.

    no flag      there must be none. If the target has libraries, the import must not add or replace one
    --resume     nothing: each key and library must equal the source's, as after an interruption
    --merge      overwrite those that the source has, and keep the others
    --delete     overwrite or delete them, in the databases that the command names. Without a number that is
                 database 0, unless the source uses only other ones

Only the user knows whether an import is being resumed. A target where applications have deleted keys looks
the same, and a record in the target could outlast the moment at which they begin to write there.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from redis import ResponseError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape, progress
from resp_kv.cli.transfer.batches import BATCH_BYTES, BATCH_KEYS, scan
from resp_kv.cli.transfer.large.staging_key import PREFIX as STAGING
from resp_kv.cli.transfer.libraries import read_libraries
from resp_kv.cli.transfer.lost_masters import await_masters
from resp_kv.cli.transfer.servers import Server
from resp_kv.cli.transfer.totals import NAME_BYTES_SHOWN, RUN_AGAIN
from resp_kv.rdb.content import batched

# Those of some keys in a database of the target that the source lacks, or has with another value.
Differing = Callable[[int, Sequence[bytes]], Iterable[bytes]]

NAME_A_DATABASE = "Name one with --to URL/N, or add --all-databases to replace all"
DELETE_OR_MERGE = ("Add --delete to make it a copy of the source, or --merge to overwrite what has the same "
                   "name and keep the rest")
OR_RESUME = "If an import into it has not finished, and no application has used it since, add --resume"


@dataclass(frozen=True)
class Flags:
    delete: bool = False
    merge: bool = False
    all_databases: bool = False
    resume: bool = False

    @property
    def needs_empty_target(self) -> bool:
        return not (self.delete or self.merge or self.resume)

    @property
    def how_to_go_on(self) -> str:
        """The advice for an import that has stopped halfway."""
        return "To go on, run it again with --resume" if self.needs_empty_target else RUN_AGAIN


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

    def check(self, destinations: Collection[int], differing: Differing, codes: Collection[bytes]) -> None:
        """Raise Failure if the import lacks the flag for what the target has. `codes` are its libraries."""
        self.check_keys(destinations, every_key if self.flags.needs_empty_target else differing)
        if codes and not (self.flags.merge or self.flags.delete):
            self.check_libraries(set(codes))

    def check_keys(self, destinations: Collection[int], differing: Differing) -> None:
        if self.flags.merge or (self.flags.delete and (self.named is not None or self.flags.all_databases)):
            return
        allowed = {0} & set(self.deletable(destinations)) if self.flags.delete else set()
        numbers = set(destinations)
        with suppress(ResponseError):      # the user may lack the right to list the others
            numbers |= set(self.databases())
        try:
            found = self.first_differences(numbers - allowed, differing)
        except ResponseError as error:
            raise self.cannot_tell("keys", error) from None
        if not found:
            return
        places = ", ".join([f"{escape(key[:NAME_BYTES_SHOWN])} in database {number}"
                            for number, key in found.items()])
        which = "" if self.flags.needs_empty_target else " that the source lacks or that differ there"
        raise self.refusal(f"keys{which}, such as {places}")

    def check_libraries(self, codes: set[bytes]) -> None:
        try:
            present = set(read_libraries(self.target))
        except ResponseError as error:
            raise self.cannot_tell("function libraries", error) from None
        is_untouched = present <= codes if self.flags.resume else not present
        if not (is_untouched or codes <= present):
            raise self.refusal("function libraries, and they differ from the source's")

    def refusal(self, what: str) -> Failure:
        if self.flags.delete:
            way = f"--delete changes only the databases that you name. {NAME_A_DATABASE}"
        elif self.flags.resume:
            way = f"Leave out --resume. {DELETE_OR_MERGE}"
        else:
            way = f"{DELETE_OR_MERGE}. {OR_RESUME}"
        return Failure(f"{self.target.name} has {what}. Nothing was changed. {way}")

    def cannot_tell(self, what: str, error: ResponseError) -> Failure:
        return Failure(f"cannot tell whether {self.target.name} has {what}: {escape(error)}. Nothing was "
                       "changed. To keep any that it has, add --merge")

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


def every_key(_database: int, keys: Sequence[bytes]) -> Sequence[bytes]:
    return keys


def check_destination(source_url_database: int | None, target: Server) -> None:
    """Raise Failure if only the source's URL has a number. That is how the way back looks after an import
    into another database, where keeping the number would replace the wrong one."""
    if source_url_database is not None and target.database is None:
        raise Failure(f"the source's URL names database {source_url_database}, but {target.name} names none, "
                      "so --delete might empty the wrong one. Nothing was changed. Name the database that "
                      "is to be replaced, as in --to redis://HOST:PORT/0")
