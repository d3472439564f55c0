"""For whom, and for how long, a member that starts waits."""

import pytest

from resp_kv.shell.rollback.inquiry import ABSENT_MS, LINKING_MS, SILENT_MS, Inquiry

MEMBERS = {"anne": ("10.0.0.1", 17000), "ben": ("10.0.0.2", 17000)}


@pytest.fixture
def inquiry():
    return Inquiry(MEMBERS.copy)


def test_a_node_without_others_does_not_wait():
    assert not Inquiry(dict).is_open


def test_it_ends_with_the_last_answer_whoever_has_called(inquiry):
    inquiry.note_answer("anne", None, 0)
    assert not inquiry.try_to_end(0)
    inquiry.note_answer("a node with an empty disk", MEMBERS["ben"], 0)
    assert not inquiry.wants(MEMBERS["ben"])
    assert inquiry.try_to_end(0) and inquiry.wants(MEMBERS["ben"])


@pytest.mark.parametrize("is_accepted, wait_ms", [(False, ABSENT_MS), (True, SILENT_MS)])
def test_the_wait_is_bounded_and_counts_from_the_first_answer(inquiry, is_accepted, wait_ms):
    inquiry.note_connection(MEMBERS["ben"], is_accepted)
    assert not inquiry.try_to_end(60_000) and not inquiry.is_about_to_link(60_000)
    inquiry.note_answer("anne", None, 60_000)
    inquiry.note_answer("anne", None, 61_000)
    assert not inquiry.try_to_end(60_000 + wait_ms - 1)
    assert inquiry.try_to_end(60_000 + wait_ms)
    assert inquiry.is_about_to_link(60_000 + wait_ms)
    assert not inquiry.is_about_to_link(60_000 + wait_ms + LINKING_MS)
