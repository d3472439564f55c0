"""A module for a real Redis that has the name and the saved form of its JSON module (stand_in_module.c).

If REDIS_JSON_MODULE has the path of a real RedisJSON 2, the tests use that instead."""

import os
import subprocess
from pathlib import Path

REAL_MODULE = os.environ.get("REDIS_JSON_MODULE")


def loading_options(folder):
    """Compile it into a folder, and return the options with which Redis loads it."""
    if REAL_MODULE:
        return "--loadmodule", REAL_MODULE
    library = folder / "stand_in.so"
    subprocess.run([os.environ.get("CC", "cc"), "-std=gnu11", "-shared", "-fPIC", "-o", library,
                    Path(__file__).with_name("stand_in_module.c")], check=True)
    return "--loadmodule", str(library)
