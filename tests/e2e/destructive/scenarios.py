"""One ordinary use of each subcommand that deletes or overwrites, to be run twice or interrupted.

A scenario sets up a Site, and has:

    words           the command line
    moments         {name: (function, call)}: where an interruption is most dangerous; see interrupting.py
    second_code     the exit code of a run after one that has succeeded
    check_unharmed  holds after an interruption: nothing is lost, and nothing half-written looks whole
    check_done      holds after each run that has succeeded
"""

import contextlib
import json
import re
import time
from pathlib import Path

import redis

from cluster.placement.document import Member, found, from_json
from tests.e2e.destructive.site import (
    FOREIGN,
    address,
    content_in,
    content_of,
    files_in,
    keys_of,
    succeed,
    url,
)
from tests.e2e.server import eventually
from tests.e2e.two_servers import free_port
from tests.resp_kv.rig import START_MS, Rig

WRITING = {"copying": ("resp_kv.cli.transfer.writing:write_batch", 2),
           "staging": ("resp_kv.cli.transfer.large.staging_key:StagingKey.rename", 1)}
DELETING = {"deleting": ("resp_kv.cli.transfer.deleting:batched", 2)}


class Scenario:
    second_code = 0

    def __init__(self, site):
        self.site = site
        self.words = self.set_up(site)

    def after_kill(self):
        """Do what the manual asks of the user between a kill -9 and the next run."""


class IntoServer(Scenario):
    """The target has an old value of two keys, and a key of its own."""

    keeps_others = False

    def __init__(self, site):
        site.target.client().mset({"key:1": "old", "own": "1"})
        site.target.client().rpush("large", "old")
        self.old, self.new = keys_of(site.target), keys_of(site.source)
        super().__init__(site)

    def check_unharmed(self):
        now = keys_of(self.site.target)
        assert all(value in (self.old.get(key), self.new.get(key)) for key, value in now.items())
        assert now.keys() >= self.old.keys() & self.new.keys()
        assert keys_of(self.site.source) == self.new

    def check_done(self):
        assert keys_of(self.site.target) == (self.old if self.keeps_others else {}) | self.new
        assert keys_of(self.site.source) == self.new


class ImportServer(IntoServer):
    moments = WRITING | DELETING

    def set_up(self, site):
        return "import", url(site.source), "--to", url(site.target), "--delete"


class ImportFile(IntoServer):
    moments = DELETING | WRITING

    def set_up(self, site):
        return "import", site.originals / "export.rdb", "--to", url(site.target), "--delete"


class RestoreIntoServer(IntoServer):
    moments, keeps_others = WRITING, True

    def set_up(self, site):
        self.scratch = site.foreign_folder()
        self.foreign = files_in(self.scratch)
        return ("restore", site.originals / "backups", "--to", url(site.target), "--scratch", self.scratch,
                "--port", free_port())

    def check_unharmed(self):
        super().check_unharmed()
        eventually(lambda: not processes_with(self.scratch))

    def check_done(self):
        super().check_done()
        assert files_in(self.scratch) == self.foreign and not processes_with(self.scratch)


class Export(Scenario):
    moments = {"finishing": ("resp_kv.cli.transfer.rdb_file:Writer.finish", 1)}

    def set_up(self, site):
        self.file = site.foreign_folder() / "shop.rdb"
        succeed("export", self.file, "--from", url(site.source), "--match", "key:1")
        self.before = files_in(self.file.parent)
        return "export", self.file, "--from", url(site.source)

    def check_unharmed(self):
        assert files_in(self.file.parent).items() >= self.before.items()

    def check_done(self):
        succeed("import", self.file, "--to", url(self.site.target), "--merge")
        assert keys_of(self.site.target) == keys_of(self.site.source)
        assert files_in(self.file.parent).keys() == self.before.keys()


class Backup(Scenario):
    moments = {"copying": ("resp_kv.cli.backups.target:Target.write", 1),
               "pruning": ("resp_kv.cli.backups.target:Target.remove", 4)}

    def set_up(self, site):
        self.backups, self.restores = site.copy_of("backups"), 0
        site.foreign_folder("backups")
        return "backup", self.backups, "--at", address(site.source), "--keep", 1

    def after_kill(self):
        """Follow the advice of the two refusals, in place of waiting five minutes."""
        for mark in (self.backups / "running").glob("[0-9]*"):
            mark.unlink()
        client = self.site.source.client()
        try:
            moment_ms = client.execute_command("KV.BACKUP", "START", 0)[b"moment-ms"]
        except redis.ResponseError as error:
            moment_ms = re.search(r"KV.BACKUP END (\d+)", str(error))[1]
        client.execute_command("KV.BACKUP", "END", moment_ms)

    def check_unharmed(self):
        assert files_in(self.backups).items() >= FOREIGN.items()
        self.restores += 1
        folder = self.site.work / f"restored-{self.restores}"
        succeed("restore", self.backups, folder)
        assert content_in(folder) == content_of(self.site.source)

    def check_done(self):
        self.check_unharmed()
        [manifest] = self.backups.glob("*.json")
        needed = {file["place"] for file in json.loads(manifest.read_text())["nodes"][0]["files"]}
        assert {path.name for path in (self.backups / "files").iterdir()} == needed | {"contract.pdf"}


class Verify(Scenario):
    moments = {"reading": ("resp_kv.cli.backups.verifying:read_database", 1)}

    def set_up(self, site):
        self.backups, self.scratch = site.copy_of("backups"), site.foreign_folder()
        self.stored, self.foreign = files_in(self.backups), files_in(self.scratch)
        return "backup", self.backups, "--verify", "--scratch", self.scratch

    def check_unharmed(self):
        assert files_in(self.backups) == self.stored
        eventually(lambda: not processes_with(self.scratch))

    def check_done(self):
        self.check_unharmed()
        assert files_in(self.scratch) == self.foreign


class IntoFolder(Scenario):
    second_code = 1

    def check_unharmed(self):
        if self.folder.exists() and any(self.folder.iterdir()):
            assert content_in(self.folder) is None

    def check_done(self):
        assert content_in(self.folder) == content_of(self.site.source)
        assert not [path for path in self.folder.iterdir() if path.is_dir()]


class RestoreIntoFolder(IntoFolder):
    moments = {"fetching": ("resp_kv.cli.backups.target:Target.fetch", 3),
               "publishing": ("pathlib:Path.rename", 3)}

    def set_up(self, site):
        self.folder = site.work / "restored"
        return "restore", site.originals / "backups", self.folder


class Salvage(IntoFolder):
    moments = {"reading": ("engine.rescue.salvage:Receiver.put", 20),
               "publishing": ("pathlib:Path.rename", 3)}

    def set_up(self, site):
        self.source, self.folder = site.copy_of("stopped"), site.work / "salvaged"
        self.before = files_in(self.source)
        return "check", self.source, "--salvage", self.folder

    def check_done(self):
        super().check_done()
        assert files_in(self.source) == self.before


class HealClock(Scenario):
    """All nodes need the same moment, so a repeat must print the one that this folder was healed with."""

    moments = {"healed": ("resp_kv.cli.clock:tell", 1),
               "rewriting": ("resp_kv.cli.clock:_Change.__call__", 2)}

    def set_up(self, site):
        self.folder = site.copy_of("stopped")
        rig = Rig(self.folder)
        rig.advance(int(time.time() * 1000) - START_MS + 3_600_000)
        rig.run("MSET", "from", "the", "future", "!", "as", "well")
        rig.engine.close()
        self.before = content_in(self.folder)
        return "clock", self.folder, "--heal", "now", "--json"

    def check_unharmed(self):
        assert content_in(self.folder) == self.before

    def check_done(self):
        self.check_unharmed()
        moment_ms = json.loads(succeed(*self.words))["moment_ms"]
        latest_ms = json.loads(succeed("clock", self.folder, "--json"))["latest_ms"]
        assert moment_ms <= latest_ms <= moment_ms + 1024
        assert json.loads(succeed("clock", self.folder, "--heal", moment_ms, "--json")) == {
            "healed": 0, "moment_ms": moment_ms}


class Recover(Scenario):
    moments = {"writing": ("os:replace", 1)}

    def set_up(self, site):
        self.file = site.copy_of("stopped") / "cluster.json"
        ports = [free_port() for _ in range(3)]
        self.before = found([Member(f"{number}" * 40, "127.0.0.1", port, port + 10_000, server=f"{number}")
                             for number, port in enumerate(ports)], 16, 3)
        self.file.write_bytes(self.before.json)
        return ("cluster", "recover", self.file.parent,
                "--dead", f"127.0.0.1:{ports[0]}", "--dead", f"127.0.0.1:{ports[1]}")

    def check_unharmed(self):
        assert self.file.read_bytes() == self.before.json

    def check_done(self):
        document = from_json(self.file.read_bytes())
        assert (document.dead, document.epoch) == ((0, 1), self.before.epoch + 1000)


class PreparePod(Scenario):
    moments = {"last files": ("resp_kv.cli.departure:remove_own", None),
               "first files": ("resp_kv.cli.departure:remove_own", 2)}

    def set_up(self, site):
        self.folder = site.copy_of("stopped")
        (self.folder / "notes.txt").write_text("mine")
        mark_as_left(self.folder)
        self.moments = self.moments | {
            "last files": ("resp_kv.cli.departure:remove_own", len(list(self.folder.iterdir())) - 1)}
        return "pod", "prepare", self.folder

    def check_unharmed(self):
        assert (self.folder / "notes.txt").read_text() == "mine"

    def check_done(self):
        assert files_in(self.folder) == {"notes.txt": b"mine"}


def mark_as_left(folder):
    """Add the files of a node that was sent away and has left."""
    node_id = json.loads((folder / "node.json").read_text())["node_id"]
    (folder / "cluster.json").write_text(json.dumps({"members": [{"node_id": node_id, "state": "gone"}]}))
    (folder / "sent-away").touch()


def processes_with(folder):
    """Return the ids of the processes whose command line names something in this folder."""
    ids = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if bytes(folder) + b"/" in path.read_bytes():
                ids.append(int(path.parent.name))
    return ids
