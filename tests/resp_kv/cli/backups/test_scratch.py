"""The ports of the nodes that a restore starts."""

import pytest

from resp_kv.cli.backups import scratch
from resp_kv.cli.failure import Failure
from tests.e2e.two_servers import free_port


def test_two_restores_never_choose_the_same_port(monkeypatch):
    port = free_port(3)
    monkeypatch.setattr(scratch, "PORTS", [port, port + 1])
    with scratch.reserved_ports(2) as first:
        assert scratch.is_free(first)
        with pytest.raises(Failure, match="found no 2 free ports"), scratch.reserved_ports(2):
            pass
    with scratch.reserved_ports(2) as first:
        assert first in scratch.PORTS
