"""Which numbers follow from a memory limit, and what CONFIG shows and writes of them."""

import pytest

from resp_kv.config import config as configuration
from resp_kv.config.budgets import BUDGETS, CAPS, CONTAINER, MIB, SystemLimit
from resp_kv.config.config import Config
from resp_kv.config.loader import ConfigurationError
from resp_kv.errors import CommandError

CONTAINER_OF_512 = SystemLimit(CONTAINER, 512 * MIB, 435 * MIB)


def budgets(config):
    return [config.get(name) for name in BUDGETS]


def test_without_a_limit_the_defaults_are_numbers():
    config = Config()
    assert [config.text(name) for name in (*BUDGETS, *CAPS)] == [
        str(count) for count in (512 * MIB, 256 * MIB, 256 * MIB, 256 * MIB, 256 * MIB, 1 << 30, 1_000_000)]
    assert (config.sizing.limit_bytes, config.sizing.warnings) == (0, ())
    assert config.text("repair-rate-limit") == "0" and config.get("repair-rate-limit") is None


@pytest.mark.parametrize("cluster", ["no", "yes"])
def test_budgets_grow_with_the_limit_and_leave_room(cluster):
    before = [0, 0, 0]
    for limit_mb in (160, 256, 512, 2048, 65_536):
        config = Config({"maxmemory": f"{limit_mb}mb", "cluster-enabled": cluster})
        assert all(now >= then for now, then in zip(budgets(config), before, strict=True))
        assert 0.1 < sum(budgets(config)) / (limit_mb * MIB) < 0.75 and not config.sizing.warnings
        before = budgets(config)
    assert config.get("memtable-bytes") == 512 * MIB


def test_an_explicit_budget_stays_and_the_others_give_way():
    automatic = Config({"maxmemory": "512mb"})
    config = Config({"maxmemory": "512mb", "block-cache-bytes": "200mb"})
    assert config.get("block-cache-bytes") == 200 * MIB and not config.sizing.warnings
    assert abs(sum(budgets(config)) - sum(budgets(automatic))) <= 2 * MIB


@pytest.mark.parametrize(("settings", "told"), [
    ({"memtable-bytes": "512mb"}, "memtable-bytes 512mb exceeds that. Set it to auto"),
    ({"memtable-bytes": "256mb", "block-cache-bytes": "256mb"},
     "memtable-bytes 256mb + block-cache-bytes 256mb exceeds that. Set them to auto"),
    ({"client-query-buffer-limit": "1gb"}, "client-query-buffer-limit 1024mb exceeds that")])
def test_explicit_values_beyond_the_limit_are_kept_and_named(settings, told):
    config = Config({"maxmemory": "512mb", **settings})
    (warning,) = config.sizing.warnings
    assert told in warning and "maxmemory" in warning and not set(",;=:") & set(warning)
    assert all(config.get(name) == Config(settings).get(name) for name in settings)


def test_maxmemory_goes_before_the_container_unless_it_is_larger():
    config = Config()
    config.use_system_limit(CONTAINER_OF_512)
    assert (config.sizing.limit_bytes, config.sizing.source) == (435 * MIB, "container")
    assert config.text("maxmemory") == "0"
    config.set({"maxmemory": "500mb"})
    assert (config.sizing.limit_bytes, config.sizing.source) == (500 * MIB, "maxmemory")
    assert "peaks may take a quarter more" in config.sizing.warnings[0]
    config.set({"maxmemory": "1gb"})
    assert config.sizing.limit_bytes == 435 * MIB and "container's limit" in config.sizing.warnings[0]


def test_a_tiny_container_gets_a_warning_and_no_refusal():
    config = Config()
    config.use_system_limit(SystemLimit(CONTAINER, 60 * MIB, 50 * MIB))
    assert min(budgets(config)) >= MIB and "Raise that limit" in config.sizing.warnings[0]


def test_too_little_maxmemory_is_refused():
    with pytest.raises(ConfigurationError, match="a node of a cluster needs at least"):
        Config({"maxmemory": "100mb", "cluster-enabled": "yes"})
    config = Config({"maxmemory": "1gb"})
    assert "8 processes need at least" in config.too_small(8)[0]
    config.use_system_limit(SystemLimit(processes=4))
    assert config.sizing.limit_bytes == 256 * MIB
    with pytest.raises(CommandError, match="4 processes need at least"):
        config.set({"maxmemory": "256mb"})


def test_subscribers_hear_numbers_and_a_refusal_takes_them_back():
    config, heard = Config(), []
    config.subscribe("collection-cache-bytes", heard.append)
    config.set({"maxmemory": "256mb"})
    config.set({"collection-cache-bytes": "1mb"})
    config.set({"collection-cache-bytes": "AUTO"})
    assert heard == [heard[0], MIB, heard[0]] and MIB < heard[0] < 64 * MIB

    def refuse(hz):
        if hz != 10:
            raise ValueError("no")

    config.subscribe("hz", refuse)
    with pytest.raises(CommandError):
        config.set({"maxmemory": "1gb", "hz": "20"})
    assert config.get("collection-cache-bytes") == heard[-1] == heard[0]


def test_a_rewrite_has_only_what_the_operator_has_set(tmp_path):
    path = tmp_path / "node.conf"
    path.write_text("maxmemory 0\nmemtable-bytes 512mb\n")
    config = configuration.read([str(path)])
    config.use_system_limit(CONTAINER_OF_512)
    config.rewrite()
    assert path.read_text() == f"maxmemory 0\nmemtable-bytes {512 * MIB}\n"
    config.set({"maxmemory": "256mb", "memtable-bytes": "auto"})
    config.rewrite()
    assert path.read_text() == f"maxmemory {256 * MIB}\nmemtable-bytes auto\n"


def test_an_eviction_policy_is_taken_with_a_warning(caplog):
    config = Config({"maxmemory-policy": "allkeys-lru"})
    assert "set eviction-databases, eviction-disk-bytes and eviction-policy" in config.notes[0]
    config.set({"maxmemory-policy": "volatile-ttl"})
    assert "set eviction-databases, eviction-disk-bytes and eviction-policy" in caplog.text
    assert config.match("maxmemory-policy") == {"maxmemory-policy": "noeviction"}
    with pytest.raises(CommandError, match="must be one of"):
        config.set({"maxmemory-policy": "oldest"})
