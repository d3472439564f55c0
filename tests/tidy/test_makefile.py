"""A working copy goes on working when sources move."""

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[2]


def test_a_compiled_module_without_its_source_is_removed_before_it_is_imported(tmp_path):
    for name in ("Makefile", "setup.py", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    for package in ("engine", "cluster", "resp_kv"):
        (tmp_path / package / "steps").mkdir(parents=True)
    steps = tmp_path / "engine" / "steps"
    for name in ("schedule.py", "schedule.cpython-311-x86_64-linux-gnu.so",
                 "flush.pyx", "flush.cpython-311-x86_64-linux-gnu.so",
                 "typed.py", "typed.pxd", "typed.cpython-311-x86_64-linux-gnu.so"):
        (steps / name).touch()

    planned = subprocess.run(["make", "-n", "build"], cwd=tmp_path, capture_output=True, text=True,
                             check=True).stdout

    removed = {line for line in planned.splitlines() if line.startswith("rm ")}
    assert removed == {"rm -f engine/steps/schedule.cpython-311-x86_64-linux-gnu.so"}
