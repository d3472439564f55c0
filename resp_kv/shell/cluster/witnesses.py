"""A member whose store cannot be opened asks the other replicas whether they are whole.

It has no store, and so none of the parts of a node. It opens a link of its own to each of them, asks the
question of cluster/mending/replacement.py, and hangs up. It serves nobody while it waits.

A replica that has lost keys waits for this node, from which it can fetch nothing. So that one need not be
whole, as long as another replica of the partition is.
"""

import logging
import os
import socket
import time
from typing import Any

from cluster.bus.wire import frame_of, split_frame
from cluster.mending.replacement import Place, questions_for
from cluster.placement.document import DOCUMENT_FILE, from_json
from cluster.repair.format import (
    ANSWER,
    COMPLETE,
    KNOWN,
    MENDING,
    QUESTION,
    Message,
    decode_message,
    encode_known,
)
from resp_kv.shell import supervisor
from resp_kv.shell.cluster.handshake import Greeting, Identity, Refusal
from resp_kv.shell.durable_file import read_file
from resp_kv.shell.identity import Identity as StoredIdentity

log = logging.getLogger("resp_kv.damage")

ANSWER_S, PAUSE_S = 3.0, 0.5


def await_whole_replicas(config: Any, tls: Any, damage: str) -> bool:
    """Return True when the other replicas have said that they are whole, or False at once if this node is no
    member, or has the only copy of something. Raises OSError, DocumentError and IdentityError."""
    directory = config.get("dir")
    if (text := read_file(os.path.join(directory, DOCUMENT_FILE))) is None:
        return False
    document, identity = from_json(text), StoredIdentity(directory)
    me = document.indices.get(identity.node_id)
    questions = questions_for(document.assignments, me, document.dead) if me in document.present else None
    if questions is None:
        return False
    awaited: list[str] = []
    while True:
        missing = []
        answers: dict[str, dict[Place, int]] = {}
        for member in dict.fromkeys(member for member, _ in questions):
            place = document.members[member]
            asked = [places for other, places in questions if other == member]
            own = Identity(document.cluster_id, identity.node_id, identity.generation, 0, place.node_id)
            address = f"{place.ip}:{place.port}"
            try:
                answers[address] = answers_of(place, asked, own, config, tls)
            except Refusal as refusal:
                missing.append(f"{address} refuses: {refusal}")
            except (OSError, ValueError):
                missing.append(f"{address} does not answer")
        missing += [f"{address} is not whole itself" for address in not_whole_enough(answers)]
        if not missing:
            log.error("%s. The other replicas are whole, so this node sets its data aside", damage)
            return True
        if missing != awaited:
            awaited = missing
            log.error("%s. This node waits until the other replicas are whole, and then sets its data "
                      "aside: %s. If they do not come back, see `resp-kv check %s --salvage`",
                      damage, "; ".join(missing), directory)
            supervisor.report_ready()      # the other replicas may be started only after this one
        time.sleep(PAUSE_S)


def answers_of(place: Any, asked: list[list[Place]], own: Identity, config: Any,
               tls: Any) -> dict[Place, int]:
    """Return the bits that a member gives for each partition. Raises as a Call does."""
    with Call(place, tls.client if config.get("tls-cluster") else None) as call:
        call.greet(config, own._replace(clock_ms=time.time_ns() // 1_000_000))
        return {partition: bits for places in asked
                for partition, bits in zip(places, call.ask(places) or bytes(len(places)), strict=True)}


def not_whole_enough(answers: dict[str, dict[Place, int]]) -> list[str]:
    """Return the addresses of those that this node has to wait for."""
    whole = {partition for some in answers.values() for partition, bits in some.items() if bits & COMPLETE}
    return [address for address, some in answers.items()
            if not (some.keys() <= whole and all(bits & (COMPLETE | MENDING) for bits in some.values()))]


class Call:
    """A link that blocks. All methods raise OSError, ValueError and Refusal."""

    def __init__(self, place: Any, context: Any) -> None:
        self.node_id, self.received = place.node_id, b""
        self.sock = socket.create_connection((place.ip, place.bus_port), ANSWER_S)
        if context is not None:
            self.sock = context.wrap_socket(self.sock)

    def __enter__(self) -> "Call":
        return self

    def __exit__(self, *failure: object) -> None:
        self.sock.close()

    def greet(self, config: Any, own: Identity) -> None:
        greeting = Greeting(config.get("cluster-secret").encode(), opens=True,
                            old_secret=config.get("cluster-old-secret").encode())
        answer = greeting.hello()
        while answer is not None:
            self.sock.sendall(frame_of(answer[0], body=answer[1]))
            kind, body = self.receive("IJE")
            if kind == "E":
                raise Refusal(body.decode(errors="replace"))
            answer = greeting.take(kind, body, own)
        if greeting.other is None or greeting.other.node != self.node_id:
            raise Refusal("another node has its address")

    def ask(self, places: list[Place]) -> bytes:
        question = Message(KNOWN, 0, *places[0], 0, 0, 0, encode_known(places))
        self.sock.sendall(frame_of(QUESTION, body=question.encode()))
        answer = decode_message(self.receive(ANSWER)[1])
        return b"" if answer.complaint else bytes(answer.content)

    def receive(self, kinds: str) -> tuple[str, bytes]:
        """Return the kind and the body of the next frame that has one of these kinds."""
        end_s = time.monotonic() + ANSWER_S
        while time.monotonic() < end_s:
            if (frame := split_frame(self.received)) is not None:
                length, kind, _, _, body = frame
                self.received = self.received[length:]
                if kind in kinds:
                    return kind, body
            elif piece := self.sock.recv(1 << 16):
                self.received += piece
            else:
                break
        raise TimeoutError
