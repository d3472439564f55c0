"""Refusing a first start in a folder that holds the data of a Redis.

No node reads those files, so it would serve no keys to applications that expect theirs. A folder that already
has a node's data starts as before: there the file is left over, or is an export (storage/old_dump.py).
"""

import glob
import os

from resp_kv.config.paths import DATA_FILES

PATTERNS = ("*.rdb", "*.aof", "appendonlydir/*", "*/*.aof.manifest")


def why_of_redis(directory: str | os.PathLike[str], dbfilename: str = "dump.rdb") -> str:
    """Return the sentence that refuses this folder, or "" if a node may start in it."""
    if any(os.path.exists(os.path.join(directory, name)) for name in DATA_FILES):
        return ""
    for pattern in glob.escape(dbfilename), *PATTERNS:
        for name in sorted(glob.glob(pattern, root_dir=directory)):
            if os.path.isfile(os.path.join(directory, name)):
                return (f"{directory} (dir) holds {name} of a Redis, which a node does not read, so it would "
                        "start without those keys: name another folder with --dir, and then copy them with "
                        "`resp-kv import` (docs/migrate.md)")
    return ""
