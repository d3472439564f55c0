"""Builds the compiled hot path: every .pyx below the three packages is one extension module, and so is every
.py that has a .pxd with its C types beside it.

The first build stands between a new user and the first SET, and its time follows the amount of C. So Cython
parses a header once for many modules, and writes no code that a module cannot reach. That relies on Cython's
internals, which is why pyproject.toml bounds its version.

Content decides what is built again, and file times do not. A module's fingerprint covers all that its C is
made from: its sources, the .pxd files that they cimport, the directives, our cuts and Cython's version.
Cython's cache keeps the C under that fingerprint, and ccache, where it is installed, keeps the objects. Both
lie in the user's home, so that all clones and branches share them.

RESP_KV_MODULES=no leaves the modules out: `make` installs dependencies first and compiles later.
"""

import gc
import gzip
import hashlib
import inspect
import os
import re
import shutil
import subprocess
import sys
import zlib
from collections import Counter
from contextlib import suppress
from functools import cache, partial
from itertools import groupby
from multiprocessing import get_context
from multiprocessing.process import BaseProcess
from pathlib import Path
from threading import Lock
from typing import Any
from unittest.mock import patch

import Cython
from Cython.Build import cythonize
from Cython.Build.Cache import Cache
from Cython.Build.Dependencies import DependencyTree, create_dependency_tree
from Cython.Compiler import Errors, TreePath
from Cython.Compiler.ExprNodes import AttributeNode
from Cython.Compiler.Main import CompilationResult, Context, compile_single
from Cython.Compiler.Options import CompilationOptions, default_options
from Cython.Compiler.Scanning import FileSourceDescriptor
from Cython.Compiler.Symtab import Scope
from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

CORES = len(os.sched_getaffinity(0))
FORKING = get_context("fork")
# The shares of Cython and of the C compiler in a module's time, and what an empty module counts for.
TRANSLATING, COMPILING = 1, 2
OVERHEAD_BYTES = 5000
PACKAGES = ("engine", "cluster", "resp_kv")
DIRECTIVES = {
    "language_level": "3",
    "annotation_typing": False,
    "auto_pickle": False,
    "emit_code_comments": False,
    # Functions are like Python's built-in ones, which have no signature. always_allow_keywords must stay on:
    # without it, a function holds no reference to its single argument, and may free it while it runs.
    "binding": False,
}
# A module with Python source keeps the behaviour of Python's functions.
LIKE_PYTHON = {"binding": True}
# What Cython would write into every module (functions, memory views, generators) stands in one that all
# import: a third of the compiler's work were copies of it.
SHARED = "engine._cython"
# Without -g0 a third of the compiler's time goes into debug information, which Python asks for by default,
# and a tenth into warnings about code that nobody has written by hand.
FLAGS = ["-g0", "-fno-plt", "-Wno-sign-compare", "-Wno-all", "-DCYTHON_COMPRESS_STRINGS=0"]
# A fifth of the code runs only once, when its module is imported. Cython marks it with this macro.
FLAGS += ['-DCYTHON_SMALL_CODE=__attribute__((cold, optimize("O0")))', "-Wno-attributes"]
# These loop over bytes or registers, which the compiler vectorizes.
LOOPING = ("engine.coding.crc32c", "resp_kv.commands.strings.bit_bodies",
           "resp_kv.commands.strings.registers")
# Every command passes here.
HOT = ("engine.", "cluster.bus.wire", "cluster.collections.tree", "cluster.paging.paged_tree",
       "cluster.items.layout", "cluster.items.staged_tree",
       "cluster.storage.item_records", "cluster.versions.editing", "cluster.versions.fields",
       "cluster.versions.opened", "cluster.versions.packed", "cluster.versions.successor",
       "resp_kv.dispatch.", "resp_kv.documents.", "resp_kv.resp.",
       "resp_kv.shell.", "resp_kv.commands.keys.key_bodies", "resp_kv.commands.strings.string_bodies")
# These run once in the life of a folder, or only in tests. They are compiled to use the engine's C interface.
COLD = ("engine.files.disk_faulty", "engine.rescue.", "resp_kv.shell.storage.conversion_walks",
        "cluster.versions.invariants")
FASTEST = ["-O3"]
# The passes that are left out take a third of the compiler's time, in Cython's many branches to error paths.
FAST = ["-O2", "-finline-functions", "-fno-thread-jumps", "-fno-tree-pre", "-fno-gcse", "-fno-tree-vrp",
        "-fno-code-hoisting", "-fno-tree-tail-merge", "-fno-crossjumping", "-fno-rerun-cse-after-loop",
        "-fno-cse-follow-jumps", "-fno-ipa-icf", "-fno-schedule-insns2"]
LEAN = ["-O1", "-finline-small-functions", "-finline-functions", "-fpartial-inlining", "-fstrict-aliasing"]
OPTIMIZATIONS = {COLD: ["-O0"], LOOPING: FASTEST, HOT: FAST, ("",): LEAN}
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
# Every module begins with this, precompiled. Its functions stand in for code on error paths.
PRELUDE = """#define PY_SSIZE_T_CLEAN
#include "Python.h"
static CYTHON_SMALL_CODE void release_after_error(void *object) { Py_XDECREF((PyObject *)object); }
static CYTHON_SMALL_CODE void raise_for_none(const char *name) {
    PyErr_Format(PyExc_AttributeError, "'NoneType' object has no attribute '%s'", name);
}
"""


def extension(module, source):
    flags = next(flags for names, flags in OPTIMIZATIONS.items() if module.startswith(names)) + FLAGS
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
        self.headers, self.lock = {}, Lock()
        self.stamps = {ext.name: self.stamp_of(ext) for ext in self.extensions}
        self.changed = [ext for ext in self.extensions if self.force or not self.is_current(ext)]
        missing = [ext for ext in self.changed if not restore_c(ext)]
        self.progress = Progress(missing, self.changed)
        if missing:
            print(f"translating {len(missing)} modules to C", flush=True)
            translate(missing, self.progress)
        if self.changed:
            print(f"compiling {len(self.changed)} modules", flush=True)
            use_ccache(self.compiler, Path(self.build_temp))
        super().build_extensions()

    def build_extension(self, ext: Extension) -> None:
        if ext not in self.changed:
            return
        ext.sources = [c_file_of(ext)]
        ext.extra_compile_args += ["-include", self.header_for(tuple(ext.extra_compile_args)), "-MD"]
        Path(self.get_ext_fullpath(ext.name)).unlink(missing_ok=True)
        self.stamp_file(ext).unlink(missing_ok=True)
        super().build_extension(ext)
        self.stamp_file(ext).write_text(self.stamps[ext.name])
        self.progress.advance(ext, COMPILING)

    def stamp_of(self, ext: Extension) -> str:
        """Return a text that changes whenever the compiled module would."""
        compiler = self.compiler
        return repr((fingerprint_of(ext), PRELUDE, ext.extra_compile_args, compiler.compiler_so,
                     compiler.linker_so, compiler.macros, sys.version))

    def stamp_file(self, ext: Extension) -> Path:
        return Path(self.build_temp, f"{ext.name}.stamp")

    def is_current(self, ext: Extension) -> bool:
        stamp = self.stamp_file(ext)
        return (Path(self.get_ext_fullpath(ext.name)).exists() and stamp.exists()
                and stamp.read_text() == self.stamps[ext.name])

    def header_for(self, flags):
        """Return the file of the prelude, precompiled once for these flags."""
        with self.lock:
            if flags not in self.headers:
                header = Path(self.build_temp, f"python-{zlib.crc32(repr(flags).encode())}.h")
                header.parent.mkdir(parents=True, exist_ok=True)
                header.write_text(PRELUDE)
                folders = [f"-I{folder}" for folder in self.compiler.include_dirs]
                subprocess.run([*self.compiler.compiler_so, *folders, *flags, "-c", header,
                                "-o", f"{header}.gch"], check=True)
                self.headers[flags] = str(header)
            return self.headers[flags]


class Progress:
    """Prints how much of the build is done. Forked processes count in it too."""

    def __init__(self, missing: list[Extension], changed: list[Extension]) -> None:
        self.weights = {ext.name: OVERHEAD_BYTES + sum(map(os.path.getsize, sources_of(ext) & {*ext.sources}))
                        for ext in changed}
        self.total = (TRANSLATING * sum(self.weights[ext.name] for ext in missing)
                      + COMPILING * sum(self.weights[ext.name] for ext in changed))
        self.done = FORKING.Value("q")

    def advance(self, ext: Extension, share: int) -> None:
        with self.done.get_lock():
            self.done.value += share * self.weights[ext.name]
            print(f"[{100 * self.done.value // self.total:3} %] {ext.name.replace('.', '/')}", flush=True)


def use_ccache(compiler: Any, scratch: Path) -> None:
    """Put ccache before the compiler, if it is installed and can write its cache."""
    if not shutil.which("ccache"):
        return
    # Paths below the clone count as relative ones, and the compiler's list of headers spares preprocessing.
    os.environ.update(CCACHE_BASEDIR=os.getcwd(), CCACHE_DEPEND="1")
    # It asks for this before it accepts a precompiled header. Ours comes first, and has no date in it.
    os.environ.update(CCACHE_SLOPPINESS="pch_defines,time_macros,include_file_mtime,include_file_ctime")
    command = compiler.compiler_so
    command = command if Path(command[0]).name == "ccache" else ["ccache", *command]
    scratch.mkdir(parents=True, exist_ok=True)
    (scratch / "probe.c").write_text("int probe;\n")
    if not subprocess.run([*command, *FLAGS, "-c", "probe.c"], cwd=scratch, capture_output=True).returncode:
        compiler.set_executable("compiler_so", command)


def translate(missing: list[Extension], progress: Progress) -> None:
    """Write the C of these modules, in a batch for each core. Neighbours share most of their headers."""
    adjust_cython()
    # Cython builds large trees, which the collector would walk again and again in processes that soon end.
    gc.disable()
    # The shared module is translated here, so that the forked processes find Cython's templates loaded.
    if missing[0].name == SHARED:
        shared, *missing = missing
        cythonize([shared], force=True, quiet=True, **options_of(shared))
        keep_c(shared)
        progress.advance(shared, TRANSLATING)
    size = len(missing) // CORES + 1
    batches = []
    for _, group in groupby(sorted(missing, key=repr_of_options), repr_of_options):
        alike = sorted(group, key=lambda ext: ext.name)
        batches += [alike[start:start + size] for start in range(0, len(alike), size)]
    wait_for([forked(batch, Context.from_options(compilation_of(batch[0])), progress) for batch in batches])
    with suppress(OSError):
        Cache(None).cleanup_cache()


def translate_group(group: list[Extension], context: Context, progress: Progress) -> None:
    """Parse the headers that all of these modules read, and fork for the parts that share more.

    A context serves only one module, so Cython would parse each header again for each. A fork copies the
    context instead, and no module meets a header that it would not have read itself."""
    headers = {ext.name: headers_of(ext) for ext in group}
    shared = set.intersection(*headers.values())
    Errors.reset()
    Errors.open_listing_file(None)
    for name in sorted(shared):
        context.find_module(name, pos=(FileSourceDescriptor(group[0].sources[0]), 1, 0))
    if Errors.get_errors_count():
        raise SystemExit(1)
    while len(group) > 1:
        uses = Counter(name for ext in group for name in headers[ext.name] - shared)
        commonest = max(sorted(uses), key=uses.__getitem__, default=None)
        part = [ext for ext in group if commonest in headers[ext.name]] or group[:1]
        wait_for([forked(part, context, progress)])
        group = [ext for ext in group if ext not in part]
    if group and headers[group[0].name] != shared:
        translate_group(group, context, progress)
    elif group:
        translate_module(group[0], context)
        progress.advance(group[0], TRANSLATING)


def forked(group: list[Extension], context: Context, progress: Progress) -> BaseProcess:
    process = FORKING.Process(target=translate_group, args=(group, context, progress))
    process.start()
    return process


def wait_for(processes: list[BaseProcess]) -> None:
    """End the build if one of them has failed. Cython has then printed the cause."""
    for process in processes:
        process.join()
    if any(process.exitcode for process in processes):
        raise SystemExit(1)


def translate_module(ext: Extension, context: Context) -> None:
    """Write the C of a module whose headers the context has parsed, and keep it in the cache."""
    drop_uncalled_functions(context, Path(ext.sources[0]).read_text())
    if compile_single(ext.sources[0], compilation_of(ext), ext.name, context=context).num_errors:
        raise SystemExit(f"error: {ext.sources[0]} cannot be translated")
    c_file = Path(c_file_of(ext))
    c_file.write_text(with_short_error_paths(without_unused_types(c_file.read_text())))
    keep_c(ext)


def adjust_cython() -> None:
    """Spare Cython two checks that cannot fail."""
    # It searches each .pxd for cython.pymutex, which none has. That takes a tenth of its time.
    Scope.find_shared_usages_of_type = lambda *_: False
    check = AttributeNode.wrap_obj_in_nonecheck

    # A third of the checks for None would be of a method's own object, which the caller has checked.
    def check_unless_self(node: Any, scope: Any) -> None:
        entry = node.obj.entry if node.obj.is_name else None
        is_argument = entry and entry.name == "self" and entry.is_arg
        if not (is_argument and entry.scope.parent_scope.is_c_class_scope):
            check(node, scope)

    AttributeNode.wrap_obj_in_nonecheck = check_unless_self


def drop_uncalled_functions(context: Context, source: str) -> None:
    """Keep only the headers' inline functions that the source names, and those that they name in turn."""
    bodies = [body for body, _ in context.pxds.values()]
    names = set(re.findall(r"\w+", source))
    uncalled = [function for body in bodies for function in body.stats]
    while called := [function for function in uncalled
                     if function.entry.name in names or not function.entry.scope.is_module_scope]:
        names |= {node.name for function in called for node in TreePath.iterfind(function, "//NameNode")}
        uncalled = [function for function in uncalled if function not in called]
    for body in bodies:
        body.stats[:] = [function for function in body.stats if function not in uncalled]


def without_unused_types(text: str) -> str:
    """Return this C without the imports of classes that it never uses. Cython imports every class of every
    header, though a module needs one only to extend it, to make or test objects, or for a final method."""
    imports = re.compile(r"  __pyx_mstate->__pyx_ptype_(\w+) = __Pyx_ImportType(?:.*\n)+?"
                         r" *__Pyx_ImportType_CheckSize.*\n(?:.*__Pyx_GetVtable.*\n)?")
    declarations = re.compile(r"\n *(?:PyTypeObject \*|Py_(?:CLEAR|VISIT)\(\w+_state->|static struct \w+ \*)"
                              r"__pyx_(?:ptype|vtabptr)_\w+\)?;")
    used = set(re.findall(r"__pyx_(?:ptype|vtabptr)_(\w+)", declarations.sub("", imports.sub("", text))))
    return imports.sub(lambda match: match[0] if match[1] in used else "", text)


def with_short_error_paths(text: str) -> str:
    """Return this C with calls in place of what each error path would inline, and with no optimizer for the
    functions that serve only the import or a traceback."""
    text = re.sub(r"__pyx_L\d+_error:;\n(?: *__Pyx_XDECREF\(.*\n)+",
                  lambda match: match[0].replace("__Pyx_XDECREF(", "release_after_error("), text)
    text = re.sub(r'''PyErr_Format\(PyExc_AttributeError, "\\047NoneType[^"]*", ''', "raise_for_none(", text)
    rare = ("Import(?:Type|Function|VoidPtr|FromPxd)_", "Export", "ApiExport_", "GetVtable", "GetBuiltinName",
            "check_binary_version", "AddTraceback", "CreateCodeObjectForTraceback", "WriteUnraisable",
            "NonPyLong_", "(?:bisect|find|insert)_code_object")
    declaration = rf"\nstatic (?=[\w *]*\b__[Pp]yx_+(?:{'|'.join(rare)})\w*\()"
    return re.sub(declaration, "\nstatic CYTHON_SMALL_CODE ", text)


def headers_of(ext: Extension) -> set[str]:
    """Return the names of the modules whose .pxd this one reads."""
    paths = [digest_of(path)[0].removeprefix("Includes/") for path in sources_of(ext)]
    return {path.removesuffix(".pxd").removesuffix("/__init__").replace("/", ".")
            for path in paths if path.endswith(".pxd")}


def compilation_of(ext: Extension) -> CompilationOptions:
    return CompilationOptions(default_options, include_path=["."], **options_of(ext))


def options_of(ext: Extension) -> dict[str, object]:
    """Return the options of Cython. All that change the C belong here, since the fingerprint has them."""
    checks = {} if ext.name.startswith(WITHOUT_NONE_CHECKS) else NONE_CHECKS
    functions = LIKE_PYTHON if ext.sources[0].endswith(".py") else {}
    return {"compiler_directives": DIRECTIVES | checks | functions, "shared_utility_qualified_name": SHARED}


def repr_of_options(ext: Extension) -> str:
    return repr(options_of(ext))


def c_file_of(ext: Extension) -> str:
    return str(Path(ext.sources[0]).with_suffix(".c"))


def fingerprint_of(ext: Extension) -> str:
    """Return the key of a module's C in the cache. Cython's own key has the paths of the .pxd files that it
    ships, which lie in .venv, so no two clones would agree on it."""
    digests = sorted(map(digest_of, sources_of(ext)))
    parts = [Cython.__version__, ext.name, options_of(ext), our_cuts(), digests]
    return hashlib.sha256(repr(parts).encode()).hexdigest()


@cache
def our_cuts() -> list[str]:
    """Return the text of what makes the C differ from Cython's own."""
    functions = adjust_cython, drop_uncalled_functions, without_unused_types, with_short_error_paths
    return list(map(inspect.getsource, functions))


def sources_of(ext: Extension) -> set[str]:
    """Return the source, and all files that it cimports or includes, directly or not."""
    return set() if ext.name == SHARED else files_read_for(ext.sources[0])


@cache
def files_read_for(source: str) -> set[str]:
    found: set[str] = set()
    left = [source]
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
    with suppress(OSError), patch("Cython.Build.Cache.gzip_open", partial(gzip.open, compresslevel=1)):
        Cache(None).store_to_cache(result.c_file, fingerprint_of(ext), result)


class OwnSources(Context):
    """All .pxd files are ours or Cython's. Searching sys.path for each cimported name would take most of
    the time of a build in which little has changed."""

    def find_pxd_file(self, *args, **options):
        return super().find_pxd_file(*args, **options | {"sys_path": False})


if __name__ == "__main__":
    setup(ext_modules=modules(), cmdclass={"build_ext": Build}, options={"build_ext": {"parallel": CORES}})
