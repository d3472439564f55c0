import os
import time
from contextlib import suppress

import pytest

from engine.files.disk import Disk
from engine.files.disk_closer import LARGE_BYTES, STEP_BYTES, WAITING_MAX, handed_over_count


def opened(path, size, unlinked):
    with open(path, "wb") as file:
        file.truncate(size)
    file = Disk().open(str(path))
    if unlinked:
        path.unlink()
    return file


def open_paths():
    for descriptor in os.listdir("/proc/self/fd"):
        with suppress(FileNotFoundError):          # it has been closed meanwhile
            yield os.readlink(f"/proc/self/fd/{descriptor}")


def wait_until_closed(folder):
    """No descriptor of this process leads into the folder."""
    while any(str(folder) in path for path in open_paths()):
        time.sleep(0.01)


@pytest.mark.parametrize("size, unlinked, by_the_thread", [
    (LARGE_BYTES, True, True), (LARGE_BYTES, False, False), (LARGE_BYTES - 1, True, False)])
def test_only_what_takes_long_is_left_to_the_thread(tmp_path, size, unlinked, by_the_thread):
    file, before = opened(tmp_path / "table", size, unlinked), handed_over_count()
    del file
    assert handed_over_count() - before == by_the_thread
    wait_until_closed(tmp_path)


def test_more_files_than_may_wait_are_all_closed(tmp_path):
    files = [opened(tmp_path / str(number), LARGE_BYTES, True) for number in range(2 * WAITING_MAX)]
    files.clear()
    wait_until_closed(tmp_path)


@pytest.mark.parametrize("by_unlink", [False, True])
@pytest.mark.parametrize("other", ["none", "reader", "name"])
def test_a_file_is_freed_in_steps_unless_somebody_has_it(tmp_path, other, by_unlink):
    path, size = tmp_path / "table", 3 * STEP_BYTES + 1
    file = opened(path, size, False)
    witness = os.open(path, os.O_RDONLY if other == "reader" else os.O_PATH)       # O_PATH cannot read
    if other == "name":
        os.link(path, tmp_path / "checkpoint")
    if by_unlink:
        file.close()
    Disk().unlink(str(path))
    file.close()
    while sum(str(tmp_path) in name for name in open_paths()) > 1:
        time.sleep(0.01)
    assert os.fstat(witness).st_size == (1 if other == "none" else size)
    os.close(witness)
