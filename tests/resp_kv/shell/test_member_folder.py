"""Folders of a cluster that are given to a single node."""

import pytest

from resp_kv.shell.member_folder import has_document
from resp_kv.shell.preflight import make_data_folder


@pytest.mark.parametrize(("text", "is_document"), [
    ('{"format": 2, "members": []}', True), ('{"format": 2, "mem', True), ("7", True),
    ('{"format": 1, "nodes": [], "set": []}', False)])
def test_a_damaged_document_counts_and_the_layout_of_a_local_cluster_does_not(tmp_path, text, is_document):
    (tmp_path / "cluster.json").write_text(text)
    assert has_document(tmp_path / "cluster.json") is is_document


def test_the_log_says_that_the_nodes_of_a_local_cluster_are_not_read(tmp_path, caplog):
    (tmp_path / "node-1").mkdir()
    (tmp_path / "node-1" / "node.json").write_text("{}")
    make_data_folder(str(tmp_path))
    assert f"resp-kv local --dir {tmp_path}" in caplog.text
