"""The build takes from its caches what it has built before, and never what was built from something else.

Each test builds a tiny project with the real setup.py, Cython and compiler, and asks the compiled module.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import Cython
import pytest

ROOT = Path(__file__).parents[2]
SOURCES = {
    "cluster/inner.pxd": "cdef inline int number():\n    return 1\n",
    "cluster/outer.pxd": "from cluster.inner cimport number\n",
    "engine/probe.pyx": '''from libc.stdint cimport int64_t
from cluster.outer cimport number

cdef extern from *:
    """
    #ifndef FLAG
    #define FLAG 0
    #endif
    """
    int FLAG

def shown(int64_t dividend=-7):
    return {"pxd": number(), "flag": FLAG, "quotient": dividend // 2}
'''}
AT_FIRST = {"pxd": 1, "flag": 0, "quotient": -4}
CHANGES = [
    ("cluster/inner.pxd", "return 1", "return 2", {"pxd": 2}),
    ("setup.py", 'FAST = [', 'FAST = ["-DFLAG=3", ', {"flag": 3}),
    ("setup.py", '"auto_pickle": False', '"auto_pickle": False, "cdivision": True', {"quotient": -3}),
    ("engine/probe.pyx", "from libc", "# cython: cdivision=False\nfrom libc", {"quotient": -4})]
SHAPES = {
    "cluster/shapes.pxd": """cimport cython

cdef class Tested:
    pass

cdef class Unused:
    pass

@cython.final
cdef class Called:
    cdef int sides
    cdef int count(self) except -1

cdef Called square()

cdef inline int called_in_turn(Called shape) except -1:
    return shape.count()

cdef inline int sides_of(Called shape) except -1:
    return called_in_turn(shape)

cdef inline bint never_called(shape):
    return isinstance(shape, Unused)
""",
    "cluster/shapes.pyx": """cdef class Tested:
    pass

cdef class Unused:
    pass

cdef class Called:
    cdef int count(self) except -1:
        return self.sides

cdef Called square():
    cdef Called shape = Called()
    shape.sides = 4
    return shape
""",
    "cluster/user.pyx": """from cluster.shapes cimport Tested, sides_of, square

def shown(shape):
    return isinstance(shape, Tested), sides_of(square())

cdef object kept

def freed_while_in_use():
    global kept
    kept = Noisy()
    release(kept)

class Noisy:
    def __del__(self):
        print("freed")

def release(argument):
    global kept
    kept = None
    print("used")

def of_none():
    return sides_of(None)
"""}
LONG_AGO = (1, 1)

pytestmark = pytest.mark.slow


class Clone:
    """Like a real clone, it has a Cython of its own. `caches` stands for the user's home."""

    def __init__(self, folder, caches):
        self.folder = folder
        for package in ("engine", "cluster", "resp_kv", "tools"):
            (folder / package).mkdir(parents=True)
            (folder / package / "__init__.py").touch()
        for name, text in SOURCES.items():
            (folder / name).write_text(text)
        shutil.copy(ROOT / "setup.py", folder)
        self.edit("setup.py", '"-O2"', '"-O0"')            # or optimizing would be most of each test
        (folder / "setup.cfg").write_text("[options]\npackages = engine\n")
        (folder / "tools/Cython").symlink_to(Path(Cython.__file__).parent)
        self.environment = {name: value for name, value in os.environ.items() if "CCACHE" not in name} | {
            "CYTHON_CACHE_DIR": str(caches / "cython"), "CCACHE_DIR": str(caches / "ccache"),
            "PYTHONPATH": str(folder / "tools"), "CPPFLAGS": f"-I{folder / 'tools'}"}

    def run(self, *command, **variables):
        done = subprocess.run(command, cwd=self.folder, env=self.environment | variables, text=True,
                              capture_output=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def build(self, **variables):
        """Return how many modules Cython has translated, and how many were handed to the compiler."""
        printed = self.run(sys.executable, "setup.py", "-q", "build_ext", "--inplace", **variables)
        shares = [int(share) for share in re.findall(r"\[ *(\d+) %\]", printed)]
        assert shares == sorted(shares) and shares[-1:] in ([], [100])
        return tuple(sum(map(int, re.findall(rf"{step} (\d+)", printed)))
                     for step in ("translating", "compiling"))

    def edit(self, name, old, new):
        """The file looks older than all that was built, as after unpacking an archive."""
        path = self.folder / name
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))
        os.utime(path, LONG_AGO)

    def shown(self):
        return eval(self.run(sys.executable, "-c", "import engine.probe; print(engine.probe.shown())"))

    def ccache_misses(self):
        """Return None where ccache is not installed."""
        if not shutil.which("ccache"):
            return None
        return int(re.search(r"^cache_miss\t(\d+)", self.run("ccache", "--print-stats"), re.MULTILINE)[1])


@pytest.fixture(scope="module")
def caches(tmp_path_factory):
    """They have the unchanged project."""
    folder = tmp_path_factory.mktemp("caches")
    first = Clone(tmp_path_factory.mktemp("first"), folder)
    assert first.build() == (2, 2) and first.shown() == AT_FIRST
    return folder


@pytest.fixture
def clone(tmp_path, caches):
    return Clone(tmp_path, caches)


@pytest.mark.long
def test_only_a_change_is_built_again_and_the_way_back_comes_from_the_caches(clone):
    """Each change is made on top of those before, and alters what the module shows."""
    misses, shown = clone.ccache_misses(), AT_FIRST
    assert clone.build() == (0, 2) and clone.shown() == shown
    assert clone.ccache_misses() == misses != 0
    for name in SOURCES:
        (clone.folder / name).touch()
    assert clone.build() == (0, 0)
    for name, old, new, effect in CHANGES:
        clone.edit(name, old, new)
        clone.build()
        shown = shown | effect
        assert clone.shown() == shown, new
    for name, old, new, _ in CHANGES:
        clone.edit(name, new, old)
    assert clone.build() == (0, 2) and clone.shown() == AT_FIRST
    assert clone.build(CPPFLAGS="-DFLAG=4") == (0, 2) and clone.shown() == AT_FIRST | {"flag": 4}


@pytest.mark.long
def test_a_python_module_with_a_pxd_is_compiled_and_follows_both_files(clone):
    (clone.folder / "engine/typed.py").write_text("def half(number):\n    return number / 2\n")
    (clone.folder / "engine/typed.pxd").write_text("cpdef half(long number)\n")
    ask = sys.executable, "-c", "from engine import typed; print(typed.__file__[-3:], typed.half(2 ** 40))"
    clone.build()
    assert clone.run(*ask).split() == [".so", str(2 ** 40 / 2)]
    clone.edit("engine/typed.py", "/ 2", "/ 4")
    clone.build()
    assert clone.run(*ask).split() == [".so", str(2 ** 40 / 4)]
    clone.edit("engine/typed.pxd", "long", "short")
    clone.build()
    with pytest.raises(AssertionError, match="OverflowError"):
        clone.run(*ask)


def test_a_module_has_what_it_reaches_of_a_header_and_nothing_else(clone):
    for name, text in SHAPES.items():
        (clone.folder / name).write_text(text)
    assert clone.build() == (2, 4)
    ask = sys.executable, "-c"
    shown = clone.run(*ask, "from cluster import shapes, user; print(user.shown(shapes.Tested()))")
    assert shown == "(True, 4)\n"
    with pytest.raises(AssertionError, match="'NoneType' object has no attribute 'count'"):
        clone.run(*ask, "from cluster import user; user.of_none()")
    assert clone.run(*ask, "from cluster import user; user.freed_while_in_use()") == "used\nfreed\n"
    text = (clone.folder / "cluster/user.c").read_text()
    assert '"cluster.shapes", "Tested"' in text and '"cluster.shapes", "Unused"' not in text
    assert '"cluster.shapes.sides_of"' in text and '"cluster.shapes.never_called"' not in text


def test_a_fault_in_a_header_ends_the_build_with_its_place(clone):
    clone.edit("cluster/inner.pxd", "return 1", "return unknown +")
    with pytest.raises(AssertionError, match=r"inner\.pxd:2:"):
        clone.build()


def test_a_damaged_cache_counts_as_empty(tmp_path, caches):
    shutil.copytree(caches, tmp_path / "caches")
    for kept in (tmp_path / "caches").rglob("probe.c-*.gz"):
        kept.write_bytes(kept.read_bytes()[:-100])
    clone = Clone(tmp_path / "clone", tmp_path / "caches")
    assert clone.build() == (1, 2) and clone.shown() == AT_FIRST


@pytest.mark.long
def test_the_build_does_without_caches_that_it_cannot_write(tmp_path):
    (tmp_path / "file").touch()
    clone = Clone(tmp_path / "clone", tmp_path / "file")
    assert clone.build() == (2, 2) and clone.shown() == AT_FIRST


def test_the_fingerprints_of_our_modules_have_every_pxd_that_cython_has_read():
    """The fingerprint relies on a search for `cimport` lines. The C names what the compiler has found."""
    script = "import setup; print({ext.name: list(setup.sources_of(ext)) for ext in setup.extensions()})"
    sources = eval(subprocess.check_output([sys.executable, "-c", script], cwd=ROOT))
    assert sources
    for module, paths in sources.items():
        text = (ROOT / module.replace(".", "/")).with_suffix(".c").read_bytes()
        read = {name.decode().replace(".", "/") + ".pxd"
                for name in re.findall(rb'Module declarations from "(.*)" \*/', text)}
        assert {name for name in read if (ROOT / name).exists()} <= set(map(os.path.normpath, paths)), module
