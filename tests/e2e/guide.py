"""The indented command lines and the `bash` blocks of a page in docs/, run against real nodes.

    guide.names |= {"10.0.0.1:6379": address}      what the page's examples stand for here
    guide.run("cluster leave")                     the first line with these words that has not run yet
    guide.start("serve", "ready")                  one that keeps running, until it prints that
    guide.run_script("openssl")                    the first `bash` block with these words

The example address 10.0.0.N always becomes 127.0.0.N, so no command leaves this machine.
"""

import os
import re
import shlex
import signal
import subprocess
import sys
import textwrap

from typer.testing import CliRunner

from resp_kv.cli.app import app
from tests.e2e.local_cluster import END_S, until

LINE = re.compile(r"^(?: {4}| {7})(?:\.venv/bin/)?((?:resp-kv|redis-cli|kill) .*?)(?: +#.*)?$", re.MULTILINE)
SCRIPT = re.compile(r"```bash\n(.*?) *```", re.DOTALL)
TAKES_ADDRESS = re.compile("resp-kv (status|doctor|top|bench|where|hints|repair|scrub|backup)")
ABOUT_HEALTH = ("resp-kv status", "resp-kv doctor")        # they may find this machine's disk full


def lines_of(page):
    return LINE.findall(page.read_text().replace("\\\n", ""))


class Guide:
    """`port`: of the node that lines without an address talk to. `login`: more options for redis-cli."""

    def __init__(self, page, port):
        self.left, self.port = lines_of(page), port
        self.page, self.scripts_left = page, SCRIPT.findall(page.read_text())
        self.names, self.started, self.login = {}, [], ""

    def take(self, words):
        line = next(line for line in self.left if words in line)
        self.left.remove(line)
        if TAKES_ADDRESS.match(line) and "--at" not in line:
            line += " --at 127.0.0.1:6379"
        return self.localized(line)

    def localized(self, text):
        text = text.replace("redis-cli", f"redis-cli -e -p 6379 {self.login}".rstrip())
        names = {"6379": self.port, "10.0.0.": "127.0.0."} | self.names
        pattern = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
        return re.sub(pattern, lambda found: str(names[found[0]]), text)

    def run(self, words=""):
        """What it prints. resp-kv runs in this process, which spares a second each time."""
        line = self.take(words)
        if not line.startswith("resp-kv"):
            return subprocess.check_output(line, shell=True, text=True, timeout=END_S)
        done = CliRunner().invoke(app, shlex.split(os.path.expandvars(line))[1:], catch_exceptions=False)
        assert done.exit_code in ((0, 2) if line.startswith(ABOUT_HEALTH) else (0,)), (line, done.output)
        return done.output

    def run_script(self, words=""):
        """Return what it prints. What it exports goes into os.environ, which the caller must restore."""
        script = next(script for script in self.scripts_left if words in script)
        self.scripts_left.remove(script)
        script = self.localized(textwrap.dedent(script))
        printed, *variables = subprocess.check_output(
            ["bash", "-ec", script + r"printf '\0'; env -0"], text=True, timeout=END_S).split("\0")[:-1]
        os.environ.update(variable.split("=", 1) for variable in variables)
        return printed

    def run_the_rest(self):
        """What the last one prints."""
        return [self.run() for _ in list(self.left)][-1]

    def start(self, words, printed, *options):
        program, *rest = shlex.split(os.path.expandvars(self.take(words)))
        command = [sys.executable, "-u", "-m", "resp_kv"] if program == "resp-kv" else [program]
        self.started.append(subprocess.Popen([*command, *rest, *options], text=True, start_new_session=True,
                                             stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        until(self.started[-1], printed)
        return self.started[-1]

    def stop(self):
        while self.started:
            process = self.started.pop()
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)
            process.communicate(timeout=END_S)
