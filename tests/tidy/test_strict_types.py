"""A new module gets mypy's strict options without being named anywhere; only the older ones are listed."""

import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
OVERRIDES = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["mypy"]["overrides"]
EXEMPT = [name for section in OVERRIDES
          if section.get("ignore_errors") or section.get("disallow_untyped_defs") is False
          for name in section["module"]]
EXEMPT_MAX = 420


def test_the_exempt_modules_exist_and_do_not_grow_in_number():
    paths = {name: ROOT / name.replace(".", "/") for name in EXEMPT}
    assert [name for name, path in paths.items()
            if not path.with_suffix(".py").exists() and not (path / "__init__.py").exists()] == []
    assert len(EXEMPT) <= EXEMPT_MAX


@pytest.mark.slow
def test_only_new_modules_need_annotations(tmp_path):
    new = {"benchmarks/new.py", "cluster/new.py", "docs/new.py", "engine/new.py", "resp_kv/cli/new.py"}
    for name in (*new, "resp_kv/cli/app.py", "benchmarks/cluster/report.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("def twice(number):\n    return 2 * number\n")
    done = subprocess.run([sys.executable, "-m", "mypy", "--config-file", ROOT / "pyproject.toml"],
                          cwd=tmp_path, capture_output=True, text=True, check=False)
    assert {line.partition(":")[0] for line in done.stdout.splitlines() if "no-untyped-def" in line} == new
