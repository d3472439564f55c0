"""`resp-kv import`: copies a running Redis, all types and expiry times, while it goes on working.

    a pass    SCAN there; of each key DUMP and PTTL on both sides; RESTORE here what is different
    the end   a pass that found nothing to copy, or PASSES_MAX of them while clients go on writing

So the last pass is the proof of the ones before, and whatever ends in the middle is begun again by the same
command: what has arrived is compared and not copied. Nothing is ever written to the source.

Payloads of two servers differ for the same value (packed or not, another order), so they are compared by
what they hold.
"""

from contextlib import suppress
from itertools import count, repeat
from typing import NamedTuple
from urllib.parse import urlsplit

from redis import ConnectionPool, Redis, RedisError, ResponseError
from redis.cluster import RedisCluster

from resp_kv.cli.failure import Failure
from resp_kv.cli.output import progress, tell
from resp_kv.commands.keys.dump import FOOTER_BYTES
from resp_kv.commands.keys.rdb_reader import Reader
from resp_kv.commands.keys.rdb_values import STRING, StructError, collection

KEYS_AT_ONCE = 200
PASSES_MAX = 5
REFUSED_SHOWN = 10
FAR_APART = ("a", "b")           # slots 15495 and 3300
LIFE_MS_APART = 2000             # of one deadline, asked of two servers one after the other


class Pass(NamedTuple):
    """What one pass has met. `refused`: (key, the target's error), the first of them."""

    seen: int
    copied: int
    refused: list


def connected(url):
    """A client for redis://[:password@]host[:port][/db], or rediss://. Raises Failure."""
    if "://" not in url:
        raise Failure(f"write the address as a URL, such as redis://{url.rpartition('@')[2]}")
    try:
        parts = urlsplit(url)
        # redis-py would take anything else for database 0.
        if parts.scheme != "unix" and not (parts.path.strip("/") or "0").isdecimal():
            raise Failure(f"{shown(url)}: the database must be a number, as in redis://HOST:PORT/3")
        client = Redis(connection_pool=ConnectionPool.from_url(url, socket_timeout=60))
        client.ping()
    except (RedisError, OSError, ValueError) as error:
        raise Failure(f"cannot reach {shown(url)}: {error}") from None
    return client


def shown(url):
    """Without the password."""
    scheme, _, rest = url.partition("://")
    return f"{scheme}://{rest.rpartition('@')[2]}"


def databases(source, url):
    """[(number, keys), ...]: the one that the address names, or all that hold something."""
    if url.partition("://")[2].partition("/")[2].partition("?")[0]:
        return [(source.connection_pool.connection_kwargs.get("db", 0), source.dbsize())]
    if "resp_kv_version" in source.info("server"):         # its INFO may be old, and is of one node
        numbers = list(range(int(source.config_get("databases")["databases"])))
    elif source.info("cluster").get("cluster_enabled"):    # this node may be empty while others are not
        numbers = sorted({0, *listed(source)})
    else:
        numbers = listed(source)
    sizes = {db: sum(server.dbsize() for server in servers_of(source, url, db)) for db in numbers}
    return [(db, keys) for db, keys in sizes.items() if keys]


def listed(source):
    return [int(name[2:]) for name in source.info("keyspace")]


def servers_of(source, url, database):
    """Clients whose SCANs together show each key of a database once."""
    own = at(source, database)
    if not source.info("cluster").get("cluster_enabled") or is_whole(own):
        return [own]
    greet = ask_for_shares if "resp_kv_version" in source.info("server") else None
    cluster = RedisCluster.from_url(urlsplit(url)._replace(path="").geturl(), redis_connect_func=greet)
    return [at(node.redis_connection, database) for node in cluster.get_primaries()]


def ask_for_shares(connection):
    """A connection that reads the map is shown its node's share, whatever `cluster-scan` says. It does so
    under a name of its own, or plain redis-py clients on this host would be taken for cluster clients."""
    connection.send_command("CLIENT", "SETINFO", "LIB-NAME", "resp-kv")
    with suppress(ResponseError):          # its user may lack the right
        connection.read_response()
    connection.send_command("CLUSTER", "SLOTS")
    connection.read_response()


def is_whole(client):
    """Whether resp-kv keeps all keys of the client's database together: then every node shows them all."""
    if "resp_kv_version" not in client.info("server"):
        return False
    first, second = [fields(client.execute_command("KV.WHERE", key))[b"partition"] for key in FAR_APART]
    return first == second


def fields(reply):
    """A map, which RESP2 sends as a list."""
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))


def at(client, number):
    """The same server, another database."""
    options = {**client.connection_pool.connection_kwargs, "db": number}
    return Redis(connection_pool=ConnectionPool(
        connection_class=client.connection_pool.connection_class, **options))


def copy_pass(source, target, step):
    """Make every key of `source` the same in `target`; `step(keys)` is told how many are done."""
    cursor, seen, copied, refused = 0, 0, 0, []
    while True:
        cursor, keys = source.scan(cursor, count=KEYS_AT_ONCE)
        ours, theirs = held(target, keys), held(source, keys)
        changed = [(key, their) for key, our, their in zip(keys, ours, theirs) if not is_same(our, their)]
        errors = restore(target, changed)
        refused += errors[:REFUSED_SHOWN - len(refused)]
        seen, copied = seen + len(keys), copied + len(changed) - len(errors)
        step(len(keys))
        if not cursor:
            return Pass(seen, copied, refused)


def held(client, keys):
    """[(payload or None, milliseconds left, -1 for ever), ...]"""
    pipe = client.pipeline(transaction=False)
    for key in keys:
        pipe.dump(key)
        pipe.pttl(key)
    answers = pipe.execute()
    # A key that expires between the two questions would otherwise be copied without a deadline.
    return [(None if life_ms in (0, -2) else payload, life_ms)
            for payload, life_ms in zip(answers[::2], answers[1::2])]


def is_same(ours, theirs):
    (payload, life_ms), (their_payload, their_life_ms) = ours, theirs
    if payload is None or their_payload is None:
        return payload is their_payload
    if (life_ms < 0) != (their_life_ms < 0) or abs(life_ms - their_life_ms) > LIFE_MS_APART:
        return False
    return payload == their_payload or content(payload) == content(their_payload)


def content(payload):
    """What a payload of DUMP holds, in a form that two servers agree on."""
    kind, reader = payload[0], Reader(payload[1:-FOOTER_BYTES])
    try:
        if kind == STRING:
            return reader.string()
        value = collection(kind, reader, zip(count(1), repeat(0)).__next__)
    except StructError:
        return payload
    if value.name == "list":
        return value.slice(0, len(value))
    if value.name == "stream":
        return value.entries.slice(0, len(value)), value.last_id, sorted(value.groups)
    return sorted(value.members() if value.name == "set" else value.items())


def restore(target, changed):
    """[(key, error), ...] of what the target does not take. One that is gone there goes here."""
    pipe = target.pipeline(transaction=False)
    for key, (payload, life_ms) in changed:
        if payload is None:
            pipe.delete(key)
        else:
            pipe.restore(key, max(life_ms, 0), payload, replace=True)
    answers = pipe.execute(raise_on_error=False)
    return [(key, answer) for (key, _), answer in zip(changed, answers) if isinstance(answer, RedisError)]


def copy_libraries(source, target):
    """[(name, error), ...] of the function libraries that the target does not take."""
    try:
        libraries = [fields(library) for library in source.function_list(withcode=True)]
    except ResponseError:                  # older than Redis 7, or its user lacks the right
        return []
    pipe = target.pipeline(transaction=False)
    for library in libraries:
        pipe.function_load(library[b"library_code"], replace=True)
    return [(b"library " + library[b"library_name"], answer)
            for library, answer in zip(libraries, pipe.execute(raise_on_error=False))
            if isinstance(answer, RedisError)]


def copy(url, target_url):
    """Copy until a pass finds nothing to do. The last Pass, and how many were copied in all."""
    source, target = connected(url), connected(target_url)
    copied = 0
    try:
        found = databases(source, url)
        pairs = [(server, at(target, db)) for db, _ in found for server in servers_of(source, url, db)]
        for number in range(1, PASSES_MAX + 1):
            title = "copying" if number == 1 else f"comparing, pass {number}"
            with progress(title, sum([keys for _, keys in found])) as step:
                passes = [copy_pass(theirs, ours, step) for theirs, ours in pairs]
            last = Pass(sum([one.seen for one in passes]), sum([one.copied for one in passes]),
                        [row for one in passes for row in one.refused][:REFUSED_SHOWN])
            copied += last.copied
            if last.copied == 0:
                break
        last.refused.extend(copy_libraries(source, target))
    except (RedisError, OSError) as error:
        raise Failure(f"stopped: {error}; run the same command again to resume") from None
    return last, copied


def import_from(url, target_url, as_json=False):
    """The command: progress on the terminal, a sentence at the end; exit code 1 if something is missing."""
    last, copied = copy(url, target_url)
    tell(as_json, {"copied": copied, "keys": last.seen, "equal": not (last.refused or last.copied)},
         f"{copied} keys copied from {shown(url)}; {last.seen} keys there")
    if last.refused:
        raise Failure("not copied:\n" + "\n".join(
            [f"  {key.decode('utf-8', 'replace')}: {error}" for key, error in last.refused]))
    if last.copied:
        raise Failure(f"{last.copied} keys still changed during the last comparison: stop the applications "
                      "that write there, and run this once more")
    if not as_json:
        print("both hold the same: compared key by key")
