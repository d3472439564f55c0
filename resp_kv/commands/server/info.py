"""INFO: which sections, in which order. What stands in them is in info_sections.py."""

from cluster.placement.databases import is_whole
from resp_kv.commands.cluster.map_ports import is_tool
from resp_kv.commands.other_nodes import is_on_cluster_port
from resp_kv.commands.read_port import info_fields, is_on_read_port
from resp_kv.commands.server import info_sections
from resp_kv.commands.table import arg, command
from resp_kv.printable import printable
from resp_kv.resp.values import Verbatim

SECTIONS = {
    section.__name__: section
    for section in (
        info_sections.server, info_sections.clients, info_sections.memory, info_sections.persistence,
        info_sections.stats, info_sections.replication, info_sections.cpu, info_sections.hotkeys,
        info_sections.modules, info_sections.commandstats, info_sections.errorstats,
        info_sections.latencystats, info_sections.cluster, info_sections.keyspace, info_sections.engine,
        info_sections.loop, info_sections.resp_kv, info_sections.imports,
    )
}
COUNT_POLL_MS, COUNT_POLLS_MAX = 5, 200       # INFO waits a second at most for the keys to be counted
TITLES = {"cpu": "CPU", "resp_kv": "Resp_kv"}
ONLY_ON_REQUEST = ("commandstats", "latencystats", "engine", "loop", "resp_kv")
ALL = frozenset(SECTIONS) - {"imports"}       # that one reads keys, so it has to be named
DEFAULT = ALL - frozenset(ONLY_ON_REQUEST)
GROUPS = {"default": DEFAULT, "all": ALL, "everything": ALL}
# Clients split a value at these characters, so they are escaped in paths and labels. Some sections use them
# on purpose.
RESERVED = ",="
RESERVED_IN = {"commandstats": "", "errorstats": "", "latencystats": "", "keyspace": "", "engine": "="}
OF_ONE_REDIS = {"redis_mode": "standalone", "cluster_enabled": 0}


@command(
    "info", arity=-1, flags="loading stale", group="server", acl_categories=("@slow", "@dangerous"),
    tips=("nondeterministic_output", "request_policy:all_shards", "response_policy:special"),
    history=(("7.0.0", "Several sections in one call."),),
    args=[arg("section", "string", flags=["optional", "multiple"])],
    summary="The state of the server in sections; `all` shows every section.",
)
def info(client, args):
    wanted = wanted_sections(args[1:])
    counting = client.node.host.count_keys() if "keyspace" in wanted else None
    for _ in range(COUNT_POLLS_MAX if counting is not None and client.may_wait else 0):
        if counting.done:
            break
        yield COUNT_POLL_MS
    return Verbatim("\r\n".join(
        section_text(name, client, is_bare=len(args) == 1) for name in SECTIONS if name in wanted))


def wanted_sections(words):
    names = {word.decode("utf-8", "surrogateescape").lower() for word in words} or {"default"}
    wanted = set()
    for name in names:
        wanted |= GROUPS.get(name, {name})
    return wanted


def section_text(name, client, *, is_bare):
    title = TITLES.get(name, name.capitalize())
    reserved = RESERVED_IN.get(name, RESERVED)
    is_share = name == "keyspace" and is_on_cluster_port(client)
    fields = info_sections.keyspace(client.node, only_shown=True) if is_share else SECTIONS[name](client.node)
    if name == "server":
        fields = [*fields, *info_sections.sockets(client.node)]
    if name == "memory" and client.db in client.node.config.evicting_databases:
        fields = (dict(fields) | {"maxmemory_policy": client.node.config.get("eviction-policy")}).items()
    if name == "replication" and is_on_read_port(client):
        fields = [*info_fields(client), *[field for field in fields if field[0] != "role"]]
    if name in ("server", "cluster") and sees_one_redis(client, may_want_map=is_bare and name == "cluster"):
        fields = [(field, OF_ONE_REDIS.get(field, value)) for field, value in fields]
    lines = "".join(f"{field}:{value_text(value, reserved)}\r\n" for field, value in fields)
    return f"# {title}\r\n{lines}"


def sees_one_redis(client, *, may_want_map):
    """Return whether INFO tells this client of no cluster. Libraries choose a cluster client by that, which
    refuses keys of several slots, and every database but 0.

    `redis-cli --cluster` and the cluster client of redis-py 4 begin in database 0 at any port, and give up
    unless an INFO without arguments has cluster_enabled:1. Whoever asks in that way `may_want_map`."""
    if is_on_cluster_port(client):
        return False
    if client.db != 0 and is_whole(client.keyspace.database):
        return True
    return not (may_want_map or is_tool(client)) and client.node.others.may_span_slots(client)


def value_text(value, reserved):
    """A dict is written as Redis writes a replica's line: name=value,name=value. So is a tuple of pairs, in
    which a name may repeat."""
    if type(value) is dict:
        value = tuple(value.items())
    if type(value) is tuple:
        return ",".join(f"{name}={value_text(each, RESERVED)}" for name, each in value)
    return value if type(value) is int else printable(value, reserved)
