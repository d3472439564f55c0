"""The port between nodes, as whoever reaches it finds it: a stranger, or one that knows the secret.

    with Caller(node.port) as caller:
        caller.greet(secret, node_id)      the frame that ended the greeting: J, or E with the reason
        caller.send(frame); caller.receive()
"""

import contextlib
import json
import socket
import time

from cluster.bus.wire import frame_of, split_frame
from resp_kv.shell.cluster.handshake import Greeting, Identity
from tests.e2e.two_servers import TIMEOUT_S

BUS_OFFSET = 10_000


class Caller:
    def __init__(self, port, host="127.0.0.1"):
        self.sock = socket.create_connection((host, port + BUS_OFFSET), TIMEOUT_S)
        self.rest = b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.sock.close()

    def send(self, frame):
        self.sock.sendall(frame)

    def receive(self):
        """(kind, header, key, body) of the next frame; None: the connection has ended."""
        while (found := split_frame(self.rest)) is None:
            with contextlib.suppress(ConnectionResetError):
                if piece := self.sock.recv(65536):
                    self.rest += piece
                    continue
            return None
        self.rest = self.rest[found[0]:]
        return found[1:]

    def greet(self, secret, node_id, generation=1, cluster=""):
        greeting = Greeting(secret.encode(), opens=True)
        me = Identity(cluster, node_id, generation, time.time_ns() // 1_000_000)
        answer = greeting.hello()
        while answer is not None:
            self.send(frame_of(answer[0], body=answer[1]))
            kind, _, _, body = self.receive()
            if kind == "E":
                return kind, json.loads(body)["error"]
            answer = greeting.take(kind, body, me)
        self.other = greeting.other
        return kind, greeting.other
