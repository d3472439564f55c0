"""The indented command lines of a page in docs/, run against real nodes.

    guide.names |= {"10.0.0.1:6379": address}      what the page's examples stand for here
    guide.run("cluster leave")                     the first line with these words that has not run yet
    guide.start("serve", "ready")                  one that keeps running, until it prints that
"""

import os
import re
import shlex
import signal
import subprocess
import sys

from typer.testing import CliRunner

from resp_kv.cli.app import app
from tests.e2e.local_cluster import END_S, until

LINE = re.compile(r"^ {4}(?:\.venv/bin/)?((?:resp-kv|redis-cli|kill) .*?)(?: +#.*)?$", re.MULTILINE)


def lines_of(page):
    return LINE.findall(page.read_text().replace("\\\n", ""))


class Guide:
    """`port`: of the node that lines without an address talk to."""

    def __init__(self, page, port):
        self.left, self.port = lines_of(page), port
        self.names, self.started = {}, []

    def take(self, words):
        line = next(line for line in self.left if words in line)
        self.left.remove(line)
        if re.match("resp-kv (top|bench|where|hints|repair|scrub|backup)", line) and "--at" not in line:
            line += " --at 127.0.0.1:6379"
        line = line.replace("redis-cli", "redis-cli -e -p 6379")
        names = {"6379": self.port, "10.0.0.1": "127.0.0.1"} | self.names
        pattern = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
        return re.sub(pattern, lambda found: str(names[found[0]]), line)

    def run(self, words=""):
        """What it prints. resp-kv runs in this process, which spares a second each time."""
        line = self.take(words)
        if not line.startswith("resp-kv"):
            return subprocess.check_output(line, shell=True, text=True, timeout=END_S)
        done = CliRunner().invoke(app, shlex.split(line)[1:], catch_exceptions=False)
        assert done.exit_code in ((0, 2) if line.startswith("resp-kv status") else (0,)), (line, done.output)
        return done.output

    def run_the_rest(self):
        """What the last one prints."""
        return [self.run() for _ in list(self.left)][-1]

    def start(self, words, printed, *options):
        program, *rest = shlex.split(self.take(words))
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
