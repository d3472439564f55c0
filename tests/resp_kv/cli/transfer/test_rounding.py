import pytest

from resp_kv.cli.transfer.rounding import is_rounded
from resp_kv.cli.transfer.values import Value, document_payload


@pytest.mark.parametrize(("wanted", "present", "verdict"), [
    (b'{"a":0.9943055671991307}', b'{"a":0.9943055671991308}', True),
    (b"[0.10000000149011612]", b"[0.1]", True), (b"[0.0078125]", b"[0.007813]", True),
    (b"0.10000000149011612", b"0.1", False), (b"[0.10000001]", b"[0.1]", False), (b"[0.1]", b"[0.1]", False),
    (b"[1.0]", b"[1]", False), (b"[1.0]", b"[1.0,1.0]", False), (b'{"a":1,"b":1}', b'{"b":1,"a":1}', False),
    (b"9223372036854775807", b"9223372036854775806", False),
    (b'"0.9943055671991307"', b'"0.9943055671991308"', False)])
def test_only_the_last_digits_of_floats_may_differ(wanted, present, verdict):
    assert is_rounded(*[Value(b"k", document_payload(text)) for text in (wanted, present)]) is verdict
