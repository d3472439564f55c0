"""The command SENTINEL, and its events: how clients find the master and its replicas.

A follower is listed as a replica only with its read port. On its ordinary port it answers `master` to ROLE,
which clients reject. In entries, Predis finds name, ip and port by their position.
"""

from collections.abc import Callable, Iterator
from typing import Any

from resp_kv.errors import CommandError
from resp_kv.printable import printable
from resp_kv.resp.values import NULL_ARRAY, OK, Simple
from resp_kv.sentinel.directory import Directory, Instance, Master

REFUSED = frozenset(b"config debug flushconfig info-cache is-master-down-by-addr monitor pending-scripts "
                    b"remove reset set simulate-failure".split())
HELP = ("SENTINEL <subcommand> [<arg>]. Subcommands are:",
        "CKQUORUM <master-name>", "    Check that this node hears enough replicas to name a master.",
        "FAILOVER <master-name>", "    Make another replica the master. Needs sentinel-requirepass.",
        "GET-MASTER-ADDR-BY-NAME <master-name>", "    Return the host and port of a master.",
        "MASTER <master-name>", "    Show one master.",
        "MASTERS", "    Show all masters.",
        "MYID", "    Return the id of this node.",
        "REPLICAS <master-name>", "    Show the read ports of the master's followers.",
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
            "role-reported": "master", "config-epoch": str(master.epoch),
            "num-slaves": str(len(master.followers)),
            "num-other-sentinels": str(len(self.directory.sentinels())), "quorum": str(master.quorum)}

    def masters(self) -> list[dict[str, str | bytes]]:
        return [self.master(name) for name in self.known_names()]

    def replicas(self, name: bytes) -> list[dict[str, str | bytes]]:
        master = self.find(name)
        return [self.entry(self.address_of(follower), follower, "slave") | {
            "role-reported": "slave", "master-link-down-time": "0",
            "master-link-status": "ok" if follower.is_up else "err",
            "master-host": self.host_of(master.instance), "master-port": str(master.instance.port),
            "slave-priority": "100", "slave-repl-offset": "0", "replica-announced": "1",
        } for follower in master.followers]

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

    def fail_over(self, name: bytes) -> Simple:
        self.check_quorum(name)
        self.directory.fail_over(name)
        return OK

    def my_id(self) -> str:
        return self.node_id

    def help(self) -> list[Simple]:
        return [Simple(line) for line in HELP]

    def events(self, name: bytes, old: Master, new: Master) -> Iterator[tuple[bytes, bytes]]:
        """Yield (channel, message). node-redis does not hear +switch-master, so +sdown goes with it."""
        before, after = self.words_of(old.instance), self.words_of(new.instance)
        if old.instance != new.instance:
            yield b"+sdown", b"master %s %s" % (name, before)
            yield b"+switch-master", b"%s %s %s" % (name, before, after)
        for channel, follower in follower_events(old, new):
            yield channel, b"slave %s %s @ %s %s" % (
                self.address_of(follower).encode(), self.words_of(follower), name, after)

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
        return instance.host_for(self.local_host)

    def address_of(self, instance: Instance) -> str:
        host = self.host_of(instance)
        return f"[{host}]:{instance.port}" if ":" in host else f"{host}:{instance.port}"

    def words_of(self, instance: Instance) -> bytes:
        return f"{self.host_of(instance)} {instance.port}".encode()


def follower_events(old: Master, new: Master) -> Iterator[tuple[bytes, Instance]]:
    """Yield (channel, follower). One that no longer holds the database is announced as down."""
    was_up = {follower._replace(is_up=True): follower.is_up for follower in old.followers}
    for follower in new.followers:
        before = was_up.pop(follower._replace(is_up=True), None)
        if before is None:
            yield b"+slave", follower
        if follower.is_up != (before is None or before):
            yield b"-sdown" if follower.is_up else b"+sdown", follower
    for follower, is_up in was_up.items():
        if is_up and follower.node_id != new.instance.node_id:
            yield b"+sdown", follower


SUBCOMMANDS: dict[bytes, tuple[Callable[..., Any], int]] = {       # the handler, and how many arguments
    b"ckquorum": (Discovery.check_quorum, 1),
    b"failover": (Discovery.fail_over, 1),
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
