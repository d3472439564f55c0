"""The loads: a whole document and one path of it, at three sizes.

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


def rows_of(kilobytes: int) -> Iterator[Row]:
    items = int(kilobytes * ITEMS_PER_KILOBYTE)
    whole, item = f"JSON.SET doc:<key> $ {shlex.quote(document(items))}", f"doc:<key> $.items[<{items}>]"
    operations = {"read the whole": "JSON.GET doc:<key> $", "write the whole": whole,
                  "read one path": f"JSON.GET {item}.name",
                  "set one path": f"JSON.SET {item}.name '\"<text:30>\"'",
                  "increment one path": f"JSON.NUMINCRBY {item}.quantity 1"}
    for name, operation in operations.items():
        yield Row(f"{name}, {kilobytes} KB", operation, setup=whole, keys=KEYS, pipeline=1)


ROWS = [row for kilobytes in KILOBYTES for row in rows_of(kilobytes)]
