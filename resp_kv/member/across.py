"""The regular work of transactions across slots (routing/across)."""

from collections.abc import Mapping
from typing import Any

from resp_kv.member.protocol import PeerProtocol, Service
from resp_kv.routing.across.resolver import ATTEMPT_REQUEST, Resolver
from resp_kv.routing.across.scheduler import Scheduler


class OpenTransactions(PeerProtocol):
    def __init__(self, router: Any) -> None:
        self.scheduler: Scheduler = router.across
        self.resolver = Resolver(router, self.scheduler)

    def services(self) -> Mapping[bytes, Service]:
        return {ATTEMPT_REQUEST: self.resolver.answer}

    def tick(self) -> None:
        self.scheduler.depart_soon()       # which ends those that have waited for too long
        if self.resolver.open_parts or self.resolver.seen:
            self.resolver.tick()
