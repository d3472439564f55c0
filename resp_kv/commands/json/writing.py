"""JSON.SET, and the other commands that set, merge or remove values of any type."""

from collections.abc import Callable
from typing import Any

from cluster.storage.limits import check_collection_key
from resp_kv.commands.json.access import (
    OPTIONAL_PATH,
    PATH,
    VALUE,
    OpenDocument,
    Request,
    json_command,
    wrong_arity,
)
from resp_kv.commands.scattering import checked_before_scattering
from resp_kv.commands.table import KEY, arg
from resp_kv.documents.editing import extended, merged, outermost, steps_to, without
from resp_kv.documents.floats import PRECISIONS, round_arrays
from resp_kv.documents.paths import Path
from resp_kv.documents.text import canonical, canonical_document, check_depth, parsed, printed
from resp_kv.documents.values import Object, Value
from resp_kv.errors import CommandError, SyntaxFault
from resp_kv.resp.values import OK

NX, XX = b"NX", b"XX"
EMPTY = {"object": b"{}", "array": b"[]", "integer": b"0", "number": b"0"}
CLEARED = frozenset((b"{}", b"[]", b"0", b"0.0", b"-0.0"))
PARSED_BYTES_PER_STEP = 32


@json_command("set", arity=-4, flags="write denyoom", summary="Sets or adds the values at a path.", args=[
    KEY, PATH, VALUE,
    arg("condition", "oneof", flags=["optional"], args=[
        arg("nx", "pure-token", "NX"), arg("xx", "pure-token", "XX")]),
    arg("precision", "oneof", "FPHA", flags=["optional"], since="8.8.0", args=[
        arg(name.decode().lower(), "pure-token", name.decode()) for name in PRECISIONS])])
def set_values(request: Request) -> object:
    condition, precision = _options(request, takes_all=True)
    path, document = request.path(), request.open()
    if precision is None:
        text = canonical_document(request.args[3], request.budget, document.check_size)
    else:
        value = parsed(request.args[3], request.budget)
        round_arrays(value, precision, request.budget)
        text = printed(value)
    if not _put(document, path, text, condition):
        return None
    document.save()
    return OK


def _options(request: Request, *, takes_all: bool) -> tuple[bytes | None, bytes | None]:
    """Return the condition and the precision. Unless it `takes_all`, a command has only FORMAT."""
    condition = precision = None
    words = map(bytes.upper, request.args[4:])
    for option in words:
        if takes_all and option in (NX, XX) and condition is None:
            condition = option
        elif option != b"FORMAT" and not (takes_all and option == b"FPHA"):
            raise SyntaxFault
        elif (operand := next(words, None)) is None:
            raise wrong_arity(request)
        elif option == b"FORMAT":
            if operand not in (b"JSON", b"STRING"):
                raise CommandError("ERR wrong format: values are taken only as JSON text")
        elif (precision := operand) not in PRECISIONS:
            raise CommandError("ERR invalid FPHA type")
    return condition, precision


def _put(document: OpenDocument, path: Path, text: bytes, condition: bytes | None = None) -> bool:
    """Replace the matches of a path, or add the member that it names. Return whether anything was set."""
    if not document.exists:
        return condition != XX and _create(document, path, text)
    if condition != NX and _replace(document, outermost(document.find(path)), text):
        return True
    return condition != XX and _add(document, path, text)


def _replace(document: OpenDocument, matches: list[Value], text: bytes) -> bool:
    if matches:
        check_depth(text, max(value.depth for value in matches))
        document.change(matches, lambda _: (text, None))
    return bool(matches)


def _create(document: OpenDocument, path: Path, text: bytes) -> bool:
    if not path.is_root:
        raise CommandError("ERR new objects must be created at the root")
    document.check_size(len(text))
    document.text = text
    return True


def _add(document: OpenDocument, path: Path, text: bytes) -> bool:
    """Only the last name of a static path is created, and only in an object that lacks it."""
    if path.steps is None:
        raise CommandError("ERR wrong static path")
    if document.find(path):
        return False
    name, parent = path.steps[-1], document.root.descendant(path.steps[:-1])
    if isinstance(name, int):
        raise CommandError("ERR array index out of range")
    if not isinstance(parent, Object):
        return False
    check_depth(text, parent.depth + 1)
    document.change([parent], lambda value: (extended(value, b"%b:%b" % (name, text)), None))
    return True


@json_command("mset", arity=-4, flags="write denyoom", keys=(1, -1, 3), since="2.6.0",
              args=[arg("triplet", "block", flags=["multiple"], args=[KEY, PATH, VALUE])],
              complexity="O(N), N the size of the documents",
              summary="Sets values at paths of several documents, in one step.")
def mset(request: Request) -> object:
    triplets = _triplets(request)
    request.client.keyspace.need(request.args[1::3])
    changed: dict[bytes, OpenDocument] = {}
    for index, path, text in triplets:
        document = request.open(index)
        if document.key in changed and not path.is_root:
            _put_again(changed[document.key], document, path, text)
        elif _put(document, path, text):
            changed[document.key] = document
        request.budget.spend_bytes(len(document.text))
    # Of the limits only that on the length of a key is left, so the longest is refused before any write.
    for key in sorted(changed, key=len, reverse=True):
        changed[key].save()
    return OK


def _put_again(document: OpenDocument, before: OpenDocument, path: Path, text: bytes) -> None:
    """Apply a further triplet to a document. As in Redis, its path is looked up in the document as it was
    `before` the command, and a place that earlier triplets have removed is skipped."""
    if before.exists and (matches := outermost(before.find(path))):
        places = [document.root.descendant(steps) for steps in steps_to(before.root, matches)]
        _replace(document, [value for value in places if value is not None], text)
    elif _put(before, path, text):
        _add(document, path, text)


def _triplets(request: Request) -> list[tuple[int, Path, bytes]]:
    """Return the index of each key, with its path and its canonical value."""
    if len(request.args) % 3 != 1:
        raise wrong_arity(request)
    return [(index, request.path(index + 1), canonical(request.args[index + 2], request.budget))
            for index in range(1, len(request.args), 3)]


@checked_before_scattering("json.mset")
def check_triplets(client: Any, args: list[bytes]) -> None:
    for index, _, text in _triplets(Request(client, args)):
        check_collection_key(len(args[index]))
        client.keyspace.check_size(len(args[index]), len(text))


@json_command("merge", arity=-4, flags="write denyoom", since="2.6.0", args=[KEY, PATH, VALUE],
              summary="Applies a JSON merge patch to the values at a path; null removes a member.")
def merge(request: Request) -> object:
    _options(request, takes_all=False)
    path, document = request.path(), request.open()
    patch = parsed(request.args[3], request.budget)
    if not document.exists:
        _create(document, path, printed(patch))
    elif matches := document.find(path):
        document.change(matches, _merging(patch, len(request.args[3])))
    elif not _add(document, path, printed(patch)):
        return None
    document.save()
    return OK


def _merging(patch: Any, patch_bytes: int) -> Callable[[Value], tuple[bytes, None]]:
    def change(value: Value) -> tuple[bytes, None]:
        is_kept = isinstance(value, Object) and isinstance(patch, dict)
        old = value.text if is_kept else b"null"
        value.budget.spend((len(old) + patch_bytes) // PARSED_BYTES_PER_STEP)
        text = printed(merged(parsed(old, value.budget), patch))
        check_depth(text, value.depth)
        return text, None

    return change


@json_command("forget", arity=-2, flags="write", args=[KEY, OPTIONAL_PATH], summary="The same as JSON.DEL.")
@json_command("del", arity=-2, flags="write", args=[KEY, OPTIONAL_PATH],
              summary="Removes the values at a path, and the key with its root or the root's last value.")
def delete(request: Request) -> int:
    path, document = request.path(), request.open()
    matches = outermost(document.find(path)) if document.exists else []
    if not matches:
        return 0
    document.text = b"" if path.is_root else without(document.root, matches)
    if document.text in (b"", b"{}", b"[]"):
        request.client.keyspace.delete(document.key)
    else:
        document.save()
    return len(matches)


@json_command("clear", arity=-2, flags="write", since="2.0.0", args=[KEY, OPTIONAL_PATH],
              summary="Empties the arrays and objects at a path, and sets its numbers to 0.")
def clear(request: Request) -> int:
    if len(request.args) > 3:
        raise wrong_arity(request)
    path, document = request.path(), request.open_existing()
    matches = outermost([value for value in document.find(path)
                         if value.type in EMPTY and value.text not in CLEARED])
    if matches:
        document.change(matches, lambda value: (EMPTY[value.type], None))
        document.save()
    return len(matches)
