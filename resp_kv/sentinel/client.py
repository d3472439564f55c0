"""CLIENT on the Sentinel port. Libraries set up every connection alike, also one to a Sentinel.

Only the subcommands about the own connection exist here. The port is often open to anybody, so nobody may
list, pause or disconnect its other clients. Tracking is accepted, and has no key to report.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from resp_kv.commands.connections import client as ordinary
from resp_kv.commands.connections import tracking
from resp_kv.commands.table import row_of
from resp_kv.errors import CommandError
from resp_kv.messages.tracking import Tracker
from resp_kv.printable import printable
from resp_kv.resp.values import OK, Simple, Verbatim

PREFIX_BYTES_MAX, PREFIXES_MAX = 256, 128


@dataclass(slots=True)
class Client:
    """What a connection has said about itself, under the names that the ordinary handlers use."""

    id: int
    resp: int = 2
    name: bytes = b""
    lib_name: bytes = b""
    lib_ver: bytes = b""
    no_evict: bool = False
    reply_mode: str = "on"
    tracker: Tracker | None = None

    def run(self, args: list[bytes]) -> Any:
        """Return the reply to a whole CLIENT command. Raises CommandError."""
        handler = SUBCOMMANDS.get(args[1].lower())
        if handler is None:
            raise CommandError(f"ERR unknown subcommand '{printable(args[1][:128])}'. Try CLIENT HELP.")
        row = row_of(args)
        if not row.arity_fits(len(args)):
            raise CommandError(f"ERR wrong number of arguments for '{row.name}' command")
        return handler(self, args)

    def track(self, args: list[bytes]) -> Simple:
        tracker = Tracker(**tracking.options_in(args[3:]))
        if not ordinary.on_off(args[2]):
            self.tracker = None
            return OK
        prefixes = tracker.prefixes + (self.tracker.prefixes if self.tracker else ())
        if len(prefixes) > PREFIXES_MAX or any(len(prefix) > PREFIX_BYTES_MAX for prefix in prefixes):
            raise CommandError(f"ERR a Sentinel's client may have {PREFIXES_MAX} prefixes of up to "
                               f"{PREFIX_BYTES_MAX} bytes each")
        self.tracker = tracking.continued(tracker, self.tracker)
        return OK

    def info(self, args: list[bytes]) -> Verbatim:
        fields = {"id": self.id, "name": self.name, "db": 0, "user": "default",
                  "redir": tracking.redirect_of(self.tracker), "resp": self.resp, "lib-name": self.lib_name,
                  "lib-ver": self.lib_ver}
        return Verbatim(" ".join(f"{name}={printable(value)}" for name, value in fields.items()) + "\n")

    def help(self, args: list[bytes]) -> list[Simple]:
        return [Simple("CLIENT <subcommand> [<arg> ...]. On the Sentinel port, subcommands are:"),
                *[Simple(name.decode().upper()) for name in SUBCOMMANDS]]


SUBCOMMANDS: dict[bytes, Callable[[Client, list[bytes]], Any]] = {
    b"caching": lambda client, args: tracking.choose_caching(client.tracker, args[2]),
    b"getname": ordinary.getname,
    b"getredir": lambda client, _: tracking.redirect_of(client.tracker),
    b"help": Client.help,
    b"id": ordinary.client_id,
    b"info": Client.info,
    b"no-evict": ordinary.no_evict,
    b"reply": ordinary.reply,
    b"setinfo": ordinary.setinfo,
    b"setname": ordinary.setname,
    b"tracking": Client.track,
    b"trackinginfo": lambda client, _: tracking.described(client.tracker),
}
