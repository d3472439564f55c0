"""The directive `sentinel-master NAME [DATABASE]`, which may be repeated."""

import re
from collections.abc import Callable, Sequence
from typing import Any

from cluster.placement.databases import COUNT as DATABASE_COUNT
from resp_kv.config.kinds import Kind

# Events and INFO separate a name from what follows by blanks, commas and equals signs.
NAME = re.compile(r"[A-Za-z0-9._:-]{1,128}")


class Masters(dict[str, int | None]):
    """Name -> database, or None for the first whole one."""

    is_default = False


class MasterNames(Kind):
    """Each line adds a name. The first line replaces the default."""

    form = "name [database]; repeatable"

    def parse(self, words: Sequence[str], current: Masters) -> Masters:
        name, *databases = " ".join(words).split() or [""]
        if not NAME.fullmatch(name):
            raise ValueError("a master's name has 1 to 128 letters, digits or the signs . _ : -")
        if len(databases) > 1 or not set(databases) <= set(map(str, range(DATABASE_COUNT))):
            raise ValueError(f"after the name may come one database, from 0 to {DATABASE_COUNT - 1}; repeat "
                             "the directive for another name")
        return Masters(({} if current.is_default else current) | {name: next(map(int, databases), None)})

    def parse_text(self, text: str, current: object) -> Masters:
        """Read the default, which is the only text there is: CONFIG SET cannot change the directive."""
        masters = self.parse([text], Masters())
        masters.is_default = True
        return masters

    def show(self, value: Masters) -> str:
        return " ".join(self.lines(value))

    def lines(self, value: Masters) -> list[str]:
        return [name if database is None else f"{name} {database}" for name, database in value.items()]


def databases_by_name(get: Callable[[str], Any]) -> dict[bytes, int]:
    """Return the database of each master name; `get` is that of a Config."""
    usual = min([number for number in get("cluster-whole-databases") if number < get("databases")], default=0)
    return {name.encode(): usual if database is None else database
            for name, database in get("sentinel-master").items()}
