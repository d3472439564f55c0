"""Advice that works when it is pasted.

A command ends its line, names the node to ask, and has the flags that the cluster's present state requires.
Nodes name Redis commands in their sentences, which suits redis-cli; here these become `resp-kv` commands.
"""

import re
import shlex
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from types import MappingProxyType
from typing import Any, NamedTuple

from cluster.placement.member import IN
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure

ASK_S = 5.0
CHANGE = re.compile(r"KV\.(LEAVE|REMOVE) (\S+)( FORCE)?$")
STILL_RUNNING = re.compile(r"^(\S+)( is \w+): use KV\.LEAVE for a running node$")
REMEDY = re.compile(r": add a node first|\. ")          # begins where the reason of a refusal ends
LOST_MAJORITY = "are on dead members"                   # in the reason of a refusal
REPLACEMENT = "docs/operate.md#replace-a-dead-machine"
LISTED_NODE = "or id that KV.NODES shows"

Connect = Callable[[str, str, float], Connection]       # with an address, a password and a time-out


class Adviser(NamedTuple):
    """`at` is a node that answers, and `topology` its reply to KV.TOPOLOGY STATUS."""

    at: str = ""
    password: str = ""
    topology: Mapping[str, Any] = MappingProxyType({})
    connect: Connect = Connection

    def command(self, words: str) -> str:
        return f"resp-kv {words} --at {shlex.quote(self.at)}" if self.at else f"resp-kv {words}"

    def reworded(self, sentence: str) -> str:
        """Return a node's sentence with the commands of this program."""
        sentence = STILL_RUNNING.sub(
            r"\1\2, and only a node that is down can be removed. To take out a running one: KV.LEAVE \1",
            sentence)
        sentence = sentence.replace(LISTED_NODE, f"from {self.command('cluster status')}")
        return CHANGE.sub(lambda found: self.command(
            f"cluster {found[1].lower()} {shlex.quote(found[2])}{' --force' if found[3] else ''}"), sentence)

    def for_dead(self, address: str, fact: str) -> list[str]:
        """Return lines that begin with a fact about a member, and say what to do if it never comes back. The
        way that loses nothing comes first. There is none while the topology cannot change."""
        if self.has_lost_majority():
            return [f"{fact}."]
        states = [member.get("state") for member in self.topology.get("members", ())]
        situation = self.topology.get("epoch"), *states
        refusal = refusal_of_removal(self.connect, self.at, self.password, address, situation)
        if not refusal:
            return [self.reworded(f"{fact}. If it is gone for good, replace it ({REPLACEMENT}), or let the "
                                  f"others rebuild its replicas: KV.REMOVE {address}")]
        forced = self.reworded(
            f"only as a last resort, force the removal of {address}, which can lose acknowledged writes "
            f"({REMEDY.split(refusal)[0]}): KV.REMOVE {address} FORCE")
        if LOST_MAJORITY in refusal:       # the cluster would refuse a replacement, too
            return [f"{fact}. If its machine is gone for good, replace that, and start the node from its old "
                    "data folder, even at another address", forced]
        replace = self.command(f"cluster replace {shlex.quote(address)} NEW_HOST:PORT --watch")
        return [f"{fact}. If it is gone for good, replace it ({REPLACEMENT}): start a node with its "
                "configuration and an empty data folder. At the same address, that node refills itself. At "
                f"another one, wait until it is listed as up, and run: {replace}", forced]

    def for_obstacle(self, sentence: str) -> list[str]:
        """Return a sentence of `in-the-way` as lines, with changes that the cluster would accept."""
        found = CHANGE.search(sentence)
        if found is None:
            return [sentence]
        return self.for_dead(found[2], sentence[:found.start()].removesuffix(", or take it out: "))

    def for_missing_copies(self) -> Iterator[str]:
        """Say so if some keys have fewer copies than the replication factor, except on one server."""
        copies, wanted = self.topology.get("copies", 0), self.topology.get("copies-wanted", 0)
        shortage = self.topology.get("shortage")
        if not shortage:
            if copies < wanted:
                yield f"some keys have {copies} of {wanted} copies until their partitions have moved"
        elif self.topology.get("shared-machines"):
            yield shortage
        elif self.is_one_server():
            return
        elif isinstance(self.topology["replication"], dict):
            yield f"{shortage}. Add machines, or lower the replication factor"
        else:
            lowering = self.command(f"cluster replication {copies}")
            yield f"{shortage}. Add machines, or settle for fewer: {lowering}"

    def is_one_server(self) -> bool:
        """Return whether copies are missing only because all members are the `processes` of one server. Other
        nodes that share a machine have several copies, or name it in `shared-machines`."""
        is_unexplained = self.topology.get("shortage") and self.topology.get("shared-machines") == []
        return bool(is_unexplained and self.only_machine() and not self.has_several_copies())

    def has_several_copies(self) -> bool:
        return bool(self.topology.get("copies", 0) > 1)

    def only_machine(self) -> str:
        """Return the name of the machine, if there are several members and all that stay are on one."""
        machines = [member.get("server", "") for member in self.topology.get("members", ())
                    if member.get("standing") == IN]
        return str(machines[0]) if len(set(machines)) == 1 < len(machines) else ""

    def for_lost_majority(self) -> Iterator[str]:
        if not self.has_lost_majority():
            return
        folder = "DIR"
        with suppress(Failure), self.connect(self.at, self.password, ASK_S) as node:
            folder = node.ask("CONFIG", "GET", "dir")["dir"]
        dead = " ".join(f"--dead {shlex.quote(member['address'])}" for member in self.topology["members"]
                        if member["state"] != "up" and member["votes"] == "yes")
        yield ("most voting nodes do not answer. Recovering without them may lose acknowledged writes. "
               f"Only if they are gone for good, stop {self.at}, run this on its machine, and start it "
               f"again: resp-kv cluster recover {shlex.quote(folder)} {dead}")

    def has_lost_majority(self) -> bool:
        """A node that refuses connections is alive, and must never be declared dead."""
        voters = [member for member in self.topology.get("members", ()) if member.get("votes") == "yes"]
        lost = [member for member in voters
                if member["state"] in ("down", "unreachable") and not member.get("refusal")]
        return bool(lost) and 2 * len(lost) >= len(voters)


NO_NODE = Adviser()


@lru_cache(maxsize=1000)
def refusal_of_removal(connect: Connect, at: str, password: str, address: str, situation: Hashable) -> str:
    """Return why a removal needs FORCE, or "". A plan takes the node some time, so `status --watch` and the
    console ask again only in a new epoch, or when a member's state has changed."""
    try:
        with connect(at, password, ASK_S) as node:
            node.ask("KV.TOPOLOGY", "PLAN", "REMOVE", address)
    except Failure as failure:
        return str(failure) if CHANGE.search(str(failure)) else ""
    return ""
