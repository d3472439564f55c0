"""The messages of a table transfer keep their bytes, and no other bytes harm the node that gets them."""

from contextlib import closing, suppress
from types import SimpleNamespace

import pytest

from cluster.repair.format import REFILLING, BadRepair, decode_message
from cluster.shipping.format import (
    SENT,
    Request,
    decode_answer,
    decode_exported,
    decode_request,
    encode_exported,
    encode_request,
    message_of,
)
from cluster.shipping.ports import Exported
from tests.cluster.shipping.rig import ShippingCluster
from tests.fuzz.mutations import Mutator
from tests.fuzz.rounds import rounds

PART = SimpleNamespace(partition=3, where=SimpleNamespace(since=7), line_hlc=1 << 40, verified_hlc=1 << 41)
REQUEST = Request(99, 1 << 20, [(0, 5, 6)], b"\0\1\2", b"cells")
EXPORTED = Exported(1234, b"\0\2\0", b"\0\3\0", b"\1\0")
# As release 0.3.0 sends them. A later release must send and understand the same.
RECORDED_REQUEST = bytes.fromhex(
    "200e03000700000000000000000100000000000000020000000000000000000063000000000000000000100011000000"
    "00050000000000000006000000000000000300000000010263656c6c73")
RECORDED_ANSWER = bytes.fromhex(
    "2020030007000000000000000001000000000000000200000000000000000000d2040000000000000300000000020003"
    "0000000003000100")
RECORDED_CELL = bytes.fromhex(
    "0100000042bd6f38f3769e790a00000030fb3d0000036b65790000000000000000000000000003000000400000")


@pytest.fixture
def cluster(tmp_path):
    with closing(ShippingCluster(tmp_path)) as made:
        yield made


def test_messages_have_their_recorded_bytes():
    assert message_of(PART, REFILLING, encode_request(REQUEST)) == RECORDED_REQUEST
    assert decode_request(decode_message(RECORDED_REQUEST)) == REQUEST
    assert message_of(PART, SENT, encode_exported(EXPORTED)) == RECORDED_ANSWER
    assert decode_exported(decode_answer(RECORDED_ANSWER, 3).content, b"\0\1\2", b"\1") == EXPORTED


def test_an_outline_has_its_recorded_bytes(cluster):
    cluster.apply([0], b"key", (1 << 50, 2, 0, 0, False, b"value"))
    node = cluster.nodes[0]
    with closing(node.tables.begin_outline(*node.repairer.parts[0].bounds, 0, 1000, 1000)) as job:
        assert job.run().cells == RECORDED_CELL


def test_a_source_survives_any_request(cluster):
    cluster.fill([0, 1], range(300))
    node, mutator = cluster.wipe(2), Mutator(1, [])
    cluster.refill(2)
    before = cluster.contents(0)
    for _ in rounds(400, 0.05):
        request = mutator.changed(mutator.random.choice(node.carrier.requests))
        with suppress(BadRepair), closing(cluster.nodes[0].shipping.source.serve(
                2, request, lambda table, piece: None)) as reply:
            decode_message(reply.run())
    assert cluster.contents(0) == before


@pytest.mark.parametrize("is_table", [False, True])
def test_a_receiver_takes_only_what_the_source_has_whatever_it_is_answered(cluster, is_table):
    def tamper(pieces, answer):
        if is_table:
            return [(table, mutator.changed(piece)) for table, piece in pieces], answer
        return pieces, mutator.changed(answer)

    cluster.fill([0, 1], range(100))
    mutator = Mutator(2, [])
    for _ in rounds(8, 0.05):
        cluster.wipe(2).carrier.tamper = tamper
        cluster.run_for(5000)
        assert cluster.contents(2).items() <= cluster.contents(0).items()
