"""A replica that has restarted while the other data centre is gone does not know the time."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.resp_kv.faulty import FaultyNodes, transfer

LOCAL = "KV.CONSISTENCY READ LOCAL_QUORUM WRITE LOCAL_QUORUM"


@pytest.mark.parametrize("through", [1, 2])
def test_the_next_replica_leads_in_its_place(tmp_path: Path, through: int) -> None:
    with closing(FaultyNodes(tmp_path, 6, None, "aaabbb")) as nodes:
        nodes.open_accounts(LOCAL)
        nodes.split([0, 1, 2])
        nodes.restart(0)
        nodes.split([0, 1, 2])
        nodes[0].clock.agreed = False
        assert nodes.ask(through, LOCAL, transfer("a", "b", 10)) == b"OK"
        assert nodes.ask(through, LOCAL, "SET lock mine NX PX 30000") == b"OK"
        assert nodes.ask(3 - through, LOCAL, "SET lock theirs NX PX 30000") is None
        assert nodes.ask(3 - through, LOCAL, "MGET {t}a {t}b") == [b"90", b"110"]


def test_several_starting_replicas_are_passed_over(tmp_path: Path) -> None:
    with closing(FaultyNodes(tmp_path, 5)) as nodes:
        nodes.open_accounts()
        for number in (0, 1):
            nodes.restart(number)
            nodes[number].clock.agreed = False
        nodes.heal()
        assert nodes.ask(4, transfer("a", "b", 10)) == b"OK"
