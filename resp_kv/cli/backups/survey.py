"""Which members a backup can copy, and what it records of the cluster as such."""

from typing import Any, NamedTuple

from cluster.placement.document import Document
from resp_kv.cli.asking import Connection, LoginRefused, MissingRight
from resp_kv.cli.backups.manifest import Node, as_absent, entry_of
from resp_kv.cli.failure import Failure
from resp_kv.cli.running.status import about_disk, is_member, look

DIRECTIVES = ("databases", "max-pair-bytes")       # without which the data cannot be served


class Survey(NamedTuple):
    """`members` has the row of KV.TOPOLOGY STATUS for each address, and `reasons` says why some of them
    cannot be copied. `bad_disks` has the same for those that answer, but may fail. `facts` go into the
    backup."""

    members: dict[str, dict[str, Any]]
    reasons: dict[str, str]
    bad_disks: dict[str, str]
    facts: dict[str, Any]

    @property
    def reachable(self) -> list[str]:
        return [address for address in self.members if address not in self.reasons]

    def without_bad_disks(self) -> "Survey":
        return self._replace(reasons=self.bad_disks | self.reasons)

    def absent(self, document: Document, copied: list[str]) -> list[Node]:
        """Return the members of a document, which may be newer than the survey, but for these ids."""
        addresses = {row["id"]: address for address, row in self.members.items()}
        found = []
        for member in [document.members[number] for number in document.present]:
            if member.node_id not in copied:
                address = addresses.get(member.node_id, f"{member.ip}:{member.port}")
                reason = self.reasons.get(address, f"{address} has joined while the backup began")
                entry = entry_of(address, member._asdict()) | {"node_id": member.node_id}
                found.append(as_absent(entry, reason))
        return found


def survey(at: str, password: str) -> Survey:
    """Raises Failure, also if a node refuses the login: that is a mistake to correct, and no outage."""
    sight = look(at, password)
    if sight.unformed:
        raise Failure(f"{at} is no member yet ({sight.unformed}): name another node with --at")
    for address in sight.away:
        if isinstance(sight.failures[address], LoginRefused | MissingRight):
            raise sight.failures[address]
    reasons = {address: str(sight.failures[address]) for address in sight.away}
    is_cluster = any(sight.members.values())
    with Connection(at, password) as node:
        cluster_id = node.ask("KV.RING")["cluster"] if is_cluster else None
        settings = [f"{name} {node.ask('CONFIG', 'GET', name)[name]}" for name in DIRECTIVES]
    for address, info in sight.told.items() if is_cluster else ():
        if not is_member(info) or cluster_id_at(address, password) != cluster_id:
            reasons[address] = f"{address} runs with a data folder that does not belong to this cluster"
    if reasons.keys() == sight.members.keys():
        raise Failure("no member can be copied: " + "; ".join(reasons.values()))
    is_standalone = any("cluster_standalone" in info for info in sight.told.values())
    bad_disks = {address: about_disk(address, fault) for address, info in sight.told.items()
                 if (fault := info.get("disk_fault") or info.get("step_error"))}
    return Survey(sight.members, reasons, bad_disks, {"cluster": is_cluster, "cluster_id": cluster_id,
                                                      "settings": settings, "standalone": is_standalone})


def cluster_id_at(address: str, password: str) -> str:
    with Connection(address, password) as node:
        return str(node.ask("KV.RING")["cluster"])
