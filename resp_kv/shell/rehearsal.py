"""Before a node restarts, the program that is installed now reads its configuration once, as a trial.

Else a mistyped directive, or half an upgrade, would be found out when nobody is left to say so.
"""

import asyncio
import hashlib
import os
import sys
from subprocess import DEVNULL, PIPE

from resp_kv.shell.cluster.handshake import TWO_WAYS, accepted_secrets
from resp_kv.shell.folder_version import is_older
from resp_kv.shell.processes.start import inherited_descriptors

OPTION = "--test-config"
TIMEOUT_S = 60
SECRETS_VARIABLE = "RESP_KV_SECRETS_IN_USE"        # their digests, for the trial
CUT_OFF = ("other nodes still use a cluster-secret that this configuration lacks, so they would refuse this "
           "node. Keep it as cluster-old-secret, or write `none` there if they have none, until all nodes "
           "have the new one (docs/security.md)")


async def rehearse(piped, secrets=()):
    """`piped`: the configuration that came on standard input, or None. `secrets`: those that the node's
    links rest on. Raises OSError, with the reason."""
    trial = await asyncio.create_subprocess_exec(
        sys.executable, *sys.orig_argv[1:], OPTION, stdin=PIPE, stdout=DEVNULL, stderr=PIPE,
        pass_fds=inherited_descriptors(),
        env=os.environ | {SECRETS_VARIABLE: " ".join(map(digest_of, secrets))})
    try:
        _, said = await asyncio.wait_for(trial.communicate(os.fsencode(piped or "")), TIMEOUT_S)
    except TimeoutError:
        trial.kill()
        raise OSError(f"the program did not read its configuration within {TIMEOUT_S} s") from None
    if trial.returncode:
        reason = " ".join(said.decode(errors="replace").split()).removeprefix("resp-kv: ")
        raise OSError(reason or f"the program ends with status {trial.returncode}")


def lost_secrets(config):
    """In the trial: yield a sentence if the node would lose a secret that it needs."""
    secrets = accepted_secrets(config.get("cluster-secret").encode(),
                               config.get("cluster-old-secret").encode())
    kept = set(map(digest_of, secrets))
    if not kept.issuperset(os.environ.get(SECRETS_VARIABLE, "").split()):
        yield CUT_OFF


def older_cluster(config):
    """In the trial: yield a sentence if the node has links to members that this release would refuse."""
    if os.environ.get(SECRETS_VARIABLE) and is_older(config.get("dir")):
        yield f"the installed release cannot join a running cluster at this cluster version. {TWO_WAYS}"


def digest_of(secret):
    return hashlib.sha256(b"trial of " + secret).hexdigest()
