"""Each package is a house of rooms, and imports and cimports run from an upper floor to a lower one.

A floor lists rooms side by side, which do not know each other. ARCHITECTURE.md says what each is for.
"""

import pytest

from tests.tidy.test_arrows import ROOT, imports_of, sources

FLOORS = {
    "cluster": (
        "errors branches timing", "versions", "placement quorum collections", "paging", "storage", "items",
        "environment", "members", "topology", "bus", "centre_relay leases", "settling", "requests", "commits",
        "atomic", "repair", "mending shipping standing", "node",
    ),
    "engine": (
        "errors options", "coding", "entries", "files", "log memory", "tables", "reading",
        "workplace garbage bases", "steps envelopes", "replay", "recovery", "engine",
        "rescue short_ranges staging",
    ),
    "resp_kv": (
        "advice atomic_file errors import_record pattern printable shadowing shrinking", "config dead_data",
        "resp", "documents messages scripting", "users", "node rdb",
        "commands", "routing metrics sentinel eviction", "dispatch", "member",
        "shell autoscale", "cli",
    ),
}
FRONT_DOORS = {"__init__", "__main__", "client"}


def room_of(path, package):
    inner = path.relative_to(ROOT / package)
    return inner.parts[0] if len(inner.parts) > 1 else inner.stem


def steps_up(package):
    """Every import that does not lead down, as 'file imports room'."""
    floor = {room: height for height, rooms in enumerate(FLOORS[package]) for room in rooms.split()}
    for path in sources(package):
        room = room_of(path, package)
        if room in FRONT_DOORS:
            continue
        for name in imports_of(path):
            there = name.split(".")[1] if name.startswith(f"{package}.") else None
            if there in floor and there != room and floor[there] >= floor[room]:
                yield f"{path.relative_to(ROOT)} imports {package}.{there}"


@pytest.mark.parametrize("package", FLOORS)
def test_imports_run_down(package):
    assert set(steps_up(package)) == set()


@pytest.mark.parametrize("package", FLOORS)
def test_every_room_has_its_floor_and_a_line_that_says_what_it_is_for(package):
    known = set(" ".join(FLOORS[package]).split()) | FRONT_DOORS
    assert {room_of(path, package) for path in sources(package)} <= known
    for folder in sorted((ROOT / package).iterdir()):
        if folder.is_dir() and folder.name in known:
            assert (folder / "__init__.py").read_text().startswith('"""'), folder
