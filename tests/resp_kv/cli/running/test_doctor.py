"""What `resp-kv doctor` finds, on machines and nodes that are made up."""

import pytest

from resp_kv.cli.running.access import of_access
from resp_kv.cli.running.advice import NO_NODE
from resp_kv.cli.running.doctor import (
    SAME_EVERYWHERE,
    of_nodes,
    of_this_machine,
)
from resp_kv.cli.running.slots import for_recordings, for_refusals
from resp_kv.users.meaning import meaning_of_user

SWAPS = "Filename Type Size Used Priority\n"


def machine(root, overcommit="0", swappiness="60", swaps=SWAPS):
    files = {"sys/vm/overcommit_memory": overcommit, "sys/vm/swappiness": swappiness, "swaps": swaps}
    for name, text in files.items():
        path = root / "proc" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return list(of_this_machine(root))


def node(address="127.0.0.1:6379", ahead_ms=0.0, half_ms=1.0, version="1", clients_max=10_000, **settings):
    names = {name.replace("_", "-"): value for name, value in settings.items()}
    return {"address": address, "ahead_ms": ahead_ms, "half_ms": half_ms, "version": version,
            "clients_max": clients_max,
            "settings": {"maxclients": "10000", **dict.fromkeys(SAME_EVERYWHERE, "same"), **names}}


def test_a_machine(tmp_path):
    assert machine(tmp_path) == []
    assert "sysctl vm.overcommit_memory=0" in machine(tmp_path, overcommit="2")[0]
    swapping = SWAPS + "/dev/sdb partition 1 0 -2\n"
    assert "vm.swappiness is 60" in machine(tmp_path, swaps=swapping)[0]
    assert machine(tmp_path, swappiness="1", swaps=swapping) == []


def test_another_system_has_no_such_files(tmp_path):
    assert list(of_this_machine(tmp_path)) == []


@pytest.mark.parametrize("nodes, words", [
    ([node(), node("127.0.0.1:6380", 80)], None),
    ([node(), node("127.0.0.1:6380", 400)], "127.0.0.1:6379 and 127.0.0.1:6380 are 400 ms apart"),
    ([node(), node("127.0.0.1:6380", 400, half_ms=350)], None),
    ([node(), node("127.0.0.1:6380", appendfsync="no")],
     "appendfsync differs: same on 127.0.0.1:6379, no on 127.0.0.1:6380"),
    ([node(), node("127.0.0.1:6380", version="2")], "version differs"),
    ([node(clients_max=900)], "lets in 900 clients instead of 10000"),
    ([node(read_consistency="TWO"), node("b:1", read_consistency="2")], None),
    ([node(sentinel_master="a 1 b"), node("b:1", sentinel_master="b a 1")], None),
    ([node(sentinel_master="a 1 b"), node("b:1", sentinel_master="b 1 a")], "sentinel-master differs"),
    ([node(), node("b:1") | {"settings": {"maxclients": "10000"}}], None),
])
def test_nodes(nodes, words):
    found = list(of_nodes(nodes))
    assert [words in finding for finding in found] == ([] if words is None else [True])


@pytest.mark.parametrize("is_open, is_remote, settings, words", [
    (True, True, {}, "without a password"),
    (False, True, {}, None),
    (True, False, {"bind": "* -::*"}, "without a password"),
    (True, False, {}, None),
    (True, True, {"port": "0"}, None),
    (True, True, {"port": "0", "tls-auth-clients": "optional"}, "without a password"),
    (False, False, {"cluster-enabled": "yes"}, "no cluster-secret"),
    (True, False, {"cluster-enabled": "yes"}, None),
])
def test_who_gets_in(is_open, is_remote, settings, words):
    usual = {"bind": "127.0.0.1 -::1", "protected-mode": "no", "port": "6379", "tls-auth-clients": "yes"}
    facts = {"is_open": is_open, "is_remote": is_remote, "expiry_s": None}
    found, _ = of_access([node(**usual | settings) | facts])
    assert [words in finding for finding in found] == ([] if words is None else [True])


@pytest.mark.parametrize("one, other, are_equal", [
    (b"on #1 #2 ~a ~b -@all +get +set", b"on #2 #1 ~b ~a -@all +set +get", True),
    (b"on -@all (~a +get) (~b +set)", b"on -@all (~b +set) (~a +get)", True),
    (b"on -@all (~a +get) (~b +set)", b"on -@all (~b +get) (~a +set)", False),
    (b"on -@all +@read -get", b"on -@all -get +@read", False),
])
def test_the_order_of_rules_counts_where_it_changes_the_rights(one, other, are_equal):
    assert (meaning_of_user(one) == meaning_of_user(other)) == are_equal


def advice_about_tags(*counts, uptime_s):
    """A count of None stands for an older release."""
    return list(for_recordings({
        f"node:{number}": {"uptime_in_seconds": str(uptime_s)}
        | ({} if count is None else {"cross_slot_recordings": str(count)})
        for number, count in enumerate(counts)}))


def test_a_hash_tag_is_advised_only_where_it_would_save_much():
    [advice] = advice_about_tags(600, 0, 600, None, uptime_s=100)
    assert "the clients of node:0, node:2 send 12 scripts" in advice and "hash tag" in advice
    assert not advice_about_tags(600, 300, uptime_s=0)
    assert not advice_about_tags(100_000, uptime_s=86_400)


@pytest.mark.parametrize(("version", "remedy"), [("5", "cluster upgrade"), ("6", "QUORUM")])
def test_the_remedy_for_crossslot_depends_on_the_cluster_version(version, remedy):
    nodes = [node(f"node:{number}", cluster_standalone="no") | {"has_crossed_slots": number == 1}
             for number in range(2)]
    infos = {"node:0": {"cluster_version": version}}
    [advice] = for_refusals(nodes, infos, NO_NODE)
    assert "the clients of node:1," in advice and remedy in advice
    assert not list(for_refusals(nodes[:1], infos, NO_NODE))
