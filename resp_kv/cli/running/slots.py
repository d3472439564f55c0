"""What `resp-kv doctor` says about keys of several slots: why they were refused, and what they cost."""

from collections.abc import Iterator

from cluster.placement.cluster_version import RECORDING
from resp_kv.cli.running.advice import Adviser
from resp_kv.cli.running.one_redis import Nodes
from resp_kv.cli.running.upgrade import Infos, version_of

# Below these, a hash tag would save a few percent of one core at most.
RECORDINGS_MIN, RECORDINGS_PER_S_MIN = 1000, 10


def for_refusals(nodes: Nodes, infos: Infos, adviser: Adviser) -> Iterator[str]:
    refusing = [node["address"] for node in nodes
                if node["has_crossed_slots"] and node["settings"].get("cluster-standalone") == "no"]
    if not refusing or (version := version_of(infos)) is None:
        return
    if version < RECORDING:
        remedy = f"Scripts and commands take keys of any slots after {adviser.command('cluster upgrade')}"
    else:
        remedy = ("Keys of any slots work together for an ordinary client, not a cluster client, that writes "
                  "at QUORUM or above and does not mix a whole database with another one. Otherwise, and "
                  "beyond the limits that the error names, give the keys one {tag}")
    yield f"check the clients of {', '.join(refusing)}, which have got CROSSSLOT. {remedy}"


def for_recordings(infos: Infos) -> Iterator[str]:
    """The rate is the average since a node's start, so a short burst brings no lasting advice."""
    counts = {address: count for address, info in infos.items()
              if (count := int(info.get("cross_slot_recordings", 0)))}
    rate = sum(count / max(1, int(infos[address]["uptime_in_seconds"])) for address, count in counts.items())
    if sum(counts.values()) >= RECORDINGS_MIN and rate >= RECORDINGS_PER_S_MIN:
        yield (f"the clients of {', '.join(counts)} send {rate:.0f} scripts or commands a second with keys "
               "of several slots. These take about five times the CPU of keys with one hash tag. If that "
               "matters, tag the keys that are used together, as with the queue name {mail} in BullMQ")
