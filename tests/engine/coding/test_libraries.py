"""Finding the C libraries, with what can be missing on somebody else's machine."""

import random

import google_crc32c
import pytest
import zstandard

from engine.coding import libraries
from engine.coding.crc32c import in_two_parts
from engine.coding.zstd import Compressor, Dictionary
from engine.tables.block import read_stored


@pytest.mark.parametrize("module", ["zstandard.no_such_module", "no_such_package._cffi"])
def test_a_missing_module_is_named(module):
    with pytest.raises(ModuleNotFoundError, match=f"{module} is not installed"):
        libraries.library_of(module)


def test_a_module_that_cannot_be_loaded_is_named():
    with pytest.raises(ImportError, match="cannot load json.decoder"):
        libraries.library_of("json.decoder")


def test_the_checksum_is_that_of_the_package():
    for size in (0, 1, 7, 8, 9, 4096, 10_001):
        raw = bytes((i * 7 + size) % 256 for i in range(size))
        assert in_two_parts(raw, b"") == google_crc32c.value(raw)
    assert in_two_parts(b"123456789", b"") == 0xE3069283           # the check value of its catalogues


def test_what_the_library_writes_is_what_the_packages_read():
    raw = b"the same bytes, again and again; " * 100
    frame = zstandard.compress(raw)
    body = frame + len(raw).to_bytes(4, "little") + b"\x01"
    stored = body + google_crc32c.value(body).to_bytes(4, "little")
    assert read_stored(stored, "f", 0) == raw


@pytest.mark.parametrize("raw", [
    b"", b"\x37\xa4\x30", b"no dictionary at all", b"\x37\xa4\x30\xec" + b"\xff" * 60])
def test_what_is_no_dictionary_is_refused(raw):
    with pytest.raises(ValueError, match="begin like one|damaged"):
        Dictionary(raw)


def test_a_trained_dictionary_is_taken():
    samples = [b'{"name": "user-%d", "active": %d}' % (i, i % 2) for i in range(2000)]
    dictionary = zstandard.train_dictionary(1024, samples).as_bytes()
    assert Dictionary(dictionary) is not None
    assert Compressor(1, dictionary) is not None


def test_two_checksums_join_to_that_of_both_texts():
    draw = random.Random(1)
    for size in (*range(600), 65_535, 65_536, 1_234_567, (1 << 24) + 257):
        first, second = draw.randbytes(draw.randrange(40)), draw.randbytes(size)
        assert in_two_parts(first, second) == google_crc32c.value(first + second)
