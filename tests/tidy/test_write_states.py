"""Only the methods of a Write assign its state and its exposure, although any compiled module could."""

import re

import pytest

from cluster.requests.write import WriteState
from tests.tidy.test_arrows import OURS, ROOT

HOME = ROOT / "cluster/requests/write.pyx"
OTHERS = [path for package in OURS for pattern in ("*.pyx", "*.pxd")
          for path in (ROOT / package).rglob(pattern) if path != HOME]
STATES = "|".join(WriteState.__members__)


def assignments(text, field):
    """Return (object, value) of each assignment to a field, also within a tuple."""
    return re.findall(rf"(?m)(\S+)\.{field}(?:, [^\s=]+)* [-+|&]?= (.*)", text)


def changes_of_state(text):
    """Other classes have a state, too. That of a Write is known by its object's type, or by its value."""
    writes = set(re.findall(r"\bWrite (\w+)", text))
    return [value for target, value in assignments(text, "state") if target in writes or "<Write>" in target
            or target.endswith(".request") or re.search(rf"\b({STATES})\b", value)]


@pytest.mark.parametrize("line", [
    "write.state = state", "write.beat, write.state, write.target = 0, state, -1",
    "(<Write>other).state = state", "entry.request.state = state", "earlier.state = STORING"])
def test_an_assignment_is_found(line):
    assert changes_of_state(f"cdef Write write\n{line}\n")


def test_only_enter_assigns_the_state():
    assert assignments(HOME.read_text(), "state") == [("self", "state")]
    assert not [path for path in OTHERS if ".state" in (text := path.read_text()) and changes_of_state(text)]


def test_no_other_module_assigns_the_exposure():
    assert not [path for path in OTHERS if "cluster.requests" in (text := path.read_text())
                and assignments(text, "(?:exposure|exposure_if_refused|recipients)")]
