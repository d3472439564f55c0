"""The topology document of the first release. Real ones are opened in tests/e2e/released."""

import json

import pytest

from cluster.placement.databases import SPREAD, numbers_of
from cluster.placement.document import DocumentError, from_json
from resp_kv.shell.migration.raising import converted

SWAPPED = (1, 0, *SPREAD[2:])


def old_document(count, **changes):
    members = [{"node_id": f"{number:040x}", "ip": f"10.0.0.{number}", "port": 6379, "bus_port": 16379,
                "hostname": "", "server": "", "dc": "dc1", "rack": "rack1", "weight": 1.0}
               for number in range(count)]
    placement = [[(partition + step) % count for step in range(min(3, count))] for partition in range(4)]
    fields = {"format": 1, "epoch": 1, "cluster_id": "c" * 40, "partitions": 4, "replication": 3,
              "distinct_servers": True, "members": members, "placement": placement}
    return json.dumps(fields | changes).encode()


def test_members_and_partitions_stay_where_they_were():
    document = converted(old_document(5), SPREAD)
    assert [member.ip for member in document.members] == [f"10.0.0.{number}" for number in range(5)]
    assert document.placement == ((0, 1, 2), (1, 2, 3), (2, 3, 4), (3, 4, 0))
    assert document.is_at_rest and not document.unsettled
    assert from_json(document.json) == document


def test_all_members_arrive_at_the_same_document():
    assert len({converted(old_document(3), own).json
                for own in (SPREAD, SWAPPED, numbers_of(range(1, 16), 4))}) == 1


def test_a_cluster_of_one_keeps_its_swapped_databases():
    assert converted(old_document(1), SWAPPED).databases == SWAPPED


@pytest.mark.parametrize("text", [b"", b"[]", b"\xff", old_document(3, format=2)])
def test_other_files_are_left_alone(text):
    assert converted(text, SPREAD) is None


@pytest.mark.parametrize("changes", [
    {"members": [{}]}, {"members": 3}, {"members": []}, {"placement": [[7]] * 4}, {"placement": []},
    {"epoch": 0}])
def test_damage_is_named(changes):
    with pytest.raises(DocumentError, match="damaged"):
        converted(old_document(3, **changes), SPREAD)
