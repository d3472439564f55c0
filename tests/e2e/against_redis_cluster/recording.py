"""Runs all programs with all libraries on one cluster while it changes, and records what they return.

Each program is run at up to three moments of a change, by a client that connected before it:

    during      again and again while the change goes on, for up to DURING_S: moves yield to clients
    stale       once when it has ended, as the first thing that the client does: its map is outdated
    informed    once the client knows the new masters, which it has to learn from using keys

Where a node goes away, a program that fails is run again, as an application would do. node-redis reads the
map only after MOVED, which a node that is gone never sends, so its program gets a new client then.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from itertools import cycle, repeat

from tests.e2e.against_redis_cluster import programs
from tests.e2e.against_redis_cluster.libraries import LIBRARIES, Client
from tests.e2e.against_redis_cluster.programs import PROGRAMS, STOCK, fill_stock

REST = "rest"
LOSING_A_NODE = ("leave", "kill")
DURING = (programs.Keys, programs.Pipelines, programs.Transactions, programs.Scripts)
# With an outdated map, no client on Redis hears the events of a new master, or empties it.
NEVER_STALE = (programs.Events, programs.Flushes)
# These see or change what all other programs have, so they run one at a time.
EXCLUSIVE = (programs.Functions, programs.AllMasters, programs.Flushes)
DURING_S, LEARN_S, PAUSE_S = 45, 30, 0.1


class Failed(str):
    """The result of a program that has raised."""


def outcome(action):
    try:
        return action()
    except Exception as error:
        return Failed(f"{type(error).__name__}: {error}"[:300])


def record(cluster, changes, *, during):
    """Return {(change, moment, library, program): [result, ...]}. `changes` is {REST or a method of the
    cluster: the names of the libraries that go through it}."""
    results = {}
    with cluster, ExitStack() as stack:
        libraries = {name: stack.enter_context(closing(make())) for name, make in LIBRARIES.items()}
        with closing(Client(libraries["redis-py"], cluster.seeds[0])) as client:
            fill_stock(client)
        for change, names in changes.items():
            Recording(cluster, change, {name: libraries[name] for name in names}, results).run(during)
    return results


class Recording:
    """Of one change."""

    def __init__(self, cluster, change, libraries, results):
        self.cluster, self.change, self.libraries, self.results = cluster, change, libraries, results
        self.seeds, self.clients = cycle(cluster.seeds), []

    def run(self, during):
        try:
            prepared = self.prepare(PROGRAMS)
            if self.change != REST:
                self.make_change(self.prepare(DURING if during else (), "during"))
                self.run_all("stale", self.run_stale,
                             [one for one in prepared if not isinstance(one[1], NEVER_STALE)])
            self.run_all("informed", self.run_informed, prepared)
        finally:
            for client in self.clients:
                with suppress(Exception):
                    client.close()

    def prepare(self, kinds, suffix=""):
        """Return [(library, Program), ...]. Each has a client of its own, unless nothing is to change."""
        prepared = []
        for name, library in self.libraries.items():
            for number, kind in enumerate(kinds):
                if self.change != REST or number == 0 or issubclass(kind, programs.Listener):
                    self.clients.append(Client(library, next(self.seeds)))
                prepared.append((name, kind(self.clients[-1], f"{name}/{kind.__name__}{suffix}")))
            next(self.seeds)                       # so that a program meets both kinds of seeds
        return prepared

    def run_all(self, moment, run, prepared):
        """The libraries run side by side, except for their EXCLUSIVE programs."""
        def run_library(wanted, is_exclusive):
            for name, program in prepared:
                if name == wanted and isinstance(program, EXCLUSIVE) == is_exclusive:
                    self.note(moment, name, program, run(name, program))

        with ThreadPoolExecutor(len(self.libraries)) as pool:
            list(pool.map(run_library, self.libraries, repeat(False)))
        for name in self.libraries:
            run_library(name, True)

    def note(self, moment, name, program, result):
        results = self.results.setdefault((self.change, moment, name, type(program).__name__), [])
        if result not in results:
            results.append(result)

    def make_change(self, running):
        def keep_running(name):
            has_ended, end_s = False, time.monotonic() + DURING_S
            while not has_ended:
                has_ended = changed.done() or time.monotonic() > end_s
                for program in [program for library, program in running if library == name]:
                    self.note("during", name, program, outcome(program.run))
                    time.sleep(PAUSE_S)

        with ThreadPoolExecutor(1 + len(self.libraries)) as pool:
            changed = pool.submit(getattr(self.cluster, self.change))
            list(pool.map(keep_running, {name for name, _ in running}))
            changed.result()

    def run_stale(self, name, program):
        if name == "node-redis" and self.change in LOSING_A_NODE and isinstance(program, programs.Listener):
            return self.run_informed(name, program)
        result = outcome(program.run)
        if isinstance(result, Failed) and self.change in LOSING_A_NODE:
            return self.run_informed(name, program)
        return result

    def run_informed(self, name, program):
        if name == "node-redis" and self.change in LOSING_A_NODE:
            self.clients.append(Client(self.libraries[name], self.cluster.seeds[0]))
            program = type(program)(self.clients[-1], program.name)
        return self.learn(program.client) or outcome(program.run)

    def learn(self, client):
        """Read keys until the client knows the masters. Return a Failed if it never does."""
        end_s, masters = time.monotonic() + LEARN_S, sorted(self.cluster.masters)
        while (known := outcome(lambda: sorted(client.masters()))) != masters:
            if time.monotonic() > end_s:
                return Failed(f"the client knows the masters {known}, not {masters}")
            for key in STOCK[:programs.SPREAD * 2]:
                if isinstance(outcome(lambda key=key: client.call(["GET", key], key)), Failed):
                    break
            time.sleep(PAUSE_S)
        return None
