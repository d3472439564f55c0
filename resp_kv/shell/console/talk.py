"""What the page asks, as commands of a client: with the rights of who has logged in, and no others.

Texts are UTF-8; other bytes go through JSON as single surrogates and come back as they were.
"""

import asyncio
import math
from collections.abc import Callable
from typing import Any

ANSWER_S = 10.0
BULK_BYTES_MAX = 16 << 20


def double(text):
    """JSON has no number for an infinite score."""
    return float(text) if math.isfinite(float(text)) else text


ATOMS: dict[bytes, Callable[[str], Any]] = {
    b"+": str, b":": int, b",": double, b"(": str, b"#": "t".__eq__, b"_": lambda text: None}


class LoginNeeded(Exception):
    """Or another one; the text is the node's."""


class Refused(str):
    """An error reply."""


async def ask(reader, writer, login, commands):
    """The replies to [[word, ...], ...] over a new connection: {"value": ...} or {"error": ...} of each.
    `login`: (user, password) or None. Raises LoginNeeded, OSError, TimeoutError, EOFError."""
    hello = ["HELLO", "3", *(("AUTH", *login) if login else ()), "SETNAME", "console"]
    writer.write(encoded(hello))
    async with asyncio.timeout(ANSWER_S):
        answer = await reply(reader)
        if isinstance(answer, Refused):
            raise LoginNeeded(answer)
        # Not sooner: behind a refused login they would run as the default user.
        writer.write(b"".join(map(encoded, commands)))
        return [shown(await reply(reader)) for _ in commands]


def encoded(words):
    texts = [str(word).encode("utf-8", "surrogateescape") for word in words]
    return b"*%d\r\n" % len(texts) + b"".join([b"$%d\r\n%b\r\n" % (len(text), text) for text in texts])


def shown(answer):
    return {"error": answer} if isinstance(answer, Refused) else {"value": answer}


async def reply(reader) -> Any:
    line = (await reader.readuntil(b"\r\n"))[:-2]
    kind, text = line[:1], line[1:].decode("utf-8", "surrogateescape")
    if kind == b"-":
        return Refused(text)
    if kind in ATOMS:
        return ATOMS[kind](text)
    count = int(text)
    if kind in (b"$", b"=", b"!"):
        if count > BULK_BYTES_MAX:
            raise EOFError("a reply is too long for a browser")
        bulk = None if count < 0 else (await reader.readexactly(count + 2))[:-2].decode(
            "utf-8", "surrogateescape")
        return Refused(bulk) if kind == b"!" else bulk
    if kind == b"%":
        return {str(await reply(reader)): await reply(reader) for _ in range(count)}
    if kind in (b"*", b"~", b">"):
        return None if count < 0 else [await reply(reader) for _ in range(count)]
    raise EOFError(f"a reply that begins with {kind!r}")
