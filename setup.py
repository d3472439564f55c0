"""Builds the compiled hot path: every .pyx below the three packages is one extension module.

RESP_KV_MODULES=no leaves the modules out: `make` installs dependencies first and compiles later.
"""

import gc
import os
import subprocess
from concurrent.futures import ProcessPoolExecutor
from itertools import count
from multiprocessing import get_context
from pathlib import Path
from threading import Lock

from Cython.Build import cythonize
from Cython.Build.Dependencies import create_dependency_tree
from Cython.Compiler.Main import CompilationOptions, Context
from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.modified import newer_group

CORES = len(os.sched_getaffinity(0))
# Cython builds large trees, which the garbage collector would walk again and again.
ALLOCATIONS_PER_COLLECTION = 1_000_000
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
# Where every command passes, each optimization counts. Elsewhere the compiler takes half the time for code
# that measures the same.
HOT = ("engine.", "cluster.bus.wire", "cluster.collections.tree", "cluster.paging.paged_tree",
       "cluster.items.layout", "cluster.items.staged_tree",
       "cluster.storage.item_records", "cluster.versions.editing", "cluster.versions.fields",
       "cluster.versions.opened", "cluster.versions.packed", "cluster.versions.successor",
       "resp_kv.commands.strings.registers", "resp_kv.dispatch.", "resp_kv.resp.",
       "resp_kv.shell.", "resp_kv.commands.keys.key_bodies", "resp_kv.commands.strings.string_bodies")
FAST = ["-O3"]
LEAN = ["-O1", "-finline-small-functions", "-finline-functions", "-fpartial-inlining", "-fstrict-aliasing"]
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
    return Extension(module, [source], extra_compile_args=(FAST if module.startswith(HOT) else LEAN) + FLAGS)


def extensions():
    root = Path(__file__).parent
    for package in PACKAGES:
        for source in sorted((root / package).rglob("*.pyx")):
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
    """Takes each module through Cython and the C compiler, one module a core, and prints the progress."""

    def build_extensions(self):
        self.finished, self.headers, self.lock = count(1), {}, Lock()
        gc.set_threshold(ALLOCATIONS_PER_COLLECTION)
        create_dependency_tree(OwnSources.from_options(CompilationOptions(include_path=["."])), quiet=True)
        with ProcessPoolExecutor(CORES, get_context("fork")) as self.translators:
            self.translators.submit(int).result()          # fork them before there are threads
            super().build_extensions()

    def build_extension(self, ext):
        self.translate(ext)
        is_stale = self.force or newer_group(ext.sources + ext.depends, self.get_ext_fullpath(ext.name))
        if is_stale:
            ext.extra_compile_args += ["-include", self.header_for(tuple(ext.extra_compile_args))]
            super().build_extension(ext)
        with self.lock:
            done = next(self.finished)
            if is_stale:
                print(f"[{done}/{len(self.extensions)}] {ext.name.replace('.', '/')}", flush=True)

    def translate(self, ext):
        """Replace its .pyx by a .c, which Cython writes if it is out of date."""
        checks = {} if ext.name.startswith(WITHOUT_NONE_CHECKS) else NONE_CHECKS
        [translated] = self.translators.submit(
            cythonize, [ext], compiler_directives=DIRECTIVES | checks, quiet=True,
            shared_utility_qualified_name=SHARED).result()
        vars(ext).update(vars(translated))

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


class OwnSources(Context):
    """All .pxd files are ours or Cython's. Searching sys.path for each cimported name would take most of
    the time of a build in which little has changed."""

    def find_pxd_file(self, *args, **options):
        return super().find_pxd_file(*args, **options | {"sys_path": False})


if __name__ == "__main__":
    setup(ext_modules=modules(), cmdclass={"build_ext": Build}, options={"build_ext": {"parallel": CORES}})
