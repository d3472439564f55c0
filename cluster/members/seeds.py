"""The addresses of `cluster-seeds`, and which node each of them leads to.

A node may have many names, and its own need not be the one that it announces. So a seed stands for the node
that has announced that address or host name, and otherwise for the one that answers there. The shell learns
that in the handshake, and reports it with `note_answer` and `note_self`.
"""

import ipaddress
from collections.abc import Iterable

from cluster.placement.member import Member

Address = tuple[str, int]          # host and bus port


class Seeds:
    """`others` are the seeds that are not known to be this node, sorted. Several may lead to one node."""

    def __init__(self, me: Member, addresses: Iterable[Address]) -> None:
        given = [(host, port) for host, port in addresses]
        self.me = me
        self.announced = [address for address in given if me.is_at(address)]
        self.others = sorted(dict.fromkeys(address for address in given if not me.is_at(address)))
        self.aliases: list[Address] = []           # seeds at which this node itself has answered
        self.answers: dict[Address, str] = {}      # the id of the last node that answered at a seed

    def note_answer(self, address: Address, node_id: str) -> None:
        """Another node has answered at an address, which need not be a seed."""
        if address in self.others:
            self.answers[address] = node_id

    def note_self(self, address: Address) -> bool:
        """This node has answered at one of `others`. Return whether that seed stands for it from now on.

        Where the seeds are the names that nodes announce, another name is another node. It leads here only
        while its DNS record is stale, as when pods have swapped their addresses."""
        if any(host == self.me.hostname for host, _ in self.announced) and is_name(address[0]):
            return False
        self.others.remove(address)
        self.answers.pop(address, None)
        self.aliases.append(address)
        return True

    def as_spelt(self) -> list[Address]:
        """Return the founders' addresses as the configuration has them, with this node's if it is missing."""
        own = self.announced[:1]
        if not (own or self.aliases or any(map(self.may_be_self, self.others))):
            own = [(self.me.ip, self.me.bus_port)]
        return sorted([*self.others, *self.aliases, *own])

    def leads_to(self, address: Address, place: Member) -> bool:
        return bool(place.is_at(address)) or self.answers.get(address) == place.node_id

    def may_be_self(self, address: Address) -> bool:
        """Return whether a seed is a name with this node's bus port, at which nobody has answered yet."""
        return address[1] == self.me.bus_port and is_name(address[0]) and address not in self.answers


def is_name(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return True
    return False
