"""Settings in a form that compares equal when only their order or spelling differs."""

import re
from collections.abc import Hashable

from cluster.quorum.levels import code_of
from resp_kv.config.choices import UserChoices

MASTER = re.compile(r"\S+(?: \d+(?!\S))?")         # a name, and perhaps its database


def meaning_of_setting(name: str, value: str) -> Hashable:
    """A value that this release cannot read stands for itself."""
    try:
        if name in ("read-consistency", "write-consistency"):
            return int(code_of(value, writing=True))
        if name == "user-consistency":
            return frozenset(UserChoices().parse_text(value, None).items())
    except ValueError:
        return value
    return frozenset(MASTER.findall(value)) if name == "sentinel-master" else value
