"""Finds modules of others that hide the top-level packages `engine` and `cluster`.

Both names are common. A module of that name in the working directory or on PYTHONPATH is imported instead of
ours, and another distribution in the same environment overwrites our files. The import error that follows
would name some submodule and not the cause. The check here imports neither package, so it runs no foreign
code.
"""

from importlib.util import find_spec
from pathlib import Path

HOME = Path(__file__).resolve().parents[1]
PACKAGES = ("cluster", "engine")
MARK = b"part of resp-kv"        # in the docstring of each of our packages
OWN_ENVIRONMENT = "install resp-kv in an environment of its own, for example with pipx"


def shadowing_error() -> str | None:
    """Return a message that says which module hides one of our packages and what to do, or None."""
    for name in PACKAGES:
        ours = HOME / name / "__init__.py"
        if not ours.is_file() or MARK not in ours.read_bytes():
            return (f"its package '{name}' in {HOME} was replaced or removed, probably by another "
                    f"distribution that has a module of the same name: {OWN_ENVIRONMENT}")
        spec = find_spec(name)
        # A folder without __init__.py has no origin, and hides none of our modules.
        if spec is not None and spec.origin is not None and Path(spec.origin).resolve() != ours.resolve():
            return (f"{spec.origin} shadows resp-kv's own package '{name}'. Rename it, keep it out of the "
                    f"working directory and PYTHONPATH, or {OWN_ENVIRONMENT}")
    return None
