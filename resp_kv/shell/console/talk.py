"""What the page asks, as commands of a client: with the rights of who has logged in, and no others.

Texts are UTF-8; other bytes go through JSON as single surrogates and come back as they were.
"""

import asyncio
import codecs
import enum
import math
from collections.abc import Callable
from typing import Any

from resp_kv.config.sentinel import TOOL_NAME

ANSWER_S = 10.0
BULK_BYTES_MAX = 16 << 20
START_BYTES, SKIP_BYTES = 8 << 10, 64 << 10
EXACT_INTEGER_MAX = 2**53


def double(text):
    """JSON has no number for an infinite score."""
    return float(text) if math.isfinite(float(text)) else text


ATOMS: dict[bytes, Callable[[str], Any]] = {
    b"+": str, b":": int, b",": double, b"(": str, b"#": "t".__eq__, b"_": lambda text: None}


class LoginNeeded(Exception):
    """Or another one; the text is the node's."""


class Refused(str):
    """An error reply."""


class Form(enum.Enum):
    """What becomes of the long strings of a reply."""

    BOUNDED = enum.auto()        # those above BULK_BYTES_MAX are an error
    WHOLE = enum.auto()          # for replies that do not go to the browser
    # Those above START_BYTES become {"start": text, "bytes": length}. Integers that JavaScript would round
    # become text, so that the page can name a version by its dot.
    SHORTENED = enum.auto()


async def ask(reader, writer, login, commands, form=Form.BOUNDED):
    """The replies to [[word, ...], ...] over a new connection: {"value": ...} or {"error": ...} of each.
    `login`: (user, password) or None. Raises LoginNeeded, OSError, TimeoutError, EOFError."""
    hello = ["HELLO", "3", *(("AUTH", *login) if login else ()), "SETNAME", TOOL_NAME]
    writer.write(encoded(hello))
    async with asyncio.timeout(ANSWER_S):
        answer = await reply(reader, form)
        if isinstance(answer, Refused):
            raise LoginNeeded(answer)
        # Not sooner: behind a refused login they would run as the default user.
        writer.write(b"".join(map(encoded, commands)))
        return [shown(await reply(reader, form)) for _ in commands]


def encoded(words):
    texts = [str(word).encode("utf-8", "surrogateescape") for word in words]
    return b"*%d\r\n" % len(texts) + b"".join([b"$%d\r\n%b\r\n" % (len(text), text) for text in texts])


def shown(answer):
    return {"error": answer} if isinstance(answer, Refused) else {"value": answer}


async def start_of(reader: asyncio.StreamReader, count: int) -> dict[str, str | int]:
    """Read a long string, and keep only its start, without a character that the cut would divide."""
    decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
    start = decoder.decode(await reader.readexactly(START_BYTES))
    for left in range(count + 2 - START_BYTES, 0, -SKIP_BYTES):
        await reader.readexactly(min(left, SKIP_BYTES))
    return {"start": start, "bytes": count}


async def reply(reader, form) -> Any:
    line = (await reader.readuntil(b"\r\n"))[:-2]
    kind, text = line[:1], line[1:].decode("utf-8", "surrogateescape")
    if kind == b"-":
        return Refused(text)
    if kind == b":" and form is Form.SHORTENED and abs(int(text)) > EXACT_INTEGER_MAX:
        return text
    if kind in ATOMS:
        return ATOMS[kind](text)
    count = int(text)
    if kind == b"$" and form is Form.SHORTENED and count > START_BYTES:
        return await start_of(reader, count)
    if kind in (b"$", b"=", b"!"):
        if count > BULK_BYTES_MAX and form is not Form.WHOLE:
            raise EOFError("a reply is too long for a browser")
        bulk = None if count < 0 else (await reader.readexactly(count + 2))[:-2].decode(
            "utf-8", "surrogateescape")
        return Refused(bulk) if kind == b"!" else bulk
    if kind == b"%":
        return {str(await reply(reader, form)): await reply(reader, form) for _ in range(count)}
    if kind in (b"*", b"~", b">"):
        return None if count < 0 else [await reply(reader, form) for _ in range(count)]
    raise EOFError(f"a reply that begins with {kind!r}")
