"""What is measured of any transfer, whoever makes it."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from benchmarks.scale.nodes import cpu_seconds, number_in
from benchmarks.transfer.load import Clients

WARM_S, USUAL_S, AFTER_S = 2.0, 4.0, 1.5
LOOK_S = 0.1
WAIT_S_MAX = 3600


class Measured(NamedTuple):
    """`cpu_s` is that of all servers, their clients' commands included; `peak_bytes` that of the largest."""

    seconds: float
    cpu_s: float
    peak_bytes: int
    errors: int
    p99_ms: float
    usual_p99_ms: float


def measure(ports: list[int], pids: Callable[[], list[int]], prepare: Callable[[], object],
            transfer: Callable[[], object]) -> Measured:
    """Time `transfer()` while clients work at these ports. Errors count from before `prepare()` until a
    moment after the end."""
    with Clients(ports) as clients:
        time.sleep(WARM_S + USUAL_S)
        usual_s = time.monotonic()
        prepare()
        before = {pid: cpu_seconds(pid) for pid in pids()}
        for pid in before:
            Path(f"/proc/{pid}/clear_refs").write_text("5")        # resets the peak
        began_s = time.monotonic()
        transfer()
        ended_s = time.monotonic()
        cpu_s = sum(cpu_seconds(pid) - before.get(pid, 0) for pid in pids())
        peak_kb = max(number_in(pid, "status", "VmHWM") for pid in pids() if is_running(pid))
        time.sleep(AFTER_S)
    for text in sorted(set(clients.errors))[:3]:
        print(f"  a client got: {text}")
    return Measured(ended_s - began_s, cpu_s, 1024 * peak_kb, len(clients.errors),
                    clients.p99_ms(began_s, ended_s), clients.p99_ms(usual_s - USUAL_S, usual_s))


def is_running(pid: int) -> bool:
    return "VmHWM" in Path(f"/proc/{pid}/status").read_text()


def wait_until(is_done: Callable[[], object]) -> None:
    end_s = time.monotonic() + WAIT_S_MAX
    while not is_done():
        if time.monotonic() > end_s:
            raise RuntimeError(f"a transfer has not ended within {WAIT_S_MAX} s")
        time.sleep(LOOK_S)
