"""The JSON commands on arrays. A negative index counts from the end."""

from resp_kv.commands.json.access import (
    NO_PATH,
    OPTIONAL_PATH,
    PATH,
    VALUE,
    Request,
    json_command,
    read_each,
    read_lengths,
    reply_of,
    update_each,
    wrong_arity,
    wrong_type,
)
from resp_kv.commands.json.replies import Printer
from resp_kv.commands.parsing import integer
from resp_kv.commands.table import KEY, arg
from resp_kv.documents.comparisons import is_same
from resp_kv.documents.editing import Change, Result, extended, without
from resp_kv.documents.paths import Path
from resp_kv.documents.text import canonical, check_depth
from resp_kv.documents.values import Array, Value, root_of
from resp_kv.errors import CommandError

VALUES = arg("value", "string", flags=["multiple"])
START, STOP = arg("start", "integer"), arg("stop", "integer")
FORMATS = [arg(name.lower(), "pure-token", name) for name in ("STRINGS", "EXPAND1", "EXPAND")]
NO_ARRAY = "not an array"


def update_arrays(request: Request, path: Path, change: Change[Result]) -> object:
    return reply_of(path, update_each(request, path, ["array"], change, NO_ARRAY))


@json_command("arrappend", arity=-4, flags="write denyoom", args=[KEY, PATH, VALUES],
              summary="Appends values to the arrays at a path, and gives their lengths.")
def arrappend(request: Request) -> object:
    return _insert(request, None, request.args[3:])


@json_command("arrinsert", arity=-5, flags="write denyoom", args=[KEY, PATH, arg("index", "integer"), VALUES],
              summary="Inserts values before an index of the arrays at a path, and gives their lengths.")
def arrinsert(request: Request) -> object:
    return _insert(request, integer(request.args[3]), request.args[4:])


def _insert(request: Request, index: int | None, words: list[bytes]) -> object:
    """An index of None stands for the end."""
    path, text = request.path(), b",".join([canonical(word, request.budget) for word in words])

    def change(array: Array) -> tuple[bytes, int]:
        length = len(array)
        if index is not None and not -length <= index <= length:
            raise CommandError("ERR index out of bounds")
        check_depth(text, array.depth + 1)
        following = None if index is None else array.child(index)
        if following is None:
            return extended(array, text), length + len(words)
        before, after = array.document[array.start:following.start], array.document[following.start:array.end]
        return b"".join([before, text, b",", after]), length + len(words)

    return update_arrays(request, path, change)


@json_command("arrpop", arity=-2, flags="write",
              summary="Removes and gives an element of the arrays at a path.",
              args=[KEY, arg("format", "oneof", "FORMAT", flags=["optional"], args=FORMATS),
                    arg("place", "block", flags=["optional"], args=[
                        PATH, arg("index", "integer", flags=["optional"])])])
def arrpop(request: Request) -> object:
    args, printer, path_at = request.args, Printer(request), 2
    if len(args) > 3 and args[2].upper() == b"FORMAT":
        printer.choose_format(args[3], b"STRINGS")
        path_at = 4
    path, index = request.path(path_at), integer(args[path_at + 1]) if len(args) > path_at + 1 else -1
    if path.is_legacy and printer.expansion is not None:
        raise CommandError("ERR Legacy paths are supported only with FORMAT STRINGS")

    def change(array: Array) -> tuple[bytes, object]:
        element = array.child(min(index, len(array) - 1) if index >= 0 else index)
        if element is None:
            return array.text, None
        return without(array, [element]), printer.expanded(element)

    return update_arrays(request, path, change)


@json_command("arrtrim", arity=5, flags="write", args=[KEY, PATH, START, STOP],
              summary="Keeps a range of the arrays at a path, both ends included, and gives their lengths.")
def arrtrim(request: Request) -> object:
    path, start, stop = request.path(), integer(request.args[3]), integer(request.args[4])

    def change(array: Array) -> tuple[bytes, int]:
        length = len(array)
        first, last = _counted_from_start(start, length), min(_counted_from_start(stop, length), length - 1)
        opening, closing = array.child(first), array.child(last)
        if first > last or opening is None or closing is None:
            return b"[]", 0
        return b"[%b]" % array.document[opening.start:closing.end], last - first + 1

    return update_arrays(request, path, change)


def _counted_from_start(index: int, length: int) -> int:
    return index if index >= 0 else max(0, index + length)


@json_command("arrlen", arity=-2, flags="readonly", args=[KEY, OPTIONAL_PATH],
              summary="Gives the lengths of the arrays at a path.")
def arrlen(request: Request) -> object:
    return read_lengths(request, "array", len, CommandError(f"{NO_PATH} or {NO_ARRAY}"))


@json_command("arrindex", arity=-4, flags="readonly",
              args=[KEY, PATH, VALUE, arg("range", "block", flags=["optional"], args=[
                  START, arg("stop", "integer", flags=["optional"])])],
              summary="Gives the first index of a value in the arrays at a path, or -1.")
def arrindex(request: Request) -> object:
    if len(request.args) > 6:
        raise wrong_arity(request)
    start, stop, *_ = *map(integer, request.args[4:]), 0, 0
    path, document = request.path(), request.open()
    wanted = root_of(canonical(request.args[3], request.budget), request.budget)
    if not document.exists:
        raise CommandError(NO_PATH)
    return read_each(document, path, "array", lambda array: _index_in(array, wanted, start, stop),
                     wrong_type("array"))


def _index_in(array: Array, wanted: Value, start: int, stop: int) -> int:
    """`stop` is excluded, and 0 stands for the end. A `start` beyond the end is the last element."""
    length = len(array)
    first = max(0, min(_counted_from_start(start, length), length - 1))
    elements = enumerate(array.elements(slice(first, stop or None)), first)
    return next((index for index, element in elements if is_same(element, wanted)), -1)
