"""Directives whose values are for nobody's eyes: no log line, error text or list shows them.

Those of Redis count as well: what somebody tries in vain is as secret as what works.
"""

SECRET = frozenset(
    "cluster-old-secret cluster-secret masterauth primaryauth requirepass sentinel-requirepass "
    "tls-client-key-file-pass tls-key-file-pass user".split())
REDACTED = "(redacted)"


def shown(setting) -> str:
    """A setting of the configuration as an error text may quote it."""
    return f"{setting.name} {REDACTED}" if setting.name in SECRET else str(setting)


def without_secret(name, text) -> str:
    """The value of a directive as CONFIG GET may show it."""
    return REDACTED if text and name in SECRET else text
