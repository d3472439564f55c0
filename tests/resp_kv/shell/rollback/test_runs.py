"""Which positions a folder vouches for."""

import pytest

from resp_kv.shell.rollback.runs import FILE, RUNS_MAX, Position, Runs, forget_runs


def start(folder, generation, sequence, is_suspect=False):
    return Runs(str(folder), generation, sequence, is_suspect)


def test_a_run_ends_where_the_next_one_begins_however_far_that_one_writes(tmp_path):
    first = start(tmp_path, 1, 0).run
    start(tmp_path, 2, 50)
    runs = start(tmp_path, 3, 900)
    assert not runs.has_lost(Position(1, first, 50))
    assert runs.has_lost(Position(1, first, 51))


def test_a_run_after_the_copy_is_lost_although_its_generation_comes_again(tmp_path):
    start(tmp_path, 1, 0)
    copy = (tmp_path / FILE).read_bytes()
    lost = start(tmp_path, 2, 50).run
    (tmp_path / FILE).write_bytes(copy)
    start(tmp_path, 2, 50)
    assert start(tmp_path, 3, 900).has_lost(Position(2, lost, 50))


def test_a_store_that_is_older_than_the_file_vouches_for_no_run(tmp_path):
    first = start(tmp_path, 1, 0).run
    start(tmp_path, 2, 50)
    assert start(tmp_path, 3, 20).has_lost(Position(1, first, 40))


@pytest.mark.parametrize("content", [b"", b"[]", b"\xff", b'{"settled": 9, "runs": [[1]]}'])
def test_nor_does_a_damaged_file(tmp_path, content):
    first = start(tmp_path, 1, 0).run
    (tmp_path / FILE).write_bytes(content)
    assert start(tmp_path, 2, 50).has_lost(Position(1, first, 10))


@pytest.mark.parametrize("settle", [
    lambda folder: start(folder, 5, 0, is_suspect=True), lambda folder: start(folder, 2, 0).settle(5),
    lambda folder: forget_runs(str(folder), 5)], ids=["suspect", "lost disk", "new store"])
def test_catching_up_settles_only_earlier_generations(tmp_path, settle):
    settle(tmp_path)
    runs = start(tmp_path, 6, 0)
    assert not runs.has_lost(Position(4, 7, 1000))
    assert runs.has_lost(Position(5, 7, 1000))


def test_many_starts_neither_grow_the_file_nor_look_like_a_loss(tmp_path):
    first = start(tmp_path, 1, 0).run
    for generation in range(2, RUNS_MAX + 3):
        runs = start(tmp_path, generation, 10)
    assert len(runs.starts) == RUNS_MAX and not runs.has_lost(Position(1, first, 10))


def test_a_run_that_cannot_be_written_down_says_so(tmp_path):
    (tmp_path / f"{FILE}.new").mkdir()
    assert not start(tmp_path, 1, 0).is_stored
