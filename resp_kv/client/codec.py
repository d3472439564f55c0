"""Codecs: how the values of an application become bytes, and back.

A codec that writes equal values as equal bytes keeps two clients that store the same thing from
looking different; JSON is therefore written with sorted keys, and a set as a sorted array.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from types import GenericAlias
from typing import Any, Generic, TypeVar

Value = TypeVar("Value")


@dataclass(frozen=True, slots=True)
class Codec(Generic[Value]):
    encode: Callable[[Value], bytes]
    decode: Callable[[bytes], Value]

    # With that of Generic, Python 3.11 cannot call Codec[int] of a frozen class with slots.
    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]


def _to_json(value: Any) -> bytes:
    return json.dumps(value, ensure_ascii=False, sort_keys=True, separators=(",", ":")).encode()


def _set_to_json(items: set[Any]) -> bytes:
    return _to_json(sorted(items, key=_to_json))


RAW: Codec[bytes] = Codec(bytes, bytes)
TEXT: Codec[str] = Codec(str.encode, bytes.decode)
JSON: Codec[Any] = Codec(_to_json, json.loads)
# Its items are texts, numbers or booleans.
JSON_SET: Codec[set[Any]] = Codec(_set_to_json, lambda text: set(json.loads(text)))
