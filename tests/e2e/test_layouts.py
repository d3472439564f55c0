"""What docs/layouts.md promises of each layout, on real nodes with a long link between their centres."""

import json

import pytest
import redis
from typer.testing import CliRunner

from benchmarks.distance.layouts import LAYOUTS, cut_off, run_jobs, started
from benchmarks.distance.load import side_by_side
from benchmarks.distance.sites import Run, any_key
from resp_kv.cli.app import app
from tests.e2e.cluster import accepted
from tests.e2e.network import why_not
from tests.e2e.server import eventually

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
RUN, JOBS = Run(round_trip_ms=40, partitions=16), 20


def tool(sites, *words):
    at = f"{sites.cluster[0].host}:{sites.cluster[0].port}"
    return CliRunner().invoke(app, [*words, "--at", at], catch_exceptions=False).stdout


def centre(sites, dc):
    return next(row for row in json.loads(tool(sites, "status", "--json"))["centres"] if row["dc"] == dc)


def workers_of(sites, name, dcs):
    return [sites.client(node, **LAYOUTS[name].jobs) for dc in dcs for node in sites.nodes_of(dc)]


def check_locks_and_queues(workers):
    lock = any_key("lock")
    assert side_by_side(workers, lambda worker: worker.set(lock, "mine", nx=True)).count(True) == 1
    assert sorted(map(int, run_jobs(workers, JOBS))) == list(range(JOBS))


def check_refused(worker):
    with pytest.raises(redis.ResponseError, match=r"^(NOQUORUM|TIMEOUT)"):
        worker.set(any_key("lock"), "mine", nx=True)


def check_doctor_agrees(sites):
    report = json.loads(tool(sites, "doctor", "--json"))
    assert report["nodes"] == len(sites.dcs)
    assert not [line for line in report["findings"] if "data centre" in line]
    assert not [line for line in report["recommendations"] if "layouts.md" in line]


def test_zones_go_on_without_one_of_them():
    with started(RUN, "zones") as sites:
        check_locks_and_queues(workers_of(sites, "zones", "abc"))
        check_doctor_agrees(sites)
        with cut_off(sites, "b"):
            check_locks_and_queues(workers_of(sites, "zones", "ac"))
            check_refused(*workers_of(sites, "zones", "b"))


def test_a_standby_never_acts_alone_and_catches_up():
    with started(RUN, "standby") as sites:
        check_locks_and_queues(workers_of(sites, "standby", "ab"))
        check_doctor_agrees(sites)
        assert centre(sites, "b")["round_trip_ms"]["a"] >= RUN.round_trip_ms - 1
        assert "ms to a" in tool(sites, "status")
        with cut_off(sites, "b"):
            check_locks_and_queues(workers_of(sites, "standby", "a"))
            sites.client(0).set("missed", "v")
            assert centre(sites, "b")["backlog"] > 0
            check_refused(workers_of(sites, "standby", "b")[0])
        eventually(lambda: centre(sites, "b")["backlog"] == 0)
        with cut_off(sites, "a"):
            assert sites.client(sites.nodes_of("b")[0], "LOCAL_ONE").get("missed") == b"v"


@pytest.mark.long
def test_active_sites_share_their_jobs_and_count_alone():
    with started(RUN, "active sites") as sites:
        workers = workers_of(sites, "active sites", "ab")
        check_locks_and_queues(workers)
        check_doctor_agrees(sites)
        clients = [sites.client(sites.nodes_of(dc)[0]) for dc in "ab"]
        with cut_off(sites, "b"):
            assert [client.incr("visits") for client in clients] == [1, 1]
            side_by_side(workers, check_refused)
        eventually(lambda: [client.get("visits") for client in clients] == [b"2", b"2"])
        eventually(lambda: all(accepted(lambda worker=worker: worker.incr("n")) for worker in workers))
        check_locks_and_queues(workers)
