"""The error for a Redis Sentinel's configuration, and for redis-server's flag `--sentinel`.

Such a file has many lines `sentinel ...`, and some hold passwords. They get one error, which quotes only the
names of the masters.
"""

from collections.abc import Sequence

from resp_kv.config.loader import Setting
from resp_kv.config.sentinel import NAME

DIRECTIVE = "sentinel"


def refusal(settings: Sequence[Setting]) -> str:
    """Return the error for these uses of the directive `sentinel`."""
    names = [setting.words[1] for setting in settings
             if len(setting.words) > 1 and setting.words[0].lower() == "monitor"]
    masters = [f"`sentinel-master {name}`" for name in dict.fromkeys(names) if NAME.fullmatch(name)]
    return ("'sentinel' cannot be kept: resp-kv needs no separate Sentinels and no sentinel.conf, since each "
            "node can answer as one. Add `sentinel-port 26379` and "
            f"{', '.join(masters) or '`sentinel-master NAME`'} to the configuration of every node "
            "(docs/clients.md#failover-with-sentinel)")
