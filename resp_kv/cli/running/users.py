"""What `resp-kv doctor` finds about users that differ between nodes. It names users, and never a hash."""

from collections.abc import Iterable, Iterator

from resp_kv.cli.asking import Connection, LoginRefused
from resp_kv.cli.failure import Failure
from resp_kv.cli.running.status import ASK_S
from resp_kv.printable import printable

NAMES_SHOWN_MAX = 10
REMEDY = "Give all nodes the same users (docs/security.md)"
STANDALONE_REMEDY = "They become the same when the nodes reach each other"


def of_users(addresses: Iterable[str], password: str, is_standalone: bool) -> Iterator[str]:
    """Yield a sentence for each finding. Nodes that do not answer, or do not allow ACL LIST, are left out."""
    remedy = STANDALONE_REMEDY if is_standalone else REMEDY
    groups: dict[frozenset[bytes], list[str]] = {}
    for address in addresses:
        try:
            with Connection(address, password, ASK_S) as node:
                groups.setdefault(frozenset(node.ask("ACL", "LIST", raw=True)), []).append(address)
        except Failure as failure:
            if isinstance(failure, LoginRefused):
                yield f"users differ: {address} refuses the login that another node accepts. {remedy}"
    if len(groups) > 1:
        lines = frozenset.union(*groups) - frozenset.intersection(*groups)
        names = sorted({printable(line.split(b" ")[1]) for line in lines})
        more = f" and {len(names) - NAMES_SHOWN_MAX} more" if len(names) > NAMES_SHOWN_MAX else ""
        places = " and ".join(f"({', '.join(group)})" for group in groups.values())
        yield f"users differ between {places}: {', '.join(names[:NAMES_SHOWN_MAX])}{more}. {remedy}"
