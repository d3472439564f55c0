"""One measured run of a case: redis-benchmark, or BullMQ."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import time

from redis import Redis

from benchmarks.cluster.applications import WORKLOADS
from benchmarks.cluster.cases import CLIENTS, VALUE_BYTES
from benchmarks.server.load import expect, generator_cpu, percentiles, value

BULLMQ_PROGRAM = os.path.join(os.path.dirname(__file__), "bullmq.mjs")
BULLMQ_PACKAGE = os.path.join(os.path.dirname(__file__), "../../tests/e2e/node/node_modules/bullmq")
OPERATIONS_PER_JOB = 10        # BullMQ gets so many times fewer jobs than other loads get operations
BULLMQ_S_MAX = 600


class Result:
    """operations, seconds, generator_cpu_seconds, errors, latency_ms."""

    def __init__(self, operations, seconds, generator_cpu_seconds, errors, latency_ms):
        self.operations, self.seconds = operations, seconds
        self.generator_cpu_seconds, self.latency_ms = generator_cpu_seconds, latency_ms
        self.errors = errors


class Load:
    """`keys` random keys."""

    def __init__(self, keys):
        self.keys, self.runs = keys, 0

    def prepare(self, case, store):
        """Begin a run: write what a load of applications.py expects to find. False: there was nothing."""
        self.runs += 1
        setup = WORKLOADS[case.kind].setup if case.tool == "workload" else ""
        if setup:
            send_all(store, case.database, [
                self.worded(setup, store).replace("__rand_int__", f"{number:012d}").replace("|", " ")
                for number in range(WORKLOADS[case.kind].numbers)])
        return bool(setup)

    def worded(self, command, store):
        """A command of applications.py for this run. Kvrocks trims streams only to an exact length."""
        if store.name == "kvrocks":
            command = command.replace("|~|", "|")
        return command.replace("#", str(self.runs))

    def run(self, case, store, operations):
        """Raises RuntimeError when the load generator fails; error replies are in the result."""
        if case.tool == "bullmq":
            return self.bullmq(store, max(1, operations // OPERATIONS_PER_JOB))
        return self.redis_benchmark(case, store, operations)

    def redis_benchmark(self, case, store, operations):
        # Every node has its own tag in its keys, so a third of the numbers makes as many keys.
        keys = self.keys // len(store.servers) if case.tool == "--cluster" else self.keys
        command = ["redis-benchmark", "-p", str(store.port), "-e", "-n", str(operations),
                   "-P", str(case.pipeline), "-c", str(CLIENTS), "-d", str(VALUE_BYTES)]
        if case.tool == "--cluster":
            command.append("--cluster")
        if case.tool == "workload":
            workload = WORKLOADS[case.kind]
            command += ["--dbnum", str(case.database), "-r", str(workload.numbers),
                        *self.worded(workload.command, store).split("|")]
        else:
            command += ["-r", str(keys), "-t", case.kind]
        errors, cpu = store.errors(), generator_cpu()
        done = subprocess.run(command, capture_output=True, text=True)
        found = re.search(r"throughput summary: ([\d.]+)", done.stdout)
        if done.returncode or not found or float(found[1]) <= 0:
            raise RuntimeError(f"{' '.join(command)}: {done.stdout[-500:]}{done.stderr[-500:]}")
        return Result(operations, operations / float(found[1]), generator_cpu() - cpu,
                      store.errors() - errors, percentiles(done.stdout))

    def bullmq(self, store, jobs):
        cpu = generator_cpu()
        found = run_bullmq(store.port, jobs, f"queue{self.runs}")
        return Result(jobs, found["seconds"], generator_cpu() - cpu, found["failed"], {})


def run_bullmq(port, jobs, queue, database=1):
    """Return {"seconds", "failed"} once all jobs are done. Raises RuntimeError when the program fails."""
    command = ["node", BULLMQ_PROGRAM, str(port), str(jobs), queue, str(database)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=BULLMQ_S_MAX)
    if done.returncode:
        raise RuntimeError(f"{' '.join(command)}: {done.stderr[-1000:]}")
    return json.loads(done.stdout)


def has_bullmq():
    return shutil.which("node") is not None and os.path.isdir(BULLMQ_PACKAGE)


def send_all(store, database, commands, batch=500):
    """Send commands whose words have spaces between them. Raises ResponseError if one fails."""
    with Redis("127.0.0.1", store.port, database, protocol=2, socket_timeout=60) as client:
        for start in range(0, len(commands), batch):
            pipeline = client.pipeline(transaction=False)
            for command in commands[start:start + batch]:
                pipeline.execute_command(*command.split())
            pipeline.execute()


def fill(store, names, batch=500):
    """Store a value under every name; returns seconds. `names` yields bytes."""
    began, names = time.monotonic(), iter(names)
    with contextlib.closing(store.servers[0].connect()) as sock:
        number = 0
        while part := [name for _, name in zip(range(batch), names)]:
            sock.sendall(b"".join(
                b"*3\r\n$3\r\nSET\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n"
                % (len(name), name, VALUE_BYTES, value(number + i, VALUE_BYTES))
                for i, name in enumerate(part)))
            expect(sock, b"+OK\r\n" * len(part))
            number += len(part)
    return time.monotonic() - began
