"""Values of a document as parts of a reply: as JSON text, or as values of RESP."""

from typing import Any

from resp_kv.commands.json.access import Request
from resp_kv.commands.parsing import INT64_MAX
from resp_kv.commands.reply_limit import ReplyBudget, ReplyTooLarge
from resp_kv.documents.text import VALUE_BYTES, parsed, scalar
from resp_kv.documents.values import DEPTH_MAX, Value, array_of, formatted, measure, size_of
from resp_kv.errors import CommandError
from resp_kv.resp.values import Simple

EXPAND, EXPAND1 = b"EXPAND", b"EXPAND1"
NEEDS_RESP3 = "ERR FORMAT argument is not supported on RESP2"
ARRAY, OBJECT = Simple("["), Simple("{")
BOOLEANS = {True: Simple("true"), False: Simple("false")}
REPLY_VALUE_BYTES = 2 * VALUE_BYTES                # it is parsed, and then built again for the reply
SHORT_TEXT_BYTES = 1 << 20       # the least max-reply-bytes


class Printer:
    """Builds the parts of one reply, and raises ReplyTooLarge before they exceed max-reply-bytes.

    `layout` has the options INDENT, NEWLINE and SPACE. `expansion` is EXPAND, EXPAND1, or None for text."""

    def __init__(self, request: Request) -> None:
        self.request, self.size, self.parsed_values = request, 0, 0
        self.layout: dict[bytes, bytes] = {}
        self.expansion: bytes | None = None

    def choose_format(self, word: bytes, plain: bytes) -> None:
        """`plain` is the command's name for the format of text."""
        name = word.upper()
        if name not in (plain, EXPAND, EXPAND1):
            raise CommandError("ERR wrong reply format")
        if self.request.client.resp != 3:
            raise CommandError(NEEDS_RESP3)
        self.expansion = None if name == plain else name

    def charge(self, size: int) -> None:
        self.size += size
        if self.size > SHORT_TEXT_BYTES and self.size > (bytes_max := self.bytes_max()):
            raise ReplyTooLarge(bytes_max)

    def bytes_max(self) -> int:
        return ReplyBudget(self.request.client).bytes_max

    def text_of(self, value: Value) -> bytes:
        """Like a string, one value alone is never refused."""
        if self.size:
            self.charge(value.end - value.start)
        else:
            self.size = value.end - value.start
        return value.text

    def array_of(self, values: list[Value]) -> bytes:
        if len(values) == 1:
            return b"[%b]" % self.text_of(values[0])
        if values:
            self.charge(size_of(values))
        return array_of(values)

    def laid_out(self, text: bytes) -> bytes:
        if not self.layout:
            return text
        indent, newline, space = [self.layout.get(name, b"") for name in (b"INDENT", b"NEWLINE", b"SPACE")]
        result = formatted(text, indent, newline, space, self.bytes_max())
        if result is None:
            raise ReplyTooLarge(self.bytes_max())
        self.charge(len(result) - len(text))
        return result

    def parsed(self, value: Value) -> Any:
        """The parts of a reply are in memory together, so the limit applies to their sum."""
        text, budget = self.text_of(value), self.request.budget
        count, _ = measure(text, DEPTH_MAX)
        self.parsed_values += count
        budget.check_memory(REPLY_VALUE_BYTES * self.parsed_values)
        budget.spend(count)
        return parsed(text, budget)

    def expanded(self, value: Value) -> Any:
        """EXPAND gives maps, arrays and scalars. EXPAND1 leaves strings and containers as text."""
        if self.expansion == EXPAND:
            return _with_signed_integers(self.parsed(value))
        if self.expansion is None or value.type in ("string", "array", "object"):
            return self.laid_out(self.text_of(value))
        return resp_number(scalar(value.text))


def resp_number(number: Any) -> Any:
    """RESP has no integers above the signed ones of 64 bits."""
    return float(number) if type(number) is int and number > INT64_MAX else number


def _with_signed_integers(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _with_signed_integers(member) for name, member in value.items()}
    return list(map(_with_signed_integers, value)) if isinstance(value, list) else resp_number(value)


def tagged(value: Any) -> Any:
    """Return a parsed value as JSON.RESP does: a container is an array that begins with its bracket."""
    if isinstance(value, dict):
        return [OBJECT, *[part for name, member in value.items() for part in (name, tagged(member))]]
    if isinstance(value, list):
        return [ARRAY, *map(tagged, value)]
    return BOOLEANS[value] if isinstance(value, bool) else resp_number(value)
