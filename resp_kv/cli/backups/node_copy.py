"""The copy that one node holds for a backup, through KV.BACKUP: start, cut, store, end."""

import contextlib
import json
import socket

from cluster.placement.document import DOCUMENT_BYTES_MAX, DOCUMENT_FILE, DocumentError, from_json
from engine.files.file_names import log_number_of
from resp_kv.cli.asking import Connection, MissingRight, NoAnswer
from resp_kv.cli.backups.manifest import entry_of
from resp_kv.cli.backups.target import PIECE_BYTES, Stored
from resp_kv.cli.failure import Failure, as_failure
from resp_kv.cli.running.status import info_of
from resp_kv.shell.identity import FILE as IDENTITY_FILE

FLUSH_S_MAX = 3600.0
SILENCE_S = 30.0


class NodeCopy:
    """`facts` become the node's part of the backup. All methods but `probe` and `end` raise Failure."""

    def __init__(self, address, password, member):
        self.address, self.password = address, password
        self.facts = entry_of(address, member) | {"incomplete": []}
        self.is_member = bool(member)
        self.document = None               # of a member, from the cut on
        self.moment_ms, self.files = 0, []
        self.shift_ms = 0                  # of the store's time from Unix time
        self.sock = None                   # of the latest request

    def connected(self):
        node = Connection(self.address, self.password, SILENCE_S)
        node.sock.settimeout(FLUSH_S_MAX)
        self.sock = node.sock
        return node

    def probe(self, *words):
        """Connect anew, and send this command if there is one. If the node does not answer, as after a power
        cut, end the request that another thread waits for."""
        try:
            with Connection(self.address, self.password, SILENCE_S) as node:
                if words:
                    node.ask(*words)
        except NoAnswer:
            self.moment_ms = 0
            if self.sock is not None:
                with contextlib.suppress(OSError):
                    self.sock.shutdown(socket.SHUT_RDWR)
        except Failure:                    # it runs, although it may have too many clients
            pass

    def start(self):
        """Returns a timestamp that none in its tables is later than."""
        with self.connected() as node:
            self.note_incomplete(node)
            started = node.ask("KV.BACKUP", "START", 0)
        self.moment_ms, self.shift_ms = started["moment-ms"], started.get("shift-ms", 0)
        return started["hlc"]

    def cut(self, hlc):
        with self.connected() as node:
            cut = node.ask("KV.BACKUP", "CUT", self.moment_ms, hlc)
            own = json.loads(node.ask("KV.BACKUP", "READ", self.moment_ms, IDENTITY_FILE, 0, PIECE_BYTES))
            if self.is_member:
                self.read_document(node)
            self.note_incomplete(node)
        self.facts |= {"node_id": own["node_id"], "disk": own.get("history", own["disk"]),
                       "databases": own["databases"], "swaps": own.get("swaps", 0),
                       "first_segment": cut["first-segment"], "sequence": cut["sequence"]}
        for file in cut["files"]:
            place = f"{own['node_id'][:12]}-{file['name']}-{file['changed-ns']:x}-{file['bytes']:x}"
            self.files.append(Stored(file["name"], file["bytes"], place, ""))

    def read_document(self, node):
        text = node.ask("KV.BACKUP", "READ", self.moment_ms, DOCUMENT_FILE, 0, DOCUMENT_BYTES_MAX, raw=True)
        with as_failure(DocumentError, prefix=f"cannot back up {self.address}: "):
            self.document = from_json(text)

    def note_incomplete(self, node):
        """Record the partitions that the node is refilling now. All count if the user may not ask which."""
        if not int(info_of(node, "cluster").get("repair_partitions_refilling", 0)):
            return
        try:
            found = [row["partition"] for row in node.ask("KV.PARTITIONS") if row["state"] == "refilling"]
        except MissingRight:
            found = list(range(node.ask("KV.RING")["partitions"]))
        self.facts["incomplete"] = sorted({*self.facts["incomplete"], *found})

    def leave_out_old_log(self, nodes_before):
        """Log is of use only behind tables: its own, or those of the backups before."""
        there = {log_number_of(file.name) for file in self.files if file.is_log}
        first = min([node["first_segment"] for node in (self.facts, *nodes_before)
                     if node.get("disk") == self.facts["disk"] and node["first_segment"] in there], default=0)
        self.files = [file for file in self.files if not file.is_log or log_number_of(file.name) >= first]

    def store(self, target, known, advance):
        """Copy the files that are not among `known`, {place: Stored}; returns its part of the backup."""
        with self.connected() as node:
            files = [known.get(file.place)
                     or file._replace(sum=target.keep("files", file.place, self.read(node, file, advance)))
                     for file in self.files]
        return self.facts | {"files": files}

    def read(self, node, file, advance):
        for offset in range(0, file.bytes, PIECE_BYTES):
            count = min(PIECE_BYTES, file.bytes - offset)        # the last log segment still grows
            piece = node.ask("KV.BACKUP", "READ", self.moment_ms, file.name, offset, count, raw=True)
            if len(piece) != count:
                raise Failure(f"{self.address} has lost a part of {file.name}")
            advance(count)
            yield piece

    def end(self):
        """Let the node drop its copy. One that does not hear of it does so by itself, later."""
        if self.moment_ms:
            self.probe("KV.BACKUP", "END", self.moment_ms)
            self.moment_ms = 0
