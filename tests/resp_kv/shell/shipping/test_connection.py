"""The frames of a transfer connection."""

import socket
from contextlib import closing

import pytest

from resp_kv.shell.shipping.connection import (
    HEADER,
    PAYLOAD_BYTES_MAX,
    BrokenConnection,
    Connection,
    Kind,
)
from tests.fuzz.mutations import Mutator
from tests.fuzz.rounds import rounds

OUT, BACK = b"o" * 32, b"b" * 32
FRAMES = [(Kind.REQUEST, b"ask"), (Kind.KEYS, b"keys"), (Kind.ITEMS, b"items"), (Kind.ANSWER, b"")]
# As release 0.3.0 sends them. A later release must send and understand the same.
RECORDED = [bytes.fromhex(text) for text in (
    "020300000061736bb38f5238567b5bf1b29a7bec33f30a2a",
    "00040000006b6579734812917fb69b1d853967f301022b00ee",
    "01050000006974656d733cee0dae626d76c17faaaaf5debce96f",
    "03000000002ab2b4d4bd4805e500320b7320bded46")]


def end_of(sock, keys, rate=0):
    return Connection(sock, "other", keys, lambda count: None, lambda: rate)


def sent(send, rate=0):
    one, other = socket.socketpair()
    with other, closing(end_of(one, (OUT, BACK), rate)) as connection:
        send(connection)
        return other.recv(1 << 16)


def received(text, keys=(BACK, OUT)):
    """Return the frames that are taken before the connection breaks."""
    one, other = socket.socketpair()
    with other:
        other.sendall(text)
    frames = []
    with closing(end_of(one, keys)) as connection, pytest.raises(BrokenConnection):
        while True:
            frames.append(connection.receive())
    return frames


def test_frames_have_their_recorded_bytes():
    assert sent(lambda connection: [connection.send(*frame) for frame in FRAMES]) == b"".join(RECORDED)
    assert received(b"".join(RECORDED)) == FRAMES


@pytest.mark.parametrize("order", [(0, 0, 1), (0, 2, 3), (0, 2, 1)])
def test_a_frame_that_is_repeated_left_out_or_moved_ends_the_connection(order):
    assert received(b"".join(RECORDED[number] for number in order)) == FRAMES[:1]


def test_a_frame_of_the_other_direction_is_not_taken():
    assert not received(RECORDED[0], (OUT, BACK))


def test_a_frame_that_is_too_long_is_not_read():
    assert not received(HEADER.pack(Kind.KEYS, PAYLOAD_BYTES_MAX + 1) + RECORDED[0])


def test_damaged_bytes_never_yield_a_frame_that_was_not_sent():
    mutator = Mutator(1, [])
    for _ in rounds(300, 0.05):
        frames = received(mutator.changed(b"".join(RECORDED)))
        assert frames == FRAMES[:len(frames)]


def test_a_low_rate_cuts_a_table_into_small_pieces():
    pieces = received(sent(lambda connection: connection.send_table(Kind.KEYS, bytes(2500)), rate=10_000))
    assert [len(piece) for _, piece in pieces] == [1000, 1000, 500]


def test_a_receiver_with_a_low_rate_pays_for_a_large_piece_in_small_ones():
    one, other = socket.socketpair()
    payments = []
    with other, closing(Connection(one, "other", (BACK, OUT), payments.append, lambda: 10_000)) as connection:
        other.sendall(sent(lambda sender: sender.send_table(Kind.KEYS, bytes(2500))))
        connection.receive()
    assert payments == [1000, 1000, 500]
