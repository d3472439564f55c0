"""Filled nodes as processes, and what the kernel counts for them across their restarts."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.scale.filling import fill
from benchmarks.server.servers import EVERYSEC
from resp_kv.cli.asking import Connection
from resp_kv.cli.backups.scratch import reserved_ports
from resp_kv.cli.failure import Failure
from resp_kv.cli.local.layout import BUS_OFFSET

PLAN_FILE = "scale.json"
WAIT_S_MAX = 3600.0
LOOK_S = 0.1


class Cost(NamedTuple):
    wall_s: float
    cpu_s: float
    read_bytes: int
    peak_bytes: int


class Nodes:
    """A folder that was filled before keeps its own number of nodes and keys, its mode and its ports."""

    def __init__(self, folder: Path, count: int, keys: int, is_spread: bool) -> None:
        self.folder, self.plan_file = folder, folder / PLAN_FILE
        with reserved_ports(count) as port:
            self.count, self.keys, self.is_spread, self.port = count, keys, is_spread, port
        if self.plan_file.exists():
            self.count, self.keys, self.is_spread, self.port = json.loads(self.plan_file.read_text())
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.ended_cpu_s, self.ended_read_bytes = 0.0, 0

    def __len__(self) -> int:
        return self.count

    @property
    def description(self) -> str:
        return "one node" if len(self) == 1 else f"{len(self)} nodes, " + (
            "spread" if self.is_spread else "standalone")

    def prepare(self) -> None:
        """Found and fill the nodes, unless that has been done. They are stopped afterwards."""
        if self.plan_file.exists():
            return
        self.found()
        fill([self.data(number) for number in range(len(self))], self.keys)
        self.plan_file.write_text(json.dumps([self.count, self.keys, self.is_spread, self.port]))

    def found(self) -> None:
        """Leave the nodes empty, compared with each other, and stopped."""
        self.folder.mkdir(parents=True, exist_ok=True)
        if any(self.folder.iterdir()):
            raise SystemExit(f"{self.folder} is not empty, and was not filled by this benchmark")
        self.start(*range(len(self)))
        self.repair()
        self.stop_all()

    # -- processes ----------------------------------------------------------------------------

    def data(self, number: int) -> Path:
        return self.folder / f"node-{number + 1}"

    def address(self, number: int = 0) -> str:
        return f"127.0.0.1:{self.port + number}"

    def start(self, *numbers: int) -> None:
        """Return when each of them serves a key."""
        for number in numbers:
            self.launch(number)
        for number in numbers:
            self.wait_for(number, "GET", "absent", until=lambda reply: reply is None)

    def launch(self, number: int) -> None:
        seeds = " ".join(f"127.0.0.1:{self.port + BUS_OFFSET + other}" for other in range(len(self)))
        in_cluster = ["--cluster-enabled", "yes", "--cluster-seeds", seeds, "--node-server", f"n{number}",
                      "--cluster-standalone", "no" if self.is_spread else "yes"]
        with self.data(number).with_suffix(".log").open("ab") as log:
            self.processes[number] = subprocess.Popen(
                [sys.executable, "-m", "resp_kv", "serve", "--bind", "127.0.0.1", "--dir", self.data(number),
                 "--port", str(self.port + number), *EVERYSEC, *in_cluster * (len(self) > 1)],
                stdout=log, stderr=log)

    def stop(self, number: int, by: signal.Signals = signal.SIGTERM) -> None:
        process = self.processes.pop(number)
        os.kill(process.pid, by)
        self.reap(process)

    def stop_all(self) -> None:
        for number in list(self.processes):
            self.stop(number)

    def reap(self, process: "subprocess.Popen[bytes]") -> int:
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        self.ended_cpu_s += cpu_seconds(process.pid)
        self.ended_read_bytes += number_in(process.pid, "io", "rchar")
        return process.wait()

    def run_tool(self, *words: str | Path) -> None:
        if self.reap(subprocess.Popen([sys.executable, "-m", "resp_kv", *words], stdout=subprocess.DEVNULL)):
            raise RuntimeError(f"resp-kv {words[0]} has failed")

    # -- asking -------------------------------------------------------------------------------

    def ask(self, number: int, *words: str) -> Any:
        with Connection(self.address(number), timeout_s=WAIT_S_MAX) as node:
            return node.ask(*words)

    def wait_for(self, number: int, *words: str, until: Callable[[Any], object]) -> None:
        end_s, reply = time.monotonic() + WAIT_S_MAX, None
        while time.monotonic() < end_s and not os.waitid(
                os.P_PID, self.processes[number].pid, os.WEXITED | os.WNOWAIT | os.WNOHANG):
            try:
                if until(reply := self.ask(number, *words)):
                    return
            except Failure as failure:
                reply = failure
            time.sleep(LOOK_S)
        raise RuntimeError(f"node {number + 1} has answered {words[0]} with {reply}: see its log")

    def wait_for_refills(self) -> None:
        for number in range(len(self)) if len(self) > 1 else ():
            self.wait_for(number, "KV.REPAIR", until=lambda progress: progress["partitions"] and not progress[
                "partitions_refilling"])

    def repair(self) -> None:
        """Return when all replicas have been compared. Each node is asked, or it would scan gently."""
        numbers = range(len(self)) if len(self) > 1 else ()
        for number in numbers:
            self.ask(number, "KV.REPAIR", "ALL")
        for number in numbers:
            self.wait_for(number, "KV.REPAIR", until=lambda progress: not any(
                progress[f"partitions_{state}"] for state in ("waiting", "comparing", "unverified")))

    # -- measuring ----------------------------------------------------------------------------

    def measure(self, work: Callable[..., object], *arguments: object) -> Cost:
        for process in self.processes.values():
            Path(f"/proc/{process.pid}/clear_refs").write_text("5")        # resets the peak
        (cpu_s, read_bytes), began_s = self.usage(), time.monotonic()
        work(*arguments)
        wall_s, after = time.monotonic() - began_s, self.usage()
        peak_kb = max(number_in(process.pid, "status", "VmHWM") for process in self.processes.values())
        return Cost(wall_s, after[0] - cpu_s, after[1] - read_bytes, 1024 * peak_kb)

    def usage(self) -> tuple[float, int]:
        pids = [process.pid for process in self.processes.values()]
        return (self.ended_cpu_s + sum(map(cpu_seconds, pids)),
                self.ended_read_bytes + sum(number_in(pid, "io", "rchar") for pid in pids))


def cpu_seconds(pid: int) -> float:
    """With that of the children that have ended."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def number_in(pid: int, file: str, name: str) -> int:
    return int(re.findall(rf"{name}:\s*(\d+)", Path(f"/proc/{pid}/{file}").read_text())[0])
