"""Where the C functions of Zstandard and CRC32C are, in the libraries that two Python packages bring along.

Flushes and compactions call them for every block, without the GIL; through the packages' own Python doors
they would need it for each call, and wait for it up to 5 ms (docs/decisions/0003). Both libraries have kept
the functions used here for years; which copy is used makes no difference to the files.

    CRC32C      libcrc32c, which google-crc32c's extension module is linked to; its wheels need glibc
    Zstandard   the extension module zstandard._cffi, which contains the library or is linked to the system's
"""

import ctypes
import importlib.util
from importlib.machinery import PathFinder


def addresses(module, names):
    """Of these functions in an extension module: a dict. ctypes never unloads a library."""
    library = library_of(module)
    return {name: ctypes.cast(getattr(library, name), ctypes.c_void_p).value for name in names}


def library_of(module):
    """The shared library that a module is. Its package is not imported, which would load other libraries
    that nothing here uses. Raises ImportError."""
    package = importlib.util.find_spec(module.partition(".")[0])
    found = package and PathFinder.find_spec(module, package.submodule_search_locations)
    if found is None:
        raise ModuleNotFoundError(f"the module {module} is not installed", name=module)
    try:
        return ctypes.CDLL(found.origin)
    except OSError as error:
        raise ImportError(f"cannot load {module}: {error}", name=module) from None
