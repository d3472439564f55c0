"""The job by which a node renews a client's watch of missing keys (node/watches.py)."""

from collections.abc import Callable
from typing import Any

from resp_kv.commands.table import row_of
from resp_kv.node.watches import CHANGED, Missing, Place
from resp_kv.routing.across.transaction import Transaction
from resp_kv.routing.execute.job import Job
from resp_kv.routing.execute.watching import seen_in

NOT_RUN = b"*-1\r\n"


class WatchRenewal(Job):
    """`watched` are keys of one database that lie together. `then` gets what their watches are from now on,
    or nothing if they could not be read."""

    def __init__(self, router: Any, client: Any, watched: dict[Place, Missing],
                 then: Callable[[dict[Place, Any]], None]) -> None:
        args = [b"WATCH", *[key for _, key in watched]]
        row = row_of(args)
        like = client.job if isinstance(client, Transaction) else router.job_of(client, row, args)
        super().__init__(row, args, next(iter(watched))[0], 2, None, like.levels)
        self.router, self.watched, self.then = router, watched, then

    def start(self) -> None:
        self.router.run(self, self.ended)

    def senders(self) -> list[Any]:
        """No client has sent this command, so it is neither shown nor tracked."""
        return []

    def ended(self, reply: bytes | None, error: Any) -> None:
        if reply is None or not reply.startswith(b"*"):
            self.then({})
        elif reply == NOT_RUN:
            self.then(dict.fromkeys(self.watched, CHANGED))
        else:
            self.then(seen_in(reply, self.db, self.args[1:]))
