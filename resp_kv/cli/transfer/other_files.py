"""What to tell somebody who gives `import` a file that is no RDB snapshot, or only a part of the data.

An append-only file (AOF) holds commands, which only a server can replay. Since Redis 4 it may begin with a
snapshot. Since Redis 7 it is a folder: a manifest, a snapshot as its base, and the later commands in files of
their own. Importing such a snapshot alone would silently lose every write that came after it.
"""

import re
from pathlib import Path

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import escape

COMMANDS = re.compile(rb"\*\d+\r\n\$|#TS:\d")
MANIFEST = re.compile(rb"file .+ seq \d+ type [bhi]")
BASE = re.compile(r"(.*)\.\d+\.base\.rdb")
UNPACKERS = {b"\x1f\x8b": "zcat", b"\x28\xb5\x2f\xfd": "zstdcat", b"\xfd7zXZ": "xzcat", b"BZh": "bzcat"}
START_BYTES = 1024


def append_only(path: str, what: str = "is an append-only file (AOF)") -> Failure:
    return Failure(
        f"{escape(path)} {what}. Only Redis or Valkey can replay an AOF, so nothing was copied. Import from "
        "the running server (resp-kv import redis://HOST:PORT), or from a snapshot of it (redis-cli --rdb "
        "dump.rdb). If the server is gone, start one on a copy of its folder first: redis-server --dir "
        "FOLDER --appendonly yes --port 6390")


def no_snapshot(path: str, start: bytes) -> Failure:
    """Return the refusal of a file that begins with `start` and not with the header of an RDB file."""
    if COMMANDS.match(start) or MANIFEST.match(start) or path.endswith(".aof"):
        return append_only(path)
    for magic, program in UNPACKERS.items():
        if start.startswith(magic):
            return Failure(f"{escape(path)} is compressed. Unpack it: {program} FILE | resp-kv import -")
    return Failure(f"{escape(path)} is no dump.rdb" if start else f"cannot read {escape(path)}: it is empty")


def no_file(path: str) -> Failure:
    """Return the refusal of a folder."""
    folder = Path(path)
    if any(folder.glob("*.manifest")) or any(folder.glob("*/*.manifest")) or any(folder.glob("*.aof")):
        return append_only(path, "holds an append-only file (AOF)")
    snapshot = next(folder.glob("*.rdb"), folder / "dump.rdb")
    return Failure(f"{escape(path)} is a folder: name the file, such as {escape(snapshot)}")


def check_base(path: str) -> None:
    """Raise Failure if the file is the base of an AOF that has later writes beside it."""
    base = Path(path)
    if name := BASE.fullmatch(base.name):
        for later in sorted(base.parent.glob("*.incr.aof")):
            if later.name.startswith(f"{name[1]}.") and later.stat().st_size:
                raise append_only(path, "is only the beginning of an append-only file (AOF): later writes "
                                        f"are in {escape(later.name)}")
