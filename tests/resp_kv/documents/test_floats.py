"""Packed floats become the numbers that Redis 8.8 prints. These follow from ser.rs of ijson, and from Ryu."""

import math
import struct

import pytest

from resp_kv.documents.floats import PRECISIONS, bfloat

PRINTED = {
    b"FP16": [(8192.0, 8192.0), (65504.0, 65504.0), (0.300048828125, 0.3), (0.0078125, 0.007813),
              (256.25, 256.3), (2 ** -24, 6e-8), (0.0, 0.0)],
    b"BF16": [(65536.0, 65536.0), (2.0 ** 100, 2.0 ** 100), (3.140625, 3.14), (32.25, 32.3),
              (1.0045650589923822e-30, 1.0049999999999999e-30), (1.3855583347321954e-13, 1.39e-13)],
    b"FP32": [(0.10000000149011612, 0.1), (16777216.0, 16777216.0), (2.0 ** 30, 1073741800.0),
              (2.0 ** 87, 1.5474251e26), (2 ** -149, 1e-45), (3.4028234663852886e38, 3.4028235e38),
              (7.038530691851209e-26, 7.038531e-26), (7.038531308148791e-26, 7.0385313e-26)],
    b"FP64": [(0.10000000149011612, 0.10000000149011612), (5e-324, 5e-324)],
}


@pytest.mark.parametrize("name", PRINTED)
def test_digits(name):
    for exact, printed in PRINTED[name]:
        for sign in 1, -1:
            assert repr(PRECISIONS[name].shortest(sign * exact)) == repr(sign * printed)


@pytest.mark.slow
@pytest.mark.parametrize("name", [b"FP16", b"BF16"])
def test_every_half_keeps_its_bits_and_a_whole_one_its_value(name):
    for bits in range(1 << 15):
        exact = bfloat(bits) if name == b"BF16" else struct.unpack(">e", bits.to_bytes(2))[0]
        if math.isfinite(exact):
            printed = PRECISIONS[name].shortest(exact)
            assert (printed if exact.is_integer() else PRECISIONS[name].rounded(printed)) == exact
