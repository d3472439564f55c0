"""What a connection asks of replicas where a command does not say otherwise.

Each part of it is what the connection has chosen (KV.CONSISTENCY), else what its user has (the directive
user-consistency), else what the node's configuration says. On a cluster the connection's Pipeline has the
result in compiled fields of the same names, since every GET and SET looks at it. A node without others works
it out when it is asked: one copy meets every level that it allows, but clients may say the same things to it
as to a cluster.
"""

from typing import Any

from cluster.bus.wire import SLOPPY, STRICT
from cluster.quorum import levels
from resp_kv.config.choices import Choices

CONNECTION_LIMIT = "the limit is the TIMEOUT of KV.CONSISTENCY"
USER_LIMIT = "the limit is the user's TIMEOUT in user-consistency"


class Consistency:
    """The configuration's, until something else is chosen."""

    def __init__(self, config):
        self.read_level = levels.code_of(config.get("read-consistency"), writing=False)
        self.write_level = levels.code_of(config.get("write-consistency"), writing=True)
        self.flags = usual_flags(config)
        self.read_timeout_ms = config.get("read-request-timeout")
        self.write_timeout_ms = config.get("write-request-timeout")
        self.own_limit = None


def usual_flags(config):
    return STRICT if config.get("sloppy-quorum") == "no" else 0


def consistency_of(client: Any) -> Consistency:
    """Return what applies to a connection, whether or not it has replicas."""
    applying = client.node.others.consistency_of(client)
    if applying is None:
        applying = Consistency(client.node.config)
        apply_choices(client, applying)
    return applying


def choices_of_user(client: Any) -> Choices | None:
    of_users: dict[str, Choices] = client.node.config.get("user-consistency")
    return of_users.get(client.user.name.decode(errors="surrogateescape"))


def has_own_levels(client: Any) -> bool:
    return client.choices is not None or choices_of_user(client) is not None


def apply_choices(client: Any, applying: Any) -> None:
    """Put the choices of a connection's user, and then its own, over those of the configuration."""
    if of_user := choices_of_user(client):
        override(applying, of_user, USER_LIMIT)
    if client.choices is not None:
        override(applying, client.choices, CONNECTION_LIMIT)


def override(applying: Any, choices: Choices, limit: str) -> None:
    """`limit` is what an error says of a time-out among these choices."""
    if choices.read is not None:
        applying.read_level = choices.read
    if choices.write is not None:
        applying.write_level = choices.write
    if choices.sloppy is not None:
        applying.flags = SLOPPY if choices.sloppy else STRICT
    if choices.timeout_ms is not None:
        applying.read_timeout_ms = applying.write_timeout_ms = choices.timeout_ms
        applying.own_limit = limit
