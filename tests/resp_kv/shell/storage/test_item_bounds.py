"""A range of keys takes the items of its large collections along, also if it begins with the empty key."""

import pytest

from cluster.items.layout import stored_at
from cluster.placement.keys import stored_key
from engine.entries.record import PUT, Record
from tests.resp_kv.large import items_start
from tests.resp_kv.rig import Rig


@pytest.mark.parametrize(("bound", "stored"), [(b"", b"\x80"), (b"\0", b"\x80"), (b"\x40", b"\xc0"),
                                               (b"\x3f\xff", b"\xbf\xff")])
def test_a_bound_of_keys_becomes_one_of_items(bound, stored):
    assert stored_at(bound) == stored


@pytest.mark.parametrize("start", [b"", b"\0\0"])
def test_a_drop_from_the_first_key_spares_the_keys_behind_its_end(tmp_path, start):
    rig = Rig(tmp_path)
    dropped, spared = sorted([stored_key(0, name), stored_at(items_start(name))] for name in (b"a", b"b"))
    for key in dropped + spared:
        rig.engine.put_record(Record(key, b"v", rig.clock.stamp(), 2, 0, 0, PUT))
    rig.store.drop([(start, spared[0][:2])])
    left = [record.key for record in rig.engine.scan(b"", b"\xc0") if record.key in dropped + spared]
    rig.close()
    assert left == spared
