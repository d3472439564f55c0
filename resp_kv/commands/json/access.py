"""What the JSON commands have in common: their rows, and reading and writing the document of a key."""

from collections.abc import Callable, Sequence
from functools import partial, wraps
from typing import Any

from cluster.collections.document import Document
from resp_kv.commands.table import arg, command
from resp_kv.documents.editing import Change, Result
from resp_kv.documents.paths import ROOTS, Path, path_of
from resp_kv.documents.splices import changed
from resp_kv.documents.values import Budget, Value, root_of
from resp_kv.errors import CommandError

NO_KEY = "ERR could not perform this operation on a key that doesn't exist"
NO_PATH = "ERR Path does not exist"

PATH, VALUE = arg("path", "string"), arg("value", "string")
OPTIONAL_PATH = arg("path", "string", flags=["optional"])


class Request:
    """One JSON command of a client, with the Budget that all its paths and documents share."""

    __slots__ = ("args", "budget", "client")

    def __init__(self, client: Any, args: list[bytes]) -> None:
        self.client, self.args, self.budget = client, args, budget_of(client)

    def path(self, index: int = 2) -> Path:
        """Return the path in a word. The legacy path of the root stands in for a missing one."""
        return path_of(self.args[index], self.budget) if index < len(self.args) else ROOTS[b"."]

    def open(self, index: int = 1) -> "OpenDocument":
        """Return the document of the key in a word. Raises NeedsDisk and WrongType."""
        return OpenDocument(self.client.keyspace, self.args[index], self.budget)

    def open_existing(self) -> "OpenDocument":
        document = self.open()
        if not document.exists:
            raise CommandError(NO_KEY)
        return document


class OpenDocument:
    """The document of a key, which may be absent. Changes are made to `text`, and written by `save`."""

    __slots__ = ("budget", "key", "keyspace", "stored", "text")

    def __init__(self, keyspace: Any, key: bytes, budget: Budget) -> None:
        self.keyspace, self.key, self.budget = keyspace, key, budget
        self.stored: Document = keyspace.collection(key, Document)
        self.text = self.stored.text or b""

    @property
    def exists(self) -> bool:
        return bool(self.text)

    @property
    def root(self) -> Value:
        return root_of(self.text, self.budget)

    def find(self, path: Path) -> list[Value]:
        return path.find(self.root)

    def change(self, matches: Sequence[Value], change: Change[Result]) -> list[Result]:
        """Raises PairTooLarge before more than the limit is built."""
        self.text, results = changed(self.root, matches, change, self.check_size)
        self.budget.spend_bytes(len(self.text))
        return results

    def check_size(self, size: int) -> None:
        self.keyspace.check_size(len(self.key), size)

    def save(self) -> None:
        """The key keeps its deadline."""
        self.stored.text = self.text
        self.keyspace.keep(self.key, self.stored)


def budget_of(client: Any) -> Budget:
    config = client.node.config
    return Budget(config.get("json-max-steps"), config.get("max-expanded-bytes"))


Body = Callable[[Request], object]


def json_command(name: str, *, flags: str, **fields: Any) -> Callable[[Body], Body]:
    """Add the row of `JSON.name`. Its versions and ACL categories are those that Redis documents."""
    categories = "@write" if "write" in flags else "@read", "@json", "@slow"
    row = partial(command, keys=(1, 1, 1), since="1.0.0", complexity="O(N), N the size of the document")

    def register(body: Body) -> Body:
        @wraps(body)
        def handler(client: Any, args: list[bytes]) -> object:
            return body(Request(client, args))

        row(f"json.{name}", flags=flags, group="json", acl_categories=categories, **fields)(handler)
        return body

    return register


def update_each(request: Request, path: Path, types: Sequence[str], change: Change[Result],
                complaint: str) -> list[Result | None]:
    """Change the matches of some types in the command's document, and write it. Return a result for each
    match, which is None for one of another type. A legacy path has results only for the changed ones."""
    document = request.open_existing()
    matches = document.find(path)
    chosen = [value for value in matches if value.type in types]
    if not chosen:
        if path.is_legacy:
            raise CommandError(f"{NO_PATH} or {complaint}")
        return [None] * len(matches)
    size, results = len(document.text), document.change(chosen, change)
    if len(document.text) != size or any(result is not None for result in results):
        document.save()                    # all but a pop from empty arrays
    if path.is_legacy:
        return list(results)
    remaining = iter(results)
    return [next(remaining) if value.type in types else None for value in matches]


def read_each(document: OpenDocument, path: Path, type_name: str, read: Callable[[Any], object],
              complaint: CommandError) -> object:
    """Return what `read` gives for each match, and None for one of another type. A legacy path gets the
    result of its first match, or the `complaint` if that has another type."""
    matches = document.find(path)
    if not path.is_legacy:
        return [read(value) if value.type == type_name else None for value in matches]
    if first_of(matches).type != type_name:
        raise complaint
    return read(matches[0])


def read_lengths(request: Request, type_name: str, length: Callable[[Any], int],
                 complaint: CommandError) -> object:
    """`read_each` for the command's document. Only a legacy path gets None for an absent key."""
    path = request.path()
    document = request.open() if path.is_legacy else request.open_existing()
    return read_each(document, path, type_name, length, complaint) if document.exists else None


def reply_of(path: Path, results: Sequence[object]) -> object:
    """A write answers a legacy path with its last result."""
    return results[-1] if path.is_legacy else results


def first_of(matches: Sequence[Value]) -> Value:
    """A read answers a legacy path from its first match."""
    if not matches:
        raise CommandError(NO_PATH)
    return matches[0]


def wrong_type(expected: str) -> CommandError:
    return CommandError(f"WRONGTYPE wrong type of path value - expected {expected}")


def wrong_arity(request: Request) -> CommandError:
    return CommandError(f"ERR wrong number of arguments for '{request.args[0].lower().decode()}' command")
