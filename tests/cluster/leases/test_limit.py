"""No lease is longer than the file on the disk says, and a start waits for as long."""

import pytest

from cluster.leases.limit import UNUSED_MS, LeaseLimit
from cluster.placement.document import found
from tests.cluster.topology import member_of


class Process:
    """Its files reach the disk when the test says so."""

    def __init__(self, stored, dcs="abc", is_new=False):
        self.now_ms, self.file, self.pending = 0, stored, []
        self.limit = LeaseLimit(self, self, stored)
        self.learn(dcs, is_new)

    def learn(self, dcs, is_new=False):
        members = [member_of(number, dc=dc) for number, dc in enumerate(dcs)]
        self.limit.use_document(found(members, 1, 3), is_new)

    def steady_ms(self):
        return self.now_ms

    def keep(self, _name, content, then):
        self.pending.append((content, then))

    def write(self):
        self.file, then = self.pending.pop(0)
        then()


@pytest.mark.parametrize(("start", "wait_ms"), [
    ((b"400\n",), 408), ((b"1000\n",), 1020), ((b"1000\n", "aaa"), 1020), ((b"",), 1020),
    ((b"4\xff0",), 1020), ((None,), 1020), ((None, "aaa"), 408),
    ((None, "abc", True), 408)])
def test_the_wait_after_a_start(start, wait_ms):
    assert Process(*start).free_ms == wait_ms


def test_a_long_lease_needs_a_second_centre_and_the_file():
    process = Process(None, "aaa")
    assert process.limit.grant(800) == 400 and not process.pending
    process.learn("aab")
    assert process.limit.grant(800) == 400 and process.free_ms == 408
    process.write()
    assert process.limit.grant(800) == 800 and process.file == b"1000\n"


def test_a_lower_limit_holds_before_it_is_stored():
    process = Process(b"1000\n")
    process.now_ms = 1
    assert process.limit.grant(800) == 800
    process.limit.tick(UNUSED_MS)
    assert not process.pending
    process.limit.tick(UNUSED_MS + 1)
    assert process.limit.grant(800) == 400
    process.write()
    assert process.limit.grant(800) == 400 and process.file == b"400\n"


def test_a_lost_file_is_not_replaced_before_the_wait_is_over():
    process = Process(None)
    process.limit.tick(1019)
    assert not process.pending
    process.limit.tick(1020)
    assert process.pending
