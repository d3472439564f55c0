"""Where backups are kept: a folder, or any place that fsspec knows, such as s3://bucket/folder.

    2026-12-23T18-04-05.120Z.json   one backup: its nodes, and for each file its sum and where it lies
    files/NODE-FILE-CHANGED-BYTES   what they hold; tables never change, so the next backup has them already
    running/TOKEN                   a backup that is being made (claim.py)
    running/pending-TOKEN.json      files that are about to be written, or to be deleted

The backup's .json is written last, so a backup is whole or not there.

The place may hold other people's files, so a file is deleted only if one of our manifests records it. The
pending manifest is written before its files are touched. So whatever an aborted run leaves behind is on
record too, and goes with the next `forget`.
"""

import contextlib
import hashlib
import json
import os
import re
import secrets
from collections.abc import Iterator
from typing import Any, NamedTuple

from resp_kv.atomic_file import sync_path
from resp_kv.cli.backups.location import BUCKET_PROTOCOLS, location_of, may_be_cut
from resp_kv.cli.connecting.urls import PERCENT_ENCODING
from resp_kv.cli.failure import Failure
from resp_kv.cli.output import shell_word
from resp_kv.cli.url_passwords import without_passwords

FORMAT = 2                     # 1 had tables alone: no log, and no hlc
PARTIAL_FORMAT = 3             # of a backup that lacks members, which earlier releases would restore wrongly
LINEAGE_DIGITS = 20
PIECE_BYTES = 1 << 20
RUNNING = "running"
BACKUP_NAME = re.compile(r"(\d[\dT.-]*Z)\.json")
PENDING_NAME = re.compile(r"pending-[0-9a-f]{16}\.json")


class Stored(NamedTuple):
    """A file of a node. `place`: its name in the target; `sum`: SHA-256, in hex."""

    name: str
    bytes: int
    place: str
    sum: str

    @property
    def is_log(self):
        return self.name.endswith((".log", ".ingested"))


def bytes_of(nodes):
    """Of all files of these nodes of a backup."""
    return sum([file.bytes for node in nodes for file in node["files"]])


def places_of(backups):
    return {file.place for backup in backups for node in backup["nodes"] for file in node["files"]}


def same_source(backups, node_ids, cluster_id=None):
    """Those of the backups, oldest first, that were made of the cluster with these nodes, which may have
    been replaced one by one. A restored copy has the same nodes, and another `cluster_id`."""
    found, node_ids = [], set(node_ids)
    for backup in reversed(backups):
        theirs = {node["node_id"] for node in backup["nodes"]}
        if theirs & node_ids and lineage_of(backup.get("cluster_id")) == lineage_of(cluster_id):
            found.append(backup)
            node_ids |= theirs
    return found[::-1]


def lineage_of(cluster_id: str | None) -> str:
    """Return the end of a cluster's id, which stays when the cluster is restored in place (absent.py)."""
    return (cluster_id or "")[-LINEAGE_DIGITS:]


class Target:
    """Whatever goes wrong with the place is a Failure. `url` is without its password."""

    def __init__(self, url):
        import fsspec

        location, options = location_of(url)
        self.given, url = url, without_passwords(url, [url])
        scheme, colon, rest = location.partition(":")
        if colon and scheme in BUCKET_PROTOCOLS and not rest.startswith(("//", ":")):
            raise Failure(f"{url} is not a valid backup destination: write {scheme}://BUCKET/FOLDER")
        try:
            self.files, self.root = fsspec.url_to_fs(location, use_listings_cache=False, **options)
        except ImportError as error:
            raise Failure(f"{url} needs another package: {error}") from None
        except (ValueError, OSError) as error:
            raise Failure(f"{url} is not a valid backup destination: {self.cause_of(error)}") from None
        except Exception as error:         # each store has its own, such as for a refused login
            raise Failure(f"cannot use {url}: {self.cause_of(error)}") from None
        self.url, protocol = url, self.files.protocol
        self.protocol = protocol if isinstance(protocol, str) else protocol[0]
        self.in_bucket = self.protocol in BUCKET_PROTOCOLS
        if self.in_bucket:
            self.check_bucket()

    def check_bucket(self):
        """Raises Failure if the store says that there is no such bucket."""
        bucket = self.root.lstrip("/").partition("/")[0]
        if not bucket:
            raise Failure(f"{self.url} names no bucket")
        try:
            if not self.files.exists(bucket):          # also false for a store that is down or refuses us
                self.files.ls(bucket)
        except FileNotFoundError:
            raise Failure(f"there is no bucket {bucket}: check the name in {self.url}, or create the bucket "
                          "first") from None
        except Exception:                  # the first real request reports it, and --every tries again
            return

    def path(self, *names):
        return "/".join([self.root.rstrip("/"), *names])

    @contextlib.contextmanager
    def failures(self):
        try:
            yield
        except Failure:
            raise
        except Exception as error:         # each store has its own, such as for missing credentials
            raise Failure(f"cannot use {self.url}: {self.cause_of(error)}") from None

    def cause_of(self, error: Exception) -> str:
        if may_be_cut(self.given):
            return f"{type(error).__name__}. {PERCENT_ENCODING}"
        return without_passwords(str(error), [self.given])

    # -- backups ------------------------------------------------------------------------------

    def names(self):
        """Of all backups, the oldest first."""
        return sorted([found[1] for name in self.listed() if (found := BACKUP_NAME.fullmatch(name))])

    def backups(self):
        """All, the oldest first."""
        return [self.read(name) for name in self.names()]

    def read(self, name) -> dict[str, Any]:
        """One backup."""
        text = self.content(f"{name}.json")
        if text is None:
            raise Failure(f"there is no backup {name} in {self.url}; it has: "
                          f"{', '.join(self.names()) or 'none'}")
        try:
            backup = json.loads(text)
            if backup["format"] > PARTIAL_FORMAT:
                raise Failure(f"{name} has format {backup['format']}, this resp-kv reads {PARTIAL_FORMAT}")
            for node in backup["nodes"]:
                node["files"] = [Stored(**file) for file in node["files"]]
                if any("/" in file.name + file.place for file in node["files"]):
                    raise ValueError("it names a file in another folder")
            return backup | {"name": name}
        except (ValueError, KeyError, TypeError) as error:
            raise Failure(f"{self.path(name)}.json is damaged ({error}): move it away") from None

    def write(self, name, backup):
        nodes = [node | {"files": [file._asdict() for file in node["files"]]} for node in backup["nodes"]]
        number = PARTIAL_FORMAT if backup.get("absent") else FORMAT
        text = json.dumps({"format": number} | backup | {"nodes": nodes}, indent=1).encode()
        if not self.can_rename():
            with self.failures():
                self.files.pipe_file(self.path(f"{name}.json"), text)
            return
        self.keep("files", name, [text])
        with self.failures():
            self.sync("files")
            self.files.mv(self.path("files", name), self.path(f"{name}.json"))
            self.sync()

    def can_rename(self) -> bool:
        """An object appears whole without that. There fsspec's `mv` is a copy, and takes paths for globs."""
        import fsspec

        return not self.in_bucket and type(self.files).mv is not fsspec.AbstractFileSystem.mv

    def forget(self, names, *, with_aborted=True):
        """Delete these backups, and those of their files and of aborted runs that no other backup has."""
        aborted = self.read_pending() if with_aborted else {}
        places = places_of(map(self.read, names)).union(*aborted.values())
        with self.pending(places):
            for name in names:
                self.remove(f"{name}.json")
            with self.failures():
                self.sync()
            for place in places - places_of(self.backups()):
                self.remove("files", place)
        for name in aborted:
            self.remove(RUNNING, name)

    @contextlib.contextmanager
    def pending(self, places):
        """Record these files while the block writes or deletes them. The record stays if the block fails."""
        name = f"pending-{secrets.token_hex(8)}.json"
        self.keep(RUNNING, name, [json.dumps({"format": FORMAT, "pending": sorted(places)}).encode()])
        with self.failures():
            self.sync(RUNNING)
        yield
        self.remove(RUNNING, name)

    def read_pending(self):
        """{name: places} of the pending manifests. One that cannot be understood is left alone."""
        found = {}
        for name in filter(PENDING_NAME.fullmatch, self.listed(RUNNING)):
            with contextlib.suppress(ValueError, KeyError, TypeError):
                found[name] = {place for place in json.loads(self.content(RUNNING, name))["pending"]
                               if "/" not in place}
        return found

    # -- files --------------------------------------------------------------------------------

    def listed(self, *folder):
        """{name: bytes}; empty where there is no such folder."""
        with self.failures(), contextlib.suppress(FileNotFoundError):
            return {file["name"].rpartition("/")[2]: file["size"]
                    for file in self.files.ls(self.path(*folder), detail=True) if file["type"] == "file"}
        return {}

    def content(self, *names):
        """Of a small file; None if it is not there."""
        with self.failures(), contextlib.suppress(FileNotFoundError):
            return self.files.cat_file(self.path(*names))
        return None

    def remove(self, *names):
        with self.failures(), contextlib.suppress(FileNotFoundError):
            self.files.rm_file(self.path(*names))

    def keep(self, folder, name, pieces):
        """Write a file; its sum."""
        digest = hashlib.sha256()
        with self.failures():
            if not self.in_bucket:         # a bucket needs no folders, and this call would create the bucket
                self.files.makedirs(self.path(folder), exist_ok=True)
            with self.files.open(self.path(folder, name), "wb") as file:
                for piece in pieces:
                    digest.update(piece)
                    file.write(piece)
            self.sync(folder, name)
        return digest.hexdigest()

    def sync(self, *names):
        """On a local disk, make a file or folder durable: older backups are removed on the strength of it."""
        if getattr(self.files, "local_file", False):
            sync_path(self.path(*names))

    def fetch(self, file: Stored, path, advance):
        """Into a new file, with every byte as it was written. OSError where `path` cannot be written."""
        with open(path, "xb") as copy:
            for piece in self.checked_pieces(file):
                copy.write(piece)
                advance(len(piece))
            copy.flush()
            os.fsync(copy.fileno())

    def checked_pieces(self, file: Stored) -> Iterator[bytes]:
        """Yield the content of a file, and then raise Failure if its checksum is wrong."""
        digest = hashlib.sha256()
        for piece in self.pieces(file, file.bytes + 1):        # a file that has grown is damaged, too
            digest.update(piece)
            yield piece
        if digest.hexdigest() != file.sum:
            raise Failure(f"{self.path('files', file.place)} is damaged: its checksum is wrong. Move it "
                          "away, or new backups may rely on it too. Then see what else can be restored: "
                          f"resp-kv backup {shell_word(self.url)} --list")

    def pieces(self, file: Stored, count: int) -> Iterator[bytes]:
        """Yield the first `count` bytes of a file, or all that it has."""
        with self.failures(), self.files.open(self.path("files", file.place), "rb") as source:
            while piece := source.read(min(count, PIECE_BYTES)):
                count -= len(piece)
                yield piece

    def start_of(self, file: Stored, count: int) -> bytes:
        """Return a few bytes. Unlike `pieces`, it lets no object store read ahead."""
        with self.failures():
            return self.files.cat_file(self.path("files", file.place), start=0, end=count)
