from collections.abc import Callable, Sequence

from resp_kv.documents.editing import Change, Result
from resp_kv.documents.values import Value

def changed(root: Value, matches: Sequence[Value], change: Change[Result],
            check_size: Callable[[int], None]) -> tuple[bytes, list[Result]]: ...
