"""Registers the requests of other nodes for a dump. The code that serves them is loaded with the first."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from resp_kv.member.protocol import PeerProtocol, Service
from resp_kv.shell.dumps.protocol import DUMP_REQUEST


@dataclass
class DumpRequests(PeerProtocol):
    server: Any

    def services(self) -> Mapping[bytes, Service]:
        return {DUMP_REQUEST: lambda body, then, _: self.server.open_dumps().source.answer(body, then)}
