"""The documentation as a site: every link leads somewhere, every page is in the menu."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.slow
@pytest.mark.parametrize(("builder", "page"), [
    ("dummy", ".doctrees/docs/internals/engine.doctree"),
    pytest.param("html", "docs/internals/engine.html", marks=pytest.mark.long)], ids=["dummy", "html"])
def test_it_is_built_without_a_warning(tmp_path, builder, page):
    """The builder `dummy` reads all pages and resolves their links, but writes no HTML."""
    done = subprocess.run([sys.executable, "-m", "sphinx", "-b", builder, "-W", "--keep-going", "-q", "-c",
                           "docs", ".", str(tmp_path)], cwd=ROOT, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
    assert (tmp_path / page).exists()
