"""Founders whose seeds are names. The tests play the shell, which reports who answers at each."""

import pytest

from cluster.members.founding import Founding, Settings, hash_of
from tests.cluster.gossip_rig import member_of, place_in_turn

MEMBERS = [member_of(number) for number in range(3)]
SETTINGS = Settings(partitions=8)
HOSTS = {host: number for number in range(3)
         for host in (f"10.0.0.{number}", f"kv{number}", f"kv{number}.example")}
NAMES, ADDRESSES = "kv0 kv1 kv2", "10.0.0.0 10.0.0.1 10.0.0.2"


def founder(member, hosts, settings=SETTINGS):
    return Founding(member, 1, [(host, 17000) for host in hosts.split()], settings, place_in_turn)


def founders(*lines):
    return [founder(member, hosts) for member, hosts in zip(MEMBERS, lines, strict=True)]


def meet(nodes):
    """Let them meet until nothing changes any more. Return the complaints that came up."""
    complaints = set()
    for node in nodes * 4:
        for address in node.to_meet():
            other = nodes[HOSTS[address[0]]]
            if other is node:
                node.note_self(address)
                continue
            node.seeds.note_answer(address, other.me.node_id)
            other.hear(node.word())
            node.hear(other.word())
            complaints |= {node.complaint(), other.complaint()}
    return complaints - {""}


def test_the_same_names_everywhere_cause_no_complaint():
    nodes = founders(NAMES, NAMES, NAMES)
    assert not meet(nodes)
    assert [len(node.document().members) for node in nodes] == [3, 3, 3]


@pytest.mark.parametrize("lines", [
    (NAMES, ADDRESSES, "kv0.example 10.0.0.1 kv2"),
    (NAMES, NAMES, ADDRESSES),
    ("kv1 kv2", "kv0 kv2", "kv0 kv1"),
    (" ".join(HOSTS), NAMES, NAMES),
])
def test_every_spelling_gives_the_same_document(lines):
    plain, nodes = founders(ADDRESSES, ADDRESSES, ADDRESSES), founders(*lines)
    meet(plain)
    meet(nodes)
    assert {node.document().json for node in nodes} == {plain[0].document().json}


def test_founders_that_spell_alike_say_the_plan_of_release_0_5_0():
    nodes = [founder(member._replace(hostname=f"kv{number}"), NAMES) for number, member in enumerate(MEMBERS)]
    meet(nodes)
    released = hash_of([[(host, 17000) for host in NAMES.split()], *SETTINGS])
    assert {node.word().plan for node in nodes} == {released}


def test_other_settings_or_founders_are_still_refused():
    for odd in (founder(MEMBERS[2], ADDRESSES, Settings(partitions=16)), founder(MEMBERS[2], "kv1 kv2")):
        nodes = [founder(MEMBERS[0], NAMES), founder(MEMBERS[1], NAMES), odd]
        meet(nodes)
        assert [node.document() for node in nodes] == [None] * 3
        assert "has other cluster-seeds" in nodes[0].complaint()


def test_a_founder_with_data_counts_once_under_two_names():
    nodes = founders(NAMES, " ".join(HOSTS), NAMES)
    nodes[0].has_data = True
    meet(nodes)
    assert nodes[1].complaint() == ""
    assert len(nodes[0].document().members) == 3


def test_a_founder_that_returns_with_an_empty_directory_replaces_its_word():
    nodes = founders(NAMES, NAMES, NAMES)
    nodes[0].has_data = nodes[1].has_data = True
    assert any("2 founders have data" in complaint for complaint in meet(nodes))
    nodes[1] = founder(MEMBERS[1]._replace(node_id="f" * 40), NAMES)
    meet(nodes)
    assert "f" * 40 in nodes[0].document().indices


def test_a_stale_name_does_not_make_a_node_with_an_announced_name_found_alone():
    node = founder(MEMBERS[0]._replace(hostname="kv0"), "kv0 kv1")
    assert not node.note_self(("kv1", 17000))
    assert node.document() is None
