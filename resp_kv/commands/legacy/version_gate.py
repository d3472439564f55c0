"""The commands and options that wait for the cluster version, because a node of an older release lacks them.

A command is checked twice. Its client's node checks it before it is queued or sent anywhere
(`check_command`); only rows with the trait GATED get that far, so other commands pay nothing. Its body checks
again (`require`), which covers scripts and commands that do not leave their node. The body lets a job pass:
the node that sent it may have learned of the upgrade before this one.
"""

from collections.abc import Callable
from typing import Any

from cluster.placement.cluster_version import JSON_DOCUMENTS, MORE_BIT_OPERATIONS, REDIS_7_4
from resp_kv.errors import CommandError
from resp_kv.node.legacy import is_upgraded

RELEASES = {REDIS_7_4: "0.3.0", JSON_DOCUMENTS: "0.4.0"}       # the first that knows each version
NEW_COMMANDS = frozenset(("msetex", "xackdel", "xdelex"))
REFERENCE_OPTIONS = frozenset((b"KEEPREF", b"DELREF", b"ACKED"))
LAST_ENTRY, NO_VALUES = "XREAD with the id +", "HSCAN with NOVALUES"
JSON_COMMANDS = "json."
NEW_BIT_OPERATIONS = frozenset((b"ANDOR", b"DIFF", b"DIFF1", b"ONE"))


def check_command(client: Any, name: str, args: list[bytes]) -> None:
    """Raise CommandError if a command with the trait GATED has to wait for the upgrade."""
    if name.startswith(JSON_COMMANDS):
        check_documents(client.node)
    elif name == "bitop":
        require_bit_operation(client, args[1].upper())
    elif not is_upgraded(client.node):
        feature = name.upper() if name in NEW_COMMANDS else NEW_OPTIONS[name](args)
        if feature is not None:
            raise CommandError(refusal_of(feature))


def require(client: Any, feature: str) -> None:
    """Raise CommandError unless a body may use a feature, which the error names."""
    if not (is_upgraded(client.node) or was_checked_by_sender(client)):
        raise CommandError(refusal_of(feature))


def require_documents(client: Any) -> None:
    """The same for the body of a JSON command."""
    if not was_checked_by_sender(client):
        check_documents(client.node)


def require_bit_operation(client: Any, operation: bytes) -> None:
    if operation in NEW_BIT_OPERATIONS and client.node.cluster_version < MORE_BIT_OPERATIONS and (
            not was_checked_by_sender(client)):
        raise CommandError(refusal_of(f"BITOP {operation.decode()}", MORE_BIT_OPERATIONS))


def was_checked_by_sender(client: Any) -> bool:
    return getattr(client, "is_guest", False) or hasattr(client, "is_peer")


def check_documents(node: Any) -> None:
    if not offers_documents(node):
        raise CommandError(refusal_of("JSON", JSON_DOCUMENTS))


def offers_documents(node: Any) -> bool:
    return bool(node.cluster_version >= JSON_DOCUMENTS)


def is_offered(node: Any, name: str) -> bool:
    """Return whether COMMAND shows a command, by which some clients decide whether to use it."""
    if name.startswith(JSON_COMMANDS):
        return offers_documents(node)
    return name not in NEW_COMMANDS or is_upgraded(node)


def refusal_of(feature: str, version: int = REDIS_7_4) -> str:
    return (f"ERR {feature} needs cluster version {version}: run `resp-kv cluster upgrade` when all nodes "
            f"have release {RELEASES[version]} or later")


def reference_option_in(args: list[bytes]) -> str | None:
    """Look through the options of XADD or XTRIM, which end at the first word that is none."""
    at = 2
    while at < len(args):
        word = args[at].upper()
        if word in REFERENCE_OPTIONS:
            return f"the option {word.decode()}"
        if word in (b"MAXLEN", b"MINID", b"LIMIT"):
            at += 3 if args[at + 1:at + 2] in ([b"="], [b"~"]) else 2
        elif word == b"NOMKSTREAM":
            at += 1
        else:
            break
    return None


def last_entry_in(args: list[bytes]) -> str | None:
    """The ids are the second half of the words behind STREAMS."""
    at = next((at for at in range(1, len(args), 2) if args[at].upper() == b"STREAMS"), len(args))
    return LAST_ENTRY if b"+" in args[(at + 1 + len(args)) // 2:] else None


def no_values_in(args: list[bytes]) -> str | None:
    return NO_VALUES if b"NOVALUES" in map(bytes.upper, args[3::2]) else None


NEW_OPTIONS: dict[str, Callable[[list[bytes]], str | None]] = {
    "hscan": no_values_in, "xadd": reference_option_in, "xread": last_entry_in, "xtrim": reference_option_in,
}
