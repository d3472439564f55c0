"""Who counts as this machine."""

import ipaddress

import pytest

from resp_kv.shell.host import is_loopback


@pytest.mark.parametrize("address", [
    "127.0.0.1", "127.255.0.9", "12.7.0.1", "10.127.0.1", "128.0.0.1", "::1", "::10", "1::1", "127::1",
    "fe80::1%lo"])
def test_the_loopback_is_known_by_its_spelling(address):
    assert is_loopback(address) == ipaddress.ip_address(address).is_loopback
