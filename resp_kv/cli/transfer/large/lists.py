"""Reading a list in pages while clients push and pop.

A list has no cursor, and each push or pop at its head moves all indexes. Reading on from the last index
would skip or repeat items. So each page overlaps the one before: the last items that were read are the
*anchor*, and the reading goes on behind the place where they are now. If they occur several times, the place
nearest to their old one counts.
"""

from collections.abc import Iterator

from resp_kv.cli.transfer.large.pages import Pager, ReplyTooLarge
from resp_kv.rdb.content import PORTION_BYTES, Changed, batched

ANCHOR_ITEMS = 32
ANCHOR_SHARE = 4                 # it is about this fraction of a page, so that it is not popped at once
SEARCH_PAGES = 64                # on each side of the anchor's old place


def list_items(pager: Pager) -> Iterator[bytes]:
    """Raises Changed if the anchor is gone, as when consumers have overtaken the reading."""
    anchor: list[bytes] = []
    index = 0
    while True:
        index, items, is_last = _from_anchor(pager, anchor, index)
        yield from items[len(anchor):]
        if is_last:
            return
        pager.adapt_to(items)
        count = min(ANCHOR_ITEMS, len(items) // ANCHOR_SHARE + 1)
        anchor = next(batched(reversed(items), len, count, PORTION_BYTES // ANCHOR_SHARE))[::-1]
        index += len(items) - len(anchor)


def _from_anchor(pager: Pager, anchor: list[bytes], index: int) -> tuple[int, list[bytes], bool]:
    """Return the anchor's index, some items from there on, and whether they are the last of the list."""
    for start in _starts(pager, index):
        page, is_last = _page(pager, start, len(anchor))
        offset = _nearest(anchor, page, index - start)
        if offset is not None:
            return start + offset, page[offset:], is_last
    raise Changed


def _starts(pager: Pager, index: int) -> Iterator[int]:
    """Yield where to look for the anchor: at its old place, and then ever further before and behind that."""
    yield index
    before = after = index
    for _ in range(SEARCH_PAGES):
        if before:
            before = max(before - pager.count // 2, 0)
            yield before
        after += pager.count // 2
        yield after


def _page(pager: Pager, start: int, overlap: int) -> tuple[list[bytes], bool]:
    try:
        page = pager.page(lambda count: ("LRANGE", pager.key, start, start + count + overlap - 1))
    except ReplyTooLarge:
        page = _one_by_one(pager, range(start, start + pager.count + overlap))
    return page, len(page) < pager.count + overlap


def _one_by_one(pager: Pager, indexes: range) -> list[bytes]:
    """Read items of which no reply takes two. Raises Changed if the first has moved meanwhile."""
    items = [pager.ask("LINDEX", pager.key, index) for index in indexes]
    if pager.ask("LINDEX", pager.key, indexes[0]) != items[0]:
        raise Changed
    return [item for item in items if item is not None]


def _nearest(anchor: list[bytes], page: list[bytes], expected: int) -> int | None:
    """Return the offset of the anchor in the page that is nearest to the expected one."""
    if expected >= 0 and page[expected:expected + len(anchor)] == anchor:
        return expected
    offsets = [offset for offset, item in enumerate(page)
               if item == anchor[0] and page[offset:offset + len(anchor)] == anchor]
    return min(offsets, key=lambda offset: abs(offset - expected), default=None)
