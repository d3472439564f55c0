"""A connection on the bus of a node that has not opened its data, and so has no driver.

witnesses.py and shell/migration/roll_call.py use it.
"""

import asyncio
import json
from typing import Any

from cluster.bus.wire import BadFrame, frame_of, split_frame
from cluster.members.seeds import Address
from cluster.placement.document import DOCUMENT_BYTES_MAX
from resp_kv.shell.cluster.handshake import Greeting, Identity, OlderCluster, Refusal
from resp_kv.shell.cluster.peers import complaint_in


class EarlyLink:
    """All methods raise OSError, ValueError and Refusal."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, address: Address,
                 opens: bool) -> None:
        self.reader, self.writer = reader, writer
        self.address, self.opens = address, opens
        self.received = b""

    async def greet(self, config: Any, me: Identity) -> Identity:
        """Return who is there. A running node that has called gets no last answer, or it would send
        requests."""
        greeting = Greeting(config.get("cluster-secret").encode(), self.opens,
                            old_secret=config.get("cluster-old-secret").encode())
        answer = greeting.hello() if self.opens else None
        while greeting.other is None:
            if answer is not None:
                self.send(*answer)
            kind, body = await self.receive()
            if kind == "E" and self.opens:
                # Only release 0.1.0 refuses a hello, because its handshake is another one.
                raise (OlderCluster if greeting.expected == "I" else Refusal)(complaint_in(body))
            try:
                answer = greeting.take(kind, body, me)
            except Refusal as refusal:
                if not self.opens:
                    self.send("E", json.dumps({"error": str(refusal)}).encode())
                raise
        other: Identity = greeting.other
        if answer is not None and other.waiting_epoch:
            self.send(*answer)
        return other

    def send(self, kind: str, body: bytes) -> None:
        self.writer.write(frame_of(kind, body=body))

    async def receive_next(self, kind: str, start: bytes = b"") -> bytes:
        """Return the body of the next frame of this kind that begins like this."""
        while True:
            found, body = await self.receive()
            if found == kind and body.startswith(start):
                return body

    async def receive(self) -> tuple[str, bytes]:
        while (frame := split_frame(self.received)) is None:
            if len(self.received) > DOCUMENT_BYTES_MAX:
                raise BadFrame("a frame is too long")
            if not (piece := await self.reader.read(1 << 16)):
                raise ConnectionResetError
            self.received += piece
        length, kind, _, _, body = frame
        self.received = self.received[length:]
        return kind, body
