"""CLIENT: what a connection knows of itself, and what an operator may do to others.

The lines of LIST and INFO are written in client_lines.pyx. The rows that act on other clients are in
client_control.py, client-side caching in tracking.py.
"""

from functools import partial

from resp_kv.commands.connections.client_lines import line_of, lines_with_levels
from resp_kv.commands.other_nodes import for_their_clients
from resp_kv.commands.parsing import check_attribute, integer
from resp_kv.commands.portions import portions
from resp_kv.commands.reply_limit import ReplyBudget
from resp_kv.commands.table import arg, command, container
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import NO_REPLY, OK, Verbatim

container("client", group="connection", since="2.4.0", complexity="Depends on subcommand.",
          acl_categories=("@slow",), summary="Commands about client connections.")

own_command = partial(command, group="connection", flags="noscript loading stale",
                      acl_categories=("@slow", "@connection"))
TYPES = {b"normal": "normal", b"slave": "replica", b"replica": "replica", b"pubsub": "pubsub",
         b"master": "master"}
TYPE_ARGUMENTS = [
    arg("normal", "pure-token", "NORMAL"),
    arg("master", "pure-token", "MASTER", since="3.2.0"),
    arg("replica", "pure-token", "REPLICA", since="5.0.0"),
    arg("pubsub", "pure-token", "PUBSUB"),
]
LISTED_AT_ONCE = 400          # clients between two pauses of LIST
ON_OFF = arg("enabled", "oneof",
             args=[arg("on", "pure-token", "ON"), arg("off", "pure-token", "OFF")])


@own_command("client|id", arity=2, since="5.0.0",
             summary="The number of this connection; it only grows and is never reused.")
def client_id(client, args):
    return client.id


@own_command("client|getname", arity=2, since="2.6.9", summary="The name given with SETNAME.")
def getname(client, args):
    return client.name or None


@own_command("client|setname", arity=3, since="2.6.9", args=[arg("connection-name", "string")],
             tips=("request_policy:all_nodes", "response_policy:all_succeeded"),
             summary="Names this connection; an empty name takes the name away.")
def setname(client, args):
    check_attribute("Client names", args[2])
    client.name = args[2]
    return OK


@own_command(
    "client|setinfo", arity=4, since="7.2.0",
    tips=("request_policy:all_nodes", "response_policy:all_succeeded"),
    args=[arg("attr", "oneof", args=[arg("libname", "string", "LIB-NAME"),
                                     arg("libver", "string", "LIB-VER")])],
    summary="Notes which client library is used, and its version.",
)
def setinfo(client, args):
    attribute = args[2].lower()
    shown = args[2].decode("utf-8", "surrogateescape")
    if attribute not in (b"lib-name", b"lib-ver"):
        raise CommandError(f"ERR Unrecognized option '{shown}'")
    check_attribute(shown, args[3])
    setattr(client, attribute.decode().replace("-", "_"), args[3])
    return OK


@own_command("client|info", arity=2, since="6.2.0", tips=("nondeterministic_output",),
             summary="The line of CLIENT LIST that is about this connection.")
def client_info(client, args):
    return Verbatim(line_of(client) + b"\n")


@command(
    "client|list", arity=-2, flags="admin noscript loading stale", group="connection",
    since="2.4.0", complexity="O(N) where N is the number of client connections",
    tips=("nondeterministic_output",),
    acl_categories=("@admin", "@slow", "@dangerous", "@connection"),
    history=(
        ("2.8.12", "`id`"), ("5.0.0", "TYPE"), ("6.0.0", "`user`"),
        ("6.2.0", "`argv-mem`, `tot-mem`, `laddr`, `redir`; ID"),
        ("7.0.0", "`resp`, `multi-mem`, `rbs`, `rbp`"), ("7.0.3", "`ssub`"),
        ("7.2.0", "`lib-name`, `lib-ver`"), ("7.4.0", "`watch`"),
    ),
    args=[
        arg("client-type", "oneof", "TYPE", flags=["optional"], since="5.0.0",
            args=TYPE_ARGUMENTS),
        arg("client-id", "integer", "ID", flags=["optional", "multiple"], since="6.2.0"),
    ],
    summary="One line about each connection, or about those asked for.",
)
def client_list(client, args):
    lines, budget = [], ReplyBudget(client)
    for others in portions(listed(client, args), LISTED_AT_ONCE):
        if lines:
            yield
        lines.append(budget.charge(lines_with_levels(client.node, others)))
    for reply in (yield from for_their_clients(client, args)):
        lines.append(budget.charge(reply.partition(b"\r\n")[2][:-2]))
    return Verbatim(b"".join(lines))


def listed(client, args):
    clients = client.node.clients
    option = args[2].upper() if len(args) > 2 else None
    if option is None:
        return list(clients.values())
    if option == b"TYPE" and len(args) == 4:
        wanted = type_given(args[3])
        return [other for other in clients.values() if type_of(other) == wanted]
    if option == b"ID" and len(args) > 3:
        wanted = [integer(word, "ERR Invalid client ID") for word in args[3:]]
        return [clients[number] for number in wanted if number in clients]
    raise SyntaxFault()


def type_of(client):
    """As limits for unread replies distinguish them; who copies this node is no client."""
    return "pubsub" if client.subscriptions else "normal"


def type_given(word):
    try:
        return TYPES[word.lower()]
    except KeyError:
        shown = word.decode("utf-8", "surrogateescape")
        raise CommandError(f"ERR Unknown client type '{shown}'") from None


def age_s(client):
    return max(0, client.node.monotonic_ms - client.created_ms) // 1000


@own_command(
    "client|reply", arity=3, since="3.2.0",
    args=[arg("action", "oneof", args=[arg(name.lower(), "pure-token", name)
                                       for name in ("ON", "OFF", "SKIP")])],
    summary="Whether this connection gets replies: ON, OFF, or not for the next command (SKIP).",
)
def reply(client, args):
    mode = args[2].lower()
    if mode == b"on":
        client.reply_mode = "on"
        return OK
    if mode == b"off":
        client.reply_mode = "off"
    elif mode == b"skip":
        if client.reply_mode != "off":
            client.reply_mode = "skip"
    else:
        raise SyntaxFault()
    return NO_REPLY


@command("client|no-evict", arity=3, flags="admin noscript loading stale", group="connection",
         since="7.0.0", acl_categories=("@admin", "@slow", "@dangerous", "@connection"),
         args=[ON_OFF], summary="Marks this connection as one that is not to be evicted.")
def no_evict(client, args):
    client.no_evict = on_off(args[2])
    return OK


@own_command("client|no-touch", arity=3, since="7.2.0", args=[ON_OFF],
             summary="Whether this connection's reads leave the access time of keys alone.")
def no_touch(client, args):
    client.no_touch = on_off(args[2])
    client.node.others.renew_consistency(client)
    return OK


def on_off(word):
    try:
        return {b"on": True, b"off": False}[word.lower()]
    except KeyError:
        raise SyntaxFault() from None
