"""Connections to the servers that MIGRATE sends keys to.

One that is idle is kept for a while, so that moving key after key does not use up the ports. It serves only
commands with the same login and database. Errors have Redis's words.
"""

import asyncio

from resp_kv.resp.encoding import encoded_commands

IDLE_S, IDLE_MAX = 10, 16
PIECE_BYTES = 64 << 10
NO_CONNECTION = "IOERR error or timeout connecting to the client"
BROKEN = "IOERR error or timeout {} to target instance"


class Targets:
    def __init__(self):
        self.idle = {}                   # (address, greeting) -> (Target, the timer that closes it)

    async def ask(self, address, greeting, commands, timeout_ms, context):
        """As Host.ask_server; `context`: an SSLContext, or None. Raises OSError."""
        name, timeout_s = (address, greeting), timeout_ms / 1000
        target = self.take(name) or await connect(address, timeout_s, context)
        try:
            refusal = await target.greet(greeting, timeout_s)
            lines = [refusal] * len(commands) if refusal else await target.ask(commands, timeout_s)
        except BaseException:
            target.close()
            raise
        if all(line.startswith((b"+OK", b":")) for line in lines):
            self.keep(name, target)
        else:
            target.close()
        return lines

    def keep(self, name, target):
        if name in self.idle or len(self.idle) >= IDLE_MAX:
            target.close()
        else:
            timer = asyncio.get_running_loop().call_later(IDLE_S, lambda: self.idle.pop(name)[0].close())
            self.idle[name] = target, timer

    def take(self, name):
        """None if there is none, or the other side has closed it."""
        if name not in self.idle:
            return None
        target, timer = self.idle.pop(name)
        timer.cancel()
        if target.reader.at_eof() or target.writer.is_closing():
            target.close()
            return None
        return target


async def connect(address, timeout_s, context):
    try:
        host, port = address[0].decode(), int(address[1])
        if "\0" in host or not 0 <= port < 1 << 16:
            raise ValueError(address)
        return Target(*await asyncio.wait_for(asyncio.open_connection(host, port, ssl=context), timeout_s))
    except ConnectionRefusedError:
        raise OSError(BROKEN.format("writing")) from None
    except (OSError, ValueError):
        raise OSError(NO_CONNECTION) from None


class Target:
    """A time-out is the longest silence, however long all of it takes."""

    def __init__(self, reader, writer):
        self.reader, self.writer = reader, writer

    async def greet(self, greeting, timeout_s):
        """The first reply that is not OK, as an error, or None. Keys wait for it: they might land in another
        database."""
        lines = await self.ask(greeting, timeout_s)
        return next((b"-" + line.removeprefix(b"-") for line in lines if line != b"+OK"), None)

    async def ask(self, commands, timeout_s):
        text, doing = memoryview(encoded_commands(commands)), "writing"
        try:
            for at in range(0, len(text), PIECE_BYTES):
                self.writer.write(text[at:at + PIECE_BYTES])
                await asyncio.wait_for(self.writer.drain(), timeout_s)
            doing = "reading"
            return [(await asyncio.wait_for(self.reader.readuntil(), timeout_s)).rstrip() for _ in commands]
        except (OSError, EOFError, RuntimeError, asyncio.LimitOverrunError):
            raise OSError(BROKEN.format(doing)) from None

    def close(self):
        self.writer.transport.abort()
