"""A single node's spread databases become whole, wherever that is interrupted."""

import os
import shutil
from itertools import islice
from types import SimpleNamespace

import pytest

from cluster.placement.databases import SPREAD, made_whole, numbers_of
from cluster.placement.keys import is_sound, named_in
from cluster.repair.origin import was_member
from resp_kv.shell.identity import Identity
from resp_kv.shell.preflight import CannotStart
from resp_kv.shell.storage import conversion, relocation
from resp_kv.shell.storage.conversion_check import check_conversion
from resp_kv.shell.storage.relocation import Relocation, new_plan, unfinished_plan
from tests.resp_kv.rig import Rig

ALL_WHOLE = numbers_of(SPREAD, 256)
LONGEST_KEY = "k" * 9000


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    """A folder with spread databases only, as the first release made them."""
    folder = tmp_path_factory.mktemp("relocation") / "single"
    rig = Rig(folder)
    for database in 0, 7:
        for words in (("SELECT", database), ("SET", "flushed", "x"), ("FLUSHDB",), ("SET", "deleted", "x"),
                      ("HSET", "old", *range(600)), ("RPUSH", "l", *range(300)), ("SADD", "few", "a"),
                      ("SADD", "gone", *range(300)), ("SET", LONGEST_KEY, "", "PX", 10**9), ("SET", "", "x")):
            rig.run(*words)
        rig.flush_to_tables()
        rig.run("RENAME", "old", "h")
        rig.run("DEL", "deleted", "gone")
    for number in range(300):                      # one slot with more than a portion
        rig.run("SET", f"{{tag}}{number}", "v" * 9000)
    rig.close()
    return folder


def relocation_of(rig, folder):
    identity = Identity(folder)
    plan = unfinished_plan(rig.store) or new_plan(identity.databases, ALL_WHOLE)
    return Relocation(rig.engine, rig.node.keyspaces[0].shared, identity, plan)


def relocated(source, folder, stop_after=0):
    """Return the number of steps of the last start, and the records of keys and items after it."""
    shutil.copytree(source, folder)
    if stop_after:
        rig = Rig(folder)
        assert len(list(islice(relocation_of(rig, folder).steps(), stop_after))) == stop_after
        assert was_member(rig.store)
        rig.close()
    rig = Rig(folder)
    count = len(list(relocation_of(rig, folder).steps()))
    assert unfinished_plan(rig.store) is None and tuple(Identity(folder).databases) == ALL_WHOLE
    records = [(record.key, record.value, record.hlc, record.actor, record.deadline_ms)
               for record in (*rig.engine.scan(b"", b"\x40"), *rig.engine.scan(b"\x80", b"\xc0"))]
    rig.close()
    return count, records


def test_the_result_is_the_same_after_any_stop(single, tmp_path, monkeypatch):
    _, expected = relocated(single, tmp_path / "in one pass")
    monkeypatch.setattr(relocation, "PASS_BYTES", 1000)
    count, records = relocated(single, tmp_path / "whole")
    assert records == expected and count > 25
    keys = [key for key, *_ in expected if key < b"\x40"]
    assert all(map(is_sound, keys)) and {key[3] for key in keys} == {ALL_WHOLE[0], ALL_WHOLE[7]}
    assert {named_in(key) for key in keys if key[3] == ALL_WHOLE[0]} == {
        b"", b"h", b"l", b"few", LONGEST_KEY.encode()}
    assert (len(keys), len(expected) - len(keys)) == (2 * 5 + 300, 2 * (300 + 300))
    for steps in {1, count // 3, count // 2, *range(count - 10, count + 1, 2)}:
        again, records = relocated(single, tmp_path / str(steps), steps)
        assert records == expected, steps
        assert again <= count - steps + 12, "it goes on where it was"


def test_databases_that_were_swapped_get_runs_of_their_own():
    usual = numbers_of(range(1, 16), 256)
    swapped = (usual[1], usual[0], *usual[2:])
    assert made_whole(swapped, usual) == made_whole(swapped, ALL_WHOLE) == (129, 128, *usual[2:])
    assert made_whole(usual, usual) == made_whole(usual, SPREAD) == usual


def test_the_progress_is_logged(single, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(conversion, "REPORT_EVERY_S", 0)
    with caplog.at_level("INFO"):
        relocated(single, tmp_path / "copy")
    assert "written so far: 310 keys, about 100 %" in caplog.text
    assert "database 0-15 is whole now, with 310 keys" in caplog.text


def test_free_space_is_needed_only_for_what_is_written_again(tmp_path):
    rig = Rig(tmp_path)
    rig.run("SET", "small", "x")
    rig.run("SELECT", 1)
    for number in range(200):
        rig.run("SET", number, os.urandom(9000))
    rig.flush_to_tables()
    rig.store.space = SimpleNamespace(free_bytes=lambda: 1 << 20)
    check_conversion(rig.store, new_plan(SPREAD, numbers_of([0], 256)), 0)
    with pytest.raises(CannotStart, match=r"needs [2-9] MB of free disk space, and there are 1 MB"):
        check_conversion(rig.store, new_plan(SPREAD, ALL_WHOLE), 0)
    assert not was_member(rig.store)
    rig.close()


def test_large_collections_are_refused_where_no_whole_database_can_have_them(single, tmp_path):
    shutil.copytree(single, tmp_path / "copy")
    rig = Rig(tmp_path / "copy")
    with pytest.raises(CannotStart, match="lower cluster-partitions"):
        check_conversion(rig.store, new_plan(SPREAD, numbers_of(SPREAD, 16384)), 0)
    rig.close()
