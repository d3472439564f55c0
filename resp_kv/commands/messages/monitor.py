"""MONITOR: see everything that clients do."""

from resp_kv.commands.other_nodes import confirm_when_propagated
from resp_kv.commands.table import command
from resp_kv.errors import CommandError
from resp_kv.resp.values import OK


@command("monitor", arity=1, flags="admin noscript loading stale", group="server", since="1.0.0",
         acl_categories=("@admin", "@slow", "@dangerous"),
         summary="Shows this connection every command from now on; it makes all of them slower.")
def monitor(client, args):
    if client.transaction is not None:
        raise CommandError("ERR Command not allowed inside a transaction")
    client.node.observers.add_monitor(client)
    confirm_when_propagated(client)
    return OK
