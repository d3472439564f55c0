"""The server's MemberHost (resp_kv/member/host.py, which has the contract of each method)."""

import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from cluster.members.membership import Membership
from resp_kv.member.users.saved import FILE as USERS_FILE
from resp_kv.node.node import Node
from resp_kv.shell.cluster.peers import Peers
from resp_kv.shell.durable_file import read_file, replace_file
from resp_kv.shell.periodic import until_next
from resp_kv.shell.users.sources import UserSources


@dataclass
class ShellMemberHost:
    server: Any
    peers: Peers
    membership: Membership

    def is_reachable(self, member: int) -> bool:
        address = self.membership.address_of(member)
        return address in self.peers.outgoing or address not in self.peers.retries

    def is_about_to_link(self) -> bool:
        return bool(self.server.cluster.rollback.inquiry.is_about_to_link(self.peers.now_ms))

    def is_stopping(self) -> bool:
        return bool(self.server.stopping.is_set())

    def until_next_ms(self, period_ms: int) -> float:
        return 1000 * until_next(self.server.loop, period_ms / 1000)

    def report_pressure_to(self, report: Callable[[float], None]) -> None:
        self.server.driver.brake.on_pressure = report

    def delay_writes(self, usec_per_kib: float) -> None:
        self.server.driver.brake.others_usec_per_kib = usec_per_kib

    def users_file(self) -> "DiskFile":
        return DiskFile(os.path.join(self.server.directory, USERS_FILE))

    def user_sources(self, node: Node) -> UserSources:
        return UserSources(node)


@dataclass
class DiskFile:
    path: str

    def read(self) -> bytes | None:
        content: bytes | None = read_file(self.path)
        return content

    def write(self, content: bytes) -> None:
        replace_file(self.path, content)
