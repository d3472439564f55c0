"""A module for a real Redis that has the name and the saved form of its JSON module (stand_in_module.c)."""

import os
import subprocess
from pathlib import Path


def loading_options(folder):
    """Compile it into a folder, and return the options with which Redis loads it."""
    library = folder / "stand_in.so"
    subprocess.run([os.environ.get("CC", "cc"), "-std=gnu11", "-shared", "-fPIC", "-o", library,
                    Path(__file__).with_name("stand_in_module.c")], check=True)
    return "--loadmodule", str(library)
