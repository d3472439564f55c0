"""A proxy in front of a real node that injects faults. It stores nothing, and invents only error replies.

`faults` is played in order, one for each KV command or PEXPIRETIME:

    b"NOQUORUM ..."       this error is the reply, and the node does not get the command
    DROP_BEFORE           the connection breaks, and the node does not get the command
    DROP_AFTER            the node runs the command, and the connection breaks
    SILENT                the node runs the command, and no reply comes
    After(b"TIMEOUT x")   the node runs the command, and this error is the reply
    None                  no fault
"""

import socketserver
import threading
from collections import deque
from contextlib import closing
from dataclasses import dataclass

from tests.e2e.two_servers import Link

DROP_BEFORE, DROP_AFTER, SILENT = "drop before", "drop after", "silent"


@dataclass
class After:
    error: bytes


class FaultyProxy:
    """`commands` has the names of those commands that clients have sent, also of those that met a fault."""

    def __init__(self, node):
        self.node = node
        self.faults = deque()
        self.commands = []

    def __enter__(self):
        proxy = self

        class Handler(socketserver.StreamRequestHandler):
            def handle(self):
                with closing(Link(proxy.node.port)) as link:
                    proxy.serve(self.rfile, self.wfile, link)

        self.server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.address = f"127.0.0.1:{self.server.server_address[1]}"
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.01,))
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.thread.join()
        self.server.server_close()

    def serve(self, source, sink, link):
        while words := read_command(source):
            reply = self.reply(words, link)
            if reply is None:
                return
            sink.write(reply)

    def reply(self, words, link):
        """Return the bytes for the client, or None to break its connection."""
        if not words[0].startswith((b"KV.", b"PEXPIRETIME")):
            return link.ask(*words)
        self.commands.append(words[0].decode())
        fault = self.faults.popleft() if self.faults else None
        if isinstance(fault, bytes):
            return b"-%s\r\n" % fault
        if fault == DROP_BEFORE:
            return None
        reply = link.ask(*words)
        if isinstance(fault, After):
            return b"-%s\r\n" % fault.error
        return {DROP_AFTER: None, SILENT: b""}.get(fault, reply)


def read_command(source):
    """Return the words of the next command, or none when the client has closed its connection."""
    header = source.readline()
    words = []
    for _ in range(int(header[1:] or 0)):
        length = int(source.readline()[1:])
        words.append(source.read(length + 2)[:-2])
    return words
