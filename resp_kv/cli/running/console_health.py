"""The verdict of `resp-kv status`, as the console's page shows it.

A node runs this on a thread for each question of the page (shell/console/health.py). It differs from the tool
only in its connections: the console makes them, and the login is the browser's, never the environment's.
"""

from dataclasses import dataclass, field
from typing import Any

from resp_kv.cli.asking import Connection, NoAnswer, SocketConnection
from resp_kv.cli.connecting.causes import network_cause
from resp_kv.cli.failure import Failure
from resp_kv.cli.running.status import look, verdict
from resp_kv.shell.console.health import Dial, Login


def check_health(at: str, dial: Dial, login: Login | None) -> dict[str, Any]:
    """Return the sentences that `status --at` would print, of which a healthy node has none, and the
    progress of transfers."""
    user, password = login or ("default", "")
    try:
        sight = look(at, password, connect=Connector(user, dial))
    except Failure as failure:
        return {"attention": [str(failure)], "transfers": []}
    attention = verdict(sight)
    if not sight.adviser.topology:         # the page shows no address for a node without others
        attention = [sentence.replace(f"{at} ", "this node ", 1) for sentence in attention]
    return {"attention": attention,
            "transfers": [each._asdict() | {"sentence": each.sentence} for each in sight.transfers]}


@dataclass(frozen=True)
class Connector:
    """Stands in for the class Connection. Those of one user are equal, so that advice can be cached."""

    user: str
    dial: Dial = field(compare=False)

    def __call__(self, address: str, password: str, timeout_s: float) -> Connection:
        try:
            return SocketConnection(address, self.dial(address), self.user, password)
        except OSError as error:
            raise NoAnswer(f"cannot connect to {address}: {network_cause(error)}") from None
