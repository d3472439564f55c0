"""What the page asks, as commands of a client: with the rights of who has logged in, and no others.

Texts are UTF-8; other bytes go through JSON as single surrogates and come back as they were.
"""

import asyncio
import codecs
import enum
import math
from types import SimpleNamespace
from typing import Any

from redis import ResponseError
from redis._parsers import Encoder, _AsyncRESP3Parser

from resp_kv.config.addresses import TOOL_NAME
from resp_kv.resp.encoding import encoded_commands

ANSWER_S = 10.0
BULK_BYTES_MAX = 16 << 20
START_BYTES, SKIP_BYTES = 8 << 10, 64 << 10
EXACT_INTEGER_MAX = 2**53


class LoginNeeded(Exception):
    """Or another one; the text is the node's."""


class Form(enum.Enum):
    """What becomes of the long strings of a reply."""

    BOUNDED = enum.auto()        # those above BULK_BYTES_MAX are an error
    WHOLE = enum.auto()          # for replies that do not go to the browser
    # Those above START_BYTES become {"start": text, "bytes": length}. Integers that JavaScript would round
    # become text, so that the page can name a version by its dot.
    SHORTENED = enum.auto()


class Start(bytes):
    """The first bytes of a string of this `length`."""

    length: int


class Replies(_AsyncRESP3Parser):
    """redis-py's parser. It keeps the whole text of errors, and no more of a string than the form allows."""

    EXCEPTION_CLASSES = {}

    def __init__(self, reader: asyncio.StreamReader, form: Form) -> None:
        super().__init__(SKIP_BYTES)
        self.form = form
        self.on_connect(SimpleNamespace(_reader=reader, encoder=Encoder("utf-8", "strict", False)))

    async def answer(self) -> dict[str, Any]:
        reply = await self.read_response(push_request=True)
        return {"error" if isinstance(reply, ResponseError) else "value": as_json(reply, self.form)}

    async def _read(self, length: int) -> bytes:
        if self.form is Form.BOUNDED and length > BULK_BYTES_MAX:
            raise EOFError("a reply is too long for a browser")
        if self.form is not Form.SHORTENED or length <= START_BYTES:
            return await super()._read(length)
        start = Start(await self._stream.readexactly(START_BYTES))
        start.length = length
        for left in range(length + 2 - START_BYTES, 0, -SKIP_BYTES):
            await self._stream.readexactly(min(left, SKIP_BYTES))
        return start


async def ask(reader, writer, login, commands, form=Form.BOUNDED):
    """The replies to [[word, ...], ...] over a new connection: {"value": ...} or {"error": ...} of each.
    `login`: (user, password) or None. Raises LoginNeeded, RedisError, OSError, TimeoutError, EOFError."""
    replies = Replies(reader, form)
    writer.write(encoded([["HELLO", "3", *(("AUTH", *login) if login else ()), "SETNAME", TOOL_NAME]]))
    async with asyncio.timeout(ANSWER_S):
        if "error" in (hello := await replies.answer()):
            raise LoginNeeded(hello["error"])
        # Not sooner: behind a refused login they would run as the default user.
        writer.write(encoded(commands))
        return [await replies.answer() for _ in commands]


def encoded(commands):
    return encoded_commands([[str(word).encode("utf-8", "surrogateescape") for word in words]
                             for words in commands])


def as_json(reply: Any, form: Form) -> Any:
    match reply:
        case Start():            # without a character that the cut has divided
            decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
            return {"start": decoder.decode(reply), "bytes": reply.length}
        case bytes():
            return reply.decode("utf-8", "surrogateescape")
        case dict():
            return {str(as_json(name, form)): as_json(value, form) for name, value in reply.items()}
        case list():
            return [as_json(each, form) for each in reply]
        case float() if not math.isfinite(reply):      # JSON has no number for an infinite score
            return str(reply)
        case int() if form is Form.SHORTENED and abs(reply) > EXACT_INTEGER_MAX:
            return str(reply)
    return str(reply) if isinstance(reply, ResponseError) else reply
