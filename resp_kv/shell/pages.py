"""What `metrics-port` answers to GET: for Prometheus, and for whoever has to know whether a node is well.

    /metrics    everything that is counted (metrics/families.py)
    /healthz    200 while the loop turns or runs a command; a thread answers it (busy/probes.pyx)
    /readyz     200 when clients are served here, and the node copies no data (cluster/readiness.py)

The other two are answered in the loop of the node, so nothing is read while it changes. There is no login:
the port shows numbers and addresses, no keys and no values, and is open to this machine alone unless
`metrics-bind` says more.
"""

import asyncio
import contextlib
import logging
from email.parser import HeaderParser

from prometheus_client import CollectorRegistry
from prometheus_client.exposition import choose_encoder

from resp_kv.metrics.families import collect
from resp_kv.printable import printable
from resp_kv.shell.busy.probes import REQUEST_BYTES_MAX, REQUEST_S, REQUESTS_MAX, ProbeThread

log = logging.getLogger("resp_kv.server")

TEXT = "text/plain; charset=utf-8"


class Collected:
    """What prometheus-client asks a registry for."""

    def __init__(self, node):
        self.node = node

    def collect(self):
        return collect(self.node)


class Pages:
    """`not_ready()`: why this node is not ready, "" if it is. `start(coroutine)` runs one in the loop."""

    def __init__(self, node, not_ready, listeners, start):
        self.registry, self.not_ready = CollectorRegistry(auto_describe=False), not_ready
        self.registry.register(Collected(node))
        self.listeners, self.start, self.readers = listeners, start, 0
        self.thread = ProbeThread(listeners, node)
        asyncio.get_running_loop().add_reader(self.thread.channel, self.take_requests)

    def stop(self):
        asyncio.get_running_loop().remove_reader(self.thread.channel)
        self.thread.stop()
        for sock in self.listeners:
            sock.close()

    def take_requests(self):
        for sock in self.thread.take():
            self.start(self.serve(sock))

    async def serve(self, sock):
        """One request; whoever is slow, sends too much or comes with too many others is left without an
        answer."""
        reader, writer = await asyncio.open_connection(sock=sock, limit=REQUEST_BYTES_MAX)
        self.readers += 1
        try:
            if self.readers <= REQUESTS_MAX:
                async with asyncio.timeout(REQUEST_S):
                    head = await reader.readuntil(b"\r\n\r\n")
                    writer.write(self.answer(head.decode("latin-1")))
                    await writer.drain()
        except (OSError, TimeoutError, asyncio.IncompleteReadError, asyncio.LimitOverrunError):
            pass
        except Exception:
            log.exception("a request at metrics-port failed")
        finally:
            self.readers -= 1
            with contextlib.suppress(OSError):
                writer.close()

    def answer(self, head):
        request, _, headers = head.partition("\r\n")
        method, _, rest = request.partition(" ")
        path = rest.partition(" ")[0].partition("?")[0]
        if method not in ("GET", "HEAD"):
            status, kind, body = "405 Method Not Allowed", TEXT, b"only GET and HEAD are answered here\n"
        else:
            status, kind, body = self.page(path, headers)
        shown = b"" if method == "HEAD" else body
        return (f"HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n"
                "Connection: close\r\n\r\n").encode() + shown

    def page(self, path, headers):
        """(status, content type, body)"""
        if path == "/metrics":
            encoder, kind = choose_encoder(HeaderParser().parsestr(headers).get("Accept", ""))
            return "200 OK", kind, encoder(self.registry)
        if path == "/readyz":
            reason = self.not_ready()
            if reason:
                return "503 Service Unavailable", TEXT, f"{printable(reason)}\n".encode()
            return "200 OK", TEXT, b"ok\n"
        return "404 Not Found", TEXT, b"there are /metrics, /healthz and /readyz\n"
