"""Checking the rights of both users before anything is written. docs/migrate.md lists them.

A right that only some imports need is named in a warning at the source, whose administrators may not grant
more than replication.
"""

from collections.abc import Iterator

from redis import ResponseError
from redis.exceptions import NoPermissionError

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import warn
from resp_kv.cli.transfer.follow.source.shards import Source
from resp_kv.cli.transfer.follow.target.keys import RECORD
from resp_kv.cli.transfer.follow.target.nodes import Nodes
from resp_kv.cli.transfer.servers import is_denied

KEY = RECORD.decode()
# Each is a command with enough arguments to be checked, and K stands for a key.
AT_TARGET = (
    "time", "select 0", "config get x", "evalsha x 0", "script load x", "multi", "exec", "function list",
    "function load x", "function delete x", "flushdb", "dbsize", "randomkey", "exists K", "type K", "get K",
    "set K x", "strlen K", "del K", "unlink K", "dump K", "restore K 0 x", "rename K K", "copy K K", "pttl K",
    "expire K 0", "persist K", "pexpiretime K", "pexpireat K 0", "hset K x x", "hmget K x", "hdel K x",
    "hget K x", "hexists K x", "hscan K 0", "hpexpiretime K FIELDS 1 x", "hpexpireat K 0 FIELDS 1 x",
    "sadd K x", "srem K x", "srandmember K", "sscan K 0", "zadd K 0 x", "zrem K x", "zcard K",
    "zscore K x", "zrange K 0 0", "zrangebyscore K 0 0", "zrevrangebyscore K 0 0")
AT_TARGET_CLUSTER = ("kv.where K", "kv.nodes", "kv.consistency", "readonly", "cluster slots")
PUBLISHING = ("publish any-channel x", "spublish any-channel x")
CONTAINERS = ("config", "script", "function", "cluster")
DENIED = """
local denied = {}
for _, command in ipairs(ARGV) do
  local words = {}
  for word in string.gmatch(command, '%S+') do words[#words + 1] = word == 'K' and KEYS[1] or word end
  if not redis.acl_check_cmd(unpack(words)) then denied[#denied + 1] = command end
end
return denied
"""


def check_target(nodes: Nodes) -> bool:
    """Raise Failure for missing rights. Returns whether the user may publish to any channel."""
    commands = (*AT_TARGET, *PUBLISHING, *(AT_TARGET_CLUSTER if nodes.is_cluster else ()))
    try:
        denied = [command.decode() for command in nodes.call(0, "EVAL", DENIED, 1, RECORD, *commands)]
    except NoPermissionError as error:
        raise Failure(f"the user of {nodes.server.name} needs +eval and all keys (~*): {error}") from None
    if needed := [right_for(command) for command in denied if command not in PUBLISHING]:
        raise Failure(f"the user of {nodes.server.name} lacks {' '.join(needed)}. Nothing was changed. "
                      "docs/migrate.md lists the rights that an import needs")
    if denied:
        warn(f"the user of {nodes.server.name} lacks +publish +spublish, or some channels (&*). The import "
             "stops at the first message that it may not pass on")
    return not denied


def right_for(command: str) -> str:
    name, *words = command.split()
    return f"+{name}|{words[0]}" if name in CONTAINERS else f"+{name}"


def check_source(source: Source) -> None:
    """Raise Failure for a right that the switch needs. PSYNC is tried by the link. Raises RedisError."""
    if source.is_cluster and is_refused(source, "CLUSTER", "NODES"):
        raise Failure(f"the user of {source.server.name} lacks +cluster|nodes. Nothing was changed")
    for text in source_warnings(source):
        warn(f"the user of {source.server.name} lacks {text}")


def source_warnings(source: Source) -> Iterator[str]:
    reading = [("DUMP", KEY), ("PTTL", KEY), ("SELECT", "0")]
    if denied := [f"+{words[0].lower()}" for words in reading if is_refused(source, *words)]:
        yield (f"{' '.join(denied)}, or some keys (~*). So the switch fails after a command whose result has "
               "to be copied, such as GEOSEARCHSTORE, and an interruption prolongs expiry times of Redis 6")
    has_minimum = "min_slaves_good_slaves" in source.info(None, "replication")
    if has_minimum and is_refused(source, "CONFIG", "GET", "min-replicas-to-write"):
        yield "+config|get. So the import may count for a min-replicas-to-write above 1"


def is_refused(source: Source, *words: str) -> bool:
    try:
        source.ask(None, *words)
    except ResponseError as error:
        return is_denied(error)
    return False
