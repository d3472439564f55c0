"""A release refuses the folder of a later cluster version, and touches nothing in it."""

import pytest

from cluster.placement.cluster_version import NEWEST
from resp_kv.config import config as configuration
from resp_kv.shell import forecast, preflight
from resp_kv.shell.folder_version import too_new


@pytest.mark.parametrize(("name", "text"), [("cluster-version", "%d\n"),
                                            ("cluster.json", '{"cluster_version": %d}')])
def test_the_start_and_its_trial_refuse_a_later_version(tmp_path, name, text):
    config = configuration.read(["--dir", str(tmp_path), "--port", "0", "--unixsocket", "socket"])
    (tmp_path / name).write_text(text % NEWEST)
    assert list(forecast.obstacles(config)) == []
    (tmp_path / name).write_text(text % (NEWEST + 1))
    [sentence] = forecast.obstacles(config)
    assert f"needs cluster version {NEWEST + 1}" in sentence
    with pytest.raises(preflight.CannotStart, match="install the newer release again"):
        preflight.check(config)
    assert [path.name for path in tmp_path.iterdir()] == [name]


@pytest.mark.parametrize("text", [b"", b"\xff", b"[]", b'{"nodes": 3}', b'{"cluster_version": null}'])
def test_damaged_files_are_left_to_the_start(tmp_path, text):
    for name in ("cluster-version", "cluster.json"):
        (tmp_path / name).write_bytes(text)
    assert too_new(str(tmp_path)) == too_new(str(tmp_path / "cluster.json")) == ""
