"""One key with a million elements, of each type: how long the loop is held, memory, cost of a command.

    python -m benchmarks.server.large [--elements N] [TYPE ...]

While a step runs, a second client sends PING after PING. A cell has two figures, in milliseconds: the most
CPU time that the loop's thread used during one PING, and the longest that a PING took. The first is hardly
touched by other work on the machine. The second also shows waits for the disk and the interpreter's lock.
"""

import argparse
import random
import shutil
import tempfile
import time
from contextlib import contextmanager
from select import select

import hiredis

from benchmarks.server.servers import Server, free_port, resp_kv

AT_ONCE, LOOKS = 100, 10_000
SMALL = 1000                           # elements of the key that it is compared with
AFTERMATH_S = 3                        # memory is given back a little at a time
PAUSE_S = 0.001
COMMAND = resp_kv("--memtable-bytes", "16mb", "--block-cache-bytes", "16mb")
# How element {n} is added, how it is looked up, and the first command after a restart.
TYPES = {
    "hash": ("HSET {key} field:{n} value", "HGET {key} field:{n}", "HRANDFIELD large"),
    "set": ("SADD {key} member:{n}", "SISMEMBER {key} member:{n}", "SRANDMEMBER large"),
    "zset": ("ZADD {key} {n} member:{n}", "ZRANK {key} member:{n}", "ZRANGE large 5 5"),
    "list": ("RPUSH {key} value:{n}", "LINDEX {key} {n}", "LINDEX large 5"),
    "stream": ("XADD {key} {n}-1 field value", "XRANGE {key} {n} {n}", "XLEN large"),
}


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--elements", type=int, default=1_000_000)
    parser.add_argument("types", nargs="*", default=list(TYPES))
    options = parser.parse_args()
    for name in options.types:
        with tempfile.TemporaryDirectory() as folder:
            row = measure(folder, options.elements, *TYPES[name])
        if name == options.types[0]:
            print("| | " + " | ".join(row) + " |\n| --- |" + " ---: |" * len(row))
        print(f"| {name} | " + " | ".join(row.values()) + " |", flush=True)


def measure(folder, count, add, look, whole):
    row = {}
    with watched(folder) as watch:
        watch.send_all(add, "small", range(SMALL))
        watch.held()
        watch.send_all(add, "large", range(count))
        row["load"] = watch.held(AFTERMATH_S)
        compactions = watch.server.info("everything")["compactions"]
        watch.send("SCAN 0 COUNT 1000")
        row["SCAN"] = watch.held()
        costs = watch.cost_usec(look, "large", count), watch.cost_usec(look, "small", SMALL)
        peak_mb = watch.peak_mb()
    for step, line in (("DEL", "DEL large"), ("expiry", "PEXPIRE large 100")):
        with (tempfile.TemporaryDirectory() as copy,
              watched(shutil.copytree(folder, copy, dirs_exist_ok=True)) as watch):
            assert watch.send(whole)[0]
            row["restart"] = watch.held()
            watch.send(line)
            time.sleep(0.1 * (step == "expiry"))
            assert not watch.send(whole)[0]
            row[step] = watch.held(AFTERMATH_S)
            peak_mb = max(peak_mb, watch.peak_mb())
    return row | {"compactions": compactions, "peak MB": str(peak_mb),
                  "lookup us, large / small": "{:.1f} / {:.1f}".format(*costs)}


@contextmanager
def watched(folder):
    with (Server("resp-kv", COMMAND, free_port(), directory=folder) as server,
          server.connect() as worker, server.connect() as bystander):
        yield Watch(server, worker, bystander)


class Watch:
    """One connection works, and the other one finds out what that means for everybody else."""

    def __init__(self, server, worker, bystander):
        self.server, self.worker, self.bystander = server, worker, bystander
        self.cpu_ns = self.wall_ns = 0

    def send_all(self, form, key, numbers):
        for at in range(0, len(numbers), AT_ONCE):
            self.send(*[form.format(key=key, n=n) for n in numbers[at:at + AT_ONCE]])

    def send(self, *lines):
        """The replies. Raises the first error among them."""
        reader, replies = hiredis.Reader(), []
        self.ping(b"".join([hiredis.pack_command(tuple(line.split())) for line in lines]))
        while len(replies) < len(lines):
            if (reply := reader.gets()) is not False:
                if isinstance(reply, Exception):
                    raise reply
                replies.append(reply)
            elif select([self.worker], [], [], PAUSE_S)[0]:
                reader.feed(self.worker.recv(1 << 20) or b"-the server has gone\r\n")
            else:
                self.ping()
        return replies

    def ping(self, work=b""):
        cpu_ns, wall_ns = self.loop_ns(), time.monotonic_ns()
        self.worker.sendall(work)
        self.bystander.sendall(b"PING\r\n")
        self.bystander.recv(64)
        self.wall_ns = max(self.wall_ns, time.monotonic_ns() - wall_ns)
        self.cpu_ns = max(self.cpu_ns, self.loop_ns() - cpu_ns)

    def held(self, more_s=0):
        """The cell for all that has happened since the last one, and happens in so many seconds more."""
        end_s = time.monotonic() + more_s
        while time.monotonic() < end_s:
            self.ping()
            time.sleep(PAUSE_S)
        cell = f"{self.cpu_ns / 1e6:.1f} / {self.wall_ns / 1e6:.0f}"
        self.cpu_ns = self.wall_ns = 0
        return cell

    def cost_usec(self, form, key, count):
        before_ns = self.loop_ns()
        self.send_all(form, key, random.choices(range(count), k=LOOKS))
        return (self.loop_ns() - before_ns) / LOOKS / 1000

    def loop_ns(self):
        with open(f"/proc/{self.server.process.pid}/schedstat", "rb") as file:
            return int(file.read().split()[0])

    def peak_mb(self):
        with open(f"/proc/{self.server.process.pid}/status", "rb") as file:
            return next(int(line.split()[1]) >> 10 for line in file if line.startswith(b"VmHWM"))


if __name__ == "__main__":
    main()
