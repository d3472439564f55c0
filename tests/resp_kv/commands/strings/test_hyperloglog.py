import pytest

from resp_kv.commands.strings.registers import SPARSE_BYTES_MAX, Registers, registers_in

NO_SKETCH = "WRONGTYPE Key is not a valid HyperLogLog string value."


def test_counting(rig):
    assert (rig.run("PFADD", "a", "x", "y", "x"), rig.run("PFADD", "a", "y")) == (1, 0)
    assert (rig.run("PFADD", "b"), rig.run("PFADD", "b"), rig.run("PFADD", "b", "z")) == (1, 0, 1)
    assert (rig.run("PFCOUNT", "a"), rig.run("PFCOUNT", "a", "b", "none")) == (2, 3)
    assert rig.run("PFMERGE", "c", "a", "b") == b"OK"
    assert (rig.run("PFCOUNT", "c"), rig.run("TYPE", "c")) == (3, b"string")


@pytest.mark.parametrize("count", [100, 5000, 100_000])
def test_the_estimate_is_near(rig, count):
    for start in range(0, count, 5000):
        rig.run("PFADD", "k", *range(start, min(start + 5000, count)))
    assert abs(rig.run("PFCOUNT", "k") - count) < 0.03 * count


def test_a_sketch_is_sparse_up_to_3000_bytes_with_its_header(rig):
    lengths = set()
    for number in range(2000):
        rig.run("PFADD", "k", number)
        lengths.add(rig.run("STRLEN", "k"))
    assert max(lengths) == 12_304 and 2997 < sorted(lengths)[-2] <= 3000


def test_a_dense_sketch_is_longer_than_a_pair_may_be_and_can_be_copied(rig):
    rig.run("PFADD", "k", *range(20_000))
    assert rig.run("STRLEN", "k") == 12_304 > rig.config.get("max-pair-bytes")
    assert rig.run("COPY", "k", "copy") == 1
    assert rig.run("RENAME", "copy", "other") == b"OK"
    assert rig.run("RESTORE", "restored", 0, rig.run("DUMP", "k")) == b"OK"
    assert rig.run("GET", "k") == rig.run("GET", "other") == rig.run("GET", "restored")


def test_what_is_no_sketch(rig):
    for value in ("", "HYLL", "x" * 100, b"HYLL\2" + bytes(100), b"HYLL\0" + bytes(100)):
        rig.run("SET", "k", value)
        assert [str(rig.run(*words)) for words in (
            ["PFADD", "k", "a"], ["PFCOUNT", "k"], ["PFMERGE", "x", "k"])] == [NO_SKETCH] * 3
    rig.run("SET", "k", b"HYLL\1" + bytes(11) + b"\x01")
    assert str(rig.run("PFCOUNT", "k")) == "INVALIDOBJ Corrupted HLL object detected"


def test_both_forms_hold_the_same():
    sketch = Registers()
    for number in range(300):
        sketch.add(b"%d" % number)
    sparse, dense = sketch.stored(3000), sketch.stored(0)
    assert len(sparse) < 1000 < len(dense) == 12_304
    assert registers_in(sparse).stored(0) == dense and not registers_in(sparse).is_dense
    assert registers_in(dense).stored(3000) == dense


def test_a_dense_one_is_changed_in_place_as_it_would_be_as_a_whole(rig):
    for start in range(0, 20_000, 1000):
        rig.run("PFADD", "dense", *range(start, start + 1000))
    for number in range(20_000, 20_400):
        whole = registers_in(rig.run("GET", "dense"))
        changed = whole.add(b"%d" % number)
        assert rig.run("PFADD", "dense", number) == changed
        assert registers_in(rig.run("GET", "dense")).dense() == whole.dense()
    assert rig.run("PFADD", "dense", *range(20_400)) == 0


def test_a_sparse_one_is_changed_in_place_as_it_would_be_as_a_whole(rig):
    """It goes on until the sketch has become dense."""
    whole = Registers()
    for number in range(0, 2400, 3):
        elements = [b"%d" % (number + step) for step in range(1 + number % 4)]
        changed = sum(whole.add(element) for element in elements) > 0
        assert rig.run("PFADD", "k", *elements) == changed
        assert rig.run("GET", "k") == whole.stored(SPARSE_BYTES_MAX)
        assert rig.run("PFCOUNT", "k") == whole.estimate()
    assert rig.run("STRLEN", "k") == 12_304


@pytest.mark.parametrize("runs", [b"\x7f\xfe", b"\x7f\xff\x00", b"\x7f\xfe\x40", b"\x80" * 5000])
def test_damaged_runs_are_refused(rig, runs):
    rig.run("SET", "k", b"HYLL\1" + bytes(11) + runs)
    for words in (["PFADD", "k"], ["PFADD", "k", "a"], ["PFCOUNT", "k"], ["PFCOUNT", "k", "k"]):
        assert str(rig.run(*words)) == "INVALIDOBJ Corrupted HLL object detected"
