"""There is one member: it reaches the outside world only through what it is given, and nobody rebuilds it."""

import re

from tests.tidy.test_arrows import OURS, ROOT, WORLD, imports_of, sources

MEMBER = ROOT / "resp_kv/member/member.py"
OUTSIDE = WORLD | {"concurrent", "datetime", "multiprocessing", "pathlib", "select", "selectors", "shutil",
                   "signal", "ssl", "subprocess", "tempfile", "uvloop"}
PROTOCOL = re.compile(r"(?m)^class (\w+)\(PeerProtocol\)")
PARTS = {"Router", "BlockedClients", "Watchdog", "Unformed",
         *[name for path in sources("resp_kv/member") for name in PROTOCOL.findall(path.read_text())]}
CALL = re.compile(rf"\b({'|'.join(PARTS)})\(")


def parts_built_in(path):
    text = path.read_text()
    called = set(CALL.findall(text)) if any(f"{part}(" in text for part in PARTS) else set()
    return called and called & {name.rpartition(".")[2] for name in imports_of(path)
                                if name.startswith("resp_kv.")}


def test_it_imports_no_sockets_threads_files_or_clocks():
    assert [f"{path.name} imports {name}" for path in sources("resp_kv/member") for name in imports_of(path)
            if name.partition(".")[0] in OUTSIDE] == []


def test_it_opens_no_file_and_reaches_into_no_shell():
    reach = re.compile(r"(?<![\w.])open\(|\.(?:shell|server|driver|loop|wall_ns)\b")
    assert [path.name for path in sources("resp_kv/member") if reach.search(path.read_text())] == []


def test_only_the_member_builds_its_parts():
    assert parts_built_in(MEMBER) >= {"Router", "BlockedClients", "Relay", "Caching"}
    assert {str(path.relative_to(ROOT)): parts for path in sources(*OURS, "tests", "benchmarks")
            if MEMBER.parent not in path.parents and (parts := parts_built_in(path))} == {}
