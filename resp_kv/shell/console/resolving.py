"""Resolves a conflict for the page, in favour of one version of a string.

The page has only the start of a long value, so it names the version by its dot, and the value is read here.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, ClassVar, Self

Answer = dict[str, Any]              # {"value": ...} or {"error": text}
Ask = Callable[[list[list[Any]]], Awaitable[list[Answer]]]


@dataclass(frozen=True)
class Choice:
    """`context` stands for the versions that the page has shown. Only those are replaced."""

    EXAMPLE: ClassVar[str] = '{"database": 0, "key": "k", "dot": [version, server], "context": "..."}'

    database: int
    key: str
    dot: tuple[int, str]
    context: str

    @classmethod
    def from_json(cls, question: Any) -> Self:
        """Raises ValueError."""
        match question:
            case {"database": int(database), "key": str(key), "context": str(context),
                  "dot": [str(version) | int(version), str(server)]}:
                return cls(database, key, (int(version), server), context)
        raise ValueError("the question names no version")


async def keep(choice: Choice, ask: Ask) -> Answer:
    """Write the chosen version again, with its expiry time. Return that write's answer, or an error."""
    select = [["SELECT", choice.database]] if choice.database else []
    _, *answers = await ask([["CLIENT", "NO-TOUCH", "ON"], *select, ["KV.VERSIONS", choice.key]])
    for answer in answers:
        if "error" in answer:
            return answer
    for version in answers[-1]["value"]:
        if tuple(version["dot"]) == choice.dot:
            return (await ask([*select, writing(choice, version)]))[-1]
    return {"error": "That version has been replaced meanwhile, so nothing was written."}


def writing(choice: Choice, version: dict[str, Any]) -> list[Any]:
    if version["value"] is None:
        return ["KV.DEL", choice.key, "CONTEXT", choice.context]
    expiry = ["PX", max(1, version["ttl"])] if version["ttl"] >= 0 else []
    return ["KV.SET", choice.key, version["value"], "CONTEXT", choice.context, *expiry]
