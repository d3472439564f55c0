"""Before a node restarts, the program that is installed now reads its configuration once, as a trial.

Else a mistyped directive, or half an upgrade, would be found out when nobody is left to say so.
"""

import asyncio
import os
import sys
from subprocess import DEVNULL, PIPE

OPTION = "--test-config"
TIMEOUT_S = 60


async def rehearse(piped):
    """`piped`: the configuration that came on standard input, or None. Raises OSError, with the reason."""
    trial = await asyncio.create_subprocess_exec(
        sys.executable, *sys.orig_argv[1:], OPTION, stdin=PIPE, stdout=DEVNULL, stderr=PIPE)
    try:
        _, said = await asyncio.wait_for(trial.communicate(os.fsencode(piped or "")), TIMEOUT_S)
    except TimeoutError:
        trial.kill()
        raise OSError(f"the program did not read its configuration within {TIMEOUT_S} s") from None
    if trial.returncode:
        reason = " ".join(said.decode(errors="replace").split()).removeprefix("resp-kv: ")
        raise OSError(reason or f"the program ends with status {trial.returncode}")
