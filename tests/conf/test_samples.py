"""The sample files start, found one cluster, and are the ones that docs/production.md talks of."""

import re
from pathlib import Path

import pytest

from resp_kv.config import loader
from resp_kv.config.addresses import bus_port
from resp_kv.config.config import Config, read
from resp_kv.config.directives import DIRECTIVES

ROOT = Path(__file__).parents[2]
FILES = sorted((ROOT / "conf" / "sample-three-nodes").glob("*.conf"))
SAME = ("cluster-seeds", "cluster-secret", "cluster-partitions", "replication-factor",
        "read-consistency", "write-consistency", "requirepass", "port", "cluster-standalone")


OURS = ["--cluster-secret", "s" * 64, "--requirepass", "a password"]


@pytest.fixture(scope="module")
def configs():
    return [read([str(path), *OURS]) for path in FILES]


@pytest.mark.parametrize(("given", "missing"), [((), "requirepass"), (OURS[:2], "requirepass"),
                                                (OURS[2:], "cluster-secret")])
def test_nobody_starts_with_the_secrets_of_the_samples(given, missing):
    with pytest.raises(loader.ConfigurationError, match=f"^{missing} is still the one of the sample file"):
        read([str(FILES[0]), *given])


def test_three_nodes(configs):
    assert [path.name for path in FILES] == ["node-1.conf", "node-2.conf", "node-3.conf"]
    assert all(config.get("cluster-enabled") for config in configs)
    assert configs[0].get("sentinel-port") and configs[0].get("cluster-standalone")


@pytest.mark.parametrize("name", SAME)
def test_what_must_be_the_same_is(configs, name):
    assert len({config.text(name) for config in configs}) == 1


def test_each_is_one_of_the_seeds_and_announces_it(configs):
    announced = [f"{config.get('cluster-announce-ip')}:{bus_port(config.get)}" for config in configs]
    assert tuple(announced) == configs[0].get("cluster-seeds")
    for config in configs:
        assert config.get("cluster-announce-ip") in config.get("bind")
        assert not config.get("cluster-announce-port") and not config.get("cluster-announce-bus-port")
        assert config.get("cluster-secret") and config.get("requirepass")


def test_only_what_is_marked_differs():
    """A line that is not the same in all three stands under a comment that says (differs)."""
    texts = [path.read_text().splitlines() for path in FILES]
    assert len({len(lines) for lines in texts}) == 1
    comment = ""
    for number, lines in enumerate(zip(*texts), 1):
        if lines[0].startswith("#"):
            comment = f"{comment} {lines[0]}"
        elif not lines[0]:
            comment = ""
        elif len(set(lines)) > 1:
            assert "(differs)" in comment, f"line {number}: {lines[0]}"


def test_the_walk_through_names_directives_that_exist():
    text = (ROOT / "docs" / "production.md").read_text()
    walk = text[text.index("## Other networks and machines"):].split("\n## ")[0]
    table = re.findall(r"^\| `([a-z-]+)`", walk, re.MULTILINE)
    assert len(table) > 5
    assert set(table) <= DIRECTIVES.keys()


@pytest.mark.parametrize("path", sorted(ROOT.glob("conf/**/*.conf")), ids=lambda path: path.name)
def test_a_default_is_only_a_comment(path):
    """A copy of the file would keep that value when a release changes the default."""
    defaults = Config()
    stated = {setting.name for setting in loader.read_file(str(path))
              if DIRECTIVES[setting.name].kind.parse(setting.words, {}) == defaults.get(setting.name)}
    assert stated == set()
