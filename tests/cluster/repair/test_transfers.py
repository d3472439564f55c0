"""Bytes done, rate and time left."""

from types import SimpleNamespace

import pytest

from cluster.repair.anti_entropy import Options
from cluster.repair.merkle import leaf_start
from cluster.repair.transfers import LINGER_MS, UNKNOWN, Report, Transfers
from cluster.repair.windows import Forecast
from tests.cluster.repair.replicas import Replicas

MB = 10**6


@pytest.fixture
def transfers():
    parts = {number: SimpleNamespace(partition=number, refilling=True, comes=False, round=None, due_ms=1e9)
             for number in range(10)}
    return Transfers(SimpleNamespace(env=SimpleNamespace(monotonic_ms=0), parts=parts, coordinator=(
        SimpleNamespace(roster=SimpleNamespace(me=0), hints=None))))


def receive(transfers, seconds, target=None):
    for _ in range(10 * seconds):
        transfers.env.monotonic_ms += 100
        transfers.advance(0, MB // 10, target)


def test_one_large_partition_is_not_taken_for_the_size_of_the_others(transfers):
    assert transfers.reports() == [Report(0, "refill", 10, 0, UNKNOWN, 0, UNKNOWN)]
    for partition, size in enumerate([100 * MB, MB, MB]):
        transfers.expect(partition, size)
    receive(transfers, 30)
    [report] = transfers.reports()
    assert report[2:] == pytest.approx((10, 30 * MB, 109 * MB, MB, 79), rel=0.06)


def test_a_transfer_that_stalls_promises_no_time(transfers):
    transfers.expect(0, 100 * MB)
    receive(transfers, 5)
    transfers.env.monotonic_ms += 20_000
    transfers.tick(transfers.env.monotonic_ms)
    assert transfers.reports() == [Report(0, "refill", 10, 5 * MB, 100 * MB, 0, UNKNOWN)]


def test_only_a_large_catch_up_is_reported_and_it_ends_by_itself(transfers):
    for part in transfers.repairer.parts.values():
        part.refilling = False
    transfers.repairer.parts[0].round = object()
    receive(transfers, 1, target=2)
    assert transfers.reports() == []
    receive(transfers, 9, target=2)
    assert [report[:4] for report in transfers.reports()] == [(2, "catch-up", 1, 10 * MB)]
    transfers.repairer.parts[0].round = None
    transfers.env.monotonic_ms += LINGER_MS
    transfers.tick(transfers.env.monotonic_ms)
    assert transfers.reports() == [] and not transfers.batches


def test_one_large_collection_is_not_taken_for_the_size_of_every_leaf():
    forecast = Forecast([(64, 64), (640, 64)])
    assert forecast.left_bytes(50 * MB, leaf_start(64) + b"item") is None
    forecast.left_bytes(MB, leaf_start(65))
    assert forecast.left_bytes(6300, leaf_start(640)) == 6400


def test_the_estimate_of_a_refill_is_near_from_early_on(tmp_path):
    cluster = Replicas(tmp_path, partitions=1, options=Options(rate_bytes=200_000))
    for number in range(2000):
        cluster.store([0, 2], b"key:%d" % number, bytes(500))
    cluster.wipe(1)
    transfers = cluster.nodes[1].repairer.transfers
    cluster.run_until(lambda: transfers.reports()[0].done_bytes > 300_000)
    [early], began_ms = transfers.reports(), cluster.now_ms
    cluster.run_until(lambda: transfers.reports()[0].done_bytes > 2000 * 530)
    assert early.total_bytes == pytest.approx(2000 * 535, rel=0.2)
    assert early.seconds_left == pytest.approx((cluster.now_ms - began_ms) / 1000, rel=0.5)
    cluster.close()
