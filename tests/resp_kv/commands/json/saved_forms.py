"""Documents as the modules of Redis and Valkey save them, derived from their sources.

RedisJSON 8.8.0 has the encodings in redisjson.rs and backward.rs, and its library ijson the CBOR in cbor.rs.
valkey-json has them in dom.cc. Redis puts a tag before each field: 2 for an integer, 4 a double, 5 a string.
"""

TYPE = bytes.fromhex("07 81 45e25238df912c")       # a module's value, and the name ReJSON-RL in 54 bits


def saved(encoding, *fields):
    """A field is hexadecimal text, or bytes that are saved as a string."""
    return b"".join([TYPE, bytes([encoding]), *[
        bytes.fromhex(field) if isinstance(field, str) else b"\x05" + length(len(field)) + field
        for field in fields], b"\x00"])


def length(number):
    return (0x4000 | number).to_bytes(2) if number < 0x4000 else b"\x80" + number.to_bytes(4)


def cbor(text):
    return saved(4, bytes.fromhex(text))


# name: (the value, its canonical text)
FORMS = {
    "redis 8.0": (saved(3, '{"b":[1,1.0],"a":"é"}'.encode()), '{"b":[1,1.0],"a":"é"}'),
    "redis 8.0, a number as an integer": (saved(3, "05 c0 07"), "7"),
    "redis 8.0, compressed": (saved(3, "05 c3 08 18 01 2261 e0 0c 00 00 22"), '"' + "a" * 22 + '"'),
    "valkey, which keeps the digits": (saved(3, b'{"x":1.50,"y":1E2,"z":"\\u00e9"}'),
                                       '{"x":1.5,"y":100.0,"z":"é"}'),
    "with an index": (saved(2, b"[1]", "02 01", b"index", b"field"), "[1]"),
    "without an index": (saved(2, b"[1]", "02 00"), "[1]"),
    "a tree": (saved(0, "0220 0202", "024080", b"b", "024040 0205", "0201", "0210 05c001", "0202", b"s",
                     "0208 0281fffffffffffffffe", "0204 04000000000000f83f", "024080", b"a", "0220 0200"),
               '{"b":[null,true,"s",-2,1.5],"a":{}}'),
    "redis 8.8": (cbor("a3 6162 85 f6 f5 62c3a9 3863 1bffffffffffffffff 6161 f93c00 60 83 fa47c35000 "
                       "fb3ff199999999999a a0"), '{"b":[null,true,"é",-100,18446744073709551615],"a":1.0,'
                                                 '"":[100000.0,1.1,{}]}'),
    "redis 8.8, packed integers": (
        cbor("88 d848 42 ff01 d840 41 ff d84d 42 00ff d845 42 00ff d84e 44 00000080 d846 44 00000080 "
             "d84f 48 0000000000000080 d847 48 0000000000000080"),
        "[[-1,1],[255],[-256],[65280],[-2147483648],[2147483648],[-9223372036854775808],[9223372036854775808]]"),
    "redis 8.8, packed floats": (
        cbor("84 d854 44 cd34 003c da00010000 42 9a3e d855 44 cdcccc3d d856 48 9a9999999999b93f"),
        "[[0.3,1.0],[0.3],[0.1],[0.1]]"),
    "redis 8.8, whole floats": (cbor("82 d854 44 0070 0074 da00010000 42 8047"),
                                "[[8192.0,16384.0],[65536.0]]"),
}
