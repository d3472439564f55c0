"""The timers of a member."""

import random
from types import SimpleNamespace

from resp_kv.shell.cluster.environment import ShellEnvironment


def test_no_timer_fires_once_the_node_has_stopped():
    timers, fired = [], []
    loop = SimpleNamespace(call_later=lambda delay_s, *call: timers.append(call))
    environment = ShellEnvironment(None, None, random.Random(0), loop)
    for name in ("early", "late"):
        environment.call_later(1, lambda name=name: fired.append(name))
    for run, callback in timers:
        run(callback)
        environment.is_stopped = True
    assert fired == ["early"]
