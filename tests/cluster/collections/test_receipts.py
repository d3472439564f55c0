import pytest

from cluster.collections.receipts import Receipts


@pytest.mark.parametrize("stuck", [0, 1])
def test_receipts_go_when_their_entries_have_gone(stuck):
    """A stream keeps its last 160 entries, which fill ten receipts, and perhaps its very first one."""
    ids, receipts, stored = [number.to_bytes(16, "big") for number in range(3000)], Receipts(), {}
    for at, id in enumerate(ids):
        entries = {*ids[:stuck], *ids[max(at - 159, 0):at + 1]}
        stored.update(receipts.add(id, (at, 7), entries))
    assert entries <= {id for ids in receipts.portions(40) for id in ids}
    assert len(list(filter(None, stored.values()))) == len(receipts.stored) <= 30
