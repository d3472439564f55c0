"""Data centres of a Network (network.py) that are far apart: what one sends to another arrives later.

    with Network(4) as network, Distance(network, "aabb", 60) as distance:
        ...                         nodes 0 and 1 are in a, 2 and 3 in b; there and back takes 60 ms
        distance.cut()              packets between them vanish; distance.heal()
        distance.isolate("b")       only those from and to that centre; distance.isolate(None)
        distance.bytes_to("b")      what has crossed to that centre, with the headers of IP and TCP

Each namespace has a TUN device beside its cable, and routes to the nodes of other data centres through it.
What goes into one is read here, by a process of its own, and written into that of the receiver half a round
trip later. So TCP sees a long way, which no proxy gives it, and no traffic control is needed, whose kernel
modules are often missing. Clients are near all nodes.
"""

import contextlib
import fcntl
import heapq
import itertools
import mmap
import os
import random
import select
import signal
import socket
import struct
import subprocess
import sys
import time
from pathlib import Path

from tests.e2e.network import ip

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 1, 0x1000
MTU = 9000                          # few packets, so that carrying them costs little
PACKETS_MAX = 100_000               # on their way
ROOT = Path(__file__).parents[2]


class Distance:
    """`dcs`: the data centre of each node of the network; `round_trip_ms` between two of them. Up to the
    share `jitter` of that comes on top, and the packets between two nodes keep their order."""

    def __init__(self, network, dcs, round_trip_ms, jitter=0):
        self.network, self.dcs, self.delay_ms = network, dcs, round_trip_ms / 2
        self.files, self.carrier, self.jitter = [], None, jitter

    def __enter__(self):
        self.shared_file = os.memfd_create("distance")
        try:
            os.ftruncate(self.shared_file, 16 * self.network.count)
            self.counts, self.isolated = shared_in(self.shared_file)
            for place in range(self.network.count):
                self.files.append(self.dig(place))
            self.carrier = subprocess.Popen(
                [sys.executable, "-c", "from tests.e2e.distance import carry; carry()", str(self.delay_ms),
                 str(self.jitter), str(self.shared_file),
                 *[f"{self.network.address(place)}={file}" for place, file in enumerate(self.files)]],
                pass_fds=[self.shared_file, *self.files], cwd=ROOT)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if self.carrier is not None:
            self.carrier.kill()
            self.carrier.wait()
        for file in self.files:
            os.close(file)                                 # and the device is gone
        os.close(self.shared_file)

    def bytes_to(self, dc=None):
        """Return how many bytes have arrived in a data centre, or in any, from the others."""
        return sum(count for count, place in zip(self.counts, self.dcs) if dc in (None, place))

    def dig(self, place):
        """A device in a node's namespace, and the routes through it; the other end of it."""
        network, name = self.network, f"kvd{self.network.tag}-{place}"
        file = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        try:
            fcntl.ioctl(file, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
            ip("link", "set", name, "netns", network.namespace(place))
            ip("-n", network.namespace(place), "link", "set", name, "mtu", str(MTU), "up")
            for other in range(network.count):
                if self.dcs[other] != self.dcs[place]:
                    ip("-n", network.namespace(place), "route", "add", network.address(other), "dev", name,
                       "src", network.address(place))
        except BaseException:
            os.close(file)
            raise
        return file

    def cut(self):
        """Nothing arrives any more, and nobody is told."""
        self.carrier.send_signal(signal.SIGSTOP)

    def isolate(self, dc):
        for place, other in enumerate(self.dcs):
            self.isolated[place] = other == dc

    def heal(self):
        self.carrier.send_signal(signal.SIGCONT)


def shared_in(file):
    """Return two arrays by node that both processes see: the bytes that it has got, and if it is isolated."""
    numbers = memoryview(mmap.mmap(file, 0)).cast("Q")
    return numbers[::2], numbers[1::2]


def carry():
    """What the process does, until it is killed."""
    delay_s, jitter = float(sys.argv[1]) / 1000, float(sys.argv[2])
    counts, isolated = shared_in(int(sys.argv[3]))
    ends = dict(word.split("=") for word in sys.argv[4:])
    files = {socket.inet_aton(address): int(file) for address, file in ends.items()}
    places = {address: place for place, address in enumerate(files)}
    under_way, numbers, last_due = [], itertools.count(), {}
    poll = select.poll()
    for file in files.values():
        poll.register(file, select.POLLIN)
    while True:
        wait_ms = None if not under_way else max(0, (under_way[0][0] - time.monotonic()) * 1000)
        for file, _ in poll.poll(wait_ms):
            with contextlib.suppress(BlockingIOError):
                while len(under_way) < PACKETS_MAX:
                    packet = os.read(file, MTU)
                    pair, due = packet[12:20], time.monotonic() + delay_s * (1 + jitter * random.random())
                    last_due[pair] = max(due, last_due.get(pair, 0))
                    heapq.heappush(under_way, (last_due[pair], next(numbers), packet))
        while under_way and under_way[0][0] <= time.monotonic():
            packet = heapq.heappop(under_way)[2]
            sender, receiver = places.get(packet[12:16]), places.get(packet[16:20])    # None: no node's
            if None not in (sender, receiver) and not (isolated[sender] or isolated[receiver]):
                with contextlib.suppress(OSError):         # full, as a router may be
                    counts[receiver] += os.write(files[packet[16:20]], packet)
