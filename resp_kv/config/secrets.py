"""Directives whose values are for nobody's eyes: no log line, error text or list shows them.

Those of Redis count as well: what somebody tries in vain is as secret as what works.
"""

from resp_kv.config.words import quoted

SECRET = frozenset(
    "cluster-old-secret cluster-secret masterauth primaryauth requirepass sentinel-requirepass "
    "tls-client-key-file-pass tls-key-file-pass user".split())
REDACTED = "(redacted)"
NO_SECRET = "none"                 # as cluster-old-secret: the cluster is gaining its first one


def shown(setting) -> str:
    """A setting of the configuration as an error text may quote it."""
    if setting.name == "rename-command" and any(setting.words[1:]):      # the new name serves as a password
        return f"{setting.name} {quoted(setting.words[0])} {REDACTED}"
    return f"{setting.name} {REDACTED}" if setting.name in SECRET else str(setting)


def without_secret(name, text) -> str:
    """The value of a directive as CONFIG GET may show it."""
    return REDACTED if text and name in SECRET else text
