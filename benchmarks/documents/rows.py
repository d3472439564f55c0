"""The loads: a whole document, one path of it, and queries over all of it, at three sizes.

A document is an order with a list of items, each of six members. The path is that of a random item, so on
average half of the text lies before it.
"""

import shlex
from collections.abc import Iterator

from benchmarks.families.rows import Row

KILOBYTES = 1, 10, 100
ITEM = ('{"sku":"<text:12>","name":"<text:30>","quantity":1<10>,"price":<90>.95,"gift":false,'
        '"tags":["new","<text:6>"]}')
ITEMS_PER_KILOBYTE = 7.5
KEYS = 300


def document(items: int) -> str:
    return f'{{"id":<key>,"customer":{{"name":"<text:16>"}},"items":[{",".join([ITEM] * items)}]}}'


def rows_of(operations: dict[str, str]) -> Iterator[Row]:
    for kilobytes in KILOBYTES:
        items = int(kilobytes * ITEMS_PER_KILOBYTE)
        whole, item = f"JSON.SET doc:<key> $ {shlex.quote(document(items))}", f"doc:<key> $.items[<{items}>]"
        for name, operation in operations.items():
            yield Row(f"{name}, {kilobytes} KB", operation.format(whole=whole, item=item), setup=whole,
                      keys=KEYS, pipeline=1)


PLAIN = list(rows_of({
    "read the whole": "JSON.GET doc:<key> $", "write the whole": "{whole}",
    "read one path": "JSON.GET {item}.name",
    "set one path": "JSON.SET {item}.name '\"<text:30>\"'",
    "increment one path": "JSON.NUMINCRBY {item}.quantity 1"}))
READING_QUERIES = list(rows_of({
    "read by wildcard": "JSON.GET doc:<key> $.items[*].price",
    "read by filter": "JSON.GET doc:<key> $.items[?(@.quantity==1<10>)]",
    "read by a new filter": "JSON.GET doc:<key> $.items[?(@.price==<90>.<100000>)]",
    "read by descent": "JSON.GET doc:<key> $..price"}))
WRITING_QUERIES = list(rows_of({
    "set by filter": "JSON.SET doc:<key> $.items[?(@.gift==false)].price <90>.95",
    "increment by descent": "JSON.NUMINCRBY doc:<key> $..quantity 1"}))
ROWS = PLAIN + READING_QUERIES + WRITING_QUERIES
