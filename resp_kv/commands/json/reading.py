"""JSON.GET, and the other commands that read values of any type or objects."""

from contextlib import suppress

from cluster.errors import WrongType
from resp_kv.commands.help import help_command
from resp_kv.commands.json.access import (
    NO_PATH,
    OPTIONAL_PATH,
    PATH,
    Request,
    first_of,
    json_command,
    wrong_arity,
    wrong_type,
)
from resp_kv.commands.json.replies import Printer, tagged
from resp_kv.commands.table import KEY, KEYS, arg, container
from resp_kv.documents.paths import Path, path_of
from resp_kv.documents.text import VALUE_BYTES, printed, scalar
from resp_kv.documents.values import Object, Value
from resp_kv.errors import CommandError

LAYOUT = b"INDENT", b"NEWLINE", b"SPACE"
FORMATS = [arg(name.lower(), "pure-token", name) for name in ("STRING", "EXPAND1", "EXPAND")]
NO_OBJECT = f"{NO_PATH} or not an object"
FREE_PASSES = 32                 # over the text of each document of a JSON.MGET


@json_command("get", arity=-2, flags="readonly", summary="Gives the values at paths as JSON text.", args=[
    KEY, *[arg(name.decode().lower(), "string", name.decode(), flags=["optional"]) for name in LAYOUT],
    arg("format", "oneof", "FORMAT", flags=["optional"], args=FORMATS),
    arg("path", "string", flags=["optional", "multiple"])])
def get(request: Request) -> object:
    printer = Printer(request)
    words = _paths_among_options(request, printer) or [b"."]
    paths = [path_of(word, request.budget) for word in words]
    document = request.open()
    if not document.exists:
        return None
    if printer.expansion is not None:
        return [list(map(printer.expanded, document.find(path))) for path in paths]
    is_legacy = all(path.is_legacy for path in paths)
    texts = {word: _text_of(document.find(path), is_legacy, printer)
             for word, path in zip(words, paths, strict=True)}
    if len(words) == 1:
        return printer.laid_out(texts[words[0]])
    members = [b"%b:%b" % (printed(word.decode()), text) for word, text in texts.items()]
    return printer.laid_out(b"{%b}" % b",".join(members))


def _paths_among_options(request: Request, printer: Printer) -> list[bytes]:
    paths, words = [], iter(request.args[2:])
    for word in words:
        option = word.upper()
        if option in LAYOUT or option == b"FORMAT":
            if (operand := next(words, None)) is None:
                raise wrong_arity(request)
            if option == b"FORMAT":
                printer.choose_format(operand, b"STRING")
            else:
                printer.layout[option] = operand
        elif option != b"NOESCAPE":        # it has had no effect since version 2 of the module
            paths.append(word)
    return paths


def _text_of(matches: list[Value], is_legacy: bool, printer: Printer) -> bytes:
    return printer.text_of(first_of(matches)) if is_legacy else printer.array_of(matches)


@json_command("mget", arity=-3, flags="readonly", keys=(1, -2, 1), args=[KEYS, PATH],
              complexity="O(N), N the size of the documents",
              summary="Gives the values at one path of several documents.")
def mget(request: Request) -> list[bytes | None]:
    last, printer = len(request.args) - 1, Printer(request)
    path = request.path(last)
    request.client.keyspace.need(request.args[1:last])
    seen: set[bytes] = set()
    return [_text_in(request, index, path, printer, seen) for index in range(1, last)]


def _text_in(request: Request, index: int, path: Path, printer: Printer, seen: set[bytes]) -> bytes | None:
    """As for MGET, a key of another type is absent. Each document adds to the budget once, so that an
    ordinary path is served for any number of them."""
    with suppress(WrongType):
        document = request.open(index)
        if document.key not in seen:
            seen.add(document.key)
            request.budget.allow_bytes(FREE_PASSES * len(document.text))
        if document.exists and ((matches := document.find(path)) or not path.is_legacy):
            return _text_of(matches, path.is_legacy, printer)
    return None


@json_command("type", arity=-2, flags="readonly", args=[KEY, OPTIONAL_PATH],
              summary="Names the types of the values at a path.")
def type_names(request: Request) -> object:
    path, document = request.path(), request.open()
    reply: object = None
    if document.exists:
        names = [value.type for value in document.find(path)]
        reply = next(iter(names), None) if path.is_legacy else names
    return [reply] if request.client.resp == 3 else reply


@json_command("resp", arity=-2, flags="readonly", args=[KEY, OPTIONAL_PATH],
              summary="Gives the values at a path as nested arrays of RESP.")
def resp(request: Request) -> object:
    path, document, printer = request.path(), request.open(), Printer(request)
    if not document.exists:
        return None
    matches = document.find(path)
    if path.is_legacy:
        return tagged(printer.parsed(first_of(matches)))
    return [tagged(printer.parsed(value)) for value in matches]


@json_command("objkeys", arity=-2, flags="readonly", args=[KEY, OPTIONAL_PATH],
              summary="Lists the names of the members of the objects at a path.")
def objkeys(request: Request) -> object:
    path, printer = request.path(), Printer(request)
    document = request.open() if path.is_legacy else request.open_existing()
    matches = document.find(path) if document.exists else []
    objects = [value for value in (matches[:1] if path.is_legacy else matches) if isinstance(value, Object)]
    request.budget.check_memory(VALUE_BYTES * sum(map(len, objects)))
    if not path.is_legacy:
        return [_names_in(value, printer) if isinstance(value, Object) else None for value in matches]
    if matches and not objects:
        raise CommandError(NO_OBJECT)
    return _names_in(objects[0], printer) if objects else None


def _names_in(value: Object, printer: Printer) -> list[str]:
    names = []
    for name, _ in value.items():
        printer.charge(len(name))
        names.append(scalar(name))
    return names


@json_command("objlen", arity=-2, flags="readonly", args=[KEY, OPTIONAL_PATH],
              summary="Counts the members of the objects at a path.")
def objlen(request: Request) -> object:
    path, document = request.path(), request.open()
    if not (document.exists or path.is_legacy):
        raise CommandError(NO_OBJECT)
    matches = document.find(path) if document.exists else []
    if not path.is_legacy:
        return [len(value) if isinstance(value, Object) else None for value in matches]
    if not matches:
        return None
    if not isinstance(matches[0], Object):
        raise wrong_type("object")
    return len(matches[0])


container("json.debug", group="json", acl_categories=("@read", "@json", "@slow"),
          complexity="Depends on the subcommand", summary="Tells about the inside of documents.")


@json_command("debug|memory", arity=-3, flags="readonly", keys=(2, 2, 1), args=[KEY, OPTIONAL_PATH],
              summary="Gives the bytes that the values at a path take, which are those of their text.")
def memory(request: Request) -> object:
    path, document = request.path(3), request.open(2)
    matches = document.find(path) if document.exists else []
    if not path.is_legacy:
        return [value.end - value.start for value in matches]
    return len(first_of(matches).text) if document.exists else 0


help_command("json.debug", acl_categories=("@read", "@json", "@slow"))
