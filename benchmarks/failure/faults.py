"""What is done to one node, and undone: each fault is a row.

    kill    SIGKILL. Its sockets are reset, whoever calls is refused; started again at the end
    pause   SIGSTOP. The kernel still takes what is sent to it, and nobody answers
    cut     packets from and to it vanish, those of clients too (tests/e2e/network.py)
"""

from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Fault:
    name: str
    strike: Callable
    undo: Callable
    needs_network: bool = False


def kill(cluster, victim):
    cluster.kill(victim)


def start(cluster, victim):
    cluster[victim].start()


def pause(cluster, victim):
    cluster.freeze(victim)


def wake(cluster, victim):
    cluster.thaw(victim)


def cut(cluster, victim):
    cluster.network.isolate(victim)


def heal(cluster, victim):
    cluster.network.heal()


FAULTS = (
    Fault("kill", kill, start),
    Fault("pause", pause, wake),
    Fault("cut", cut, heal, needs_network=True),
)
