"""Builds the compiled hot path: every .pyx below the three packages is one extension module, and so is every
.py that has a .pxd with its C types beside it.

Content decides what is built again, and file times do not. A module's fingerprint covers all that its C is
made from: its sources, the .pxd files that they cimport, the directives and Cython's version. Cython's cache
keeps the C under that fingerprint, and ccache, where it is installed, keeps the objects. Both lie in the
user's home, so that all clones and branches share them.

RESP_KV_MODULES=no leaves the modules out: `make` installs dependencies first and compiles later.
"""

import gc
import hashlib
import os
import re
import shutil
import subprocess
import sys
import zlib
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from functools import cache, partial
from itertools import count
from multiprocessing import get_context
from pathlib import Path
from threading import Lock
from typing import Any

import Cython
from Cython.Build import cythonize
from Cython.Build.Cache import Cache
from Cython.Build.Dependencies import DependencyTree, create_dependency_tree
from Cython.Compiler.Errors import CompileError
from Cython.Compiler.Main import CompilationOptions, CompilationResult, Context
from Cython.Compiler.Symtab import Scope
from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

CORES = len(os.sched_getaffinity(0))
# Cython builds large trees, which the garbage collector would walk again and again. So a process collects
# nothing, and ends after this many modules, at about 350 MB.
MODULES_PER_PROCESS = 16
PACKAGES = ("engine", "cluster", "resp_kv")
DIRECTIVES = {
    "language_level": "3",
    "annotation_typing": False,
    "auto_pickle": False,
}
# What Cython would write into every module (functions, memory views, generators) stands in one that all
# import: a third of the compiler's work were copies of it.
SHARED = "engine._cython"
# Without -g0 a third of the compiler's time goes into debug information, which Python asks for by default,
# and a tenth into warnings about code that nobody has written by hand.
FLAGS = ["-g0", "-fno-plt", "-Wno-sign-compare", "-Wno-all"]
# A fifth of the code runs only once, when its module is imported. Cython marks it with this macro.
FLAGS += ['-DCYTHON_SMALL_CODE=__attribute__((cold, optimize("O0")))', "-Wno-attributes"]
# Where every command passes, each optimization counts. Elsewhere the compiler takes half the time for code
# that measures the same.
HOT = ("engine.", "cluster.bus.wire", "cluster.collections.tree", "cluster.paging.paged_tree",
       "cluster.items.layout", "cluster.items.staged_tree",
       "cluster.storage.item_records", "cluster.versions.editing", "cluster.versions.fields",
       "cluster.versions.opened", "cluster.versions.packed", "cluster.versions.successor",
       "resp_kv.commands.strings.bit_bodies", "resp_kv.commands.strings.registers",
       "resp_kv.dispatch.", "resp_kv.documents.", "resp_kv.resp.",
       "resp_kv.shell.", "resp_kv.commands.keys.key_bodies", "resp_kv.commands.strings.string_bodies")
FAST = ["-O3"]
LEAN = ["-O1", "-finline-small-functions", "-finline-functions", "-fpartial-inlining", "-fstrict-aliasing"]
# The methods of a class with Python source can still be replaced, which the simulator's canaries rely on.
HEAP_TYPES = ["-DCYTHON_USE_TYPE_SPECS=1"]
# An object that is missing where a type promises one is then an exception, not the end of the process: what
# peers and clients send may lead anywhere. The engine sees none of that; the others count without the GIL.
NONE_CHECKS = {"nonecheck": True}
WITHOUT_NONE_CHECKS = (
    "engine.", "cluster.repair.merkle", "cluster.storage.ahead", "cluster.storage.due_hashes",
    "cluster.items.liveness", "cluster.items.listing", "resp_kv.shell.storage.cluster_items",
    "resp_kv.shell.storage.conversion_walks", "resp_kv.shell.shipping.walks",
    "resp_kv.shell.storage.walking", "resp_kv.shell.expiry.", "resp_kv.shell.storage.dead_items",
    "resp_kv.shell.sockets.driver", "resp_kv.shell.counting.")


def extension(module, source):
    flags = (FAST if module.startswith(HOT) else LEAN) + FLAGS
    if source.endswith(".py"):
        flags += HEAP_TYPES
    return Extension(module, [source], extra_compile_args=flags)


def extensions():
    root = Path(__file__).parent
    for package in PACKAGES:
        typed = [file.with_suffix(".py") for file in (root / package).rglob("[!_]*.pxd")]
        for source in sorted([*(root / package).rglob("*.pyx"), *filter(Path.exists, typed)]):
            relative = source.relative_to(root)
            module = ".".join(relative.with_suffix("").parts)
            yield extension(module, str(relative))


def modules():
    """The largest first, so that all cores finish together."""
    if os.environ.get("RESP_KV_MODULES") == "no":
        return []
    return [extension(SHARED, "engine/_cython.c"),
            *sorted(extensions(), key=lambda one: -os.path.getsize(one.sources[0]))]


class Build(build_ext):
    """Takes the modules that have changed through Cython, and then through the C compiler."""

    def build_extensions(self) -> None:
        self.finished, self.headers, self.lock = count(1), {}, Lock()
        self.stamps = {ext.name: self.stamp_of(ext) for ext in self.extensions}
        self.changed = [ext for ext in self.extensions if self.force or not self.is_current(ext)]
        try:
            translate(self.changed)
        except CompileError as error:      # Cython has printed the details
            raise SystemExit(f"error: {error} cannot be translated") from None
        self.has_ccache = bool(self.changed) and use_ccache(self.compiler, Path(self.build_temp))
        super().build_extensions()

    def build_extension(self, ext: Extension) -> None:
        if ext not in self.changed:
            return
        ext.sources, flags = [c_file_of(ext)], tuple(ext.extra_compile_args)
        # ccache could use a precompiled header only if it were told to overlook changes in macros.
        ext.extra_compile_args += ["-MD"] if self.has_ccache else ["-include", self.header_for(flags)]
        Path(self.get_ext_fullpath(ext.name)).unlink(missing_ok=True)
        self.stamp_file(ext).unlink(missing_ok=True)
        super().build_extension(ext)
        self.stamp_file(ext).write_text(self.stamps[ext.name])
        with self.lock:
            print(f"[{next(self.finished)}/{len(self.changed)}] {ext.name.replace('.', '/')}", flush=True)

    def stamp_of(self, ext: Extension) -> str:
        """Return a text that changes whenever the compiled module would."""
        compiler = self.compiler
        return repr((fingerprint_of(ext), ext.extra_compile_args, compiler.compiler_so, compiler.linker_so,
                     compiler.macros, sys.version))

    def stamp_file(self, ext: Extension) -> Path:
        return Path(self.build_temp, f"{ext.name}.stamp")

    def is_current(self, ext: Extension) -> bool:
        stamp = self.stamp_file(ext)
        return (Path(self.get_ext_fullpath(ext.name)).exists() and stamp.exists()
                and stamp.read_text() == self.stamps[ext.name])

    def header_for(self, flags):
        """A header that includes Python.h, precompiled once for these flags."""
        with self.lock:
            if flags not in self.headers:
                header = Path(self.build_temp, f"python-{len(self.headers)}.h")
                header.parent.mkdir(parents=True, exist_ok=True)
                header.write_text('#define PY_SSIZE_T_CLEAN\n#include "Python.h"\n')
                folders = [f"-I{folder}" for folder in self.compiler.include_dirs]
                subprocess.run([*self.compiler.compiler_so, *folders, *flags, "-c", header,
                                "-o", f"{header}.gch"], check=True)
                self.headers[flags] = str(header)
            return self.headers[flags]


def use_ccache(compiler: Any, scratch: Path) -> bool:
    """Put ccache before the compiler, and return True, if it is installed and can write its cache."""
    if not shutil.which("ccache"):
        return False
    # Paths below the clone count as relative ones, and the compiler's list of headers spares preprocessing.
    os.environ.update(CCACHE_BASEDIR=os.getcwd(), CCACHE_DEPEND="1")
    command = compiler.compiler_so
    command = command if Path(command[0]).name == "ccache" else ["ccache", *command]
    scratch.mkdir(parents=True, exist_ok=True)
    (scratch / "probe.c").write_text("int probe;\n")
    if subprocess.run([*command, *FLAGS, "-c", "probe.c"], cwd=scratch, capture_output=True).returncode:
        return False
    compiler.set_executable("compiler_so", command)
    return True


def translate(changed: list[Extension]) -> None:
    """Write the C of these modules. Cython runs only for those that its cache lacks."""
    missing = [ext for ext in changed if not restore_c(ext)]
    if not missing:
        return
    print(f"translating {len(missing)} modules to C", flush=True)
    # Cython searches each .pxd for cython.pymutex, which none has. That takes a tenth of its time.
    Scope.find_shared_usages_of_type = lambda *_: False
    # The smallest module is translated here, so that the forked processes find Cython's templates loaded.
    smallest = missing.pop()
    translation_of(smallest)()
    keep_c(smallest)
    step = CORES * MODULES_PER_PROCESS
    for batch in [missing[start:start + step] for start in range(0, len(missing), step)]:
        with ProcessPoolExecutor(CORES, get_context("fork"), gc.disable) as pool:
            runs = [(ext, pool.submit(translation_of(ext))) for ext in batch]
        for ext, run in sorted(runs, key=lambda each: each[1].exception() is not None):
            run.result()                   # an error comes last, so that the others' work is kept
            keep_c(ext)
    with suppress(OSError):
        Cache(None).cleanup_cache()


def translation_of(ext: Extension) -> Callable[[], object]:
    return partial(cythonize, [ext], force=True, quiet=True, **options_of(ext))


def options_of(ext: Extension) -> dict[str, object]:
    """Return the options of Cython. All that change the C belong here, since the fingerprint has them."""
    checks = {} if ext.name.startswith(WITHOUT_NONE_CHECKS) else NONE_CHECKS
    return {"compiler_directives": DIRECTIVES | checks, "shared_utility_qualified_name": SHARED}


def c_file_of(ext: Extension) -> str:
    return str(Path(ext.sources[0]).with_suffix(".c"))


def fingerprint_of(ext: Extension) -> str:
    """Return the key of a module's C in the cache. Cython's own key has the paths of the .pxd files that it
    ships, which lie in .venv, so no two clones would agree on it."""
    parts = [Cython.__version__, ext.name, options_of(ext), sorted(map(digest_of, sources_of(ext)))]
    return hashlib.sha256(repr(parts).encode()).hexdigest()


def sources_of(ext: Extension) -> set[str]:
    """Return the source, and all files that it cimports or includes, directly or not."""
    found: set[str] = set()
    left = [] if ext.name == SHARED else [ext.sources[0]]
    while left:
        new = dependency_tree().all_dependencies(left.pop()) - found
        found |= new
        left += [module for path in new for module in modules_cimported_from_packages(path)]
    return found


@cache
def modules_cimported_from_packages(path: str) -> list[str]:
    """Return the .pxd files of `from package cimport module`, which Cython's own search overlooks."""
    lines = re.findall(r"^\s*from\s+([\w.]+)\s+cimport\s+(\([^)]*|.*)", Path(path).read_text(), re.MULTILINE)
    files = [Path(*package.split("."), f"{name}.pxd") for package, names in lines
             for name in re.findall(r"\w+", names)]
    return [str(file) for file in files if file.exists()]


@cache
def dependency_tree() -> DependencyTree:
    return create_dependency_tree(OwnSources.from_options(CompilationOptions(include_path=["."])), quiet=True)


@cache
def digest_of(path: str) -> tuple[str, str]:
    """Return a name of the file that is the same in every clone, and the hash of its content."""
    cython = Path(Cython.__file__).parent
    name = os.path.relpath(path, cython if Path(path).is_relative_to(cython) else ".")
    return name, hashlib.sha256(Path(path).read_bytes()).hexdigest()


def restore_c(ext: Extension) -> bool:
    """Return whether the C came from the cache. One that is damaged or cannot be read counts as empty."""
    with suppress(OSError, EOFError, zlib.error):
        if found := Cache(None).lookup_cache(c_file_of(ext), fingerprint_of(ext)):
            Cache(None).load_from_cache(c_file_of(ext), found)
            return True
    Path(c_file_of(ext)).unlink(missing_ok=True)
    return False


def keep_c(ext: Extension) -> None:
    """Put the C into the cache, if that can be written. A source that was edited meanwhile ends the build,
    since its C would be kept under the fingerprint of the old text."""
    if any(digest_of.__wrapped__(path) != digest_of(path) for path in sources_of(ext)):
        raise SystemExit(f"a source of {ext.name} has changed during the build: build again")
    result = CompilationResult()
    result.c_file = c_file_of(ext)
    with suppress(OSError):
        Cache(None).store_to_cache(result.c_file, fingerprint_of(ext), result)


class OwnSources(Context):
    """All .pxd files are ours or Cython's. Searching sys.path for each cimported name would take most of
    the time of a build in which little has changed."""

    def find_pxd_file(self, *args, **options):
        return super().find_pxd_file(*args, **options | {"sys_path": False})


if __name__ == "__main__":
    setup(ext_modules=modules(), cmdclass={"build_ext": Build}, options={"build_ext": {"parallel": CORES}})
