"""Frames of anti-entropy from a member that has gone mad: they are refused, and change nothing."""

import random

import pytest

from cluster.bus.wire import frame_of, split_frame
from cluster.repair.format import (
    ANSWER,
    ANSWERS,
    DIFFERENT,
    EXCHANGE,
    FETCH,
    LEAVES,
    MARK,
    PUSH,
    QUESTION,
    REFUSED,
    ROOT,
    STOPPED,
    Message,
    decode_message,
    encode_exchange,
    encode_fetch,
    encode_mark,
    encode_root,
    encode_slots,
    encode_stopped,
)
from cluster.versions.parcels import packed
from cluster.versions.version import Version
from tests.cluster.nodes import START_MS
from tests.cluster.repair.replicas import Replicas
from tests.sizes import seeds

YEAR_3000 = 32_503_680_000_000 << 16


@pytest.fixture
def cluster(tmp_path):
    made = Replicas(tmp_path)
    for number in range(40):
        made.store([0, 1, 2], b"key:%d" % number, b"value")
    made.repair()
    yield made
    made.close()


def ask(cluster, step, content=b"", partition=0, line_hlc=0, verified_hlc=0):
    """Member 1 asks node 0; the answer, None without one."""
    node, answers = cluster.nodes[0], []
    node.answer_frame = lambda link, frame: answers.append(decode_message(split_frame(frame)[4]))
    message = Message(step, 0, partition, 1, line_hlc, verified_hlc, 0, content)
    node.coordinator.receive_bytes(1, 1, frame_of(QUESTION, request=1, body=message.encode()))
    cluster.run_for(1000)
    del node.answer_frame
    return answers[0] if answers else None


def record(key, hlc=1 << 16):
    return Version(key, hlc, 2, value=b"planted")


@pytest.mark.slow
@pytest.mark.parametrize("step, content, sentence", [
    (ROOT, b"short", "requires"),
    (LEAVES, encode_slots([16_000]), "slots of another partition"),
    (EXCHANGE, encode_exchange(True, [(b"\x40\x01", b"\x60")], b""), "of another partition"),
    (EXCHANGE, bytes(9) + b"\xff\xff", "at the most"),
    (FETCH, encode_fetch(0, b"\x40\x01", b"\x60"), "of another partition"),
    (PUSH, b"\0\xff\xff\xff\xff\xff\xff\xff\xff\x7f\x01", "longer than its parcel"),
    (PUSH, packed([record(b"\x40\x01\0\0")]), "does not belong"),       # its watermarks
    (PUSH, packed([record(b"\x3f\xff\0\0\0\x01k")]), "does not belong"),
    (PUSH, packed([record(b"\0\0\0")]), "does not belong"),
    (MARK, b"", "requires"),
    (MARK, encode_mark(YEAR_3000, YEAR_3000), "ahead of the clock"),
    (99, b"", "does not know this question"),
])
def test_it_is_refused_and_nothing_changes(cluster, step, content, sentence):
    before = cluster.contents(0), cluster.nodes[0].repairer.marks.rows.copy()
    answer = ask(cluster, step, content)
    assert answer.status == REFUSED and sentence in answer.complaint
    assert (cluster.contents(0), cluster.nodes[0].repairer.marks.rows) == before


def test_a_partition_that_does_not_exist(cluster):
    assert ask(cluster, ROOT, encode_root(0, []), partition=65_535).status == REFUSED


@pytest.mark.parametrize("marks", [{"line_hlc": YEAR_3000}, {"verified_hlc": YEAR_3000}])
def test_nobody_follows_a_line_into_the_future(cluster, marks):
    """All writes would be refused as late until then."""
    assert "ahead of the clock" in ask(cluster, ROOT, encode_root(0, []), **marks).complaint
    assert max(cluster.nodes[0].repairer.marks.rows.values())[1] >> 16 < START_MS + cluster.now_ms


def test_a_message_that_is_cut_short_ends_the_connection(cluster):
    with pytest.raises(ValueError, match="cut short"):
        cluster.nodes[0].coordinator.receive_bytes(1, 1, frame_of(QUESTION, body=b"\x01"))


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(4, 2))
def test_mad_answers_end_the_session_and_the_next_round_is_sound(cluster, seed):
    """Node 1 answers whatever it likes. Its answers are told apart by their token only."""
    rng = random.Random(seed)
    for number in range(20):
        cluster.store(rng.randrange(3), b"other:%d" % number, b"value")
    mad = cluster.nodes[1]
    sane = type(mad).answer_frame

    def answer(link, frame):
        _, kind, fields, _, body = split_frame(frame)
        message = decode_message(body)
        if kind == ANSWER and rng.random() < 0.7:
            status = rng.choice((message.status, *ANSWERS[message.step], STOPPED, DIFFERENT, 200))
            content = rng.choice((message.content, rng.randbytes(rng.randrange(300)), b"",
                                  encode_stopped(b"\0\0", b""), message.content[:-1]))
            line_hlc = rng.choice((message.line_hlc, message.line_hlc, YEAR_3000))
            frame = frame_of(ANSWER, request=fields["request"], body=message._replace(
                status=status, content=content, line_hlc=line_hlc).encode())
        sane(mad, link, frame)

    mad.answer_frame = answer
    for _ in range(5):
        cluster.repair(0)
    del mad.answer_frame
    cluster.run_for(1000)
    cluster.repair(0)
    contents = [cluster.contents(number) for number in range(3)]
    assert contents[0] == contents[1] == contents[2] and len(contents[0]) == 60
    assert all(part.error is None for part in cluster.nodes[0].repairer.parts.values())
