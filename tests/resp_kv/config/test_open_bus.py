"""A node of a cluster does not start where strangers could reach its bus port."""

import pytest

from resp_kv.config.config import Config
from resp_kv.config.loader import ConfigurationError

GOOD = "0123456789abcdef" * 2


def start(**settings):
    return Config({"cluster-enabled": "yes"} | {
        name.replace("_", "-"): text for name, text in settings.items()})


@pytest.mark.parametrize("bind", ["127.0.0.1", "127.0.0.1 -::1", "127.0.0.3", "::1", "localhost"])
def test_among_processes_of_one_machine_no_secret_is_needed(bind):
    assert start(bind=bind).get("cluster-secret") == ""


@pytest.mark.parametrize("bind", ["*", "0.0.0.0", "-::*", "127.0.0.1 10.0.0.1", "::", "kv-1.example.net"])
def test_other_machines_need_one(bind):
    with pytest.raises(ConfigurationError, match=r"^cluster-secret is missing: .*openssl rand -hex 32"):
        start(bind=bind)
    with pytest.raises(ConfigurationError, match="^cluster-secret is missing"):
        start(bind=bind, protected_mode="no")
    assert start(bind=bind, cluster_secret=GOOD)
    assert Config({"bind": bind})                  # no cluster, no bus port


@pytest.mark.parametrize("secret", ["x", GOOD[1:]])
def test_a_short_secret_is_none(secret):
    with pytest.raises(ConfigurationError, match=f"^cluster-secret has {len(secret)} characters, 32 are"):
        start(cluster_secret=secret)


def test_nor_is_one_that_everybody_can_read():
    with pytest.raises(ConfigurationError, match="^cluster-secret is still the one of the sample file"):
        start(cluster_secret="change-me-change-me-change-me-change-me")


def test_a_first_secret_is_gained_on_one_machine_only():
    assert start(cluster_secret=GOOD, cluster_old_secret="none")
    with pytest.raises(ConfigurationError, match="^cluster-old-secret none lets in nodes without a secret"):
        start(cluster_secret=GOOD, cluster_old_secret="none", bind="*")
    with pytest.raises(ConfigurationError, match="^cluster-old-secret needs a new cluster-secret"):
        start(cluster_old_secret="none")
