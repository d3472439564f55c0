"""The provisioner `local`: nodes of an autoscaled cluster are processes of this machine.

They are those of `resp-kv local` on the same folder, started in the same way, and listed in the same
cluster.json. A node that leaves stops by itself when its data has been handed over; its folder is emptied
for the next one, if it was an autoscaler that sent it away.

Who acts holds a lock on DIR/autoscale.lock. The system gives it back when the process ends, however it ends,
so nobody is locked out by a dead one, and no time has to run out first.
"""

import fcntl
import json
import os
from collections import Counter
from dataclasses import replace

from resp_kv.autoscale.scaler import CannotChange
from resp_kv.cli import departure
from resp_kv.cli.asking import Connection
from resp_kv.cli.failure import Failure
from resp_kv.cli.local import layout as local_layout
from resp_kv.cli.local.cluster import alone, nodes_of
from resp_kv.cli.local.layout import Place
from resp_kv.cli.local.node import ADDRESS
from resp_kv.cli.output import shell_word


class LocalNodes:
    """Of a folder in which `resp-kv local` has made a cluster."""

    shares_disk = True

    def __init__(self, folder, password=""):
        self.folder, self.lock = folder, None
        layout = local_layout.read(folder)
        if layout is None:
            raise Failure(f"{folder} holds no local cluster: make one with "
                          f"resp-kv local --dir {shell_word(folder)}")
        self.password = password or layout.value_of("requirepass")

    def addresses(self):
        return [address_of(node) for node in self.members()]

    def asked_for(self):
        return dict(Counter(node.place.dc for node in self.members()))

    def begins(self):
        if self.lock is None:
            lock = os.open(self.folder / "autoscale.lock", os.O_CREAT | os.O_WRONLY, 0o600)
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                os.close(lock)
                return f"another autoscaler acts for {self.folder}"
            self.lock = lock
        return ""

    def change(self, dc, nodes, wanted):
        try:
            if wanted > nodes:
                self.add(dc, wanted - nodes)
            else:
                self.send_away([node for node in self.members() if node.place.dc == dc][-1])
        except (Failure, OSError) as error:
            raise CannotChange(str(error)) from None

    # -- up and down --------------------------------------------------------------------------

    def add(self, dc, count):
        with alone(self.folder):
            free = [node for node in self.nodes()
                    if node.place.dc == dc and self.may_be_emptied(node)][:count]
            for node in free:
                departure.empty(node.folder)
            layout = local_layout.read(self.folder)
            known = len(layout.places)
            port = layout.places[-1].port
            layout = replace(layout, places=(*layout.places, *[
                Place(port + step, dc, "1") for step in range(1, count - len(free) + 1)]))
            numbers = [node.number for node in free] + list(range(known + 1, len(layout.places) + 1))
            new = [node for node in nodes_of(self.folder, layout) if node.number in numbers]
            for node in new:
                node.check_ports()
            local_layout.write(self.folder, layout)
            for node in new:
                node.start()

    def send_away(self, node):
        """The newest: whoever has been there from the start is what clients were told of."""
        with departure.sent_away(node.folder), Connection(address_of(node), self.password) as connection:
            connection.ask("KV.LEAVE")

    # -- who is there -------------------------------------------------------------------------

    def nodes(self):
        return nodes_of(self.folder, local_layout.read(self.folder))

    def members(self):
        """And those that are to become some."""
        gone = self.gone()
        return [node for node in self.nodes() if id_of(node) not in gone and not node.has_left()]

    def may_be_emptied(self, node):
        return departure.may_be_emptied(node.folder) and not node.find()

    def gone(self):
        """Ids of the nodes that are none any more, by the newest document that lies on any disk here."""
        documents = []
        for node in self.nodes():
            try:
                documents.append(json.loads((node.folder / "cluster.json").read_text()))
            except (OSError, ValueError):
                continue                   # it has not joined yet
        newest = max(documents, key=lambda document: document["epoch"], default={"members": ()})
        return {member["node_id"] for member in newest["members"] if member.get("state") == departure.GONE}


def address_of(node):
    return f"{ADDRESS}:{node.place.port}"


def id_of(node):
    try:
        return json.loads((node.folder / "node.json").read_text())["node_id"]
    except (OSError, ValueError, KeyError):
        return None
