"""Who this node is: a file beside the data, read and renewed at every start.

    node.json   {"format": 2, "node_id": 40 hex, "disk": 16 hex, "generation": n,
                 "databases": [physical, ...], "swaps": n, "history": 16 hex}

The node id is drawn once. So is the name of the disk, which stays with the data where a node that has lost
its own gets its old id back. The generation grows at every start, before the first write, so that a
node that lost an unsynced tail never gives two different writes the same dot. `databases` says
which physical number each logical database has (cluster/placement/databases.py); SWAPDB exchanges two,
and `swaps` counts that for backups.

`history` tells backups whether one log continues another. It begins as the name of the disk, and stays when
the disk is renamed.
"""

import json
import os
import secrets

from cluster.placement.databases import SPREAD
from cluster.versions.hlc import actor_of
from resp_kv.shell.durable_file import NO_SPACE, replace_file
from resp_kv.shell.migration.node_file import completed

FILE, FORMAT = "node.json", 2


class IdentityError(Exception):
    """node.json is not usable; the message says why and what to do."""


class Identity:
    """`databases`: their physical numbers in a directory where nothing is stored; None: as they were.
    Without `renews` the file is only read."""

    def __init__(self, directory, databases=None, renews=True):
        self.directory = directory
        self.path = os.path.join(directory, FILE)
        self.node_id, self.disk = secrets.token_hex(20), secrets.token_hex(8)
        self.history = self.disk
        self.generation = self.greatest = 0        # greatest: that somebody has met, see outdo
        self.databases, self.swaps = list(SPREAD), 0
        self.read()
        if databases is not None:
            self.databases = list(databases)
        if renews:
            self.generation += 1
            self.written = self.write_if_there_is_room()

    def read(self):
        try:
            with open(self.path, encoding="utf-8") as file:
                stored = json.load(file)
            if stored["format"] not in range(1, FORMAT + 1):
                raise IdentityError(f"{self.path} has format {stored['format']}, this version of "
                                    f"resp-kv reads format {FORMAT}: use a newer one")
            stored = completed(stored)
            self.node_id, self.generation = str(stored["node_id"]), int(stored["generation"])
            self.disk, self.history = str(stored["disk"]), str(stored["history"])
            self.databases, self.swaps = stored["databases"], int(stored["swaps"])
        except FileNotFoundError:
            return
        except (ValueError, KeyError, TypeError) as error:
            raise IdentityError(f"{self.path} is damaged ({error}): put back a copy of it, or "
                                "remove it to start as a new node with the same data") from None

    def write(self):
        """Replace the file, durably."""
        text = json.dumps({"format": FORMAT, "node_id": self.node_id, "disk": self.disk, "swaps": self.swaps,
                           "generation": max(self.generation, self.greatest), "databases": self.databases,
                           "history": self.history})
        replace_file(self.path, text.encode() + b"\n")

    def write_if_there_is_room(self):
        """False on a full disk: then write() must succeed before anything gets a dot."""
        try:
            self.write()
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            return False
        return True

    def outdo(self, generation):
        """The next start takes a generation above this one."""
        self.greatest = max(self.greatest, generation)
        self.write()

    def adopt(self, node_id, generation):
        """Be this member from now on: the data that this node had as such was lost."""
        self.node_id, self.generation = node_id, generation
        self.write()

    def rename_disk(self):
        """What was written down here for the other nodes counts no more."""
        self.disk = secrets.token_hex(8)
        self.write()

    @property
    def actor(self):
        """The 64-bit actor of this process's blind writes."""
        return actor_of(self.node_id, self.generation)
