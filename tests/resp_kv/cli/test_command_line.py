"""What `ps` shows of a password."""

import subprocess
import sys

import pytest

from resp_kv.cli.command_line import starred

SHOWS_ITSELF = """
from resp_kv.cli.command_line import hide_secrets
import sys
hide_secrets()
print(open("/proc/self/cmdline").read().split("\\0")[-4:-1], sys.argv[-2:])
"""


@pytest.mark.parametrize(("line", "shown"), [
    ("serve|--port|1|--requirepass|secret|--hz|1|", "serve|--port|1|--requirepass|******|--hz|1|"),
    ("serve|--RequirePass|--x|--hz|1|", "serve|--RequirePass|***|--hz|1|"),
    ("serve|--user|bob|on|>pw|--hz|1|", "serve|--user|***|**|***|--hz|1|"),
    ("serve|--cluster-secret abc|", "serve|--cluster-secret ***|"),
    ("local|--set|requirepass 'a b'|--set|hz 1|", "local|--set|requirepass *****|--set|hz 1|"),
    ("top|--password|abc|--json|", "top|--password|***|--json|"),
    ("top|--password=abc|--json|", "top|--password=***|--json|"),
    ("serve|--requirepass=a b|--hz=1|", "serve|--requirepass=***|--hz=1|"),
    ("local|--set=requirepass a|", "local|--set=requirepass *|"),
    ("import|redis://a:1|--to|redis://:p@w@b/1|", "import|redis://a:1|--to|redis://****@b/1|"),
    ("serve|--requirepass|", "serve|--requirepass|"),
    ("serve|requirepass.conf|", "serve|requirepass.conf|"),
])
def test_stars(line, shown):
    assert starred(line.replace("|", "\0").encode()).decode().replace("\0", "|") == shown


def test_the_process_hides_it_and_still_knows_it():
    told = subprocess.run([sys.executable, "-c", SHOWS_ITSELF, "x", "--requirepass", "secret"],
                          capture_output=True, text=True, check=True).stdout
    assert told == "['x', '--requirepass', '******'] ['--requirepass', 'secret']\n"
