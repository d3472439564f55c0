"""The URLs that `import`, `export` and `restore` take, and which database goes where.

    redis://[[USER]:PASSWORD@]HOST[:PORT][/DB][?db=DB]       rediss:// is the same with TLS
    unix://[[USER]:PASSWORD@]/PATH[?db=DB]

redis-py takes a URL without a database, or with one that it cannot read, for database 0. Here the first
stands for all databases, and the second is refused.
"""

from collections.abc import Collection
from urllib.parse import parse_qs, urlsplit

from resp_kv.cli.connecting.urls import split_url
from resp_kv.cli.failure import Failure, UsageFailure


def shown(url: str) -> str:
    """Return the URL without its password. Raises Failure."""
    return split_url(url).name


def database_in(url: str) -> int | None:
    """Return the database that the URL names, or None. Raises Failure if that is not clear."""
    parts = urlsplit(split_url(url).without_login)
    words = parse_qs(parts.query, keep_blank_values=True).get("db", [])
    if parts.scheme != "unix" and parts.path.strip("/"):
        words.append(parts.path.strip("/"))
    if not all(word.isascii() and word.isdecimal() for word in words):
        raise UsageFailure(f"{shown(url)}: the database must be a number, as in redis://HOST:PORT/3 or "
                           "unix:///PATH?db=3")
    numbers = set(map(int, words))
    if len(numbers) > 1:
        raise UsageFailure(f"{shown(url)} names more than one database")
    return numbers.pop() if numbers else None


def destinations(databases: Collection[int], named: int | None) -> dict[int, int]:
    """Map each of the source's `databases` to a database of the target, whose URL may have `named` one.

    Raises Failure rather than merge several databases into one."""
    if named is not None and len(databases) > 1:
        listed = ", ".join(map(str, sorted(databases)))
        raise Failure(f"--to names database {named}, but the source has keys in the databases {listed}. "
                      "Choose one with --db, or leave the database out of --to to keep all their numbers")
    return {number: number if named is None else named for number in databases}
