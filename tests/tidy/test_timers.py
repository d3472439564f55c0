"""A wait for another node follows its distance, and so belongs in cluster/timing/timers.py.

Any other constant of time says by its name that it is a local rhythm, or is listed in fixed_times.txt.
"""

import re
from collections import Counter

from cluster.timing import timers
from tests.tidy.test_arrows import ROOT

FOLDERS = ("cluster", "resp_kv/routing", "resp_kv/member", "resp_kv/messages", "resp_kv/sentinel",
           "resp_kv/shell/cluster", "resp_kv/shell/migration", "resp_kv/shell/rollback")
ASSIGNMENT = re.compile(r"^(?:cdef \w+ |    )?([A-Z][A-Z_, ]*) = \d", re.MULTILINE)
TIME = re.compile(r"(?<!PER)_(MS|S)(_|$)")
RHYTHM = re.compile(r"(^|_)(LOOK|POLL|WATCH|TICK|PERIOD|EVERY|REVIEW|PAUSE|REST)_")


def texts():
    return {str(path.relative_to(ROOT)): path.read_text() for folder in FOLDERS
            for path in (ROOT / folder).rglob("*.p*")
            if path.suffix in (".py", ".pyx", ".pxd") and path.parent.name != "timing"}


def fixed_times():
    return {(path, name) for path, text in texts().items() for names in ASSIGNMENT.findall(text)
            for name in names.split(", ") if TIME.search(name) and not RHYTHM.search(name)}


def test_each_fixed_time_is_listed_with_its_reason():
    lines = (ROOT / "tests/tidy/fixed_times.txt").read_text().splitlines()
    rows = [line.split() for line in lines if line and not line.startswith("#")]
    assert fixed_times() == {(path, name) for path, *names in rows for name in names}


def test_no_wait_hides_in_a_literal():
    assert [path for path, text in texts().items() if re.search(r"call_later\(\d\d", text)] == []


def test_each_timer_is_defined_once_and_used():
    with open(timers.__file__) as file:
        defined = Counter(re.findall(r"^(\w+) = Timer\(", file.read(), re.MULTILINE))
    used = set(re.findall(r"timers(?:\.| import )([A-Z_]+)", "".join(texts().values())))
    assert [name for name, count in defined.items() if count > 1 or name not in used] == []
