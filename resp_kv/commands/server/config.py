"""CONFIG: the directives of a running server. The rules are those of resp_kv/config/config.py."""

from functools import partial

from resp_kv.commands.help import help_command
from resp_kv.commands.other_nodes import (
    catch_up_users,
    confirm_change,
    propagate,
    sets_users,
    share_directives,
)
from resp_kv.commands.other_processes import changing, confirm_processes
from resp_kv.commands.server.introspection import every_row
from resp_kv.commands.table import arg, command, container
from resp_kv.config.kinds import Password
from resp_kv.errors import SyntaxFault
from resp_kv.resp.values import OK

container("config", group="server", since="2.0.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about the configuration.")

config_command = partial(command, group="server", flags="admin noscript loading stale",
                         since="2.0.0", acl_categories=("@admin", "@slow", "@dangerous"))

PATTERNS_AT_ONCE = 10         # between two pauses


@config_command(
    "config|get", arity=-3, args=[arg("parameter", "string", flags=["multiple"])],
    complexity="O(N) when N is the number of configuration parameters provided",
    history=(("7.0.0", "Several patterns in one call."),),
    summary="The values of the directives that match one of the patterns.",
)
def config_get(client, args):
    found = {}
    for count, pattern in enumerate(args[2:]):
        if count and count % PATTERNS_AT_ONCE == 0:
            yield
        found |= client.node.config.match(pattern)
    return found


@config_command(
    "config|set", arity=-4,
    complexity="O(N) when N is the number of configuration parameters provided",
    history=(("7.0.0", "Several directives in one call."),),
    tips=("request_policy:all_nodes", "response_policy:all_succeeded"),
    args=[arg("data", "block", flags=["multiple"],
              args=[arg("parameter", "string"), arg("value", "string")])],
    summary="Changes directives: all of those given, or none.",
)
def config_set(client, args):
    if len(args) % 2:
        raise SyntaxFault()
    if sets_users(client.node, args):
        yield from catch_up_users(client)
    with changing(client):
        if shared := client.node.others.shared_users if sets_users(client.node, args) else None:
            shared.quorum.check(client)
        if client.node.host.processes is None:
            client.node.config.set(list(zip(args[2::2], args[3::2], strict=True)))
        else:
            client.node.host.processes.set(client, args)
        client.node.missing_users.report()
        if shared:
            shared.configured(args)
        elif sets_users(client.node, args):
            client.node.others.note_users_changed()
    yield from share_directives(client, args)
    if b"notify-keyspace-events" in map(bytes.lower, args[2::2]):
        yield from propagate(client)
    yield from confirm_change(client, args, shared)
    return OK


@config_command("config|resetstat", arity=2,
                tips=("request_policy:all_nodes", "response_policy:all_succeeded"),
                summary="Sets the counters that INFO shows back to zero.")
def resetstat(client, args):
    with changing(client):
        reset_statistics(client.node)
        if client.node.host.processes is not None:
            client.node.host.processes.note_reset()
    yield from confirm_processes(client, args)
    return OK


def reset_statistics(node):
    node.stats.reset()
    if node.meter is not None:
        node.meter.reset()
    for row in every_row(node.commands):
        row.reset_stats()


@config_command("config|rewrite", arity=2, since="2.8.0",
                tips=("request_policy:all_nodes", "response_policy:all_succeeded"),
                summary="Writes the present values into the configuration file.")
def config_rewrite(client, args):
    yield from catch_up_users(client)
    with changing(client):
        users, group = client.node.users, client.node.host.processes
        users.check_rewritable()
        instead = group.server_lines() if group else {}
        instead["requirepass"] = Password().lines(users.password_for_configuration)
        client.node.config.rewrite(users.for_configuration, instead)
        client.node.others.note_config_rewritten()
        if shared := client.node.others.shared_users:
            shared.save(users=not client.node.config.get("aclfile"), requirepass=True)
    yield from confirm_change(client, args, shared, saved=True)
    return OK


help_command("config", since="5.0.0", acl_categories=("@slow",))
