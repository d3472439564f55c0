"""Answers the calls (peer_calls.py) of another node's HOTKEYS.

    HOTKEYS TOP metric                          from any member
    HOTKEYS START option ..., STOP, GET, RESET  from another process behind this port

commands/hot_keys/findings.py has the form of the replies.
"""

from collections.abc import Mapping

from resp_kv.commands.hot_keys.findings import as_reply
from resp_kv.commands.hot_keys.options import parse_options
from resp_kv.commands.hot_keys.run import findings_of_run, reset_run, start_run, stop_run
from resp_kv.commands.hot_keys.watch import RANKINGS, findings_of_watch
from resp_kv.errors import CommandError
from resp_kv.member.peer_calls import refusal
from resp_kv.member.protocol import CallHandler, PeerProtocol
from resp_kv.node.node import Node


class HotKeyCalls(PeerProtocol):
    def __init__(self, node: Node) -> None:
        self.node = node

    def calls(self) -> Mapping[bytes, CallHandler]:
        return {b"HOTKEYS": self.answer}

    def answer(self, member: int, args: list[bytes]) -> object:
        match args:
            case [b"TOP", ranking] if ranking in RANKINGS:
                return as_reply(findings_of_watch(self.node, RANKINGS[ranking]))
            case [b"GET"]:
                return as_reply(findings_of_run(self.node))
            case [b"START", *words]:
                try:
                    start_run(self.node, parse_options(words, is_cluster=True))
                except CommandError as error:
                    return error
            case [b"STOP"]:
                stop_run(self.node)
            case [b"RESET"]:
                reset_run(self.node)
            case _:
                return refusal()
        return as_reply(None)
