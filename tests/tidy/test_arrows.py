"""Imports point one way: engine and cluster know nobody, resp_kv knows them through the shell.

    resp_kv/__main__, cli -> resp_kv/shell, engine (check, dump)
    resp_kv/shell         -> resp_kv, cluster, engine
    resp_kv               -> cluster
    resp_kv/client        -> itself: it is used where no server is installed
    cluster, engine       -> themselves
"""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
OURS = ("resp_kv", "cluster", "engine")
TOP = ("resp_kv/shell", "resp_kv/cli", "resp_kv/__main__.py")
WORLD = {"asyncio", "os", "random", "secrets", "socket", "threading", "time", "uuid"}
IMPORT = re.compile(
    r"^\s*(?:c?import\s+([\w., ]+)|from\s+([\w.]+)\s+c?import\b\s*\(?([\w, ]*))", re.MULTILINE
)


def imports_of(path):
    """Every module that a file imports or cimports, as dotted names."""
    for plain, source, names in IMPORT.findall(path.read_text()):
        for name in plain.split(","):
            if name.strip():
                yield name.split()[0]
        if source:
            yield source
            for name in names.split(","):
                if name.strip():
                    yield f"{source}.{name.split()[0]}"


def sources(*folders):
    for folder in folders:
        for path in sorted((ROOT / folder).rglob("*")):
            if path.suffix in (".py", ".pyx", ".pxd"):
                yield path


def imports(folders, *modules, outside=()):
    """Return as sentences the imports of these modules in these folders, but for the paths `outside`."""
    prefixes = tuple(f"{module}." for module in modules)
    return [f"{path.relative_to(ROOT)} imports {name}" for path in sources(*folders)
            if not any(path.is_relative_to(ROOT / place) for place in outside)
            for name in imports_of(path) if f"{name}.".startswith(prefixes)]


def test_arrows():
    assert imports(["engine"], "cluster", "resp_kv") == imports(["cluster"], "engine", "resp_kv") == []
    assert imports(["resp_kv"], "engine", "resp_kv.shell", "resp_kv.cli", outside=TOP) == []


def test_client_knows_only_itself():
    assert imports(["resp_kv/client"], *OURS) == []
    assert [path.name for path in sources("resp_kv/client") if "from .." in path.read_text()] == []


def test_nobody_knows_the_client():
    assert imports(OURS, "resp_kv.client", outside=["resp_kv/client"]) == []


def test_cluster_touches_no_outside_world():
    assert imports(["cluster"], *WORLD) == []


def test_engine_has_no_threads_and_one_door_to_the_system():
    assert imports(["engine"], *WORLD - {"os", "threading"}) == []         # locks are fine, threads not
    touching = [
        str(path.relative_to(ROOT))
        for path in sources("engine")
        if re.search(r"\bos\.(?!path)|\bThread\(", path.read_text()) and not path.stem.startswith("disk")
    ]
    assert touching == []
