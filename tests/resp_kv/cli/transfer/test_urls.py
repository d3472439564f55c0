"""Which database a URL names, and how the URL is shown."""

import pytest

from resp_kv.cli.failure import Failure
from resp_kv.cli.transfer.urls import database_in, shown


@pytest.mark.parametrize(("url", "database"), [
    ("redis://h", None), ("redis://h/", None), ("redis://h/0", 0), ("rediss://h?ssl_ca_certs=/a/1", None),
    ("redis://h?db=2", 2), ("redis://h/2?db=2", 2), ("unix:///run/1", None), ("unix:///run/1?db=3", 3)])
def test_the_database(url, database):
    assert database_in(url) == database


@pytest.mark.parametrize("tail", ["/1?db=2", "?db=1&db=2", "?db=", "?db=-1", "/1/2", "/one"])
def test_an_unclear_database_is_refused(tail):
    with pytest.raises(Failure, match="database"):
        database_in(f"redis://h{tail}")


@pytest.mark.parametrize("url", ["redis://u:secret@h", "unix:///s?password=a@secret&db=1"])
def test_no_password_is_shown(url):
    assert "secret" not in shown(url)
