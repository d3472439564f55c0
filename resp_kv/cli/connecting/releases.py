"""The releases of nodes that the tools serve: their own, the one before, and any later one."""

from resp_kv import __version__
from resp_kv.cli.connecting.causes import Rejected


class TooOld(Rejected):
    """The node runs a release that this tool does not serve."""


def check_release(name: str, release: str) -> None:
    """Raise TooOld unless the tools serve the `resp_kv_version` that a node has reported at the login."""
    major, minor = major_and_minor(__version__)
    if major_and_minor(release) < (major, minor - 1):
        raise TooOld(f"{name} runs an older resp-kv, {release}, and the tools of {__version__} serve only "
                     "their own release and the one before: update it (docs/upgrading.md), or use the tools "
                     "of its own release")


def major_and_minor(release: str) -> tuple[int, ...]:
    return tuple(int(number) for number in release.split(".")[:2] if number.isdecimal())
