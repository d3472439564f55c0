"""What replicas say to each other: what one writes the other reads, and nothing else is taken."""

import random

import pytest

from cluster.repair.format import (
    ALL,
    ANSWERS,
    DIFFERENT,
    DIGESTS_MAX,
    DONE,
    EQUAL,
    EXCHANGE,
    LEAVES,
    RANGES_MAX,
    REFUSED,
    ROOT,
    SLOTS_MAX,
    BadRepair,
    Message,
    decode_exchange,
    decode_fetch,
    decode_known,
    decode_lines,
    decode_mark,
    decode_message,
    decode_records,
    decode_root,
    decode_slots,
    decode_stopped,
    encode_exchange,
    encode_known,
    encode_lines,
    encode_mark,
    encode_records,
    encode_root,
    encode_slots,
    encode_stopped,
)

BOUNDS = b"\x10\0\0", b"\x20\0\0"
RANGES = [(b"\x10\0\0", b"\x11\0\0"), (b"\x11\0\0", b"\x12\0\x04"), (b"\x1f\0\0", b"\x20\0\0")]


def test_a_message_is_a_message():
    message = Message(ROOT, DONE, 16_383, 7, 1 << 63, 2, (1 << 64) - 1, b"content")
    assert decode_message(message.encode()) == message


def test_questions_and_answers_are_read_as_they_were_written():
    assert decode_root(encode_root(1 << 63, [(0, 1, 2)])) == (1 << 63, [(0, 1, 2)])
    assert decode_mark(encode_mark(5, 6)) == (5, 6)
    assert decode_lines(encode_lines([(16_383, 7, 1 << 63)])) == [(16_383, 7, 1 << 63)]
    assert decode_slots(encode_slots([0, 3, 63]), 64) == (0, 3, 63)
    assert decode_exchange(encode_exchange(True, RANGES, b"digests.", 7), BOUNDS) == (
        True, RANGES, b"digests.", 7)
    assert decode_records(encode_records(b"digests.", b"parcel")) == (b"digests.", b"parcel")
    assert decode_stopped(encode_stopped(b"\x11\0\0key", b"parcel"), RANGES) == (b"\x11\0\0key", b"parcel")


def test_the_longest_key_may_be_where_it_stopped():
    stop = b"\x11".ljust(65_536, b"k")
    assert decode_stopped(encode_stopped(stop, b""), RANGES)[0] == stop


@pytest.mark.parametrize("slots", [[64], [3, 3], [5, 4], range(SLOTS_MAX + 1)])
def test_slots_are_those_of_the_partition_in_order(slots):
    with pytest.raises(BadRepair):
        decode_slots(encode_slots(slots), 64)


@pytest.mark.parametrize("ranges", [
    [(b"\x0f\xff\xfc", b"\x11\0\0")],                      # of the partition before
    [(b"\x1f\0\0", b"\x20\0\x04")],                        # of the one behind
    [(b"\x40\x01\0\0", b"\x40\x01\xff\xff")],              # the node's own records
    [(b"\x50\0\0\0", b"\x51")],                            # hints
    [(b"\x11\0\0", b"\x11\0\0")], [(b"\x12\0\0", b"\x11\0\0")],
    [RANGES[1], RANGES[0]], [RANGES[0], RANGES[0]],
    [(b"\x11" + bytes([at]), b"\x11" + bytes([at + 1])) for at in range(RANGES_MAX + 1)],
])
def test_ranges_are_those_of_the_partition_in_order(ranges):
    with pytest.raises(BadRepair):
        decode_exchange(encode_exchange(False, ranges, b""), BOUNDS)


def test_digests_are_whole_and_few():
    for digests in (b"1234567", bytes(8 * DIGESTS_MAX + 8)):
        with pytest.raises(BadRepair):
            decode_exchange(encode_exchange(False, RANGES, digests), BOUNDS)
        with pytest.raises(BadRepair):
            decode_records(encode_records(digests, b""))


@pytest.mark.parametrize("stop", [b"", b"\x10\0\0", b"\x20\0\0\0", b"\x50"])
def test_who_stops_has_gone_on(stop):
    """Else the same would be asked for ever."""
    with pytest.raises(BadRepair):
        decode_stopped(encode_stopped(stop, b""), RANGES)


def test_an_answer_fits_its_question():
    def answer(step, status, partition=7):
        return Message(step, status, partition, 1, 0, 0, 0)

    answer(ROOT, EQUAL).check_answer(ROOT, 7)
    answer(ROOT, REFUSED).check_answer(ROOT, 7)
    for wrong in (answer(ROOT, ALL), answer(ROOT, 99), answer(LEAVES, DONE), answer(ROOT, DIFFERENT, 8)):
        with pytest.raises(BadRepair):
            wrong.check_answer(ROOT, 7)


def test_a_refusal_is_a_line_that_a_log_can_take():
    sentence = b"is\r\nforged\x1b[2J \xff" + bytes(1000)
    text = Message(EXCHANGE, REFUSED, 0, 1, 0, 0, 0, sentence).complaint
    assert text.isprintable() and text.startswith("is??forged?") and len(text) <= 200
    assert Message(EXCHANGE, REFUSED, 0, 1, 0, 0, 0).complaint
    assert Message(EXCHANGE, DONE, 0, 1, 0, 0, 0, sentence).complaint is None


DECODERS = [decode_message, decode_root, decode_mark, decode_records,
            lambda text: decode_slots(text, 64), lambda text: decode_exchange(text, BOUNDS),
            lambda text: decode_fetch(text, BOUNDS),
            lambda text: decode_stopped(text, RANGES), decode_known, decode_lines]
WHOLE = [Message(*range(7), b"x").encode(), encode_root(1, [(0, 2, 3), (1, 2, 3)]), encode_mark(1, 2),
         encode_records(b"8 bytes.", b"p"),
         encode_slots([1, 2]), encode_exchange(False, RANGES, b"8 bytes."), encode_stopped(b"\x11", b""),
         encode_known([(3, 7), (4, 9)]), encode_lines([(3, 7, 1 << 60), (4, 9, 1)])]


@pytest.mark.parametrize("seed", range(len(DECODERS)))
def test_garbage_is_bad_repair_and_nothing_else(seed):
    rng = random.Random(seed)
    refused = 0
    for _ in range(2000):
        text = bytearray(rng.choice(WHOLE))
        for _ in range(rng.randrange(4)):
            text[rng.randrange(len(text))] = rng.choice((0, 1, 0x7F, 0x80, 0xFF, rng.randrange(256)))
        text = bytes(text[:rng.randrange(len(text) + 1)] if rng.random() < 0.5 else text)
        try:
            DECODERS[seed](text)
        except BadRepair:
            refused += 1
    assert refused > 100 and set(ANSWERS) == {1, 2, 3, 4, 5, 6, 7, 8}
