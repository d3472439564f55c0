"""Warns of names in user-consistency that are no users.

Such a name is not refused, because the user may be created later. But it is more often a typing error, and
then the intended user runs at weaker levels than the operator believes.
"""

import logging
from typing import Any

from resp_kv.printable import printable

log = logging.getLogger("resp_kv.users")


class MissingUsers:
    """`users` is the node's Users."""

    def __init__(self, users: Any) -> None:
        self.users = users
        self.reported: set[str] = set()

    def report(self) -> None:
        """Log the names that have become missing since the last call."""
        missing = {name for name in self.users.config.get("user-consistency")
                   if self.users.get(name.encode("utf-8", "surrogateescape")) is None}
        for name in sorted(missing - self.reported):
            log.warning("user-consistency names the user %s, which does not exist", printable(name))
        self.reported = missing
