"""Each output has one place that escapes users' text, and nothing writes past it."""

import re

from tests.tidy.test_arrows import ROOT, sources

PAST_THE_OUTPUT = re.compile(r"(?<![\w.])print\((?!json\.dumps)|rich\.(console|table)|\.echo\(")


def test_the_command_line_prints_through_one_module():
    assert [str(path.relative_to(ROOT)) for path in sources("resp_kv/cli")
            if path.name != "output.py" and PAST_THE_OUTPUT.search(path.read_text())] == []


def test_the_console_sets_text_in_one_place_and_never_markup():
    script = "".join(path.read_text() for path in ROOT.glob("resp_kv/shell/console/page/*.js"))
    assert script.count("textContent = ") == 1
    assert not re.search(r"innerHTML|outerHTML|insertAdjacentHTML|document\.write", script)
