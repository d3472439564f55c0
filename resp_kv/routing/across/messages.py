"""The PUBLISH commands of an attempt, which outlast the leader of its home (messages/bundles.py).

They run with the decision, and form a bundle that is named by the attempt. No receipt has to keep it: if the
answer is lost, the node of the clients makes the copies from their commands.
"""

from collections.abc import Callable
from typing import Any

from resp_kv.messages.bundles import NAME, Bundle
from resp_kv.messages.channels import KEY_EVENT_KIND, PLAIN_KIND, SHARD_KIND, Message
from resp_kv.routing.across.parts import Header

KINDS = {"publish": PLAIN_KIND, "spublish": SHARD_KIND}


def bundled(node: Any, header: Header, messages: list[Message], report: Any) -> list[Message | Bundle]:
    """Return what a step sends after its commit. Events stay apart, since only the leader knows them."""
    published = [one for one in messages if one.kind != KEY_EVENT_KIND]
    bundle = node.observers.job_messages.bundle(published, report, header.origin, header.lane, header.number)
    if bundle is None or bundle.is_too_large():
        return [*messages]
    return [*[one for one in messages if one.kind == KEY_EVENT_KIND], bundle]


class Copies:
    """Sends the messages of the `jobs` of an attempt whose decision has lost its answer."""

    def __init__(self, node: Any, header: Header, jobs: list[Any]) -> None:
        self.node = node
        messages = [Message(KINDS[row.name], args[1], args[2], 0, 0)
                    for job in jobs for row, args in job.commands() if row.name in KINDS]
        self.bundle = Bundle(NAME.pack(header.origin, header.lane, header.number), messages, None)

    def start(self, then: Callable[[], object]) -> None:
        if self.bundle.messages and not self.bundle.is_too_large():
            self.node.observers.job_messages.repeat(self.bundle.lines(), then)
        else:
            then()
