"""The command SENTINEL, and the events of a switch: how clients find the master.

No replicas are listed. They would answer `master` to ROLE, which several clients reject, while all clients
read from the master when the list is empty. In entries, Predis finds name, ip and port by their position.
"""

from collections.abc import Callable, Iterator
from typing import Any

from resp_kv.config.addresses import is_loopback
from resp_kv.errors import CommandError
from resp_kv.printable import printable
from resp_kv.resp.values import NULL_ARRAY, Simple
from resp_kv.sentinel.directory import Directory, Instance, Master

REFUSED = frozenset(b"config debug failover flushconfig info-cache is-master-down-by-addr monitor "
                    b"pending-scripts remove reset set simulate-failure".split())
HELP = ("SENTINEL <subcommand> [<arg>]. Subcommands are:",
        "CKQUORUM <master-name>", "    Check that this node hears enough replicas to name a master.",
        "GET-MASTER-ADDR-BY-NAME <master-name>", "    Return the host and port of a master.",
        "MASTER <master-name>", "    Show one master.",
        "MASTERS", "    Show all masters.",
        "MYID", "    Return the id of this node.",
        "REPLICAS <master-name>", "    Return an empty list: the master also serves all reads.",
        "SENTINELS <master-name>", "    Show the Sentinels of the other nodes.",
        "HELP", "    Print this help.")


class NoQuorum(Exception):
    """This node cannot name a master. Clients try the next Sentinel only after a closed connection, and
    most of them give up after an error reply."""


class Discovery:
    """For one connection, which came to `local_host`."""

    def __init__(self, directory: Directory, node_id: str, local_host: str) -> None:
        self.directory, self.node_id, self.local_host = directory, node_id, local_host

    def run(self, subcommand: bytes, args: list[bytes]) -> Any:
        """Return the reply. Raises CommandError and NoQuorum."""
        name = subcommand.lower()
        if name in REFUSED:
            raise CommandError(f"ERR SENTINEL {name.decode().upper()} is refused by resp-kv: the nodes "
                               "choose the master themselves, and the directive sentinel-master names it")
        if name not in SUBCOMMANDS:
            raise CommandError(f"ERR unknown subcommand '{printable(subcommand[:128])}'. Try SENTINEL HELP.")
        handler, count = SUBCOMMANDS[name]
        if len(args) != count:
            raise CommandError(f"ERR wrong number of arguments for 'sentinel|{name.decode()}' command")
        return handler(self, *args)

    def master_address(self, name: bytes) -> Any:
        if name not in self.directory.masters():
            return NULL_ARRAY
        instance = self.find(name).instance
        return [self.host_of(instance), str(instance.port)]

    def master(self, name: bytes) -> dict[str, str | bytes]:
        master = self.find(name)
        return self.entry(name, master.instance, "master") | {
            "role-reported": "master", "config-epoch": str(master.epoch), "num-slaves": "0",
            "num-other-sentinels": str(len(self.directory.sentinels())), "quorum": str(master.quorum)}

    def masters(self) -> list[dict[str, str | bytes]]:
        return [self.master(name) for name in self.known_names()]

    def replicas(self, name: bytes) -> list[Any]:
        self.find(name)
        return []

    def sentinels(self, name: bytes) -> list[dict[str, str | bytes]]:
        self.find(name)
        return [self.entry(other.node_id, other, "sentinel") for other in self.directory.sentinels()]

    def check_quorum(self, name: bytes) -> Simple:
        try:
            self.find(name)
        except NoQuorum:
            raise CommandError("NOQUORUM this node hears too few replicas to name a master") from None
        usable = 1 + sum(other.is_up for other in self.directory.sentinels())
        return Simple(f"OK {usable} usable Sentinels. Quorum and failover authorization can be reached")

    def my_id(self) -> str:
        return self.node_id

    def help(self) -> list[Simple]:
        return [Simple(line) for line in HELP]

    def switch_events(self, name: bytes, old: Instance, new: Instance) -> Iterator[tuple[bytes, bytes]]:
        """Yield (channel, message). node-redis does not hear +switch-master, so +sdown goes with it."""
        before, after = [f"{self.host_of(instance)} {instance.port}".encode() for instance in (old, new)]
        yield b"+sdown", b"master %s %s" % (name, before)
        yield b"+switch-master", b"%s %s %s" % (name, before, after)

    def known_names(self) -> list[bytes]:
        """Return the names that have a master. Raises NoQuorum if none has."""
        names = [name for name, master in self.directory.masters().items() if master is not None]
        if not names:
            raise NoQuorum
        return names

    def find(self, name: bytes) -> Master:
        masters = self.directory.masters()
        if name not in masters:
            raise CommandError("ERR No such master with that name")
        master = masters[name]
        if master is None:
            raise NoQuorum
        return master

    def entry(self, name: str | bytes, instance: Instance, role: str) -> dict[str, str | bytes]:
        return {"name": name, "ip": self.host_of(instance), "port": str(instance.port),
                "runid": instance.node_id, "flags": role if instance.is_up else f"s_down,{role},disconnected"}

    def host_of(self, instance: Instance) -> str:
        """A node with a loopback address is on this machine, which a remote client knows by another one."""
        is_here = not instance.host or (is_loopback(instance.host) and not is_loopback(self.local_host))
        return self.local_host if is_here else instance.host


SUBCOMMANDS: dict[bytes, tuple[Callable[..., Any], int]] = {       # the handler, and how many arguments
    b"ckquorum": (Discovery.check_quorum, 1),
    b"get-master-addr-by-name": (Discovery.master_address, 1),
    b"get-primary-addr-by-name": (Discovery.master_address, 1),    # PRIMARY is Valkey's word
    b"help": (Discovery.help, 0),
    b"master": (Discovery.master, 1),
    b"masters": (Discovery.masters, 0),
    b"myid": (Discovery.my_id, 0),
    b"primaries": (Discovery.masters, 0),
    b"primary": (Discovery.master, 1),
    b"replicas": (Discovery.replicas, 1),
    b"sentinels": (Discovery.sentinels, 1),
    b"slaves": (Discovery.replicas, 1),
}
