"""Reading small keys from resp-kv with all that they hold, for `export` and `restore --to`.

DUMP has Redis 7.0's form, which lacks the times at which consumers were last active. So a stream that has
consumers is read once more, with XINFO.
"""

from collections.abc import Sequence

from resp_kv.cli.transfer.dumps import read_dumps
from resp_kv.cli.transfer.pipeline import Pipeline
from resp_kv.cli.transfer.plain import read_plain
from resp_kv.cli.transfer.values import Value
from resp_kv.rdb.streams import STREAMS


def read_own_values(pipeline: Pipeline, keys: Sequence[bytes]) -> list[Value]:
    """Return the values of one batch, each as a payload or as content. Raises RedisError."""
    values = {value.key: value for value in read_dumps(pipeline, keys)}
    if streams := [key for key, value in values.items() if _has_consumers(value)]:
        values |= {value.key: value for value in read_plain(pipeline, streams)}
    return list(values.values())


def _has_consumers(value: Value) -> bool:
    if value.payload is None or value.payload[0] not in STREAMS:
        return False
    content = value.decoded().content
    state = None if content is None else content.stream
    return state is not None and any(group.consumers for group in state.groups)
