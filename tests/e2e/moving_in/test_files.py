"""Imports of files: snapshots that real servers have written (make_dumps.py), and what else users bring."""

import contextlib
import gzip
import json
import subprocess
import sys
from pathlib import Path

import pytest

from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.exporting import export
from resp_kv.cli.transfer.loading import import_file
from resp_kv.rdb.crc_lzf import crc64
from resp_kv.rdb.reader import written_string
from resp_kv.rdb.stream_nodes import written_listpack
from tests.e2e.moving_in.sources import UNSUPPORTED, observed
from tests.e2e.server import ROOT

DUMPS = Path(__file__).with_name("dumps")
SNAPSHOT = (DUMPS / "redis-7.4.rdb").read_bytes()
KEY = b"\x00\x01k\x01v"
COMMANDS = b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
SEARCH_MODULE = b"\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x01"
MODULE_FIELDS = b"\x02\x02\x01\x05\x03" + bytes(4) + b"\x04" + bytes(8) + b"\x05\x01x\x00"


def file_of(header, entries):
    text = header + entries + b"\xff"
    return text + crc64(text).to_bytes(8, "little")


@pytest.fixture
def load(node, tmp_path, capsys):
    """Imports a path or bytes, and returns the totals."""
    def load(file, as_json=True):
        if isinstance(file, bytes):
            (tmp_path / "dump.rdb").write_bytes(file)
            file = tmp_path / "dump.rdb"
        with contextlib.suppress(*[Failure] * as_json):
            import_file(str(file), f"redis://127.0.0.1:{node.port}", as_json=as_json, merge=True)
        return json.loads(capsys.readouterr().out) if as_json else capsys.readouterr()
    return load


@pytest.mark.parametrize("path", sorted(DUMPS.glob("*.rdb")), ids=lambda path: path.stem)
def test_clients_see_what_they_saw_on_the_server_that_wrote_it(path, node, load):
    node.client().function_flush()
    facts, expected = load(path), path.with_suffix(".txt").read_text().splitlines()
    assert observed(node.port) == expected
    missing = UNSUPPORTED.get(path.stem, {})
    assert {entry["type"]: entry["keys"] for entry in facts["unsupported"]} == missing
    assert (facts["copied"], facts["refused"]) == (len(expected), sum(map(len, missing.values())))
    assert path.stem == "redis-6.2" or node.client().fcall("price", 0) == 7


def test_types_that_we_do_not_have_are_named_with_their_keys(load):
    with pytest.raises(Failure) as failure:
        load(DUMPS / "redis-8.8.rdb", as_json=False)
    assert str(failure.value).splitlines() == [
        "3 keys were not copied:", "  2 of the type array, which resp-kv does not have: array, ring",
        "  1 of the type vectorset, which resp-kv does not have: vectors"]


@pytest.mark.parametrize(("deadline_ms", "stored_ms"), [((1 << 63) - 1, (1 << 63) - 1), ((1 << 63) + 7, -2)])
def test_a_deadline_with_the_bits_of_a_mark_lies_in_the_past(node, load, deadline_ms, stored_ms):
    load(file_of(b"REDIS0009", b"\xfc" + deadline_ms.to_bytes(8, "little") + KEY))
    assert node.client().pexpiretime("k") == stored_ms


def test_a_released_entry_can_be_claimed_at_once(node, load):
    load(DUMPS / "redis-8.8.rdb")
    assert node.client().xautoclaim("stream", "workers", "new", 10**12, justid=True) == [b"1-1"]


def test_a_snapshot_from_a_pipe(node):
    done = subprocess.run(
        [sys.executable, "-m", "resp_kv", "import", "-", "--to", f"redis://127.0.0.1:{node.port}"],
        input=(DUMPS / "redis-7.4_piped.rdb").read_bytes(), capture_output=True, cwd=ROOT)
    assert (done.returncode, done.stderr) == (0, b"")
    assert node.client().get("string") == b"text"


@pytest.mark.parametrize("version", [1, 2, 3, 4])
def test_versions_without_a_checksum(node, load, version):
    zipmap = b"\x02\x01a\x01\x02x??\x01b\xfe\x2c\x01\x00\x00\x00" + b"y" * 300 + b"\xff"
    entries = b"\xfe\x00\xfd\xff\xff\xff\x7f" + KEY + b"\x09\x01h" + written_string(zipmap)
    assert load(b"REDIS%04d" % version + entries + b"\xff")["copied"] == 2
    assert node.client().expiretime("k") == 2**31 - 1
    assert node.client().hgetall("h") == {b"a": b"x", b"b": b"y" * 300}


@pytest.mark.parametrize(("header", "entry"), [
    (b"REDIS0009", b"\xf8\x05\xf9\x07"), (b"REDIS0013", b"\xf3\x01meta" + MODULE_FIELDS),
    (b"REDIS0017", b"\xf1"), (b"VALKEY080", b"\xf3\x03job\x01\x00\x05\xf4\x01\x01\x00")],
    ids=["access times", "metadata", "no eviction", "slot import"])
def test_entries_that_only_the_server_needs(node, load, header, entry):
    assert load(file_of(header, entry + KEY))["copied"] == 1
    assert node.client().get("k") == b"v"


@pytest.mark.parametrize(("header", "entry", "name"), [
    (b"REDIS0009", b"\x07\x01x" + SEARCH_MODULE + MODULE_FIELDS, "ft_index0"),
    (b"REDIS0017", b"\x21\x01x\x08\x03abc", "bitmap"), (b"REDIS0017", b"\x24\x01x\x05", "gcra"),
    (b"REDIS0017", b"\x22\x01x" + bytes(8) + b"\x03abc", "set with expiring members"),
    (b"REDIS0017", b"\x23\x01x" + bytes(8) + b"\x01\x01\x01m", "set with expiring members"),
    (b"VALKEY081", b"\x17\x01x\x01\x01p\x01\x01f\x01v", "path hash")])
def test_the_keys_behind_a_type_that_we_do_not_have(node, load, header, entry, name):
    assert load(file_of(header, entry + KEY))["unsupported"] == [{"type": name, "count": 1, "keys": ["x"]}]
    assert node.client().keys() == [b"k"]


def test_data_of_modules_outside_of_keys_is_mentioned(load):
    said = load(file_of(b"REDIS0012", b"\xf7" + SEARCH_MODULE + MODULE_FIELDS + KEY), as_json=False)
    assert "1 keys copied" in said.out and "is not copied: ft_index0" in said.err


def test_fields_that_have_expired_since_the_snapshot(node, load):
    def field(name, deadline_ms):
        return written_string(name) + b"\x01v" + deadline_ms.to_bytes(8, "little", signed=True)

    node.client().set("gone", "ours")
    facts = load(file_of(b"VALKEY080", b"\x16\x04some\x02" + field(b"a", 1000) + field(b"b", -1)
                         + b"\x16\x04gone\x01" + field(b"a", 1000)))
    assert (facts["copied"], facts["expired"]) == (1, 1)
    assert (node.client().hkeys("some"), node.client().get("gone")) == ([b"b"], b"ours")


def test_an_export_needs_redis_7_4_only_for_field_deadlines(node, load, tmp_path):
    for stem, header in ("redis-6.2", b"REDIS0011"), ("valkey-9.1", b"REDIS0012"):
        load(DUMPS / f"{stem}.rdb")
        expected = observed(node.port)
        export(f"redis://127.0.0.1:{node.port}", str(tmp_path / "export.rdb"))
        node.client().flushall()
        load(tmp_path / "export.rdb")
        assert (tmp_path / "export.rdb").read_bytes().startswith(header) and observed(node.port) == expected


def test_hashes_that_share_a_template(node, load):
    template, packed = b"\xf2\x05\x02\x01a\x02bb", written_string(written_listpack([5, b"x", 1]))
    load(file_of(b"REDIS0015", template + b"\x1e\x01p" + packed + b"\x20\x01q\x05\x01y\x01z"))
    assert node.client().hgetall("p") == {b"a": b"x", b"bb": b"1"}
    assert node.client().hgetall("q") == {b"a": b"y", b"bb": b"z"}


@pytest.mark.parametrize(("text", "message"), [
    (COMMANDS, "append-only file.*redis-cli --rdb"), (b"#TS:1700000000\r\n" + COMMANDS, "append-only file"),
    (SNAPSHOT + COMMANDS, "append-only file"), (b"file a.aof.1.base.rdb seq 1 type b\n", "append-only file"),
    (gzip.compress(SNAPSHOT), "is compressed.*zcat"), (SNAPSHOT * 2, f"{len(SNAPSHOT)} bytes of other data"),
    (SNAPSHOT[:-1], "is damaged"), (SNAPSHOT[:-9], "cut short"), (SNAPSHOT[:len(SNAPSHOT) // 2], "cut short"),
    (file_of(b"REDIS0014", KEY + b"\x63"), "is intact, but .* type 99 at byte 14. Start a server"),
    (file_of(b"REDIS0080", KEY), "has version 80"), (file_of(b"VALKEY082", KEY), "has version 82.*Start a")],
    ids=lambda value: value if isinstance(value, str) else "")
def test_other_files_are_refused_with_the_reason(node, load, text, message):
    with pytest.raises(Failure, match=message):
        load(text, as_json=False)
    assert node.client().dbsize() == 0


def test_the_base_of_an_append_only_file_is_not_taken_for_all_of_it(node, load, tmp_path):
    base, later = tmp_path / "appendonly.aof.2.base.rdb", tmp_path / "appendonly.aof.2.incr.aof"
    base.write_bytes(file_of(b"REDIS0011", b"\xfa\x08aof-base\xc0\x01" + KEY))
    later.write_bytes(COMMANDS)
    for path in tmp_path, base, later:
        with pytest.raises(Failure, match="append-only file"):
            load(path, as_json=False)
    assert node.client().dbsize() == 0
    later.unlink()
    assert "later writes are not in it" in load(base)["warnings"][0]
    assert node.client().get("k") == b"v"
