"""The Python examples in docs/applications.md run as they stand."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

PAGE = (Path(__file__).parents[3] / "docs/applications.md").read_text(encoding="utf-8")
BLOCKS = [(section.partition("\n")[0], code) for section in PAGE.split("\n### ")
          for code in re.findall(r"```python\n(.*?)```", section, re.DOTALL)]


@pytest.mark.parametrize("doors", ["one node", "three nodes"], indirect=True)
@pytest.mark.parametrize("name, code", BLOCKS, ids=[name for name, _ in BLOCKS])
def test_it_runs_as_it_stands(name, code, doors):
    url = f"redis://localhost:{doors[0].port}/1"
    assert "redis://localhost:6379/1" in code
    done = subprocess.run([sys.executable, "-c", code.replace("redis://localhost:6379/1", url)],
                          capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stderr) == (0, ""), done
