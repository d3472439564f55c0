"""How far an upgrade is, for `status` and `doctor`; and `resp-kv cluster upgrade`, its last step."""

from collections.abc import Mapping

from resp_kv.cli.asking import Connection
from resp_kv.cli.output import tell
from resp_kv.cli.running.advice import Adviser

Infos = Mapping[str, Mapping[str, str]]        # the INFO of each node that answers, by address


def upgrade(at: str, password: str, as_json: bool) -> None:
    """Raises Failure."""
    with Connection(at, password) as node:
        before = node.ask("KV.TOPOLOGY", "STATUS")["cluster-version"]
        version = node.ask("KV.TOPOLOGY", "UPGRADE")
    tell(as_json, {"cluster_version": version, "was": before},
         f"the cluster version is {version} already, the newest that the nodes know" if version == before else
         f"the cluster version is now {version}: its features are on, and older releases are refused")


def version_of(infos: Infos) -> int | None:
    """Return the cluster version, or None if these nodes are no cluster."""
    return max(numbers(infos, "cluster_version").values(), default=None)


def next_step(infos: Infos, adviser: Adviser) -> str:
    """Return what is left of an upgrade, or "" if none is under way."""
    version, known = version_of(infos), numbers(infos, "cluster_version_max")
    if version is None or version >= (newest := max(known.values())):
        return ""
    raising = adviser.command("cluster upgrade")
    if older := [address for address, number in known.items() if number < newest]:
        return (f"an upgrade is under way. Install the new release on {', '.join(older)}, and restart: "
                f"{adviser.command('cluster restart')}")
    if max(numbers(infos, "cluster_version_promised").values()) > version:
        return f"raising the cluster version to {newest} was interrupted. Finish it: {raising}"
    members = [member["address"] for member in adviser.topology.get("members", ())]
    if silent := [address for address in members if address not in infos]:
        return f"an upgrade is under way, and the release of {', '.join(silent)} is not known"
    return (f"the nodes know cluster version {newest}, and you can still go back to the release before. To "
            f"finish the upgrade, for good: {raising}")


def numbers(infos: Infos, name: str) -> dict[str, int]:
    return {address: int(info[name]) for address, info in infos.items() if name in info}
