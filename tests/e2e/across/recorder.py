"""A proxy in front of a node that changes nothing, and tells what a library has sent and got.

A new version of a library may stop sending MULTI, and caches often hide error replies from their callers.
"""

import socket
import socketserver
import threading
from contextlib import suppress

import hiredis
from redis.crc import key_slot

# Any other command of these libraries' transactions has its first argument as its key.
KEYS = {b"MSET": slice(1, None, 2), b"MGET": slice(1, None), b"DEL": slice(1, None)}
# Libraries load a script when it is missing, and ask for features of Redis Enterprise when they connect.
HARMLESS = ("NOSCRIPT", "MAINT_NOTIFICATIONS")


class Recorder(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), None)
        self.node = node
        self.port = self.server_address[1]
        self.url = f"redis://127.0.0.1:{self.port}/0"
        self.connections = []              # (commands, replies) of each
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, client, _):
        commands, replies = [], []
        self.connections.append((commands, replies))
        with socket.create_connection((self.node.host, self.node.port)) as server:
            answering = threading.Thread(target=carry, args=(server, client, replies), daemon=True)
            answering.start()
            carry(client, server, commands)
            answering.join()

    def committed_across_slots(self):
        """Return the commands of each such transaction as a text, like "EXPIRE MSET"."""
        return {b" ".join(sorted({words[0] for words in queued})).decode()
                for connection in self.connections for queued in committed(*connection)
                if len({key_slot(key) for words in queued for key in keys_of(words)}) > 1}

    def errors(self):
        return [error for _, replies in self.connections for error in errors_in(replies)
                if not any(word in error.upper() for word in HARMLESS)]


def carry(source, sink, values):
    """Each value is noted before it is passed on."""
    reader = hiredis.Reader(notEnoughData=...)
    with suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while piece := source.recv(1 << 16):
            reader.feed(piece)
            values.extend(iter(reader.gets, ...))
            sink.sendall(piece)
    with suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)


def committed(commands, replies):
    queued = []
    for (name, *arguments), reply in zip(commands, replies):
        if name.upper() == b"MULTI":
            queued = []
        elif reply == b"QUEUED":
            queued.append([name.upper(), *arguments])
        elif name.upper() == b"EXEC" and isinstance(reply, list):
            yield queued


def keys_of(words):
    return words[KEYS.get(words[0], slice(1, 2))]


def errors_in(replies):
    for reply in replies:
        if isinstance(reply, list):
            yield from errors_in(reply)
        elif isinstance(reply, hiredis.ReplyError):
            yield str(reply)
