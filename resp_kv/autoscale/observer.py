"""Asking a cluster how it is: KV.TOPOLOGY STATUS and KV.NODES of one node, INFO of each.

Rates are made of two readings and the node's own clock, so a node is known from its second answer on.
"""

from resp_kv.autoscale.sight import Load, Sight
from resp_kv.resp.info import fields_of_info

MICROSECONDS = 1e6
GIGABYTE = 1e9
SECTIONS = ("server", "stats", "cpu", "cluster", "engine", "resp_kv")
STAYS = "in"


class Unseen(Exception):
    """This round told too little; the text says what is missing."""


class Observer:
    """`connect(address)` gives a context manager whose `ask(*words)` answers, and raises `errors` where
    nobody does. `shares_disk`: all nodes are on one file system, and more of them do not make it larger."""

    def __init__(self, policy, addresses, connect, errors, shares_disk=False):
        self.policy, self.given, self.connect, self.errors = policy, list(addresses), connect, errors
        self.members = []                  # addresses, as the cluster told them last
        self.shares_disk = shares_disk and not policy.capacity.disk_gigabytes
        self.readings = {}                 # run id -> (microsecond, seconds of CPU, commands)

    def look(self, asked_for) -> Sight:
        """`asked_for`: see Sight. Unseen when somebody who should answer does not."""
        status, nodes = self.ask_anybody()
        self.members = [member["address"] for member in status["members"]]
        dcs = {node["id"]: node["dc"] for node in nodes}
        down = [member for member in status["members"] if member["state"] == "down"]
        told = {member["id"]: self.info(member["address"]) for member in status["members"]
                if member["state"] != "down"}
        readings = {info["run_id"]: reading(info) for info in told.values()}
        before, self.readings = self.readings, readings
        new = [member["address"] for member in status["members"]
               if member["id"] in told and told[member["id"]]["run_id"] not in before]
        if new:
            raise Unseen(f"{', '.join(new)} was asked for the first time; load shows from the second time on")
        loads = tuple([
            self.load(dcs[member["id"]], member["weight"], told.get(member["id"]), before)
            for member in status["members"] if member["standing"] == STAYS])
        return Sight(
            loads, status["replication"], asked_for,
            down=tuple([member["address"] for member in down]),
            left=tuple([member["address"] for member in down if has_left(member)]),
            moving=status["moving"] + status["waiting"],
            unproved=sum([int(info.get(f"repair_partitions_{state}", 0)) for info in told.values()
                          for state in ("refilling", "unverified")]))

    def ask_anybody(self):
        said = ""
        for address in (*self.members, *self.given):
            try:
                with self.connect(address) as node:
                    return node.ask("KV.TOPOLOGY", "STATUS"), node.ask("KV.NODES")
            except self.errors as error:
                said = said or str(error)
        raise Unseen(f"no node of the cluster answers: {said}")

    def info(self, address):
        try:
            with self.connect(address) as node:
                return fields_of_info(node.ask("INFO", *SECTIONS))
        except self.errors as error:
            raise Unseen(str(error)) from None

    def load(self, dc, weight, info, before):
        """Of one that is down: nothing, and nothing is done meanwhile."""
        if info is None:
            return Load(dc, weight, 0.0, None, None)
        now, then = self.readings[info["run_id"]], before[info["run_id"]]
        seconds = max(now[0] - then[0], 1) / MICROSECONDS
        capacity = self.policy.capacity
        commands = max(now[2] - then[2], 0) / seconds                  # CONFIG RESETSTAT begins at 0 again
        if capacity.disk_gigabytes:
            used = int(info["table_bytes"]) + int(info["log_bytes"])
            size = capacity.disk_gigabytes * GIGABYTE * weight
        else:
            size = int(info["disk_total_bytes"])
            used = size - int(info["disk_free_bytes"])
        return Load(
            dc, weight, (now[1] - then[1]) / seconds,
            commands / (capacity.operations_per_second * weight) if capacity.operations_per_second else None,
            used / size if size and not self.shares_disk else None)


def has_left(member):
    """Whether a member only has to say that it has nothing any more."""
    return member["standing"] == "leaving" and not member["partitions"] + member["target"]


def reading(info):
    return (int(info["server_time_usec"]),
            float(info["used_cpu_sys_main_thread"]) + float(info["used_cpu_user_main_thread"]),
            int(info["total_commands_processed"]))
