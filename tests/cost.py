"""A pytest plugin that prints the CPU time of each test file: `make test-cost`.

The suite is bound by CPU, so this shows where it can get shorter. The time of a file includes that of the
servers and clients which its tests have started.
"""

import os
import time
from collections import Counter
from pathlib import Path

import pytest

ROWS = 40
TICKS_A_SECOND = os.sysconf("SC_CLK_TCK")


def cpu_seconds():
    """Return what this process and all of its descendants have used so far."""
    children = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = path.read_bytes().rpartition(b")")[2].split()
        except OSError:
            continue
        children.setdefault(int(fields[1]), {})[int(path.parent.name)] = sum(map(int, fields[11:15]))

    def ticks_below(pid):
        return sum(ticks + ticks_below(child) for child, ticks in children.get(pid, {}).items())

    ended = os.times()
    return (time.process_time() + ended.children_user + ended.children_system
            + ticks_below(os.getpid()) / TICKS_A_SECOND)


class Meter:
    """Reading /proc takes longer than most tests do, so a worker measures only when it leaves a file."""

    def __init__(self):
        self.measured_s, self.is_leaving = 0.0, False
        self.cpu_s, self.wall_s = Counter(), Counter()

    def pytest_collection_finish(self):
        self.measured_s = cpu_seconds()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item, nextitem):
        self.is_leaving = nextitem is None or nextitem.path != item.path

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, call):
        report = yield
        if call.when == "teardown" and self.is_leaving:
            before_s, self.measured_s = self.measured_s, cpu_seconds()
            report.cpu_s = self.measured_s - before_s
        return report

    def pytest_runtest_logreport(self, report):
        self.cpu_s[report.location[0]] += getattr(report, "cpu_s", 0)
        self.wall_s[report.location[0]] += report.duration

    def pytest_terminal_summary(self, terminalreporter):
        write = terminalreporter.write_line
        write(f"{'CPU s':>8}{'wall s':>8}")
        for file, cpu_s in self.cpu_s.most_common(ROWS):
            write(f"{cpu_s:8.1f}{self.wall_s[file]:8.1f}  {file}")
        write(f"{self.cpu_s.total():8.1f}{self.wall_s.total():8.1f}  all {len(self.cpu_s)} files")


def pytest_configure(config):
    config.pluginmanager.register(Meter())
