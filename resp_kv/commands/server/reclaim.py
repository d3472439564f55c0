"""KV.RECLAIM: the dead data of this node, and freeing it (shell/dead_data/reclamation.py)."""

from typing import Any

from resp_kv.commands.table import arg, command
from resp_kv.errors import SyntaxFault


@command(  # type: ignore[untyped-decorator]
    "kv.reclaim", arity=-1, flags="admin noscript loading stale", group="server",
    acl_categories=("@admin", "@slow", "@dangerous"), tips=("nondeterministic_output",),
    args=[arg("action", "oneof", flags=["optional"], args=[
        arg("start", "pure-token", "START"), arg("stop", "pure-token", "STOP")])],
    complexity="O(N), N the number of partitions; the work goes on in the background",
    summary="Starts or stops freeing the dead data of this node, or shows how far that is.",
)
def reclaim(client: Any, args: list[bytes]) -> Any:
    words = [word.upper() for word in args[1:]]
    if words not in ([], [b"START"], [b"STOP"]):
        raise SyntaxFault()
    return client.node.host.reclaim(starts=b"START" in words, stops=b"STOP" in words)
