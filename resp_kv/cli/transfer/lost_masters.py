"""Waiting for a lost node to leave the map of slots, in which it stays until it is declared down.

Each master lists its share of the keys by its own map. So the shares are complete only when every master
answers, and none of them still names the lost one.
"""

import ssl
import sys
import time

from redis import AuthenticationError, ResponseError
from redis import ConnectionError as RedisConnectionError
from redis import TimeoutError as RedisTimeoutError

from resp_kv.cli.output import say
from resp_kv.cli.transfer.servers import Server, is_whole

ANSWER_S = 5.0
LOOK_S = 0.2
NODE_TIMEOUTS = 3                # so many are waited for at most
NODE_TIMEOUT_MS_MIN = 4000       # the default


def await_masters(server: Server) -> None:
    """Return when the shards of a resp-kv can be read, or when waiting has not helped. Raises RedisError."""
    if not server.is_cluster or not (complaint := complaint_about_masters(server)):
        return
    if all(is_whole(server.client_of(database)) for database in server.databases()):
        return
    wait_s = NODE_TIMEOUTS * node_timeout_ms(server) / 1000
    say(f"resp-kv: {complaint}; waiting up to {wait_s:.0f} s for the cluster to settle", file=sys.stderr)
    end_s = time.monotonic() + wait_s
    while time.monotonic() < end_s and complaint_about_masters(server):
        time.sleep(LOOK_S)


def complaint_about_masters(server: Server) -> str:
    """Return what is worth waiting for, or "". A refused command, login or certificate is not."""
    try:
        masters = server.masters()
    except ResponseError:
        return ""
    for host, port in masters:
        try:
            if server.masters((host, port), socket_timeout=ANSWER_S) != masters:
                return f"{host}:{port} has another map of slots"
        except (AuthenticationError, ResponseError):
            continue
        except (RedisConnectionError, RedisTimeoutError) as error:
            if not isinstance(error.__context__, ssl.SSLError):
                return f"{host}:{port} does not answer"
    return ""


def node_timeout_ms(server: Server) -> int:
    try:
        settings = server.client.config_get("cluster-node-timeout")
    except ResponseError:                  # its user may lack the right
        return NODE_TIMEOUT_MS_MIN
    return max(NODE_TIMEOUT_MS_MIN, int(settings.get("cluster-node-timeout", 0)))
